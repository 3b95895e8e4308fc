/**
 * Looks whether the path of the data file still leads to the file that is open. A file that was deleted lives on while a process has
 * it open, and everything that is acknowledged is durable in it: nothing fails until the process ends, and then the books are gone.
 * So the server goes on, with an alarm that is repeated for as long as they can be saved, and saves them itself when it stops.
 */
import { constants, fstatSync, readlinkSync, rmSync, statSync } from "node:fs";
import { copyFile, open, stat, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { codeOf } from "../native/files.ts";
import { draftOf, publishDraft } from "./draft-file.ts";

/** Ticks of 10 ms: 10 s, and a minute. */
const lookTicks = 1000;
const repeatTicks = 6000;

type Log = (level: "error" | "info", text: string) => void;

/** What has become of the file's name. */
type Fate =
  | { readonly kind: "there" | "deleted" }
  /** It is called something else now. @param to - "" where the system does not tell. */
  | { readonly kind: "moved"; readonly to: string };

const there: Fate = { kind: "there" };

export class FileWatch {
  private ticks = 0;
  /** When the alarm was given last; −1: the file is where it should be. */
  private toldTick = -1;
  private readonly numbered: boolean;

  /**
   * @param path - Of a regular file that is open as `fd`.
   * @param savesAtEnd - The owner calls `save` before it closes the file.
   */
  constructor(
    private readonly path: string,
    private readonly fd: number,
    private readonly savesAtEnd: boolean,
    private readonly log: Log,
  ) {
    // Some file systems number a file anew each time that it is looked up.
    this.numbered = true;
    this.numbered = this.look() === there;
  }

  /** Every 10 ms. */
  tick(): void {
    this.ticks += 1;
    if (this.ticks % lookTicks !== 0) return;
    const fate = this.look();
    if (fate === there) {
      if (this.toldTick !== -1) this.log("info", `'${this.path}' is the data file in use again`);
      this.toldTick = -1;
    } else if (this.toldTick === -1 || this.ticks - this.toldTick >= repeatTicks) {
      this.toldTick = this.ticks;
      this.log("error", fate.kind === "moved" ? this.movedText(fate.to) : this.deletedText());
    }
  }

  /**
   * For the end, when nothing is written any more: makes a file of the books that closing would destroy. It gets a name of its own,
   * since what somebody deleted must not come back by itself.
   */
  async save(): Promise<void> {
    if (this.look().kind !== "deleted") return;
    const { path, savedPath } = this;
    this.log("error", `'${path}' was deleted while in use: saving its data as '${savedPath}'`);
    const error = await makeCopy(this.descriptorPath("self"), savedPath);
    if (error === null) {
      this.log("error", `the data of '${path}' is saved: rename '${savedPath}' to start it`);
    } else {
      this.log("error", `the data of '${path}' could not be saved, and is lost: ${error}`);
    }
  }

  private get savedPath(): string {
    return `${this.path}.saved-${process.pid}`;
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
      // Anything else says nothing about the file.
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
    const { path, savedPath } = this;
    const copying = `kill -STOP ${process.pid}; cp ${this.descriptorPath(process.pid)} NEW_FILE; kill -KILL ${process.pid}`;
    const begin = `'${path}' was deleted while in use: its data is lost when this process ends`;
    if (!this.savesAtEnd) return `${begin}; to save it: ${copying}`;
    return `${begin} except by SIGTERM, which saves it as '${savedPath}'; if there is no space there: ${copying}`;
  }
}

/** What an open file is called now, or "" where the system does not tell. */
function nameOf(descriptorPath: string): string {
  try {
    return readlinkSync(descriptorPath);
  } catch {
    return "";
  }
}

async function copyContent(from: string, to: string): Promise<void> {
  try {
    // Takes neither time nor room, where the file system can.
    await copyFile(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE_FORCE);
    return;
  } catch {
    rmSync(to, { force: true });
  }
  // Others may need the rest of the disk: it is not filled for an attempt that must fail.
  const [{ blocks }, room] = await Promise.all([stat(from), statfs(dirname(to))]);
  // Some file systems say nothing of their size.
  const tooFull = room.blocks > 0 && blocks * 512 > room.bavail * room.bsize;
  if (tooFull) throw Object.assign(new Error("no room"), { code: "ENOSPC" });
  await copyFile(from, to, constants.COPYFILE_EXCL);
}

/** @returns Null, or why there is no copy. */
async function makeCopy(from: string, to: string): Promise<string | null> {
  const draft = draftOf(to);
  try {
    await copyContent(from, draft);
    const file = await open(draft, "r+");
    try {
      await file.sync();
    } finally {
      await file.close();
    }
    return publishDraft(draft, to)?.message ?? null;
  } catch (error) {
    return codeOf(error);
  } finally {
    rmSync(draft, { force: true });
  }
}
