/**
 * Recognises a folder whose backup is of a release that cannot read the ledger's format level. Such a backup may go on
 * copying the log, but it copies no base, so it can neither close a gap nor repair a file.
 *
 * The evidence is the level of the folder's last op, and the level that the note of its head states for its writer.
 * Notes are optional, so a folder that has lost them gets no verdict.
 */
import { prepareLevel } from "../wire/upgrade.ts";
import { BackupError } from "./backup-error.ts";
import type { Catalog } from "./catalog.ts";
import { formatOf } from "./identity.ts";
import { readSegmentOrJoined } from "./log-files.ts";
import { noBackupId } from "./names.ts";
import { readWriterLevel, unnotedWriterLevel } from "./notes.ts";

/** Has no full stop. */
export function outdatedText(path: string, level: number): string {
  return (
    `the backup that writes '${path}' is of a release that cannot read the ledger's format level ${level}; ` +
    "run the release of the replicas on the same folder"
  );
}

/** The problem as a sentence, or null. It reads the last segment, so it is no part of a catalog. */
export async function outdatedProblem(catalog: Catalog): Promise<string | null> {
  const { folder, identity, heads, runs } = catalog;
  const last = runs.flatMap(({ segments }) => segments).at(-1);
  // Version 0.1.0 wrote neither notes nor an id.
  if (last === undefined || (heads.length === 0 && identity.backupId !== noBackupId)) return null;
  let [stated, level] = [unnotedWriterLevel, 0];
  try {
    // A copy of the folder may have kept earlier notes.
    for (const head of heads.filter(({ op }) => op === heads.at(-1)!.op))
      stated = Math.max(stated, await readWriterLevel(folder, head));
    for (const { prepare } of await readSegmentOrJoined(folder, formatOf(identity).cluster, last))
      level = prepareLevel(prepare.words, 0);
  } catch (error) {
    // A running backup has just replaced the note, or there is damage, which other checks report.
    if (error instanceof BackupError) return null;
    throw error;
  }
  return level > stated ? `${outdatedText(folder.path, level)}.` : null;
}
