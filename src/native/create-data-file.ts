/**
 * Gives a new data file its size and its blocks, so that later writes neither run out of space nor wait for the
 * file system's bookkeeping. It ends with fsync of the file and of its folder.
 */

import { spawnSync } from "node:child_process";
import { closeSync, constants, ftruncateSync, openSync, statfsSync, writeSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { getSystemErrorName } from "node:util";
import { assert } from "../core/assert.ts";
import { DataFileError, DataFileErrorCode } from "../core/data-file-error.ts";
import { sectorSize } from "../core/limits.ts";
import { loadAddon } from "./addon.ts";
import { codeOf, fileError } from "./file-errors.ts";
import { flushSync } from "./flush.ts";
import { allocatePages } from "./memory.ts";
import { platform } from "./platform.ts";

/** From <linux/magic.h>. */
const btrfs = 0x9123_683e;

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
  try {
    if (deviceBytes !== null) {
      if (deviceBytes < sizeBytes) {
        throw new DataFileError(
          DataFileErrorCode.size,
          `'${path}' has ${deviceBytes} bytes, but ${sizeBytes} are needed; give a larger device.`,
        );
      }
      for (const range of zeroed) writeZeros(fd, range);
    } else if (preallocate(path, fd, sizeBytes)) {
      for (const range of zeroed) writeZeros(fd, range);
    } else {
      // No other way to reserve the space: every sector is written.
      ftruncateSync(fd, sizeBytes);
      writeZeros(fd, { at: 0, length: sizeBytes });
    }
    flushSync(fd);
    if (deviceBytes === null) syncDirectory(dirname(path));
  } catch (error) {
    throw error instanceof DataFileError ? error : fileError(path, codeOf(error));
  }
}

/** True when the file has its size and its blocks; false when this system cannot preallocate. */
function preallocate(path: string, fd: number, sizeBytes: number): boolean {
  const addon = loadAddon();
  // Disable copy-on-write: on btrfs, a full disk would otherwise refuse writes to blocks that the file already has.
  if (addon === null) {
    writeInPlaceByCommand(path);
    return false;
  }
  addon.fileWriteInPlace(fd);
  const result = addon.filePreallocate(fd, sizeBytes);
  if (result === 0) return true;
  const code = getSystemErrorName(result);
  if (code === "EOPNOTSUPP" || code === "ENOTSUP" || code === "ENOSYS") return false;
  throw fileError(path, code);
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
  for (let at = range.at; at < end; ) {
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
    closeSync(fd);
  }
}
