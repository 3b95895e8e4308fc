/**
 * Checks that the data file's path still leads to the open file. A deleted file lives on while a process has it open,
 * and everything acknowledged is durable in it. Nothing fails until the process ends, and then the ledger is gone.
 *
 * So the server keeps running and repeats an alarm for as long as the data can be saved. When it stops, it saves the
 * data itself, and it does not exit before the data is saved.
 */

import {
  type BigIntStats,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  openSync,
  readlinkSync,
  readSync,
  statSync,
} from "node:fs";
import { copyFile, open, statfs, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import type { Log } from "../core/log.ts";
import { codeOf } from "../io/files.ts";
import { discard } from "../io/give-name.ts";
import { withFlush } from "../native/system/flush.ts";
import { allocatePages } from "../native/system/memory.ts";
import { platform } from "../native/system/platform.ts";
import { savedCopyName, savingFolder } from "../native/system/saved-copy.ts";
import { ReadBack } from "./at-rest/read-back.ts";
import { draftOf, publishDraft } from "./draft-file.ts";

/** Intervals between checks (10 s) and between repeated alarms (a minute), in ticks of 10 ms. */
const lookTicks = 1000;
const repeatTicks = 6000;

/** The pause between attempts to save the file, and the number of attempts per alarm. */
const retryMs = 2000;
const attemptsPerAlarm = 30;

/** Bytes that are copied at a time. */
const pieceSize = 1024 * 1024;

/** What happened to the file's path. */
type Fate =
  | { readonly kind: "there" | "deleted" }
  /** The file was renamed. `to` is "" if the system does not report the new name. */
  | { readonly kind: "moved"; readonly to: string };

const there: Fate = { kind: "there" };

export class FileWatch {
  /** The last check found the file deleted, and it has not been saved. Reading this field causes no I/O. */
  atRisk = false;
  private savedName: string | undefined;
  private ticks = 0;
  /** Tick of the last alarm; −1: the file is at its path. */
  private toldTick = -1;
  private readonly numbered: boolean;

  /**
   * @param path - Path of the regular file that is open as `fd`.
   * @param savesAtEnd - The owner calls `save` before it closes the file.
   */
  constructor(
    private readonly path: string,
    private readonly fd: number,
    private readonly savesAtEnd: boolean,
    private readonly log: Log,
  ) {
    // Some file systems assign a new inode number on every lookup.
    this.numbered = true;
    this.numbered = this.look() === there;
  }

  /** Every 10 ms. */
  tick(): void {
    this.ticks += 1;
    if (this.ticks % lookTicks !== 0) return;
    const fate = this.look();
    this.atRisk = fate.kind === "deleted";
    if (fate === there) {
      if (this.toldTick !== -1) this.log("info", `'${this.path}' is this server's data file again`);
      this.toldTick = -1;
    } else if (this.toldTick === -1 || this.ticks - this.toldTick >= repeatTicks) {
      this.toldTick = this.ticks;
      if (fate.kind === "moved") this.log("error", this.movedText(fate.to), "file_moved");
      else this.log("error", this.deletedText(), "file_deleted");
    }
  }

  /**
   * Saves the data that closing the file would destroy. Call it at shutdown, after the last write. The copy gets a new
   * name, because a file that a user deleted must not reappear by itself. Retries until it succeeds.
   */
  async save(): Promise<void> {
    this.atRisk = this.look().kind === "deleted";
    if (!this.atRisk) return;
    const { path, log } = this;
    log(
      "error",
      `'${path}' was deleted while in use: saving its data as '${this.savedPath}'`,
      "file_deleted",
    );
    for (let attempt = 0; ; attempt += 1) {
      const { savedPath } = this;
      const error = await makeCopy(this.fd, savedPath);
      if (error === null) {
        this.atRisk = false;
        log(
          "error",
          `the data is saved: to use it, rename '${savedPath}' to '${path}'`,
          "file_saved",
        );
        return;
      }
      if (attempt % attemptsPerAlarm === 0)
        log("error", this.unsavedText(savedPath, error), "file_save_failed");
      await setTimeout(retryMs);
    }
  }

  /** The folder may come back while saving is retried. */
  private get savedPath(): string {
    this.savedName ??= savedCopyName(this.path, process.pid);
    return join(savingFolder(this.path), this.savedName);
  }

  private descriptorPath(processId: number | "self"): string {
    return `/proc/${processId}/fd/${this.fd}`;
  }

  private look(): Fate {
    const { path, fd } = this;
    if (platform.openFilesKeepNames && awaitsDeletion(path)) return { kind: "deleted" };
    let file: BigIntStats;
    try {
      file = fstatSync(fd, { bigint: true });
    } catch {
      return there; // The volume has failed, so nothing can be saved. The next read or write reports that.
    }
    try {
      const named = statSync(path, { bigint: true });
      if (!this.numbered || (named.ino === file.ino && named.dev === file.dev)) return there;
    } catch (error) {
      // Other errors say nothing about the file.
      if (codeOf(error) !== "ENOENT" && codeOf(error) !== "ENOTDIR") return there;
    }
    const to = nameOf(this.descriptorPath("self"));
    // NFS renames a file that is deleted while open, until it is closed.
    const deleted = file.nlink === 0n || /\/\.nfs[0-9a-f]+$/.test(to);
    return deleted ? { kind: "deleted" } : { kind: "moved", to };
  }

  private movedText(to: string): string {
    const where = to === "" ? "under another name" : `at '${to}'`;
    return (
      `'${this.path}' is no longer the data file that this server uses, which is now ${where}: ` +
      "move it back before the next start"
    );
  }

  private deletedText(): string {
    const begin = `'${this.path}' was deleted while in use: only this process still holds its data`;
    const stop = platform.stopsBySignal ? "send SIGTERM" : "press Ctrl-C once";
    if (this.savesAtEnd) return `${begin}; ${stop} to save it as '${this.savedPath}'`;
    if (this.copyCommand === null) return `${begin}; call backup() before the ledger closes`;
    return `${begin}; to save it: kill -STOP ${process.pid} && ${this.copyCommand}`;
  }

  private unsavedText(savedPath: string, error: string): string {
    const byHand = this.copyCommand === null ? "" : `, or run: ${this.copyCommand}`;
    return (
      `'${savedPath}' cannot be written yet (${error}), so this process keeps trying; free space or create ` +
      `the folder of '${this.path}'${byHand}`
    );
  }

  /** Null if other programs cannot reach the file. */
  private get copyCommand(): string | null {
    if (!existsSync(this.descriptorPath("self"))) return null;
    return `cp ${this.descriptorPath(process.pid)} NEW_FILE && sync NEW_FILE && kill -KILL ${process.pid}`;
  }
}

/**
 * On Windows, a deleted file may keep its name until it is closed, and meanwhile refuses to be opened. Changed
 * permissions look the same, and cost only a needless copy.
 */
function awaitsDeletion(path: string): boolean {
  try {
    closeSync(openSync(path, "r"));
    return false;
  } catch (error) {
    return codeOf(error) === "EPERM";
  }
}

/** The current path of an open file, or "" if the system does not report it. */
function nameOf(descriptorPath: string): string {
  try {
    return readlinkSync(descriptorPath);
  } catch {
    return "";
  }
}

/** @returns Whether it wrote data, which a reflink does not. */
async function copyContent(from: number, to: string): Promise<boolean> {
  try {
    // A reflink takes neither time nor space, if the file system supports it.
    await copyFile(
      `/proc/self/fd/${from}`,
      to,
      constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE_FORCE,
    );
    return false;
  } catch {
    discard(to);
  }
  // Other programs may need the remaining space, so do not fill the disk with an attempt that must fail.
  const { blocks, mode } = fstatSync(from);
  const room = await statfs(dirname(to));
  // Some file systems do not report their size.
  const tooFull = room.blocks > 0 && blocks * 512 > room.bavail * room.bsize;
  if (tooFull) throw Object.assign(new Error("no room"), { code: "ENOSPC" });
  await writeFile(to, piecesOf(from), { flag: "wx", mode: mode & 0o777 });
  return true;
}

/** Reads through the descriptor, the only way to a deleted file on most systems. Each piece overwrites the last. */
function* piecesOf(fd: number): Generator<Uint8Array> {
  const { bytes } = allocatePages(pieceSize); // The file may be open for Direct I/O.
  const { size } = fstatSync(fd);
  for (let at = 0; at < size; at += pieceSize) {
    const length = readSync(fd, bytes, 0, pieceSize, at);
    if (length < Math.min(pieceSize, size - at))
      throw Object.assign(new Error("short read"), { code: "EIO" });
    yield bytes.subarray(0, length);
  }
}

/** The original is about to vanish, so a bad write must be noticed now. */
function readsBack(from: number, draft: string, draftFd: number): boolean {
  const copy = new ReadBack(draft, draftFd);
  try {
    const stored = allocatePages(pieceSize).bytes;
    let at = 0;
    for (const piece of piecesOf(from)) {
      if (!copy.read(stored, piece.length, at)) return false;
      if (Buffer.compare(piece, stored.subarray(0, piece.length)) !== 0) return false;
      at += piece.length;
    }
    return true;
  } finally {
    copy.close();
  }
}

/** @returns Null, or why the copy failed. */
async function makeCopy(from: number, to: string): Promise<string | null> {
  const draft = draftOf(to);
  try {
    const hasWritten = await copyContent(from, draft);
    const file = withFlush(await open(draft, "r+"));
    try {
      await file.sync();
      if (hasWritten && !readsBack(from, draft, file.fd)) return "the copy reads back wrong";
    } finally {
      await file.close();
    }
    return publishDraft(draft, to)?.message ?? null;
  } catch (error) {
    return codeOf(error);
  } finally {
    discard(draft);
  }
}
