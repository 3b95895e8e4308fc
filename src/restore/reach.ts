/**
 * Decides how far each surviving log is valid, by the rules of a view change. The longest log is not always the best:
 * an isolated primary keeps preparing ops that the next view discards.
 *
 * Invariants:
 * - A committed op is never cut off. Two different committed ops with one number mean two histories.
 * - So do two different prepares of one view, because a primary prepares each op once.
 */
import { quorumsFor } from "../consensus/membership/quorums.ts";
import { UserError } from "../core/user-error.ts";
import { u128Text } from "../wal/data-file.ts";
import { headerView } from "../wal/headers.ts";

/** The standing of a committed op, which no view overrules. */
export const committed = Number.POSITIVE_INFINITY;

/** What a source knows of one op. */
export interface Mark {
  readonly checksum: string;
  /** The view that prepared it. */
  readonly view: number;
  /** The latest view whose log is known to hold it, or `committed`. */
  readonly standing: number;
}

export function markOf(words: Uint32Array, at: number, standing: number): Mark {
  return { checksum: u128Text(words, at), view: headerView(words, at), standing };
}

export interface SourceLog {
  readonly path: string;
  /** The last op before any gap. */
  readonly op: number;
  /** The last of those that is known to be committed. */
  readonly opCommitted: number;
  /** The last op that the source has heard of. */
  readonly opKnown: number;
  /** Null for a backup, which holds only committed ops. */
  readonly logView: number | null;
  /** The voting replica that certainly acknowledged nothing after `opKnown`, or null. */
  readonly voter: number | null;
  /** By op. */
  readonly marks: Map<number, Mark>;
}

export function twoHistories(a: SourceLog, b: SourceLog, reason: string): UserError {
  return new UserError(
    `'${a.path}' and '${b.path}' are not of one history: ${reason}; give only the sources of the ledger that you want.`,
  );
}

/** The last op of `log` that none of the others overrules. @throws {UserError} if they contradict each other. */
export function reachOf(log: SourceLog, all: readonly SourceLog[]): number {
  let reach = Math.min(log.op, viewLimit(log, all));
  for (const other of all) {
    for (const [op, own] of log.marks) {
      const theirs = other.marks.get(op);
      if (theirs === undefined || theirs.checksum === own.checksum) continue;
      if (theirs.view === own.view || theirs.standing === own.standing) {
        throw twoHistories(log, other, `they differ at op ${op}`);
      }
      if (theirs.standing > own.standing) reach = Math.min(reach, op - 1);
    }
  }
  return reach;
}

/** The logs of the latest view, and the backups. */
function newest(all: readonly SourceLog[]): SourceLog[] {
  const view = Math.max(...all.map(({ logView }) => logView ?? 0));
  return all.filter(({ logView }) => logView === null || logView === view);
}

/** A view begins with every op that earlier views committed. It has discarded their ops beyond its head. */
function viewLimit(log: SourceLog, all: readonly SourceLog[]): number {
  let limit = log.opKnown;
  for (const { logView, opKnown } of newest(all)) {
    if (logView === null || log.logView === null || logView === log.logView) continue;
    // That view may have failed, and a still later one taken up the longer log.
    const isOverturned = all.some(({ marks }) =>
      [...marks].some(
        ([op, mark]) => op > opKnown && mark.standing === committed && mark.view < logView,
      ),
    );
    if (!isOverturned) limit = Math.min(limit, Math.max(opKnown, log.opCommitted));
  }
  return limit;
}

export interface Coverage {
  /** The last op that may have been acknowledged, as far as the sources know. */
  readonly opKnown: number;
  /** Replicas whose files are among the sources, and how many it takes to include one of every quorum. */
  readonly voters: number;
  readonly votersNeeded: number;
}

export function coverageOf(all: readonly SourceLog[], replicaCount: number): Coverage {
  const heads = newest(all).map((log) => {
    const reach = reachOf(log, all);
    // A backup from a later view may have overruled its end.
    return log.op === log.opKnown ? reach : log.opKnown;
  });
  return {
    opKnown: Math.max(...heads, ...all.map(({ opCommitted }) => opCommitted)),
    voters: new Set(all.flatMap(({ voter }) => voter ?? [])).size,
    votersNeeded: quorumsFor(replicaCount).nack,
  };
}
