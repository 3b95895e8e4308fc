/**
 * Removes what is older than the time to keep. That time counts back from the last restorable op, or from
 * now if that is earlier. So neither a stalled backup nor one wrong clock removes more.
 *
 * Invariants:
 * - Every moment within that time stays restorable, and so does the latest one.
 * - Bases go first, and the log from its oldest file on. A crash in between leaves no base without its packs or its log.
 * - Nothing is removed unless all the files that stay are there, and the base that becomes the oldest is intact.
 */

import { dirname, join } from "node:path";
import { BackupError } from "./backup-error.ts";
import { readCatalog } from "./catalog.ts";
import { checkBase } from "./check-base.ts";
import type { Folder } from "./host.ts";
import { earlier, packName } from "./names.ts";
import { removeStored, syncFolder, writing } from "./stored-files.ts";

/**
 * No base may be in progress, because nothing names its packs yet.
 * @returns The number of files removed, or the problem that prevents it.
 */
export async function prune(
  folder: Folder,
  keepNs: bigint,
  signal: AbortSignal,
): Promise<number | string> {
  const catalog = await readCatalog(folder);
  const latest = catalog.ranges.at(-1);
  if (catalog.problems.length > 0) return catalog.problems[0]!;
  if (latest === undefined) return 0;
  const cutoff = earlier(folder.host.nowNs(), latest.run.last.time) - keepNs;
  const { bases } = catalog.ranges.find(({ last }) => last.time >= cutoff)!.run;
  const oldest = bases.findLast(({ time }) => time <= cutoff) ?? bases[0]!;

  const oldBases = catalog.bases.filter(({ op }) => op < oldest.op);
  if (oldBases.length > 0) {
    try {
      await checkBase(catalog, oldest, () => !signal.aborted);
      if (signal.aborted) return 0;
    } catch (error) {
      if (error instanceof BackupError) return error.message;
      throw error;
    }
    for (const { name } of oldBases) await removeStored(folder, name);
    await writing(folder.path, () => syncFolder(folder, "bases"));
  }
  const { packs, packsInUse } = oldBases.length > 0 ? await readCatalog(folder) : catalog;
  // A log without a base may have packs from an attempt, which the next attempt uses.
  const keepsAttempts = latest.run !== catalog.runs.at(-1);
  const isUnused = (digest: string): boolean =>
    packsInUse?.has(digest) === false && (!keepsAttempts || catalog.packsInUse!.has(digest));
  const rest = [
    ...catalog.segments.filter(({ op }) => op <= oldest.op).map(({ name }) => name),
    ...catalog.ends.filter(({ op }) => op < oldest.op).map(({ name }) => name),
    ...[...packs.keys()].filter(isUnused).map(packName),
  ];
  for (const name of rest) await removeStored(folder, name);
  // Only a day that is over, and `rmdir` fails for one that still has files.
  const today = dirname(catalog.segments.at(-1)?.name ?? "");
  for (const day of new Set(rest.filter((name) => name.startsWith("log/")).map(dirname))) {
    if (day !== today) await folder.host.files.removeFolder(join(folder.path, day)).catch(() => {});
  }
  return oldBases.length + rest.length;
}
