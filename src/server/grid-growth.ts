/**
 * Grows the data file ahead of the grid in large steps, so that durable writes find their space
 * allocated and change no metadata of the file system.
 *
 * - The system allocates where it can. Elsewhere (no addon; ext3, FUSE) zeros are written, a piece at a time, beside
 *   everything else; never below the file's size, where blocks are in use.
 * - A step that failed may have taken the last space of the disk: it is given back. Not when another machine may have
 *   taken the file over (native/data-file-lock.ts): what lies there may be its books by now.
 * - A block device has one size. What lies within it is there.
 * - Some room is kept for the next start, which executes again what the log holds: a replica that stopped for want of
 *   room can be started on the full disk.
 * - One step runs at a time: one that fails cuts the file back to the size that it began with.
 */
import { ftruncateSync, statfsSync } from "node:fs";
import { getSystemErrorName } from "node:util";
import { assert } from "../core/assert.ts";
import { sectorSize } from "../core/limits.ts";
import { Completion, Errno, type FileIo, type IoBuffer } from "../io/io.ts";
import { isFull } from "../io/write-failure.ts";
import { loadAddon } from "../native/addon.ts";

/** How far the file grows beyond what is asked for, at most. Bytes. */
const stepMax = 256 * 1024 * 1024;
/** And at most this share of what is free. */
const stepShare = 8;

/** Bytes for a replica that is being opened. One that serves leaves them alone, if the disk is full. */
export const startReserve = 16 * 1024 * 1024;

/** What a serving replica leaves on the disk: a lock file needs some, and so does whoever makes room. Bytes. */
const diskReserve = 1024 * 1024;

/** Zeros written at a time. Bytes. */
const pieceSize = 1024 * 1024;

interface GrowingFile {
  readonly path: string;
  readonly fd: number;
  readonly sizeBytes: number;
  readonly isDevice: boolean;
}

export interface GrowthOptions {
  readonly io: FileIo;
  readonly file: GrowingFile;
  /** Where the grid starts in the file. Bytes. */
  readonly gridAt: number;
  /** Runs a function later, never from inside the call. */
  readonly defer: (run: () => void) => void;
  /** Called when the file has grown. */
  readonly onGrown: () => void;
  /** Whether the file is ours in this moment; null or absent: it always is. */
  readonly holds?: (() => boolean) | null;
  /** Of the file system, in bytes; for tests. Default: what the system says. */
  readonly freeBytes?: () => number;
}

export class GridGrowth {
  private sizeBytes: number;
  private zeros: IoBuffer | null = null;
  private writes = false;
  private growing = false;
  /** The grid's request, while a probe runs. */
  private waiting: (() => void) | null = null;
  /** The last growth found no room. */
  private refused = false;
  /** Up to here the reserve may be used. Bytes of the file. */
  private reserveEnd = Number.POSITIVE_INFINITY;

  constructor(private readonly options: GrowthOptions) {
    this.sizeBytes = options.file.sizeBytes;
  }

  /** What the grid may count on without asking. Bytes of the file. */
  get usableBytes(): number {
    return Math.max(0, this.sizeBytes - startReserve);
  }

  /**
   * The replica has executed its log and begins to serve. Indexes of what it has executed are still to be written, and some
   * with the next ops: they may use half of what is left.
   * @param gridBytes - Of the blocks that have been handed out.
   * @returns False when the start had to use some of what is kept for it, and there is no room for more.
   */
  opened(gridBytes: number): boolean {
    const used = this.options.gridAt + gridBytes;
    this.reserveEnd = used + Math.max(0, this.sizeBytes - used) / 2;
    return !this.refused || used + startReserve <= this.sizeBytes;
  }

  /** See `StorageOptions.extend`. */
  readonly extend = (gridBytes: number, onDone: (result: number) => void): void => {
    assert(this.waiting === null, "the grid asks for one growth at a time");
    if (this.growing) this.waiting = () => this.grow(gridBytes, onDone);
    else this.grow(gridBytes, onDone);
  };

  /**
   * For a replica that waits for room: tries to add twice the reserve. Only an attempt can tell, because free space says
   * nothing about quotas and file size limits. Does nothing, and does not call back, while the file is growing.
   */
  probe(onDone: (result: number) => void): void {
    if (!this.growing) this.grow(this.sizeBytes - this.options.gridAt + startReserve, onDone);
  }

