/**
 * Syncs of the files that hold a ledger. On Linux and Windows these are the calls of node:fs.
 *
 * On macOS only F_FULLFSYNC flushes the drive. After any error of it, libuv tries weaker syncs and reports only the last
 * result, and other runtimes may not call it at all. So there the addon makes the call.
 *
 * Invariant: a weaker sync follows only if the file system has no F_FULLFSYNC, and `flushWeakness` then says so.
 */
import { fdatasync, fsyncSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { getSystemErrorName } from "node:util";
import { loadAddon, type NativeAddon } from "../addon.ts";
import { addonRemedy } from "../addon-advice.ts";
import { platform } from "./platform.ts";

/** Like `fsyncSync`. */
export function flushSync(fd: number): void {
  const result = flushingAddon()?.fileFlush(fd);
  if (result === undefined || isUnsupported(result)) fsyncSync(fd);
  else if (result !== 0) throw errorOf(result);
}

/** Like `fdatasync`. */
export function flushData(fd: number, done: (error: NodeJS.ErrnoException | null) => void): void {
  const addon = flushingAddon();
  if (addon === null) {
    fdatasync(fd, done);
    return;
  }
  addon.fileFlushInPool(fd, (result) => {
    if (isUnsupported(result)) fdatasync(fd, done);
    else done(result === 0 ? null : errorOf(result));
  });
}

/** Makes the handle's `sync` and `datasync` keep the invariant. */
export function withFlush(handle: FileHandle): FileHandle {
  if (flushingAddon() === null) return handle;
  const sync = (): Promise<void> =>
    new Promise((resolve, reject) =>
      flushData(handle.fd, (error) => (error === null ? resolve() : reject(error))),
    );
  return Object.assign(handle, { sync, datasync: sync });
}

/**
 * A warning if a successful sync of this file does not prove that it is durable, or null.
 * @throws like `fsyncSync`, because it syncs to find out.
 */
export function flushWeakness(fd: number): string | null {
  if (!platform.hidesFlushErrors) return null;
  const result = loadAddon()?.fileFlush(fd);
  if (result === 0) return null;
  const risk = "so a power cut may lose acknowledged writes";
  if (result === undefined) {
    return `without the native addon, a failed or missing flush of the drive goes unnoticed on macOS, ${risk}; ${addonRemedy}`;
  }
  if (!isUnsupported(result)) throw errorOf(result);
  return `this file system cannot flush its drive, ${risk}; keep the data file on a local APFS volume`;
}

function flushingAddon(): NativeAddon | null {
  return platform.hidesFlushErrors ? loadAddon() : null;
}

function isUnsupported(result: number): boolean {
  return result !== 0 && getSystemErrorName(result) === "ENOTSUP";
}

function errorOf(result: number): NodeJS.ErrnoException {
  const code = getSystemErrorName(result);
  return Object.assign(new Error(`${code}: fsync`), { code, syscall: "fsync" });
}
