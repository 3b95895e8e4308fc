/**
 * Reads of a data file must return what its disk holds. After a failed write Linux marks the pages clean and keeps
 * them, so every reader mistakes them for durable, even a replica that was restarted because of that failure. They
 * vanish when memory is short or power is lost. So before the first read of an existing file:
 *
 *   sync ──▶ drop its pages ──▶ are some left? ──no──▶ memory shows what the disk holds
 *                                    │yes: another process maps or reads the file
 *                                    ▼
 *                     compare them with direct reads ──same──▶ as above
 *
 * Without the addon nothing can drop pages. Then reads bypass them: through a descriptor of their own, if the file is
 * not open for Direct I/O anyway. Some file systems accept O_DIRECT and still answer from memory (ext4 with
 * `data=journal`), so a read must be seen to reach the disk. If the check is impossible, a log line says so.
 *
 * Memory below the file system (of a FUSE process, a file server, a controller) cannot be seen from here.
 */

import {
  closeSync,
  constants,
  openSync,
  readFileSync,
  readSync,
  statfsSync,
  statSync,
} from "node:fs";
import { DataFileError, DataFileErrorCode } from "../../core/data-file-error.ts";
import { sectorSize } from "../../core/limits.ts";
import { loadAddon, type NativeAddon } from "../addon.ts";
import { codeOf, unsyncedWrites } from "./file-errors.ts";
import { flushSync } from "./flush.ts";
import { allocatePages } from "./memory.ts";
import { platform } from "./platform.ts";

export interface CheckedFile {
  /** The descriptor for reads: `fd`, or a second descriptor, which the caller closes. */
  readonly readFd: number;
  /** Writes bypass the page cache. */
  readonly bypassesCache: boolean;
  /** For the log. */
  readonly note: string | null;
}

/** Pages may be in use for a moment; the journal of ext4 (`data=journal`) gives them up after another sync. */
const dropAttemptsMax = 5;
const pauseMs = 10;
const sleepWord = new Int32Array(new SharedArrayBuffer(4));

/** From <linux/magic.h>. */
const memoryFileSystems: ReadonlyMap<number, string> = new Map([
  [0x0102_1994, "tmpfs"],
  [0x8584_58f6, "ramfs"],
]);

/**
 * For a file that is locked and has been opened for writing, before its first read.
 * @throws {DataFileError} Writes were lost, or the page cache holds data that the disk does not have.
 */
export function checkPageCache(path: string, fd: number, directIo: boolean): CheckedFile {
  syncFile(path, fd);
  const memory = memoryFileSystem(path);
  if (memory !== null) {
    const text =
      `'${path}' is stored in memory (${memory}): it is lost when this machine stops. ` +
      "Keep the data file on a disk.";
    return { readFd: fd, bypassesCache: false, note: text };
  }
  const addon = loadAddon();
  if (addon === null) return withoutAddon(path, fd, directIo);
  const left = dropPages(addon, path, fd);
  if (left !== 0) return withPagesLeft(addon, path, fd, directIo, left);
  if (!directIo) return { readFd: fd, bypassesCache: false, note: null };
  readSector(fd);
  if (addon.fileCached(fd) === 0) return { readFd: fd, bypassesCache: true, note: null };
  const text = `the file system of '${path}' accepts Direct I/O but still uses the page cache.`;
  return { readFd: fd, bypassesCache: false, note: text };
}

function syncFile(path: string, fd: number): void {
  try {
    flushSync(fd);
  } catch (error) {
    const code = codeOf(error);
    // A file system that cannot sync, or is read-only, has nothing to lose.
    if (code !== "EINVAL" && code !== "EROFS") throw unsyncedWrites(path, code);
  }
}

/** The name of the file system if it keeps this file or folder only in memory, otherwise null. */
export function memoryFileSystem(path: string): string | null {
  if (process.platform !== "linux") return null;
  try {
    // For a device, `statfs` describes the folder of device nodes, which is in memory.
    if (statSync(path).isBlockDevice()) return null;
    return memoryFileSystems.get(statfsSync(path).type) ?? null;
  } catch {
    return null; // Opening the file fails too, and reports why.
  }
}

