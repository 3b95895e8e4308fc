/**
 * Data files of earlier releases, for the commands with `--file`. This release reads a file only from the served level
 * on, and a raise locks the file's own release out for good.
 *
 * Invariant: nothing here changes the file.
 */
import { closeSync, openSync, readSync } from "node:fs";
import { discard } from "../io/give-name.ts";
import { FileAtRest } from "../server/at-rest/file-at-rest.ts";
import { draftOf, removeLeftDrafts } from "../server/draft-file.ts";
import { levelNeededFor } from "../tools/inspect/levels.ts";
import { inspectSuperblock } from "../wal/inspect.ts";

/** The level that a release needs to open a single server's file. Null for anything else, which opening then explains. */
export function levelOfFile(path: string): number | null {
  let fd: number | undefined;
  try {
    fd = openSync(path, "r");
    const { current, error } = inspectSuperblock({
      read: (target, length, at) => readSync(fd!, target, 0, length, at) === length,
    });
    return error === null && current?.format.replicaCount === 1 ? levelNeededFor(current) : null;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    return null;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** The copy lies beside the file, where it may share its blocks. The next call removes one that a crash has left. */
export async function withCopy<Result>(
  path: string,
  use: (copy: string) => Promise<Result>,
): Promise<Result> {
  const { copyChanged } = await import("../tools/restore/new-files.ts");
  const copy = draftOf(path);
  const source = new FileAtRest(path);
  const nothing = (): void => {};
  try {
    removeLeftDrafts(path);
    await copyChanged(path, source, copy, nothing, nothing);
    return await use(copy).catch((error: unknown) => {
      if (error instanceof Error) error.message = error.message.replaceAll(copy, path);
      throw error;
    });
  } finally {
    discard(copy);
    source.close();
  }
}
