/**
 * The kernel's lock on the data file itself (`flock`): it applies under any name and in any container, and ends with
 * its process. Node has no call for it, but the lock belongs to the open file rather than to the process that asked for
 * it, so without the addon the system's `flock` command takes it for us: it inherits the descriptor, locks it and ends,
 * and the lock stays until we close the file.
 *
 * A block device may have several nodes, in the `/dev` of each container for example, and each has a lock of its own.
 * The device itself is claimed by opening it exclusively, which also keeps it from being mounted.
 */
import { spawnSync } from "node:child_process";
import { constants, fstatSync, openSync } from "node:fs";
import os from "node:os";
import process from "node:process";
import { getSystemErrorName } from "node:util";
import { loadAddon } from "../../native/addon.ts";
import { sleep } from "./sleep.ts";

/** How long to wait for a lock that no running process is known to hold: 2 s in total. */
const waitMs = 2000;
const pauseMs = 10;
/** Starting a command takes some milliseconds itself. */
const commandPauseMs = 100;
/** If a network share does not answer within this time, it counts as having no locks. */
const commandTimeoutMs = 10_000;

/** What took the lock; `null`: this system or file system has none. */
type KernelLock = "addon" | "command" | null;

/**
 * After a process is killed, the kernel keeps its files and their locks until the last operation of its ring has ended.
 * A replica that restarts at once must wait for that, because its predecessor's writes may still be in flight.
 * @param holderRuns - Called while the file is locked: true ends the wait.
 * @returns What took the lock, or the name of the error with which it was refused: "EAGAIN" when it is held.
 */
export function lockByKernel(
  fd: number,
  holderRuns: () => boolean,
): { readonly lockedBy: KernelLock } | { readonly error: string } {
  const addon = loadAddon();
  const attemptsMax = waitMs / (addon === null ? commandPauseMs : pauseMs);
  for (let attempt = 1; ; attempt += 1) {
    const code = addon === null ? lockByCommand(fd) : nameOf(addon.fileLock(fd));
    switch (code) {
      case null:
        return { lockedBy: addon === null ? "command" : "addon" };
      case "ENOLCK":
      case "ENOTSUP":
      case "EOPNOTSUPP":
      case "ENOSYS":
        return { lockedBy: null };
      case "EAGAIN":
        if (attempt >= attemptsMax || holderRuns()) return { error: code };
        sleep(addon === null ? commandPauseMs : pauseMs);
        break;
      default:
        return { error: code };
    }
  }
}

/** The lock also ends when the file is closed. */
export function unlockByKernel(fd: number): void {
  loadAddon()?.fileUnlock(fd);
}

function nameOf(result: number): string | null {
  // NFS answers so without its lock service, and `getSystemErrorName` has no name for it.
  if (result === -os.constants.errno.ENOLCK) return "ENOLCK";
  return result === 0 ? null : getSystemErrorName(result);
}

function lockByCommand(fd: number): string | null {
  if (process.platform !== "linux") return "ENOSYS";
  try {
    const { status, stderr } = spawnSync("flock", ["-x", "-n", "3"], {
      stdio: ["ignore", "ignore", "pipe", fd],
      timeout: commandTimeoutMs,
    });
    if (status === 0) return null;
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
