/**
 * Describes problems with a data file's location (path, file system, limits) in one sentence that includes the remedy.
 * Every errno documented for the calls is handled here.
 */

import { formatCount } from "../../core/count-text.ts";
import { DataFileError, DataFileErrorCode } from "../../core/data-file-error.ts";
import type { FreeSpace } from "./free-space.ts";
import { savedCopyText } from "./saved-copy.ts";

/** The `code` of a system error. Never empty, although that of `rmSync` may be. */
export function codeOf(error: unknown): string {
  const code = (error as NodeJS.ErrnoException).code;
  if (typeof code !== "string") throw error; // Not a system error: a bug.
  return code || "UNKNOWN";
}

/** How a volume says that it has turned read-only, has failed or is gone. */
export function isVolumeFailure(code: string): boolean {
  return ["EROFS", "EIO", "ENODEV", "ENXIO", "ESTALE", "ENOTCONN"].includes(code);
}

export const directIoAdvice = "use --direct-io=off to run through the page cache.";

export function noDirectIo(path: string): DataFileError {
  return new DataFileError(
    DataFileErrorCode.noDirectIo,
    `The file system of '${path}' has no Direct I/O; ${directIoAdvice}`,
  );
}

export function wrongKind(path: string): DataFileError {
  return new DataFileError(
    DataFileErrorCode.kind,
    `'${path}' is neither a regular file nor a block device; give the path of a data file.`,
  );
}

export function noFolder(path: string): DataFileError {
  return new DataFileError(
    DataFileErrorCode.missing,
    `'${path}' cannot be created: its folder does not exist, or does not allow new files.`,
  );
}

/** @param pid - Null: the process is not known. */
export function fileInUse(path: string, pid: number | null): DataFileError {
  const who = pid === null ? "another process" : `process ${pid}`;
  return new DataFileError(
    DataFileErrorCode.locked,
    `'${path}' is in use by ${who}; stop that process first.`,
  );
}

/** The error for writes of an earlier process that never reached the disk. */
export function unsyncedWrites(path: string, code: string): DataFileError {
  const remedy = isNoSpace(code)
    ? "free some space on the underlying disk"
    : "check the disk and the system log";
  return new DataFileError(
    DataFileErrorCode.io,
    `Earlier writes to '${path}' have not reached the disk (${code}); ${remedy}, then ` +
      "restart the replica to recover from the data on disk.",
  );
}

/**
 * The error for new files of known size on one disk.
 * @param sizeBytes - Of all files together.
 * @param space - Before they were written.
 */
export function noSpace(
  paths: readonly string[],
  sizeBytes: number,
  space: FreeSpace | null,
): DataFileError {
  const needed = `${formatCount(Math.ceil(sizeBytes / 2 ** 20))} MiB`;
  const free =
    space === null
      ? ""
      : ` and the disk has ${formatCount(Math.floor(space.availableBytes / 2 ** 20))} MiB free`;
  const quota = space === null || space.availableBytes >= sizeBytes ? "check the quota, " : "";
  return new DataFileError(
    DataFileErrorCode.noSpace,
    `There is not enough space for '${paths.join("', '")}'; ${paths.length === 1 ? "it needs" : "they need"} ` +
      `${needed}${free}, so ${quota}free some space or choose another disk.`,
  );
}

export function isNoSpace(code: string): boolean {
  return code === "ENOSPC" || code === "EDQUOT";
}

function missingText(path: string): string {
  const text =
    `'${path}' does not exist; check the path, or create the file: with 'pacioli format' for a new ` +
    "cluster, with 'pacioli recover' to replace a cluster's lost file.";
  const saved = savedCopyText(path);
  return saved === null ? text : `${text} ${saved}`;
}

/** Maps every errno that the file calls are documented to return to an error. */
export function fileError(path: string, code: string): DataFileError {
  const make = (stable: DataFileErrorCode, message: string): DataFileError =>
    new DataFileError(stable, message);
  switch (code) {
    case "ENOENT":
    case "ENOTDIR":
      return make(DataFileErrorCode.missing, missingText(path));
    case "EEXIST":
      return make(
        DataFileErrorCode.exists,
        `'${path}' already exists; give the name of a new file.`,
      );
    case "EISDIR":
      return make(
        DataFileErrorCode.isDirectory,
        `'${path}' is a folder; give the path of a data file.`,
      );
    case "EACCES":
    case "EPERM":
      return make(
        DataFileErrorCode.permission,
        `This user may not open or create '${path}'; grant read and write access ` +
          "to the file, and write access to its folder.",
      );
    case "EROFS":
      return make(
        DataFileErrorCode.permission,
        `'${path}' is on a file system that is mounted read-only; remount ` +
          "it read-write, or choose another path.",
      );
    case "ENOSPC":
    case "EDQUOT":
      return make(
        DataFileErrorCode.noSpace,
        `There is not enough space for '${path}'; free some space, or choose another disk.`,
      );
    case "EFBIG":
      return make(
        DataFileErrorCode.size,
        `'${path}' would exceed the maximum file size; raise the limit ` +
          "('ulimit -f'), or use another file system.",
      );
    case "EMFILE":
    case "ENFILE": {
      const limit = code === "EMFILE" ? "ulimit -n" : "sysctl fs.file-max";
      return make(
        DataFileErrorCode.filesMax,
        `Cannot open '${path}' because too many files are open; raise the limit ('${limit}').`,
      );
    }
    case "EBUSY":
    case "ETXTBSY":
      return make(
        DataFileErrorCode.locked,
        `'${path}' is in use by the system and may be mounted; give the path of a data file.`,
      );
    case "ENAMETOOLONG":
    case "ELOOP":
      return make(
        DataFileErrorCode.missing,
        `'${path}' is too long or contains a symbolic link loop; check the path.`,
      );
    default:
      return make(DataFileErrorCode.io, `'${path}' cannot be used: ${code}; check the system log.`);
  }
}
