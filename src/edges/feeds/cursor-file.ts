/**
 * The cursor of a sink that cannot store one. The file is locked, so a second runner cannot disturb the order.
 *
 * It is one line of fixed length within one sector, overwritten in place: a crash leaves the old or the new cursor, and
 * the lock stays with the file. An empty file has no cursor yet.
 */
import { constants, fdatasyncSync, fstatSync, openSync, readFileSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { UserError } from "../../core/user-error.ts";
import { syncDirectory } from "../../io/files.ts";
import {
  lockDataFile,
  unlockDataFile,
  whenDataFileLockLost,
} from "../../io/locks/data-file-lock.ts";
import { closeQuietly } from "../../native/system/clean-up.ts";
import { checkCursor } from "./events.ts";
import { reasonOf } from "./runner.ts";

const lineSize = 128;

export interface CursorStore {
  cursor: string | undefined;
  /** Makes `cursor` durable. */
  save(): void;
}

export class CursorFile implements CursorStore {
  cursor: string | undefined;
  private saved: string | undefined;
  private readonly fd: number;
  private isOurs = true;

  /** @throws {UserError} */
  constructor(
    private readonly path: string,
    book: string | undefined,
  ) {
    this.fd = this.attempt(() => openSync(path, constants.O_RDWR | constants.O_CREAT, 0o644));
    try {
      const stat = fstatSync(this.fd);
      if (!stat.isFile() || stat.size > lineSize)
        throw new UserError(
          `'${path}' is not a cursor file, or was edited; name a new file, and give any old cursor as --after.`,
        );
      this.attempt(() => {
        lockDataFile(path, this.fd);
        syncDirectory(dirname(path));
        this.saved = readFileSync(this.fd, "utf8").trim() || undefined;
      });
      whenDataFileLockLost(this.fd, () => {
        this.isOurs = false;
      });
      if (this.saved !== undefined) checkCursor(`'${path}'`, this.saved, book);
      this.cursor = this.saved;
    } catch (error) {
      this.close();
      throw error;
    }
  }

  save(): void {
    const { cursor, fd } = this;
    if (!this.isOurs) throw this.inUse();
    if (cursor === undefined || cursor === this.saved) return;
    this.attempt(() => {
      if (writeSync(fd, `${cursor.padEnd(lineSize - 1)}\n`, 0) !== lineSize)
        throw new Error("short write");
      fdatasyncSync(fd);
    });
    this.saved = cursor;
  }

  close(): void {
    this.isOurs = false;
    unlockDataFile(this.fd);
    closeQuietly(this.fd);
  }

  private inUse(): UserError {
    return new UserError(
      `another process uses '${this.path}'; stop it, or give each feed its own cursor file.`,
    );
  }

  private attempt<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      const { code = reasonOf(error) } = error as NodeJS.ErrnoException;
      if (code === "ERR_FILE_LOCKED") throw this.inUse();
      throw new UserError(
        `the cursor file '${this.path}' cannot be written (${code}); check its folder and disk.`,
      );
    }
  }
}
