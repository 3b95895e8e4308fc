/**
 * The handover from an old cluster to one of another size:
 *
 *   lock the old files ▶ prove that nothing is missing ▶ complete the new files ▶ retire the old ▶ name the new
 *
 * Every acknowledged op is on a replication quorum. The files of a nack quorum include one of each such quorum. So
 * they hold every acknowledged op, and once they are retired, the other replicas can acknowledge nothing more.
 * A backup proves neither: the cluster may have gone on.
 *
 * Invariants:
 * - At no moment, also after a crash, can both the old and the new files acknowledge an op.
 * - An old file is the source of each new file only once, because the new cluster may have gone on too.
 */
import { FileAtRest, readSuperblock, usable } from "../../server/at-rest/file-at-rest.ts";
import { type Retirement, withoutSuccessors, writeRetirement } from "../../wal/retirement.ts";
import { filesAmong, type Source } from "./choose.ts";
import type { FileSource } from "./file-source.ts";
import { rewriteInPlace, type Targets } from "./new-files.ts";
import { coverageOf, witnessesAmong } from "./reach.ts";

type NewCluster = Pick<Targets, "paths" | "replica" | "replicaCount">;

/** Why a log up to `op` may lack acknowledged ops, and how to avoid that. Null if it provably has them all. */
export function riskOfLoss(sources: readonly Source[], op: number): string | null {
  const files = filesAmong(sources);
  const { replicaCount } = sources[0]!.identity;
  const { opKnown, voters, votersNeeded } = coverageOf(sources, replicaCount);
  if (voters < votersNeeded) return tooFewText(replicaCount, votersNeeded, voters);
  const voting = witnessesAmong(files);
  const outdated = voting.find((file) => files.some((other) => other.knowsLaterFileThan(file)));
  if (outdated !== undefined) {
    return `replica ${outdated.voter} has had another file since '${outdated.path}'; give that one instead`;
  }
  const ahead = sources.find((source) => voting.every((file) => file.opKnown < source.opCommitted));
  if (ahead !== undefined) {
    return `'${ahead.path}' shows that the ledger went on after the data files; give its current files`;
  }
  if (opKnown <= op) return null;
  return (
    `no source can restore ops ${op + 1} to ${opKnown}; add the other replicas' files, or run the cluster until all ` +
    "are ready"
  );
}

function tooFewText(replicaCount: number, needed: number, given: number): string {
  if (replicaCount === 1) {
    return "only the ledger's intact data file shows where its log ends; stop the ledger and add that with --from";
  }
  return (
    `it takes the intact files of ${needed} of the ${replicaCount} replicas to show where the log ends, and the ` +
    `sources have ${given}; stop all replicas and give each file with --from`
  );
}

function successorsOf({ paths, replica }: NewCluster): number {
  return ((1 << paths.length) - 1) << replica;
}

/**
 * Names a file whose ledger continues elsewhere, with the remedy; or null.
 * @param next - A resize may add the files that its earlier runs have not made. Null for a plain restore.
 */
export function riskOfFork(sources: readonly Source[], next: NewCluster | null): string | null {
  for (const { path, content } of filesAmong(sources)) {
    const { replicaCount, successors } = content.retirement ?? withoutSuccessors;
    if (successors === 0) continue;
    if (next?.replicaCount === replicaCount && (successors & successorsOf(next)) === 0) continue;
    return (
      `'${path}' was already resized to a cluster of ${replicaCount}; give that cluster's files, or if it never ` +
      "served, remove them and run 'pacioli retire --undo' on the old ones"
    );
  }
  return null;
}

/** Call when the new files are complete, and before they get their names. */
export function retireSource({ path, file, content }: FileSource, next: NewCluster): Promise<void> {
  const { replicaCount } = next;
  const before =
    content.retirement?.replicaCount === replicaCount ? content.retirement.successors : 0;
  const retirement = { replicaCount, successors: before | successorsOf(next) };
  return rewriteInPlace(path, file, (words) => writeRetirement(words, retirement));
}

/**
 * Retires a stopped replica's file, or brings it back.
 * @returns Its state before.
 * @throws {UserError | DataFileError | BackupError}
 */
export async function setRetired(path: string, isRetired: boolean): Promise<Retirement | null> {
  const file = new FileAtRest(path);
  try {
    const { retirement } = usable(readSuperblock(path, file), path);
    // Also if nothing changes: an interrupted run may have reached only some superblock copies.
    const next = isRetired ? (retirement ?? withoutSuccessors) : null;
    await rewriteInPlace(path, file, (words) => writeRetirement(words, next));
    return retirement;
  } finally {
    file.close();
  }
}
