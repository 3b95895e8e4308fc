/**
 * `backup --file` opens its file as a ledger, and that raises a file below `levelServed`. A backup is the way back from
 * a raise, so it must never cause one. Such a file is refused before it is opened.
 */
import { DataFileError } from "../../core/data-file-error.ts";
import { levelServed } from "../../core/format-level.ts";
import { UserError } from "../../core/user-error.ts";
import { FileAtRest, readSuperblock } from "../../server/at-rest/file-at-rest.ts";
import { levelNeededFor } from "../../tools/inspect/levels.ts";
import { DataFileLayout } from "../../wal/data-file.ts";
import { inspectJournal } from "../../wal/inspect.ts";
import { CommandError } from "../command-error.ts";

/** @throws {CommandError} */
export function refuseUnservedFile(path: string): void {
  const level = unservedLevel(path);
  if (level === null) return;
  throw new CommandError(
    `'${path}' has format level ${level}, and this release would raise it to ${levelServed.number} to back it up; ` +
      "copy the file instead, or back it up with the release that wrote it.",
  );
}

/** Returns null if opening the file costs no way back, or will fail with an error of its own. */
function unservedLevel(path: string): number | null {
  let file: FileAtRest | undefined;
  try {
    file = new FileAtRest(path);
    const { current } = readSuperblock(path, file);
    if (current === null || current.format.replicaCount > 1) return null;
    if (levelNeededFor(current) >= levelServed.number) return null;
    const layout = new DataFileLayout(current.format);
    if (file.sizeBytes < layout.gridAt) return null;
    // A file that was never started has level 1, and nothing to go back to.
    const { opHead, level } = inspectJournal(file, layout, current);
    return opHead === 0 ? null : level;
  } catch (error) {
    if (error instanceof DataFileError || error instanceof UserError) return null;
    throw error;
  } finally {
    file?.close();
  }
}
