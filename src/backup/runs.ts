/**
 * Arranges the sound files of a backup into runs of consecutive ops, from their names alone.
 *
 *   base ── segment ── segment ── end      (gap)      segment ── base ── segment ── end
 *   └──────────── a run ────────────┘                 └───────────── a run ───────────┘
 *
 * Invariant: ops that are missing count as a gap only after an end that says so. Otherwise they are a hole: files
 * were lost.
 */
import { endsInGap, type Moment, type SegmentName, type StoredMoment } from "./names.ts";

/** How far the clock of the machine that wrote a backup may be ahead of this one's. */
const clockErrorMaxNs = 60_000_000_000n;

/** Consecutive ops, and the bases among them. */
export interface Run {
  /** The op before the first prepare. */
  readonly start: number;
  last: Moment;
  /** Each ends later than the one before. */
  readonly segments: SegmentName[];
  /** The others, which a restore does not need: the parts of joined segments. */
  readonly covered: SegmentName[];
  /** The usable ones, oldest first. */
  readonly bases: StoredMoment[];
  /** The latest end at `last`, if any. */
  end: StoredMoment | null;
}

/** The ops after `after`, up to `last`. */
export interface Hole {
  readonly after: number;
  readonly last: number;
}

function isSegment(file: SegmentName | StoredMoment): file is SegmentName {
  return "first" in file;
}

/**
 * A base counts as a segment without prepares, so one with no log around it is a run of its own.
 * @param segments - In `segmentOrder`.
 */
export function runsOf(
  segments: readonly SegmentName[],
  bases: readonly StoredMoment[],
  ends: readonly StoredMoment[],
  now: bigint,
): Run[] {
  const startOf = (file: StoredMoment): number => (isSegment(file) ? file.first - 1 : file.op);
  const runs: Run[] = [];
  for (const file of [...bases, ...segments].sort((a, b) => startOf(a) - startOf(b))) {
    let run = runs.at(-1);
    if (run === undefined || startOf(file) > run.last.op) {
      run = { start: startOf(file), last: file, segments: [], covered: [], bases: [], end: null };
      runs.push(run);
    }
    if (file.op > run.last.op) run.last = file;
    if (!isSegment(file)) run.bases.push(file);
    else if (file.op > (run.segments.at(-1)?.op ?? 0)) run.segments.push(file);
    else run.covered.push(file);
  }
  // An end in the future is from a wrong clock. The ledger may get earlier timestamps than it promises.
  const timeMax = now + clockErrorMaxNs;
  const latest = new Map(ends.filter(({ time }) => time <= timeMax).map((end) => [end.op, end]));
  for (const run of runs) {
    const end = latest.get(run.last.op);
    if (end !== undefined && end.time >= run.last.time) run.end = end;
  }
  return runs;
}

export function holesOf(runs: readonly Run[], ends: readonly StoredMoment[]): Hole[] {
  const gaps = new Set(ends.filter(endsInGap).map(({ op }) => op));
  return runs
    .map((run, index) => ({
      after: run.last.op,
      last: runs[index + 1]?.start ?? ends.at(-1)?.op ?? 0,
    }))
    .filter(({ after, last }) => after < last && !gaps.has(after));
}
