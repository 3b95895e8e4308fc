/**
 * A lock file that this process holds. It is renewed through a descriptor that stays open. So a renewal needs no new
 * descriptor (the process may have none left), and never writes to a file that another process has put in its place.
 *
 * Each check that the path still leads to our file reads the path again: a network file system asks its server when a
 * file is opened, but may answer everything else from its cache.
 */
import {
  fdatasyncSync,
  fstatSync,
  futimesSync,
  lstatSync,
  openSync,
  readFileSync,
  readlinkSync,
  writeSync,
} from "node:fs";
import { closeQuietly } from "../../native/system/clean-up.ts";
import { lookMs } from "./lock-file.ts";
import { isSameFile, type LockHolder, unknownHolder } from "./lock-holder.ts";
import { type LockLease, moment } from "./lock-lease.ts";
import {
  counterFromEnd,
  formatCounter,
  formatHolder,
  isSameLock,
  parseHolder,
  parseLink,
} from "./lock-text.ts";
import { sleep } from "./sleep.ts";

/** "renewed" if the lock is still ours; otherwise its holder, or null if the file is gone. */
type Renewed = "renewed" | LockHolder | null;

export class HeldLockFile {
  private fd: number | null = null;
  private count = 0;
  private readonly counterAt: number;

  constructor(
    private readonly path: string,
    private readonly own: LockHolder,
  ) {
    this.counterAt = formatHolder(own).length - counterFromEnd;
    try {
      this.open();
    } catch {
      // The first renewal reports the error.
    }
  }

  /**
   * Renews the lock and updates the lease. If the lease has expired, another machine may have finished its wait and be
   * about to take the lock. Only a second check can tell.
   * @throws a node:fs error when the lock could not be renewed.
   */
  keep(lease: LockLease): Renewed {
    const late = !lease.isFresh;
    let began = moment();
    let found = this.renew();
    if (late && found === "renewed") {
      sleep(2 * lookMs);
      began = moment();
      found = this.renew();
    }
    if (found === "renewed") lease.renewedAt(began);
    return found;
  }

  /** @throws a node:fs error when it could not be renewed. */
  renew(): Renewed {
    let failure: unknown = null;
    try {
      if (this.fd === null) this.open();
      if (this.fd !== null) this.write(this.fd);
    } catch (error) {
      failure = error; // Another process may have removed the file.
    }
    const holder = this.find();
    if (holder === null || !isSameLock(holder, this.own)) return holder;
    if (failure !== null) throw failure;
    return "renewed";
  }

  close(): void {
    if (this.fd !== null) closeQuietly(this.fd);
    this.fd = null;
  }

  /** A lock that is a symbolic link, created on a full disk, has no file to open. */
  private open(): void {
    const fd = openIfThere(this.path);
    if (fd === null) return;
    try {
      const holder = parseHolder(readFileSync(fd, "utf8"));
      if (holder !== null && isSameLock(holder, this.own)) this.fd = fd;
    } finally {
      if (this.fd === null) closeQuietly(fd);
    }
  }

  private write(fd: number): void {
    this.count += 1;
    try {
      writeSync(fd, formatCounter(this.count), this.counterAt);
      fdatasyncSync(fd); // Without a sync, a network file system may not send the write.
    } catch {
      // A full copy-on-write disk refuses the write. Updating the file's time needs no space.
      const now = new Date();
      futimesSync(fd, now, now);
    }
  }

  private find(): LockHolder | null {
    const { path, fd } = this;
    try {
      return parseLink(readlinkSync(path)) ?? unknownHolder;
    } catch {
      // Not a link.
    }
    try {
      return parseHolder(readFileSync(path, "utf8")) ?? unknownHolder;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ENOENT") return null;
      if ((code !== "EMFILE" && code !== "ENFILE") || fd === null) throw error;
    }
    // No descriptor is left.
    const status = lstatSync(path, { throwIfNoEntry: false });
    if (status === undefined) return null;
    return isSameFile(status, fstatSync(fd)) ? this.own : unknownHolder;
  }
}

function openIfThere(path: string): number | null {
  try {
    return openSync(path, "r+");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

/** The code of an error, for messages. */
export function reasonOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code || String(error);
}
