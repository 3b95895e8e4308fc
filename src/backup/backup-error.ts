/** The failures of backups and restores that a user can act on. */
import { mayBeBusy } from "../io/busy-files.ts";
import { codeOf } from "../native/system/file-errors.ts";

/** Its message is one sentence that says what to do. */
export class BackupError extends Error {
  readonly code = "ERR_BACKUP";
  override name = "BackupError";
  isDiskFull = false;
  isForbidden = false;
  isMissing = false;
  /** The digest that a file should have had. */
  damaged: string | null = null;
}

const asOwner =
  "run the command as the owner of the backup, and if another user has written to it, give the files back with 'chown -R'";

const whenBusy = "check that this user may change the folder, and exclude it from virus scanners";

const remedies: Readonly<Record<string, string>> = {
  ENOSPC: "free some space, or keep less with --keep",
  EDQUOT: "free some space, or keep less with --keep",
  EACCES: asOwner,
  EPERM: asOwner,
  EROFS: "mount it for writing",
  ENOENT: "if --keep or a copy was changing the backup meanwhile, try again",
};

/** Whether the file system lacks the operation, as network shares and mounted buckets may. */
export function isUnsupported(error: unknown): boolean {
  return ["EINVAL", "ENOSYS", "ENOTSUP", "EOPNOTSUPP", "EXDEV"].includes(codeOf(error));
}

/** Explains an error of the file system. Any other error is returned as it is. */
export function explained(error: unknown, action: "read" | "write", path: string): unknown {
  if (!(error instanceof Error) || !("syscall" in error)) return error;
  const code = codeOf(error);
  const usual = mayBeBusy(error) ? whenBusy : remedies[code];
  const remedy = isUnsupported(error)
    ? `its file system does not support '${String(error.syscall)}', so use a local disk, and copy the backup from there`
    : (usual ?? "check the path and the disk");
  return Object.assign(
    new BackupError(`cannot ${action} '${path}' (${code}); ${remedy}.`, { cause: error }),
    {
      isForbidden: code === "EACCES" || code === "EPERM",
      isMissing: code === "ENOENT" && action === "read",
      isDiskFull: code === "ENOSPC" || code === "EDQUOT",
    },
  );
}

/** Ends every sentence about a missing or damaged file. */
export const replaceAdvice =
  "; take what is lost from another copy of the backup, or run 'pacioli backup' to repair what the replicas still have.";

/** For the log of a running backup, which repairs its folder itself. The result has no full stop. */
export function withoutReplaceAdvice(sentence: string): string {
  return sentence.replace(replaceAdvice, "").replace(/\.$/, "");
}

/** @param what - Completes a sentence that begins with the file's name. */
export function damagedFile(path: string, what: string, digest: string | null = null): BackupError {
  const error = new BackupError(`the backup file '${path}' ${what}${replaceAdvice}`);
  return Object.assign(error, { damaged: digest });
}
