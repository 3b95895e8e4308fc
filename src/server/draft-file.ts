/**
 * A data file appears under its name complete, or not at all:
 *
 *   FILE.1a2b3c4d.draft ──formatted, or restored, and synced──▶ FILE
 *
 * It never replaces a file that has taken the name meanwhile. A draft is locked while it is written. An unlocked draft
 * was left by a crash, and the next process that creates the same file removes it.
 */
import { randomBytes } from "node:crypto";
import { closeSync, linkSync, openSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { DataFileError } from "../core/data-file-error.ts";
import {
  closeDataFile,
  codeOf,
  type DataFile,
  fileError,
  openDataFile,
  syncDirectory,
} from "../native/files.ts";

/** Id of a new file: its low word is random, its high word the time. Seconds since the Unix epoch. */
export function drawFileId(): Uint32Array<ArrayBuffer> {
  return Uint32Array.of(randomBytes(4).readUInt32LE(), Math.floor(Date.now() / 1000));
}

export function draftOf(path: string): string {
  return `${path}.${randomBytes(4).toString("hex")}.draft`;
}

/** Removes the drafts of `path` that no process is working on. */
export function removeLeftDrafts(path: string): void {
  const name = basename(path);
  for (const entry of entriesOf(dirname(path))) {
    if (!entry.startsWith(`${name}.`)) continue;
    if (!/^\.[0-9a-f]{8}\.draft$/.test(entry.slice(name.length))) continue;
    const draft = join(dirname(path), entry);
    let file: DataFile;
    try {
      file = openDataFile(draft, { directIo: false });
    } catch (error) {
      // In use, gone by now, or of another user: not ours to remove.
      if (error instanceof DataFileError) continue;
      throw error;
    }
    rmSync(draft, { force: true });
    closeDataFile(file);
  }
}

/**
 * Creates and locks a draft of `path`, or the block device that is itself `draft`.
 * @param sizeBytes - A multiple of the sector size.
 * @throws {DataFileError} that names the file which was asked for.
 */
export function createDraft(
  path: string,
  draft: string,
  directIo: boolean,
  sizeBytes: number,
): DataFile {
  try {
    return openDataFile(draft, { directIo, create: { sizeBytes } });
  } catch (error) {
    if (!(error instanceof DataFileError)) throw error;
    throw new DataFileError(error.code, error.message.replaceAll(draft, path));
  }
}

function entriesOf(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return []; // Making the file says what is wrong with the folder.
  }
}

/**
 * Gives a finished draft its name, for good.
 * @returns Null, or why not: there is something of that name, for example. The draft is left to the caller.
 */
export function publishDraft(draft: string, path: string): DataFileError | null {
  try {
    giveName(draft, path);
    rmSync(draft, { force: true });
    syncDirectory(dirname(path));
    return null;
  } catch (error) {
    return fileError(path, codeOf(error));
  }
}

/** Renaming would replace a file that came into being meanwhile; a link does not. */
function giveName(draft: string, path: string): void {
  try {
    linkSync(draft, path);
  } catch (error) {
    const code = codeOf(error);
    if (code !== "EPERM" && code !== "ENOTSUP" && code !== "EOPNOTSUPP") throw error;
    // A file system without links: the name is taken first, and what is replaced is ours.
    closeSync(openSync(path, "wx", 0o600));
    renameSync(draft, path);
  }
}
