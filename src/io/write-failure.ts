/**
 * Describes failed writes and syncs for the operator. Even space already allocated to the file can run out: on
 * copy-on-write file systems, thin volumes and sparse copies. The advice is then to free space, not to check the disk.
 */
import { Errno } from "./io.ts";

/** The disk, a quota or the file size limit leaves no room. */
export function isFull(result: number): boolean {
  return result === Errno.noSpace || result === Errno.quotaExceeded || result === Errno.fileTooBig;
}

/**
 * The cause and its remedy, without a full stop: the caller adds what to do after that. The number is that of Linux.
 * @param result - A negative errno.
 */
export function diskFailureText(result: number): string {
  const error = `error ${-result}`;
  const check = "check the disk and the system log";
  switch (result) {
    case Errno.noSpace:
    case Errno.quotaExceeded:
      return `no space left (${error}); free some space`;
    case Errno.fileTooBig:
      return `${error} (file too large); raise the limit ('ulimit -f') or use another file system`;
    case Errno.readOnly:
      return `${error} (the file system has turned read-only); ${check}, mount it read-write again`;
    case Errno.io:
      return `${error} (I/O error); ${check}`;
    default:
      return `${error}; ${check}`;
  }
}

/** @param what - For example "cannot write op 7". @param result - A negative errno. */
export function writeFailureText(what: string, result: number): string {
  return `${what}: ${diskFailureText(result)}, then restart.`;
}
