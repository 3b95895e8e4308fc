/**
 * Joins the surviving logs into one, by the rules of a view change. The longest log is not always the best: an isolated
 * primary keeps preparing ops that the next view discards. So an op counts only if it is committed, or known to be in
 * the log of the latest view (server/known-log.ts). Any journal may then supply its prepare.
 *
 * Invariants:
 * - A committed op is never cut off. Two different committed ops with one number mean two histories.
 * - So do two different prepares of one view, because a primary prepares each op once.
 * - A joined log is one hash chain from its source's checkpoint.
 */
import { quorumsFor } from "../../consensus/membership/quorums.ts";
import { UserError } from "../../core/user-error.ts";
import { committed, type Link, type Mark } from "../../server/known-log.ts";

export interface SourceLog {
  readonly path: string;
  /** The last op that it can restore alone. */
  readonly op: number;
  /** The last of those that is known to be committed. */
  readonly opCommitted: number;
  /** The last op that the source has heard of. */
  readonly opKnown: number;
  /** Null for a backup, which holds only committed ops. */
  readonly logView: number | null;
  /** The replica that wrote it. Null for a backup. */
  readonly replica: number | null;
  /** That replica, if it votes and had certainly acknowledged nothing after `opKnown`. See `witnessesAmong`. */
  readonly voter: number | null;
  /** By op. */
  readonly marks: ReadonlyMap<number, Mark>;
}

/** A data file. */
export interface JournalLog extends SourceLog {
  readonly checkpointOp: number;
  /** Whether its journal has this prepare intact, as part of any log. */
  hasPrepare(link: Link): boolean;
}

export function twoHistories(a: SourceLog, b: SourceLog, reason: string): UserError {
  return new UserError(
    `'${a.path}' and '${b.path}' are not of one history: ${reason}; give only the sources of the ledger that you want.`,
  );
}

/** The ops that count, by op. @throws {UserError} if the sources contradict each other. */
export function agreedLog(all: readonly SourceLog[]): Map<number, Mark> {
  const view = latestView(all);
  const agreed = new Map<number, Mark>();
  for (const log of all) {
    for (const [op, own] of log.marks) {
      for (const other of all) {
        const theirs = other.marks.get(op);
        if (theirs === undefined || theirs.checksum === own.checksum) continue;
        if (theirs.view === own.view || theirs.standing === own.standing) {
          throw twoHistories(log, other, `they differ at op ${op}`);
        }
      }
      if (own.standing >= (agreed.get(op)?.standing ?? view)) agreed.set(op, own);
    }
  }
  return agreed;
}

/** A view begins with every op that earlier views committed, and discards their other ops unless its log has them. */
function latestView(all: readonly SourceLog[]): number {
  const marks = all.flatMap((log) => [...log.marks.values()]);
  // A view may have failed, and a still later one taken up a longer log.
  const isOverturned = ({ logView, opKnown }: SourceLog): boolean =>
    marks.some(
      ({ op, view, standing }) => op > opKnown && standing === committed && view < logView!,
    );
  const files = all.filter(({ logView }) => logView !== null);
  return Math.max(0, ...files.map((log) => (isOverturned(log) ? 0 : log.logView!)));
}

export interface Prepare<Log> extends Link {
  readonly holder: Log;
}

/** The prepares that continue the checkpoint of `log`. Each is its own if possible. */
export function joinedLog<Log extends JournalLog>(
  log: Log,
  journals: readonly Log[],
  agreed: ReadonlyMap<number, Mark>,
): Prepare<Log>[] {
  const holders = [...journals].sort((a, b) => Number(b === log) - Number(a === log));
  const prepares: Prepare<Log>[] = [];
  for (let last: Link = log.marks.get(log.checkpointOp)!; ; last = prepares.at(-1)!) {
    const next = agreed.get(last.op + 1);
    if (next?.parent !== last.checksum) return prepares;
    const holder = holders.find((one) => one.hasPrepare(next));
    if (holder === undefined) return prepares;
    prepares.push({ ...next, holder });
  }
}

/**
 * The logs that show where their replica's acknowledgements end. A file that cannot show that may be a later state of
 * its replica, unless its log view is older. An intact copy from before then proves nothing either.
 */
export function witnessesAmong<Log extends SourceLog>(all: readonly Log[]): Log[] {
  const doubtful = all.filter(({ voter }) => voter === null);
  return all.filter(
    ({ voter, logView }) =>
      voter !== null &&
      !doubtful.some((other) => other.replica === voter && other.logView! >= logView!),
  );
}

export interface Coverage {
  /** The last op that may have been acknowledged, as far as the sources know. */
  readonly opKnown: number;
  /** Replicas whose files are among the sources, and how many it takes to include one of every quorum. */
  readonly voters: number;
  readonly votersNeeded: number;
}

export function coverageOf(all: readonly SourceLog[], replicaCount: number): Coverage {
  const agreed = agreedLog(all);
  const view = Math.max(...all.map(({ logView }) => logView ?? 0));
  const heads = all.map(({ logView, marks, opKnown }) => {
    if (logView !== null && logView < view) return 0;
    // A backup from a later view may have overruled its end.
    const overruled = [...marks.values()].filter(
      ({ op, checksum }) => checksum !== (agreed.get(op)?.checksum ?? checksum),
    );
    return Math.min(opKnown, ...overruled.map(({ op }) => op - 1));
  });
  const commits = [...agreed.values()].filter(({ standing }) => standing === committed);
  return {
    opKnown: Math.max(...heads, ...commits.map(({ op }) => op)),
    voters: new Set(witnessesAmong(all).map(({ voter }) => voter)).size,
    votersNeeded: quorumsFor(replicaCount).nack,
  };
}
