/**
 * Checks that the data file's path still leads to the open file. A deleted file lives on while a process has it open,
 * and everything acknowledged is durable in it. Nothing fails until the process ends, and then the ledger is gone.
 *
 * So the server keeps running and repeats an alarm for as long as the data can be saved. When it stops, it saves the
 * data itself, and it does not exit before the data is saved.
 */
import {
  constants,
  existsSync,
  fstatSync,
  readlinkSync,
  readSync,
  rmSync,
  statSync,
} from "node:fs";
import { copyFile, open, stat, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import type { Log } from "../core/log.ts";
import { codeOf } from "../io/files.ts";
import { savedCopyName, savingFolder } from "../native/saved-copy.ts";
import { isCopyOf, ReadBack } from "./at-rest/read-back.ts";
import { draftOf, publishDraft } from "./draft-file.ts";

/** Intervals between checks (10 s) and between repeated alarms (a minute), in ticks of 10 ms. */
const lookTicks = 1000;
const repeatTicks = 6000;

/** The pause between attempts to save the file, and the number of attempts per alarm. */
const retryMs = 2000;
const attemptsPerAlarm = 30;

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
   * @returns Null, or an error sentence if this system offers no way to reach the file.
   */
  async save(): Promise<string | null> {
    this.atRisk = this.look().kind === "deleted";
    if (!this.atRisk) return null;
    const { path, log } = this;
    const source = this.descriptorPath("self");
    if (!existsSync(source)) {
      this.atRisk = false;
      return `'${path}' was deleted while in use and could not be saved on this system; restore a backup, or run 'pacioli recover' in a cluster.`;
    }
    log(
      "error",
      `'${path}' was deleted while in use: saving its data as '${this.savedPath}'`,
      "file_deleted",
    );
    for (let attempt = 0; ; attempt += 1) {
      const { savedPath } = this;
      const error = await makeCopy(source, savedPath);
      if (error === null) {
        this.atRisk = false;
        log(
          "error",
          `the data is saved: to use it, rename '${savedPath}' to '${path}'`,
          "file_saved",
        );
        return null;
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
    const file = fstatSync(fd, { bigint: true });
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
    if (this.savesAtEnd) return `${begin}; send SIGTERM to save it as '${this.savedPath}'`;
    return `${begin}; to save it: kill -STOP ${process.pid} && ${this.copyCommand}`;
  }

  private unsavedText(savedPath: string, error: string): string {
    return (
      `'${savedPath}' cannot be written yet (${error}), so this process keeps trying; free space or create ` +
      `the folder of '${this.path}', or run: ${this.copyCommand}`
    );
  }

  private get copyCommand(): string {
    return `cp ${this.descriptorPath(process.pid)} NEW_FILE && sync NEW_FILE && kill -KILL ${process.pid}`;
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
async function copyContent(from: string, to: string): Promise<boolean> {
  try {
    // A reflink takes neither time nor space, if the file system supports it.
    await copyFile(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE_FORCE);
    return false;
  } catch {
    removeDraft(to);
  }
  // Other programs may need the remaining space, so do not fill the disk with an attempt that must fail.
  const [{ blocks }, room] = await Promise.all([stat(from), statfs(dirname(to))]);
  // Some file systems do not report their size.
  const tooFull = room.blocks > 0 && blocks * 512 > room.bavail * room.bsize;
  if (tooFull) throw Object.assign(new Error("no room"), { code: "ENOSPC" });
  await copyFile(from, to, constants.COPYFILE_EXCL);
  return true;
}

/** The original is about to vanish, so a bad write must be noticed now. */
async function readsBack(from: string, draft: string, draftFd: number): Promise<boolean> {
  const original = await open(from, "r");
  const read = (target: Uint8Array, length: number, fileAt: number): boolean =>
    readSync(original.fd, target, 0, length, fileAt) === length;
  let copy: ReadBack | null = null;
  try {
    copy = new ReadBack(draft, draftFd);
    return isCopyOf({ read }, copy, 0, fstatSync(original.fd).size);
  } finally {
    copy?.close();
    await original.close();
  }
}

/** @returns Null, or why the copy failed. */
async function makeCopy(from: string, to: string): Promise<string | null> {
  const draft = draftOf(to);
  try {
    const hasWritten = await copyContent(from, draft);
    const file = await open(draft, "r+");
    try {
      await file.sync();
      if (hasWritten && !(await readsBack(from, draft, file.fd)))
        return "the copy reads back wrong";
    } finally {
      await file.close();
    }
    return publishDraft(draft, to)?.message ?? null;
  } catch (error) {
    return codeOf(error);
  } finally {
    removeDraft(draft);
  }
}

/** Never throws: an exception would end the process and lose the data. */
function removeDraft(draft: string): void {
  try {
    rmSync(draft, { force: true });
  } catch {
    // Then the draft could not be created either.
  }
}
