/**
 * Writes new files that may hold secrets. Nothing is ever overwritten, a secret is never readable by other users, and a
 * failure leaves none of the files behind.
 */

import { fsyncSync, lstatSync, mkdtempSync, openSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { UserError } from "../core/user-error.ts";
import { closeQuietly, discardTree } from "../native/system/clean-up.ts";
import { codeOf } from "../native/system/file-errors.ts";
import { whenFreeSync } from "./busy-files.ts";

export interface NewFile {
  readonly name: string;
  readonly text: string;
  /** Only its owner may read it. */
  readonly secret: boolean;
}

/** Writes into a folder that exists. @throws {UserError} */
export function writeNewFiles(folder: string, files: readonly NewFile[]): void {
  try {
    writeAllOrNone(folder, files);
  } catch (error) {
    throw writeError(error, (error as NodeJS.ErrnoException).path ?? folder);
  }
}

/** Creates the folder, which appears with all its files at once. @throws {UserError} */
export function writeNewFolder(folder: string, files: readonly NewFile[]): void {
  let draft: string | null = null;
  try {
    const made = mkdtempSync(`${folder}.draft-`);
    draft = made;
    writeAllOrNone(made, files);
    whenFreeSync(() => renameSync(made, folder));
  } catch (error) {
    if (draft !== null) discardTree(draft);
    throw writeError(error, folder);
  }
}

/** A link counts, even if its target is missing. @throws {UserError} if the path cannot be examined. */
export function isTaken(path: string): boolean {
  try {
    return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch (error) {
    throw writeError(error, path);
  }
}

function writeAllOrNone(folder: string, files: readonly NewFile[]): void {
  const created: string[] = [];
  try {
    for (const { name, text, secret } of files) {
      const path = join(folder, name);
      const fd = openSync(path, "wx", secret ? 0o600 : 0o644);
      created.push(path);
      try {
        writeFileSync(fd, text);
        fsyncSync(fd);
      } finally {
        closeQuietly(fd);
      }
    }
  } catch (error) {
    for (const path of created) discardTree(path);
    throw error;
  }
}

/** Turns a system error into a sentence. Other errors are returned as they are. */
export function writeError(error: unknown, path: string): unknown {
  const { code } = error as NodeJS.ErrnoException;
  if (code === undefined) return error;
  if (code === "EEXIST" || code === "ENOTEMPTY") {
    return new UserError(
      `'${path}' exists and is not overwritten; move it away, or give another name.`,
    );
  }
  return new UserError(
    `'${path}' cannot be created (${codeOf(error)}); check that its folder exists, is writable and has free space.`,
  );
}
