/**
 * The locks that the kernel keeps. They apply under any name of the file, and end with their process.
 *
 * | | On the file, with the addon | On the file, without it | On the file's id (id-lock.ts) |
 * |---|---|---|---|
 * | Linux | `flock` | the `flock` command, if installed | an abstract socket |
 * | macOS | `flock` | O_EXLOCK (open-lock.ts) | not needed |
 * | Windows | `LockFileEx` | none | a named pipe |
 *
 * `flock` belongs to the open file rather than to the process that asked for it. So the command inherits the
 * descriptor, locks it and ends, and the lock stays until we close the file.
 *
 * A block device may have several nodes, in the `/dev` of each container for example, and each has a lock of its own.
 * The device itself is claimed by opening it exclusively, which also keeps it from being mounted.
 */

import { spawnSync } from "node:child_process";
import { constants, fstatSync, openSync } from "node:fs";
import os from "node:os";
import { getSystemErrorName } from "node:util";
import { loadAddon, type NativeAddon } from "../../native/addon.ts";
import { lockById } from "./id-lock.ts";
import { lockByOpening } from "./open-lock.ts";
import { sleep } from "./sleep.ts";

const pauseMs = 10;
/** For attempts that start a command or a listener. */
const slowPauseMs = 100;
/** If a network share does not answer within this time, it counts as having no locks. */
const commandTimeoutMs = 10_000;

/** A function that releases the lock, or the name of an error: "EAGAIN" when the lock is held. */
export type Attempt = (() => void) | string;

/** How a system or file system says that it has no such lock. */
const unsupported = new Set(["ENOLCK", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"]);

export interface KernelLocks {
  /** The file itself is locked, and not only its id. */
  readonly locksFile: boolean;
  /** Call it before the file is closed. */
  release(): void;
}

/**
 * After a process is killed, the kernel keeps its files and their locks until the last operation of its ring has ended.
 * A replica that restarts at once must wait for that, because its predecessor's writes may still be in flight.
 * @param waitMs - Says how long to wait in total. It is asked after each refusal, because the holder may change.
 * @returns The locks, or the name of the error with which one was refused: "EAGAIN" when it is held.
 */
export function lockByKernel(
  path: string,
  fd: number,
  waitMs: () => number,
): KernelLocks | { readonly error: string } {
  const addon = loadAddon();
  const onFile =
    addon === null
      ? waitFor(() => lockBySystem(path, fd), slowPauseMs, waitMs)
      : waitFor(() => lockByAddon(addon, fd), pauseMs, waitMs);
  if (typeof onFile === "string") return { error: onFile };
  const onId = waitFor(() => lockById(fd), slowPauseMs, waitMs);
  if (typeof onId === "string") {
    onFile?.();
    return { error: onId };
  }
  return {
    locksFile: onFile !== null,
    release() {
      onId?.();
      onFile?.();
    },
  };
}

/** Null: there is no such lock here. */
function waitFor(lock: () => Attempt, everyMs: number, waitMs: () => number): Attempt | null {
  for (let waitedMs = everyMs; ; waitedMs += everyMs) {
    const result = lock();
    if (typeof result === "string" && unsupported.has(result)) return null;
    if (result !== "EAGAIN" || waitedMs >= waitMs()) return result;
    sleep(everyMs);
  }
}

function lockByAddon(addon: NativeAddon, fd: number): Attempt {
  const result = addon.fileLock(fd);
  if (result === 0) return () => addon.fileUnlock(fd);
  // NFS answers so without its lock service, and `getSystemErrorName` has no name for it.
  return result === -os.constants.errno.ENOLCK ? "ENOLCK" : getSystemErrorName(result);
}

function lockBySystem(path: string, fd: number): Attempt {
  if (process.platform === "darwin") return lockByOpening(path, fd);
  if (process.platform !== "linux") return "ENOSYS";
  try {
    const { status, stderr } = spawnSync("flock", ["-x", "-n", "3"], {
      stdio: ["ignore", "ignore", "pipe", fd],
      timeout: commandTimeoutMs,
    });
    if (status === 0) return () => {};
    // `flock` prints nothing if another process holds the lock, and prints the reason for any other failure.
    return status === 1 && stderr.length === 0 ? "EAGAIN" : "ENOSYS";
  } catch {
    return "ENOSYS"; // Node's permission model allows no commands.
  }
}

/**
 * @returns A descriptor that holds the claim until it is closed; null for a regular file.
 * @throws a node:fs error: `EBUSY` when something else has claimed the device.
 */
export function claimDevice(path: string, fd: number): number | null {
  if (!fstatSync(fd).isBlockDevice()) return null;
  return openSync(path, constants.O_RDWR | constants.O_EXCL);
}
