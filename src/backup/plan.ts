/**
 * Decides what a restore to some moment needs, and reads and checks all of it. A restore writes nothing before that.
 *
 * Invariants:
 * - A time is accepted only if the backup proves that it has every op up to it: by a later op, or by an end.
 * - A level raise does not read the clock: its timestamp follows the previous op's, however much later it ran. So a time
 *   includes a raise only if a later reading of the clock is included too. A pulse that does not read the clock only
 *   expires holds that were due at its timestamp, so it needs no such rule, but it does not date a raise either.
 * - Without a target, the restore goes to the latest moment only if nothing suggests that there was a later one.
 */

import { formatLevel } from "../core/format-level.ts";
import { formatTimestamp } from "../core/format-timestamp.ts";
import { opGapNs } from "../protocol/books/format.ts";
import { Operation, pulseExpiryMax } from "../protocol/operations.ts";
import type { Memory } from "../wal/headers.ts";
import { prepareHeader } from "../wire/header.ts";
import { prepareLevel } from "../wire/upgrade.ts";
import { BackupError } from "./backup-error.ts";
import { readBase } from "./bases.ts";
import { type Catalog, type Range, reachesEnd, readCatalog } from "./catalog.ts";
import { type CheckedBase, checkBase } from "./check-base.ts";
import { formatOf } from "./identity.ts";
import { checkEnd, walkLog } from "./log-files.ts";
import {
  isBeginning,
  type Moment,
  type SegmentName,
  type StoredMoment,
  whenText,
} from "./names.ts";
import { type Position, positionOf } from "./prepares.ts";

/** How far a pulse's timestamp can be from the previous op's if the clock was not read. */
const pulseStepNsMax = BigInt(opGapNs + pulseExpiryMax);

export type Until = { readonly op: number } | { readonly time: bigint };

/** Steps that take long report through this. */
export type OnProgress = (what: string, done: number, all: number) => void;

export interface Plan {
  readonly catalog: Catalog;
  readonly base: CheckedBase;
  /** They cover the ops after the base, up to `last` and perhaps beyond. */
  readonly segments: readonly SegmentName[];
  readonly last: Position;
  /** The ledger was unchanged from `last` until at least this time. */
  readonly time: bigint;
  /** The format level of `last`. */
  readonly level: number;
}

/** @throws {BackupError} */
export async function planRestore(
  catalog: Catalog,
  until: Until | null,
  onProgress: OnProgress,
): Promise<Plan> {
  const { folder, identity } = catalog;
  const range = until === null ? latestRange(catalog) : rangeOf(catalog, until);
  const { run } = range;
  const includes = (moment: Moment): boolean => until === null || isUpTo(moment, until);
  const bases = run.bases.filter(includes);
  const untilTime = until !== null && "time" in until ? until.time : null;
  const baseFile = untilTime === null ? bases.at(-1)! : await lastDatedBase(catalog, bases);
  const base = await checkBase(catalog, baseFile, (_, done, all) => {
    onProgress("checking", done, all);
    return true;
  });
  const after = run.segments.filter(({ op }) => op > base.op);
  const endsBefore = after.filter(includes).length;
  const isExact =
    until !== null && "op" in until && (after[endsBefore - 1] ?? base).op === until.op;
  const segments = after.slice(0, endsBefore + (isExact ? 0 : 1));

  let last = positionOf(base.state.words);
  let level = prepareLevel(base.state.words, 0);
  /** The last op that no undated raise precedes. */
  let dated = { last, level };
  const opsAll = (segments.at(-1) ?? base).op - base.op;
  const { cluster } = formatOf(identity);
  const read = await walkLog(folder, cluster, segments, last, (prepare, position) => {
    onProgress("checking", position.op - base.op, opsAll);
    if (!includes(position)) return;
    const operation = operationOf(prepare);
    const isUndatedPulse =
      operation === Operation.pulse && position.time <= last.time + pulseStepNsMax;
    const isUndated = operation === Operation.upgrade || (isUndatedPulse && dated.last !== last);
    last = position;
    level = prepareLevel(prepare.words, 0);
    if (!isUndated) dated = { last, level };
  });
  if (isBeginning(last) && read.op > last.op && until !== null && "time" in until) {
    throw new BackupError(
      `${formatTimestamp(until.time)} is before the ledger's first op, so the ledger would be empty; check the date and the zone, or give --until=0.`,
    );
  }
  const end = read.op === last.op && read.op === run.last.op ? run.end : null;
  if (end !== null) checkEnd(folder, end, last);
  const isDatedByEnd = end !== null && includes(end) && end.time > last.time;
  if (untilTime !== null && !isDatedByEnd) ({ last, level } = dated);
  if (formatLevel(level) === null) {
    throw new BackupError(
      `'${folder.path}' holds ops of format level ${level}; use a newer release.`,
    );
  }
  const time = until === null ? range.last.time : "time" in until ? until.time : last.time;
  return { catalog, base, segments, last, time, level };
}

