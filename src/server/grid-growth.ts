/**
 * Grows the data file ahead of the grid in large steps, so that durable writes find their space allocated and change no
 * file system metadata.
 *
 * - The system allocates the space where it can. Otherwise (no addon; ext3, FUSE) zeros are written in the background,
 *   a piece at a time, and never below the file's size, where blocks are in use.
 * - A failed step may have taken the disk's last space, so that space is released. The exception is when another
 *   machine may have taken over the file (io/locks/data-file-lock.ts): the space may hold its data by now.
 * - A block device has a fixed size, and all space within it is available.
 * - Some space is reserved for the next start, which replays the log. So a replica that stopped for lack of space can
 *   start on the full disk.
 * - One step runs at a time, because a failed step truncates the file to the size that it started with.
 */
import { ftruncateSync } from "node:fs";
import { getSystemErrorName } from "node:util";
import { assert } from "../core/assert.ts";
import { sectorSize } from "../core/limits.ts";
import { Completion, Errno, type FileIo, type IoBuffer } from "../io/io.ts";
import { isFull } from "../io/write-failure.ts";
import { loadAddon } from "../native/addon.ts";
import { lacksPreallocation } from "../native/system/create-data-file.ts";
import { freeSpaceOf } from "../native/system/free-space.ts";

/** Maximum growth beyond the requested size. Bytes. */
const stepMax = 256 * 1024 * 1024;
/** The extra growth is also limited to the grid and to the free space, each divided by this. */
const stepShare = 8;

/** Bytes reserved for opening the replica. A serving replica does not use them, even if the disk is full. */
export const startReserve = 16 * 1024 * 1024;

/** Disk space that a serving replica leaves free, for a lock file and for the work of freeing space. Bytes. */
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
  /** Whether this process holds the file's lock right now; null or absent: it always does. */
  readonly holds?: (() => boolean) | null;
  /** Free bytes on the file system; for tests. Default: what the system reports. */
  readonly freeBytes?: () => number;
  /** Allocates the file up to this size, and returns 0 or an error; for tests. Default: the system's call. */
  readonly preallocate?: (sizeBytes: number) => number;
}

/** What the driver needs of a growing file. */
export type FileGrowth = Pick<
  GridGrowth,
  "opened" | "roomBytes" | "spareBytes" | "extend" | "probe"
>;

export class GridGrowth {
  private sizeBytes: number;
  private zeros: IoBuffer | null = null;
  private writes = false;
  private growing = false;
  /** The grid's request, while a probe runs. */
  private waiting: (() => void) | null = null;
  /** The last attempt to grow found no space. */
  private refused = false;
  /** File offset up to which the grid may use the reserve. Bytes. */
  private reserveEnd = Number.POSITIVE_INFINITY;

  constructor(private readonly options: GrowthOptions) {
    this.sizeBytes = options.file.sizeBytes;
  }

  /** The file size that the grid may use without calling `extend`. Bytes. */
  get usableBytes(): number {
    return Math.max(0, this.sizeBytes - startReserve);
  }

  /**
   * Called when the replica has replayed its log and starts to serve. The indexes of the replayed ops are still to be
   * written, some of them during the next ops. They may use half of the remaining space.
   * @param gridBytes - Size of the blocks that have been allocated.
   * @returns False if the start had to use some of its reserve and there is no room for more.
   */
  opened(gridBytes: number): boolean {
    const used = this.options.gridAt + gridBytes;
    this.reserveEnd = used + Math.max(0, this.sizeBytes - used) / 2;
    return !this.refused || used + startReserve <= this.sizeBytes;
  }

  /** The bytes by which a grid of this size can grow while the replica serves. Quotas show only once they refuse. */
  roomBytes(gridBytes: number): number {
    const grows = !this.options.file.isDevice && !this.refused;
    const free = grows ? (this.options.freeBytes?.() ?? this.freeBytes()) - diskReserve : 0;
    return this.spareBytes(gridBytes) + free;
  }

  /** The part of `roomBytes` that the file has already. Negative if the grid reaches into the reserve. */
  spareBytes(gridBytes: number): number {
    return this.usableBytes - this.options.gridAt - gridBytes;
  }

  /** See `StorageOptions.extend`. */
  readonly extend = (gridBytes: number, onDone: (result: number) => void): void => {
    assert(this.waiting === null, "the grid asks for one growth at a time");
    const grow = (): void =>
      this.grow(gridBytes, this.options.gridAt + gridBytes > this.reserveEnd, onDone);
    if (this.growing) this.waiting = grow;
    else grow();
  };

