/**
 * Opening the data file, with or without Direct I/O, and under an exclusive lock. Everything here
 * is synchronous and for start-up; reads and writes go through the I/O backends.
 *
 * Creation ends with fsync of the file and of its directory, so that a file that was reported as
 * created survives a power cut; a creation that fails leaves nothing behind.
 */

import { constants, fstatSync, openSync, readSync, type Stats, statSync } from "node:fs";
import { dirname } from "node:path";
import { getSystemErrorName } from "node:util";
import { assert } from "../core/assert.ts";
import { DataFileError, DataFileErrorCode } from "../core/data-file-error.ts";
import { sectorSize } from "../core/limits.ts";
import { loadAddon } from "../native/addon.ts";
import { closeQuietly } from "../native/system/clean-up.ts";
import {
  createDataFile,
  type NewDataFile,
  trySyncDirectory,
} from "../native/system/create-data-file.ts";
import {
  codeOf,
  directIoAdvice,
  fileError,
  noDirectIo,
  noFolder,
  unsyncedWrites,
  wrongKind,
} from "../native/system/file-errors.ts";
import { flushWeakness } from "../native/system/flush.ts";
import { allocatePages } from "../native/system/memory.ts";
import { type CheckedFile, checkPageCache } from "../native/system/page-cache.ts";
import { platform } from "../native/system/platform.ts";
import { discard } from "./give-name.ts";
import { confirmDataFileLock, lockDataFile, unlockDataFile } from "./locks/data-file-lock.ts";
import type { LockPatience } from "./locks/lock-patience.ts";

export { syncDirectory } from "../native/system/create-data-file.ts";
export { codeOf, fileError, fileInUse } from "../native/system/file-errors.ts";

export interface DataFile {
  readonly path: string;
  readonly fd: number;
  readonly sizeBytes: number;
  readonly directIo: boolean;
  readonly readOnly: boolean;
  /** The descriptor for reads; usually `fd`. See page-cache.ts. */
  readonly readFd: number;
  /** Writes bypass the page cache. */
  readonly bypassesCache: boolean;
  /** A log message about the file's location that an operator should see. */
  readonly note: string | null;
  /** A warning if syncs of an existing file may not make it durable. */
  readonly weakFlush: string | null;
}

interface DataFileOptions {
  /** Bypass the page cache. Where the file system cannot, opening fails: `ERR_NO_DIRECT_IO`. */
  readonly directIo: boolean;
  /** Open without a lock and change nothing: for inspection, even of a running replica's file. */
  readonly readOnly?: boolean;
  /** Create the file, which must not exist. A block device must exist and be large enough. */
  readonly create?: NewDataFile;
  /** See `lockDataFile`. */
  readonly patience?: LockPatience | undefined;
}

/**
 * @throws {DataFileError}
 * @throws {LockWait} with `patience`, when a lock has to be watched first.
 */
export function openDataFile(path: string, options: DataFileOptions): DataFile {
  const readOnly = options.readOnly ?? false;
  assert(!(readOnly && options.create !== undefined), "a created file is written");
  const device = isBlockDevice(path);
  const creates = options.create !== undefined && !device;
  const fd = open(path, options.directIo, readOnly, creates);
  let locked = false;
  try {
    if (!readOnly) {
      // Windows opens a folder for writing too, and only refuses to lock it.
      if (fstatSync(fd).isDirectory()) throw fileError(path, "EISDIR");
      lockDataFile(path, fd, options.patience);
      locked = true;
    }
    if (options.create !== undefined) {
      createDataFile(path, fd, options.create, device ? size(path, fd) : null);
    }
    const sizeBytes = size(path, fd);
    if (options.directIo) probeDirect(path, fd);
    let weakFlush: string | null = null;
    let checked: CheckedFile = { readFd: fd, bypassesCache: options.directIo, note: null };
    if (options.create !== undefined) {
      // Pages left in the cache by the creation would slow down the first direct write to each. This call is only
      // advice: if it fails, only speed suffers.
      loadAddon()?.fileDropCached(fd);
    } else if (!readOnly) {
      checked = checkPageCache(path, fd, options.directIo);
      weakFlush = weakFlushOf(path, fd);
      confirmDataFileLock(path, fd);
    }
    return { path, fd, sizeBytes, directIo: options.directIo, readOnly, weakFlush, ...checked };
  } catch (error) {
    if (creates) discard(path);
    if (locked) unlockDataFile(fd);
    closeQuietly(fd);
    throw error;
  }
}

