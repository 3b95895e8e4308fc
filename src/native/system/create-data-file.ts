/**
 * Gives a new data file its size and its blocks, so that later writes neither run out of space nor wait for the
 * file system's bookkeeping. It ends with fsync of the file and of its folder. A file that cannot fit is refused
 * before it fills the disk.
 */

import { spawnSync } from "node:child_process";
import { constants, fstatSync, ftruncateSync, openSync, statfsSync, writeSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { getSystemErrorName } from "node:util";
import { assert } from "../../core/assert.ts";
import { DataFileError, DataFileErrorCode } from "../../core/data-file-error.ts";
import { sectorSize } from "../../core/limits.ts";
import { loadAddon } from "../addon.ts";
import { closeQuietly } from "./clean-up.ts";
import { codeOf, fileError, isNoSpace, noSpace } from "./file-errors.ts";
import { flushSync } from "./flush.ts";
import { freeSpaceOf } from "./free-space.ts";
import { allocatePages } from "./memory.ts";
import { platform } from "./platform.ts";

/** From <linux/magic.h>. */
const btrfs = 0x9123_683e;

/** Zeros that show whether a file system stores them in full. Other writers may spoil a sample, so there are several. */
const sampleBytes = 4 * 1024 * 1024;
const samplesMax = 4;

/** A range of the file. Bytes; multiples of the sector size. */
interface FileRange {
  readonly at: number;
  readonly length: number;
}

export interface NewDataFile {
  readonly sizeBytes: number;
  /**
   * Ranges to fill with zeros: the journal's zones. Otherwise their first write would pay for the file system's
   * bookkeeping of space that is allocated but unwritten.
   */
  readonly zeroed?: readonly FileRange[];
}

/**
 * @param deviceBytes - The size of a block device, which is fixed; null for a file.
 * @throws {DataFileError}
 */
export function createDataFile(
  path: string,
  fd: number,
  wanted: NewDataFile,
  deviceBytes: number | null,
): void {
  const { sizeBytes, zeroed = [] } = wanted;
  assert(sizeBytes > 0 && sizeBytes % sectorSize === 0, "a data file is whole sectors");
  for (const range of zeroed) {
    assert(range.at % sectorSize === 0 && range.length % sectorSize === 0, "zones are sectors");
    assert(range.at + range.length <= sizeBytes, "zones lie inside the file");
  }
  const space = deviceBytes === null ? freeSpaceOf(path) : null;
  try {
    if (deviceBytes !== null) {
      if (deviceBytes < sizeBytes) {
        throw new DataFileError(
          DataFileErrorCode.size,
          `'${path}' has ${deviceBytes} bytes, but ${sizeBytes} are needed; give a larger device.`,
        );
      }
      for (const range of zeroed) writeZeros(fd, range);
    } else {
      writeInPlace(path, fd);
      if (cannotFit(path, fd, sizeBytes)) {
        // Freeing space would not help a file beyond the maximum size, so that error comes first.
        if (space?.isExact) ftruncateSync(fd, sizeBytes);
        throw noSpace([path], sizeBytes, space);
      }
      allocate(fd, sizeBytes, zeroed);
    }
    flushSync(fd);
    if (deviceBytes === null) syncDirectory(dirname(path));
  } catch (error) {
    if (error instanceof DataFileError) throw error;
    const code = codeOf(error);
    throw isNoSpace(code) ? noSpace([path], sizeBytes, space) : fileError(path, code);
  }
}

/**
 * Whether writing `sizeBytes` to a new file is bound to fail. Unless the free space is exact, it counts only if it
 * shrinks by as much as is written. To find that out, this may write zeros to the start of the file.
 * @throws a node:fs error.
 */
export function cannotFit(path: string, fd: number, sizeBytes: number): boolean {
  let before = { free: Number.NaN, taken: Number.NaN };
  let costlySamples = 0;
  for (let at = 0; ; at += sampleBytes) {
    const space = freeSpaceOf(path);
    const taken = fstatSync(fd).blocks * 512;
    if (space === null || sizeBytes <= taken + space.bytesMax) return false;
    if (space.isExact) return true;
    const excess = before.free - space.bytesMax - sampleBytes;
    if (excess >= -sampleBytes / 8 && taken - before.taken >= sampleBytes / 2) {
      // An excess is the work of another writer, so one such sample proves little.
      costlySamples += 1;
      if (excess <= sampleBytes / 8 || costlySamples === samplesMax) return true;
    }
    if (at + sampleBytes > Math.min(sizeBytes, samplesMax * sampleBytes)) return false;
    if (space.availableBytes < 2 * sampleBytes) return false;
    before = { free: space.bytesMax, taken };
    // XFS allocates ahead of a write that extends the file.
    ftruncateSync(fd, at + sampleBytes);
    writeZeros(fd, { at, length: sampleBytes });
    flushSync(fd);
  }
}

function allocate(fd: number, sizeBytes: number, zeroed: readonly FileRange[]): void {
  const result = loadAddon()?.filePreallocate(fd, sizeBytes);
  if (result === 0) {
    for (const range of zeroed) writeZeros(fd, range);
  } else if (result === undefined || lacksPreallocation(result)) {
    // No other way to reserve the space: every sector is written.
    ftruncateSync(fd, sizeBytes);
    writeZeros(fd, { at: 0, length: sizeBytes });
  } else {
    throw Object.assign(new Error("cannot preallocate"), { code: getSystemErrorName(result) });
  }
}

/** Whether this error of `filePreallocate` calls for writing zeros instead. APFS may answer a valid call with EINVAL. */
export function lacksPreallocation(error: number): boolean {
  return ["EOPNOTSUPP", "ENOTSUP", "ENOSYS", "EINVAL"].includes(getSystemErrorName(error));
}

/** Disables copy-on-write: on btrfs, a full disk would otherwise refuse writes to blocks that the file already has. */
function writeInPlace(path: string, fd: number): void {
  const addon = loadAddon();
  if (addon === null) writeInPlaceByCommand(path);
  else addon.fileWriteInPlace(fd);
}

/** Like `fileWriteInPlace`, using the `chattr` command if it exists. The file also works without this. */
function writeInPlaceByCommand(path: string): void {
  try {
    if (process.platform !== "linux" || statfsSync(path).type !== btrfs) return;
    spawnSync("chattr", ["+C", resolve(path)], { stdio: "ignore", timeout: 10_000 });
  } catch {
    // Node's permission model allows no commands.
  }
}

function writeZeros(fd: number, range: FileRange): void {
  const zeros = allocatePages(1024 * 1024).bytes;
  const end = range.at + range.length;
  for (let at = range.at; at < end;) {
    at += writeSync(fd, zeros, 0, Math.min(zeros.length, end - at), at);
  }
}

/** Makes the creation and removal of names in this folder durable, unless Windows refuses to. */
export function syncDirectory(path: string): void {
  trySyncDirectory(path);
}

/** Returns false if Windows refuses. */
export function trySyncDirectory(path: string): boolean {
  try {
    // Windows flushes only what is open for writing.
    flushPath(path, platform.syncsFolders ? constants.O_RDONLY : constants.O_RDWR);
    return true;
  } catch (error) {
    // Its file systems refuse in many ways, so only the errors of a disk count there.
    if (platform.syncsFolders || ["EIO", "ENOSPC"].includes(codeOf(error))) throw error;
    return false;
  }
}

function flushPath(path: string, flags: number): void {
  const fd = openSync(path, flags);
  try {
    flushSync(fd);
  } finally {
    closeQuietly(fd);
  }
}
