/**
 * Describes failed writes and syncs for the operator. Even space already allocated to the file can run out: on
 * copy-on-write file systems, thin volumes and sparse copies. The advice is then to free space, not to check the disk.
 */
import { Errno } from "./io.ts";

/** The disk, a quota or the file size limit leaves no room. */
export function isFull(result: number): boolean {
  return result === Errno.noSpace || result === Errno.quotaExceeded || result === Errno.fileTooBig;
}

/** @param what - For example "cannot write op 7". @param result - A negative errno. */
export function writeFailureText(what: string, result: number): string {
  if (result === Errno.noSpace || result === Errno.quotaExceeded) {
    return `${what}: no space left (error ${-result}). Free some space, then restart this replica.`;
  }
  return `${what}: error ${-result}. Check the disk before you restart this replica.`;
}