/** Releases the lock and closes, on a failed volume too. No I/O on the file may be in flight. */
export function closeDataFile(file: DataFile): void {
  if (file.readFd !== file.fd) closeQuietly(file.readFd);
  if (!file.readOnly) unlockDataFile(file.fd);
  closeQuietly(file.fd);
}

export function isBlockDevice(path: string): boolean {
  return statusOf(path)?.isBlockDevice() ?? false;
}

/** Null if `stat` fails. Opening the file then fails too, and reports why. */
function statusOf(path: string): Stats | null {
  try {
    return statSync(path);
  } catch {
    return null;
  }
}

function open(path: string, directIo: boolean, readOnly: boolean, creates: boolean): number {
  if (directIo && !platform.directIo) {
    throw new DataFileError(
      DataFileErrorCode.noDirectIo,
      `This platform has no Direct I/O; ${directIoAdvice}`,
    );
  }
  const flags =
    (readOnly ? constants.O_RDONLY : constants.O_RDWR) |
    (creates ? constants.O_CREAT | constants.O_EXCL : 0);
  try {
    return openSync(path, flags | (directIo ? constants.O_DIRECT : 0), 0o600);
  } catch (error) {
    const code = codeOf(error);
    if (creates && (code === "ENOENT" || code === "ENOTDIR")) throw noFolder(path);
    if (code !== "EINVAL" || !directIo) throw fileError(path, code);
    // The file may have been created before O_DIRECT was refused.
    if (creates) discard(path);
    // Special files such as /dev/null refuse O_DIRECT too.
    throw (statusOf(path)?.isFile() ?? true) ? noDirectIo(path) : wrongKind(path);
  }
}

function weakFlushOf(path: string, fd: number): string | null {
  try {
    if (platform.syncsFolders || trySyncDirectory(dirname(path))) return flushWeakness(fd);
    return "the data file's folder cannot be flushed, so a power cut may lose a new file; keep it in a writable folder on a local NTFS drive";
  } catch (error) {
    throw unsyncedWrites(path, codeOf(error));
  }
}

function size(path: string, fd: number): number {
  const addon = loadAddon();
  if (addon !== null) {
    const result = addon.fileSize(fd);
    if (result >= 0) return result;
    const code = getSystemErrorName(result);
    throw code === "EINVAL" ? wrongKind(path) : fileError(path, code);
  }
  const status = fstatSync(fd);
  if (status.isDirectory()) throw fileError(path, "EISDIR");
  if (status.isFile()) return status.size;
  if (!status.isBlockDevice()) throw wrongKind(path);
  throw new DataFileError(
    DataFileErrorCode.kind,
    `'${path}' is a block device, which needs the native addon; build the addon, or use a regular file.`,
  );
}

/** A file system may accept the flag and refuse the reads. */
function probeDirect(path: string, fd: number): void {
  const addon = loadAddon();
  if (addon !== null) {
    const result = addon.fileProbeDirect(fd);
    if (result === 0) return;
    const code = getSystemErrorName(result);
    throw code === "EINVAL" ? noDirectIo(path) : fileError(path, code);
  }
  try {
    readSync(fd, allocatePages(sectorSize).bytes, 0, sectorSize, 0);
  } catch (error) {
    const code = codeOf(error);
    throw code === "EINVAL" ? noDirectIo(path) : fileError(path, code);
  }
}
