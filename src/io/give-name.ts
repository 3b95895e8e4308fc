/** Gives a finished draft its name, and never replaces a file that has taken that name meanwhile. */
import { closeSync, linkSync, openSync, renameSync, rmSync } from "node:fs";
import { codeOf } from "./files.ts";

/** Removes a file after a failure. */
export function discard(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    // The caller reports the first failure.
  }
}

/** Whether a file system may answer so to a call that it does not have. Network shares differ in that. */
export function isUnsupported(code: string): boolean {
  return ["EPERM", "EACCES", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EINVAL"].includes(code);
}

/** Uses a hard link, because a rename would replace a file. The caller removes the draft, if it is still there. */
export function giveName(draft: string, path: string): void {
  try {
    linkSync(draft, path);
  } catch (error) {
    if (!isUnsupported(codeOf(error))) throw error;
    // The file system has no hard links: claim the name with an empty file, then replace that file.
    closeSync(openSync(path, "wx", 0o600));
    try {
      renameSync(draft, path);
    } catch (failure) {
      discard(path);
      throw failure;
    }
  }
}