/** Bytes that are still in memory, or a negative errno when the system cannot tell. */
function dropPages(addon: NativeAddon, path: string, fd: number): number {
  for (let attempt = 1; ; attempt += 1) {
    addon.fileDropCached(fd);
    const left = addon.fileCached(fd);
    if (left <= 0 || attempt === dropAttemptsMax) return left;
    Atomics.wait(sleepWord, 0, 0, pauseMs);
    syncFile(path, fd);
  }
}

function withPagesLeft(
  addon: NativeAddon,
  path: string,
  fd: number,
  directIo: boolean,
  left: number,
): CheckedFile {
  const direct = directIo ? fd : openDirect(path);
  // Negative: nothing to compare with.
  const differing = left < 0 || direct === null ? -1 : addon.fileCacheDiffers(fd, direct);
  if (direct !== null && direct !== fd) closeSync(direct);
  // Direct reads that come from the disk do not see these pages.
  if (directIo && differing >= 0) return { readFd: fd, bypassesCache: true, note: null };
  if (differing === 0) return { readFd: fd, bypassesCache: false, note: null };
  if (differing > 0) {
    throw new DataFileError(
      DataFileErrorCode.io,
      `The page cache holds ${kibibytes(differing)} of '${path}' that the disk does not have: an earlier ` +
        "write has failed, and another process keeps the pages in memory; stop the process that reads the " +
        "file (such as a backup) or reboot, then restart the replica.",
    );
  }
  const reason =
    left < 0
      ? "this system does not report which pages are cached"
      : `${kibibytes(left)} of it stay in memory, perhaps because another process uses it`;
  return { readFd: fd, bypassesCache: false, note: unchecked(path, reason) };
}

function withoutAddon(path: string, fd: number, directIo: boolean): CheckedFile {
  const direct = directIo ? fd : openDirect(path);
  if (direct === null) {
    const reason = "there is no native addon, and no Direct I/O";
    return { readFd: fd, bypassesCache: false, note: unchecked(path, reason) };
  }
  if (readsReachDisk(direct)) return { readFd: direct, bypassesCache: directIo, note: null };
  const reason = "there is no native addon, and direct reads may come from the page cache";
  return { readFd: direct, bypassesCache: false, note: unchecked(path, reason) };
}

/** A sector that was just read is fetched from the disk again only if reads bypass the cache. */
function readsReachDisk(fd: number): boolean {
  readSector(fd);
  const before = bytesReadFromDisks();
  readSector(fd);
  return bytesReadFromDisks() > before;
}

/** Bytes that this thread has read from disks: `read_bytes` of proc_pid_io(5). NaN if the system does not report it. */
function bytesReadFromDisks(): number {
  try {
    return Number(/^read_bytes: (\d+)$/m.exec(readFileSync("/proc/thread-self/io", "utf8"))?.[1]);
  } catch {
    return Number.NaN;
  }
}

function unchecked(path: string, reason: string): string {
  return (
    `cached data of '${path}' cannot be checked against the disk: ${reason}. After ` +
    "a disk error, reboot before you start this replica."
  );
}

/** Opens the file again for direct reads; null if they are not supported. */
function openDirect(path: string): number | null {
  if (!platform.directIo) return null;
  let fd: number;
  try {
    fd = openSync(path, constants.O_RDONLY | constants.O_DIRECT);
  } catch {
    return null;
  }
  if (readSector(fd)) return fd;
  closeSync(fd);
  return null;
}

/** False when it cannot be read. */
function readSector(fd: number): boolean {
  try {
    const { bytes } = allocatePages(sectorSize);
    bytes.fill(1); // btrfs reads through the page cache if the target memory was never touched.
    readSync(fd, bytes, 0, sectorSize, 0);
    return true;
  } catch {
    return false;
  }
}

function kibibytes(bytes: number): string {
  return `${Math.ceil(bytes / 1024)} KiB`;
}
