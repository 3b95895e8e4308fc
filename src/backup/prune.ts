/**
 * Removes what is older than the time to keep. That time counts back from the last restorable op, or from
 * now if that is earlier. So neither a stalled backup nor one wrong clock removes more.
 *
 * Invariants:
 * - Every moment after the cutoff stays restorable, and so does the newest one at or before it, even across a gap.
 * - Bases go first, and the log from its oldest file on. A crash in between leaves no base without its packs or its log.
 * - Nothing is removed while damage hides the latest moment, or unless the base that becomes the oldest is intact.
 */
import { dirname, join } from "node:path";
import { type Catalog, reachesEnd, readCatalog } from "./catalog.ts";
import { checkBase } from "./check-base.ts";
import { earlier, packName } from "./names.ts";
import { removeStored, syncFolder, writing } from "./stored-files.ts";

/**
 * No base may be in progress, because nothing names its packs yet.
 * @returns The number of files removed.
 * @throws {BackupError}
 */
export async function prune(
  catalog: Catalog,
  keepNs: bigint,
  signal: AbortSignal,
  removing = (remove: () => Promise<number>) => remove(),
): Promise<number> {
  const { folder, ranges } = catalog;
  if (ranges.length === 0 || (catalog.problems.length > 0 && !reachesEnd(catalog))) return 0;
  const cutoff = earlier(folder.host.nowNs(), ranges.at(-1)!.run.last.time) - keepNs;
  const oldest = ranges.flatMap(({ run }) => run.bases).findLast(({ time }) => time <= cutoff);
  if (oldest !== undefined && catalog.bases[0]!.op < oldest.op)
    await checkBase(catalog, oldest, () => !signal.aborted);
  // A base that was written off stays while it is within the time, because another copy may have its packs.
  return signal.aborted
    ? 0
    : removing(() => removeBefore(catalog, (oldest ?? catalog.bases[0]!).op, cutoff));
}

async function removeBefore(catalog: Catalog, opMin: number, cutoff: bigint): Promise<number> {
  const { folder, identity, damaged } = catalog;
  const oldBases = catalog.bases.filter(({ op }) => op < opMin);
  for (const { name } of oldBases) await removeStored(folder, name);
  // Also for bases that a killed process has removed.
  await writing(folder.path, () => syncFolder(folder, "bases"));
  const { packs, packsInUse } =
    oldBases.length > 0 ? await readCatalog(folder, { identity, damaged }) : catalog;
  // A log without a base may have packs from an attempt, which the next attempt uses.
  const isUnused = (digest: string): boolean =>
    packsInUse?.has(digest) === false &&
    (reachesEnd(catalog) || catalog.packsInUse?.has(digest) === true);
  const rest = [
    ...catalog.segments
      .filter(({ op, time }) => op <= opMin && time <= cutoff)
      .map(({ name }) => name),
    ...catalog.ends.filter(({ op, time }) => op < opMin && time <= cutoff).map(({ name }) => name),
    ...[...packs.keys()].filter(isUnused).map(packName),
  ];
  for (const name of rest) await removeStored(folder, name);
  // Only a day that is over. The call fails for one that still has files.
  const today = dirname(catalog.segments.at(-1)?.name ?? "");
  for (const day of new Set(rest.filter((name) => name.startsWith("log/")).map(dirname))) {
    if (day !== today) await folder.host.files.removeFolder(join(folder.path, day)).catch(() => {});
  }
  return oldBases.length + rest.length;
}
