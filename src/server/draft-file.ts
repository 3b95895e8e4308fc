/**
 * A data file appears under its name complete, or not at all:
 *
 *   FILE.1a2b3c4d.draft ──formatted, or restored, and synced──▶ FILE
 *
 * It never replaces a file that has taken the name meanwhile. A draft is locked while it is written. An unlocked draft
 * was left by a crash, and the next process that creates the same file removes it.
 */
import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { DataFileError } from "../core/data-file-error.ts";
import {
  closeDataFile,
  codeOf,
  type DataFile,
  fileError,
  openDataFile,
  syncDirectory,
} from "../io/files.ts";
import { discard, giveName, removeFile } from "../io/give-name.ts";

/** Draws the id of a new file: a random low word, and the time in seconds since the Unix epoch as the high word. */
export function drawFileId(): Uint32Array<ArrayBuffer> {
  return Uint32Array.of(randomBytes(4).readUInt32LE(), Math.floor(Date.now() / 1000));
}

export function draftOf(path: string): string {
  return `${path}.${randomBytes(4).toString("hex")}.draft`;
}

/** Removes the drafts of `path`, and the drafts of those, that no process is working on. */
export function removeLeftDrafts(path: string): void {
  const name = basename(path);
  for (const entry of entriesOf(dirname(path))) {
    if (!entry.startsWith(`${name}.`)) continue;
    if (!/^(\.[0-9a-f]{8}\.draft)+$/.test(entry.slice(name.length))) continue;
    const draft = join(dirname(path), entry);
    let file: DataFile;
    try {
      file = openDataFile(draft, { directIo: false });
    } catch (error) {
      // The draft is in use, already gone, or owned by another user: leave it.
      if (error instanceof DataFileError) continue;
      throw error;
    }
    discard(draft);
    closeDataFile(file);
  }
}

/**
 * Creates and locks a draft of `path`, or the block device that is itself `draft`.
 * @param sizeBytes - A multiple of the sector size.
 * @throws {DataFileError} The message names `path`, not the draft.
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
    return []; // Creating the file reports the problem with the folder.
  }
}

/**
 * Durably gives a finished draft its final name.
 * @returns Null, or the error, for example if the name is taken. The caller then removes the draft.
 */
export function publishDraft(draft: string, path: string): DataFileError | null {
  let isNamed = false;
  try {
    giveName(draft, path);
    isNamed = true;
    removeFile(draft);
    syncDirectory(dirname(path));
    return null;
  } catch (error) {
    if (isNamed) discard(path);
    return fileError(path, codeOf(error));
  }
}