  /**
   * Tries to add at least `bytes` to the file. Only an attempt can tell whether there is room, because free space says
   * nothing about quotas and file size limits. While the file is growing, does nothing and does not call back.
   */
  probe(onDone: (result: number) => void, bytes = 2 * startReserve): void {
    if (this.growing) return;
    this.grow(this.sizeBytes + bytes - startReserve - this.options.gridAt, true, onDone);
  }

  /** @param serves - The reserve and the disk's last space are not to be used. */
  private grow(gridBytes: number, serves: boolean, onDone: (result: number) => void): void {
    assert(!this.growing, "one step runs at a time");
    this.growing = true;
    const wanted = this.options.gridAt + gridBytes;
    const before = this.sizeBytes;
    // `error` says why the file did not grow beyond `sizeBytes`, which may still be enough.
    const end = (error: number): void => {
      this.refused = missing > 0 && this.sizeBytes === before;
      const needed = serves ? wanted + startReserve : wanted;
      const { waiting } = this;
      this.waiting = null;
      this.growing = false;
      onDone(isFull(error) && needed <= this.sizeBytes ? 0 : error);
      if (this.sizeBytes > before) this.options.onGrown();
      waiting?.();
    };
    const missing = wanted + startReserve - this.sizeBytes;
    const free = this.options.freeBytes?.() ?? this.freeBytes();
    if (missing <= 0 || this.options.file.isDevice || (serves && missing + diskReserve > free)) {
      this.options.defer(() => end(Errno.noSpace));
      return;
    }
    if (!this.holds) {
      this.options.defer(() => end(Errno.canceled));
      return;
    }
    const step = Math.min(stepMax, Math.max(0, gridBytes) / stepShare, free / stepShare);
    const sizes = [wanted + startReserve + step, wanted + startReserve];
    if (!serves) sizes.push(wanted);
    const error = this.writes ? null : this.allocate(sizes);
    if (error !== null) this.options.defer(() => end(error));
    else this.writeZeros(sizes.slice(1), end);
  }

  /** Calls that bypass `io` must check the lock themselves. */
  private get holds(): boolean {
    return this.options.holds?.() ?? true;
  }

  private freeBytes(): number {
    // If the file system does not say, the attempt to grow will show.
    return freeSpaceOf(this.options.file.path)?.availableBytes ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Tries each size in order. Returns why the file cannot grow beyond `sizeBytes`: `noSpace` or a disk error. Returns
   * null if this file does not support preallocation.
   */
  private allocate(sizes: readonly number[]): number | null {
    const preallocate = this.options.preallocate ?? this.systemPreallocate();
    let result: number = Errno.noSpace;
    for (const size of sizes) {
      const whole = Math.ceil(size / sectorSize) * sectorSize;
      if (whole <= this.sizeBytes) break;
      result = preallocate === null ? Errno.invalid : preallocate(whole);
      if (result === 0) {
        this.sizeBytes = whole;
        return Errno.noSpace;
      }
      if (preallocate === null || lacksPreallocation(result)) {
        this.writes = true;
        return null;
      }
      this.giveBack();
      // Windows has another number for it.
      if (getSystemErrorName(result) === "ENOSPC") result = Errno.noSpace;
    }
    return result;
  }

  private systemPreallocate(): ((sizeBytes: number) => number) | null {
    const addon = loadAddon();
    return addon && ((sizeBytes) => addon.filePreallocate(this.options.file.fd, sizeBytes));
  }

  /** Truncates the file to the last size that was reached. The space beyond it has never been used. */
  private giveBack(): void {
    if (!this.holds) return;
    try {
      ftruncateSync(this.options.file.fd, this.sizeBytes);
    } catch {
      // The space stays allocated for later use.
    }
  }

  private writeZeros(sizes: readonly number[], end: (error: number) => void): void {
    const { io, file } = this.options;
    const space = freeSpaceOf(file.path);
    const [size, ...smaller] = sizes.filter(
      (each) => !space?.isExact || each - this.sizeBytes <= space.bytesMax,
    );
    if (size === undefined || size <= this.sizeBytes) {
      this.options.defer(() => end(Errno.noSpace));
      return;
    }
    this.zeros ??= io.allocate(pieceSize);
    const { zeros } = this;
    // An interrupted copy may end inside a sector.
    let at = Math.ceil(this.sizeBytes / sectorSize) * sectorSize;
    const whole = Math.ceil(size / sectorSize) * sectorSize;
    const fail = (error: number): void => {
      this.giveBack();
      if (isFull(error) && smaller.length > 0) this.writeZeros(smaller, end);
      else end(error);
    };
    const synced = new Completion(({ result }) => {
      if (result < 0) {
        // Even after ENOSPC no write counts as durable: the backend fails every later write and sync of the file.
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
