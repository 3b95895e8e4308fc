/**
 * Creates one replica's data file from a copy of any replica's file, to restore a cluster from a single copy:
 *
 *   copied into a draft ▶ made that replica's (adopt-copy.ts) ▶ given its name
 *
 * As with `format`, the file appears only when it is complete and durable, and replaces nothing. A failure leaves
 * nothing behind.
 */
import { constants, copyFile, existsSync, fchmodSync, fstatSync, rmSync } from "node:fs";
import { sectorSize } from "../core/limits.ts";
import { closeDataFile, codeOf, type DataFile, fileError } from "../io/files.ts";
import { openIo } from "../io/open-io.ts";
import { ownRelease } from "../protocol/release.ts";
import { type AdoptedLog, adoptCopy } from "./adopt-copy.ts";
import { createDraft, draftOf, drawFileId, publishDraft, removeLeftDrafts } from "./draft-file.ts";

interface RestoreFileOptions {
  /** The copy, taken from a replica that was complete. No process may write to it during the restore. */
  readonly from: string;
  readonly path: string;
  /** Index of the replica that the new file is for. */
  readonly replica: number;
  /** Create the file even if the copy's log is damaged. The log then ends before the damage. */
  readonly damaged: boolean;
  /** Called periodically with the number of bytes copied so far. */
  readonly onProgress: (bytes: number) => void;
}

const progressMs = 200;

/**
 * @param onDone - Receives the log of the new file, or a one-sentence error.
 * @throws {DataFileError} The file cannot be created.
 */
export function restoreFile(
  options: RestoreFileOptions,
  onDone: (error: string | null, log: AdoptedLog | null) => void,
): void {
  const { from, path } = options;
  if (existsSync(path)) throw fileError(path, "EEXIST");
  removeLeftDrafts(path);
  const draft = draftOf(path);
  // Locked while still empty, so that no other process mistakes it for a draft left by a crash.
  const file = createDraft(path, draft, false, sectorSize);
  const finish = (error: string | null, log: AdoptedLog | null): void => {
    const problem = error ?? publishDraft(draft, path)?.message ?? null;
    rmSync(draft, { force: true });
    closeDataFile(file);
    onDone(problem, problem === null ? log : null);
  };
  const timer = setInterval(() => options.onProgress(fstatSync(file.fd).size), progressMs);
  // Uses a reflink if the file system supports it.
  copyFile(from, draft, constants.COPYFILE_FICLONE, (error) => {
    clearInterval(timer);
    if (error !== null) finish(fileError(path, codeOf(error)).message, null);
    else adopt(options, file, finish);
  });
}

function adopt(
  { from, replica, damaged }: RestoreFileOptions,
  file: DataFile,
  onDone: (error: string | null, log: AdoptedLog | null) => void,
): void {
  // The copy has the permissions of its source.
  fchmodSync(file.fd, 0o600);
  const { io } = openIo({ backend: "portable", drive: "guest" });
  io.start(() => {});
  const fileId = drawFileId();
  adoptCopy({ io: io.files, file: file.fd, replica, fileId, release: ownRelease }, (error, log) => {
    io.stop(() => {
      if (log === null) onDone(`'${from}': ${error}`, null);
      else if (log.damaged && !damaged) onDone(damagedText(from, log.op + 1), null);
      else onDone(null, log);
    });
  });
}

function damagedText(from: string, op: number): string {
  return (
    `'${from}' has lost op ${op} of its log, and all later ops; use another copy, or give --damaged ` +
    "to restore the earlier ops."
  );
}