/**
 * Plans again without each file that turns out damaged, so that an earlier base and the log stand in for a later base.
 * The plan's catalog lists that damage. It writes no note, because the folder may be a read-only copy.
 * @throws {BackupError}
 */
export async function aroundDamage(
  first: Catalog,
  plan: (catalog: Catalog) => Promise<Plan>,
): Promise<Plan> {
  const damaged = new Set(first.damaged);
  for (let catalog = first; ;) {
    try {
      return await plan(catalog);
    } catch (error) {
      if (!(error instanceof BackupError) || error.damaged === null || damaged.has(error.damaged))
        throw error;
      damaged.add(error.damaged);
      catalog = await readCatalog(first.folder, { id: first.identity.backupId, damaged });
    }
  }
}

/** Steps back over bases that may lie on a raise, or on the undated pulses after it. The log then dates that raise. */
async function lastDatedBase(
  { folder, identity }: Catalog,
  bases: readonly StoredMoment[],
): Promise<StoredMoment> {
  let chosen = bases.length - 1;
  for (let at = chosen; at > 0; at -= 1) {
    const base = await readBase(folder, identity, bases[at]!);
    const operation = operationOf(base.state);
    if (operation !== Operation.upgrade && operation !== Operation.pulse) break;
    const before = await readBase(folder, identity, bases[at - 1]!);
    const isRaised = prepareLevel(base.state.words, 0) > prepareLevel(before.state.words, 0);
    if (isRaised || operation === Operation.upgrade) chosen = at - 1;
    else if (base.time > before.time + BigInt(base.op - before.op) * pulseStepNsMax) break;
  }
  return bases[chosen]!;
}

function operationOf({ bytes }: Memory): number {
  return bytes[prepareHeader.at.operation]!;
}

function isUpTo(moment: Moment, until: Until): boolean {
  return "op" in until ? moment.op <= until.op : moment.time <= until.time;
}

function latestRange(catalog: Catalog): Range {
  const { folder, ranges, problems } = catalog;
  const range = ranges.at(-1);
  if (range === undefined) throw nothingError(catalog);
  if (reachesEnd(catalog)) return range;
  const why = problems[0] ?? "it has a gap there, and no base after it yet.";
  throw new BackupError(
    `'${folder.path}' cannot restore its latest ops. To go back to ${whenText(range.last)}, give ` +
      `--until=${range.last.op}. The cause: ${why}`,
  );
}

function rangeOf(catalog: Catalog, until: Until): Range {
  const { folder, ranges, problems } = catalog;
  const reaches = ({ last }: Range): boolean =>
    "op" in until ? until.op <= last.op : until.time <= last.time;
  const range = ranges.find((candidate) => isUpTo(candidate.first, until) && reaches(candidate));
  if (range !== undefined) return range;
  if (ranges.length === 0) throw nothingError(catalog);
  const text = (moment: Moment): string =>
    "op" in until || isBeginning(moment) ? `op ${moment.op}` : formatTimestamp(moment.time);
  const before = ranges.findLast(({ first }) => isUpTo(first, until))?.last;
  const after = ranges.find(reaches)?.first;
  const nearest = [before, after].filter((moment) => moment !== undefined).map(text);
  const wanted = "op" in until ? `op ${until.op}` : formatTimestamp(until.time);
  const reason =
    after === undefined
      ? "it ends before that"
      : before === undefined
        ? "it begins after that"
        : "that is in a gap";
  throw new BackupError(
    `'${folder.path}' cannot restore ${wanted}, because ${reason}; give another --until, such as ${nearest.join(" or ")}.` +
      (problems.length === 0 ? "" : ` Also, ${problems[0]}`),
  );
}

function nothingError({ folder, problems }: Catalog): BackupError {
  return new BackupError(
    problems[0] ??
      `'${folder.path}' has no complete base, so it cannot restore anything; run 'pacioli backup' to its end.`,
  );
}