  private grow(gridBytes: number, onDone: (result: number) => void): void {
    assert(!this.growing, "one step runs at a time");
    this.growing = true;
    const wanted = this.options.gridAt + gridBytes;
    const before = this.sizeBytes;
    // `error` is why there is no more than `sizeBytes`, which may be enough.
    const end = (error: number): void => {
      this.refused = missing > 0 && this.sizeBytes === before;
      const needed = wanted <= this.reserveEnd ? wanted : wanted + startReserve;
      const { waiting } = this;
      this.waiting = null;
      this.growing = false;
      onDone(isFull(error) && needed <= this.sizeBytes ? 0 : error);
      if (this.sizeBytes > before) this.options.onGrown();
      waiting?.();
    };
    const missing = wanted + startReserve - this.sizeBytes;
    const free = this.options.freeBytes?.() ?? this.freeBytes();
    const serves = wanted > this.reserveEnd;
    if (missing <= 0 || this.options.file.isDevice || (serves && missing + diskReserve > free)) {
      this.options.defer(() => end(Errno.noSpace));
      return;
    }
    if (!this.holds) {
      this.options.defer(() => end(Errno.canceled));
      return;
    }
    const step = Math.min(stepMax, gridBytes, free / stepShare);
    const sizes = [wanted + startReserve + step, wanted + startReserve];
    if (!serves) sizes.push(wanted);
    const error = this.writes ? null : this.allocate(sizes);
    if (error !== null) this.options.defer(() => end(error));
    else this.writeZeros(sizes.slice(1), end);
  }

  /** Calls that go round `io` have to ask for themselves. */
  private get holds(): boolean {
    return this.options.holds?.() ?? true;
  }

  private freeBytes(): number {
    try {
      const { blocks, bavail, bsize } = statfsSync(this.options.file.path);
      // A file system of FUSE need not know its size, and then says that it has none.
      return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * bsize;
    } catch {
      return Number.POSITIVE_INFINITY; // Growing will tell.
    }
  }

  /**
   * Tries one size after the other, and returns why there is no more than `sizeBytes`: `noSpace`, or an error of the disk.
   * Null: the space of this file cannot be allocated.
   */
  private allocate(sizes: readonly number[]): number | null {
    const addon = loadAddon();
    let result: number = Errno.noSpace;
    for (const size of sizes) {
      const whole = Math.ceil(size / sectorSize) * sectorSize;
      if (whole <= this.sizeBytes) break;
      result = addon === null ? Errno.invalid : addon.filePreallocate(this.options.file.fd, whole);
      if (result === 0) {
        this.sizeBytes = whole;
        return Errno.noSpace;
      }
      if (addon === null || isUnsupported(result)) {
        this.writes = true;
        return null;
      }
      this.giveBack();
    }
    return result;
  }

  /** What is beyond the size that was reached before has never been used. */
  private giveBack(): void {
    if (!this.holds) return;
    try {
      ftruncateSync(this.options.file.fd, this.sizeBytes);
    } catch {
      // It stays allocated, for later.
    }
  }

  private writeZeros(sizes: readonly number[], end: (error: number) => void): void {
    const { io, file } = this.options;
    const [size, ...smaller] = sizes;
    if (size === undefined || size <= this.sizeBytes) {
      this.options.defer(() => end(Errno.noSpace));
      return;
    }
    this.zeros ??= io.allocate(pieceSize);
    const { zeros } = this;
    // A copy that broke off may end inside a sector.
    let at = Math.ceil(this.sizeBytes / sectorSize) * sectorSize;
    const whole = Math.ceil(size / sectorSize) * sectorSize;
    const fail = (error: number): void => {
      this.giveBack();
      if (isFull(error) && smaller.length > 0) this.writeZeros(smaller, end);
      else end(error);
    };
    const synced = new Completion(({ result }) => {
      if (result < 0) {
        // Even after ENOSPC nothing passes as durable: the backend fails every later write and sync of the file.
        this.giveBack();
        end(result);
        return;
      }
      this.sizeBytes = whole;
      end(Errno.noSpace);
    });
    const written = new Completion(({ result }) => {
      if (result < 0) {
        fail(result);
        return;
      }
      at += result;
      next();
    });
    const next = (): void => {
      const length = Math.min(pieceSize, whole - at);
      if (length > 0) io.write(written, file.fd, zeros, 0, length, at, false);
      else io.sync(synced, file.fd);
    };
    next();
  }
}

function isUnsupported(error: number): boolean {
  const name = getSystemErrorName(error);
  return name === "EOPNOTSUPP" || name === "ENOTSUP" || name === "ENOSYS";
}
