/** Gives a finished draft its name, and never replaces a file that has taken that name meanwhile. */

import { closeSync, linkSync, openSync, renameSync, unlinkSync } from "node:fs";
import { codeOf } from "../native/system/file-errors.ts";
import { whenFreeSync } from "./busy-files.ts";

/** Succeeds if it is absent. Not `rmSync`, whose errors may lack a code from Node.js 23 on. */
export function removeFile(path: string): void {
  try {
    whenFreeSync(() => unlinkSync(path));
  } catch (error) {
    if (codeOf(error) !== "ENOENT") throw error;
  }
}

/** Removes a file that may as well stay, as after a crash. Never throws (native/system/clean-up.ts). */
export function discard(path: string): void {
  try {
    removeFile(path);
  } catch {
    // The caller reports the first failure.
  }
}

/** Whether a file system may answer so to a call that it does not have. Network shares differ in that. */
export function isUnsupported(code: string): boolean {
  return ["EPERM", "EACCES", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EINVAL"].includes(code);
}

/** Whether `link` has failed where a rename may work. On Windows, EISDIR means no hard links, and EBUSY a scanner. */
export function isLinkRefused(code: string): boolean {
  return isUnsupported(code) || code === "EISDIR" || code === "EBUSY";
}

/** Uses a hard link, because a rename would replace a file. The caller removes the draft, if it is still there. */
export function giveName(draft: string, path: string): void {
  try {
    linkSync(draft, path);
  } catch (error) {
    if (!isLinkRefused(codeOf(error))) throw error;
    // The file system has no hard links: claim the name with an empty file, then replace that file.
    closeSync(openSync(path, "wx", 0o600));
    try {
      whenFreeSync(() => renameSync(draft, path));
    } catch (failure) {
      discard(path);
      throw failure;
    }
  }
}
