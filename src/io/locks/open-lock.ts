/**
 * `flock` on macOS without the addon: `open` takes it when given O_EXLOCK. A second descriptor of the file holds it.
 *
 * Invariant: the lock counts only after it has been seen to refuse another open, because a runtime may drop the flag.
 */
import { randomBytes } from "node:crypto";
import { constants, fstatSync, openSync } from "node:fs";
import { closeQuietly } from "../../native/system/clean-up.ts";
import { codeOf } from "../../native/system/file-errors.ts";
import { discard } from "../give-name.ts";
import type { Attempt } from "./kernel-lock.ts";
import { isSameFile } from "./lock-holder.ts";

/** O_EXLOCK of <sys/fcntl.h>. Node.js has no name for it. */
const exclusiveLock = 0x20;

export function lockByOpening(path: string, fd: number): Attempt {
  const held = openLocked(path);
  if (held === "EAGAIN") return refusesAnyOpenFile(path) ? "ENOTSUP" : held;
  if (typeof held === "string") return held;
  const isOurFile = isSameFile(fstatSync(held), fstatSync(fd));
  if (isOurFile && isRefused(path)) return () => closeQuietly(held);
  closeQuietly(held);
  return isOurFile ? "ENOTSUP" : "EAGAIN";
}

/** Returns a descriptor, or the error's name. */
function openLocked(path: string): number | string {
  try {
    return openSync(path, constants.O_RDWR | constants.O_NONBLOCK | exclusiveLock);
  } catch (error) {
    // libuv has no names for ENOLCK and EOPNOTSUPP of macOS.
    return /^unknown/i.test(codeOf(error)) ? "ENOTSUP" : codeOf(error);
  }
}

function isRefused(path: string): boolean {
  const result = openLocked(path);
  if (typeof result === "number") closeQuietly(result);
  return result === "EAGAIN";
}

/** A network share may take the flag to forbid every other descriptor, and so refuse because of our first one. */
function refusesAnyOpenFile(path: string): boolean {
  const probe = `${path}.lock.${randomBytes(4).toString("hex")}`;
  let fd: number;
  try {
    fd = openSync(probe, "wx+", 0o600);
  } catch {
    return false;
  }
  const refuses = isRefused(probe);
  closeQuietly(fd);
  discard(probe);
  return refuses;
}
