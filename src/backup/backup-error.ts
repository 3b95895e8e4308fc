/** The failures of backups and restores that a user can act on. */
import { codeOf } from "../native/file-errors.ts";

/** Its message is one sentence that says what to do. */
export class BackupError extends Error {
  readonly code = "ERR_BACKUP";
  override name = "BackupError";
  isDiskFull = false;
}

const remedies: Readonly<Record<string, string>> = {
  ENOSPC: "free some space, or keep less with --keep",
  EDQUOT: "free some space, or keep less with --keep",
  EACCES: "run the command as the owner of the backup",
  EPERM: "run the command as the owner of the backup",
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
  const text = `cannot ${action} '${path}' (${code}); ${remedies[code] ?? "check the path and the disk"}.`;
  return Object.assign(new BackupError(text), {
    isDiskFull: code === "ENOSPC" || code === "EDQUOT",
  });
}

/** @param what - Completes a sentence that begins with the file's name. */
export function damagedFile(path: string, what: string): BackupError {
  return new BackupError(
    `the backup file '${path}' ${what}; replace it from another copy of the backup, or move it away ` +
      "and run 'pacioli backup status' to see what remains.",
  );
}
