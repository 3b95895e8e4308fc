/**
 * What a backup folder holds, and which moments it can restore. This takes the names and sizes of all files, and the
 * content of the bases. Only `verify` and `restore` read the rest.
 *
 *   base ── segment ── segment ── end      (gap)      segment ── base ── segment ── end
 *   └─────────── a range ───────────┘                            └───── a range ─────┘
 *
 * Invariants:
 * - A range begins at a base whose packs are all there, and has every op up to its last.
 * - Ops that are missing count as a gap only after an end that says so. Otherwise they are a problem: files were lost.
 */

import { join } from "node:path";
import { BackupError, damagedFile } from "./backup-error.ts";
import { readBase } from "./bases.ts";
import type { Folder } from "./host.ts";
import { type Identity, readIdentity } from "./identity.ts";
import {
  endsInGap,
  type Moment,
  packName,
  parseMomentName,
  parsePackName,
  parseSegmentName,
  type SegmentName,
  type Stored,
  type StoredMoment,
} from "./names.ts";
import { packSize } from "./packs.ts";
import { listStored, statStored } from "./stored-files.ts";
import { folderAt } from "./system-host.ts";

/** How far the clock of the machine that wrote a backup may be ahead of this one's. */
const clockErrorMaxNs = 60_000_000_000n;

/** Consecutive ops, and the bases among them. */
export interface Run {
  /** The op before the first prepare. */
  readonly start: number;
  last: Moment;
  readonly segments: SegmentName[];
  /** The usable ones, oldest first. */
  readonly bases: StoredMoment[];
  /** The latest end at `last`, if any. */
  end: StoredMoment | null;
}

export interface Range {
  readonly first: Moment;
  /** Its time is that of the run's end, if it has one. */
  readonly last: Moment;
  readonly run: Run;
}

export interface Catalog {
  readonly folder: Folder;
  readonly identity: Identity;
  /** All files of each kind, oldest first, including unusable ones. */
  readonly bases: readonly StoredMoment[];
  readonly segments: readonly SegmentName[];
  readonly ends: readonly StoredMoment[];
  /** The size of each pack, by digest. */
  readonly packs: ReadonlyMap<string, number>;
  /** The packs that a base names. Null if a base cannot be read, so that they are unknown. */
  readonly packsInUse: ReadonlySet<string> | null;
  readonly runs: readonly Run[];
  readonly ranges: readonly Range[];
  /** Missing and damaged files, as sentences. */
  readonly problems: readonly string[];
  readonly sizeBytes: number;
}

/** @throws {BackupError} */
export async function readCatalog(place: string | Folder): Promise<Catalog> {
  const folder = typeof place === "string" ? folderAt(place) : place;
  const identity = await readIdentity(folder);
  const list = async <T>(name: string, depth: 1 | 2, parse: (name: string) => T | null) =>
    (await listStored(folder, name, depth)).map(parse).filter((file) => file !== null);
  // In this order, a backup that is running meanwhile adds only files that nothing listed refers to.
  const bases = await list("bases", 1, parseMomentName);
  const ends = await list("ends", 1, parseMomentName);
  const packFiles = await list("blocks", 2, parsePackName);
  const segments = await list("log", 2, parseSegmentName);
  segments.sort((a, b) => a.first - b.first);
  const packSizes = await sizesOf(folder, packFiles);
  const segmentSizes = await sizesOf(folder, segments);
  const packs = new Map(packFiles.map(({ digest }, index) => [digest, packSizes[index]!]));

  const problems: string[] = [];
  const whole = segments.filter(({ name, size }, index) => {
    const found = segmentSizes[index]!;
    if (found !== size) problems.push(sizeProblem(folder, name, found));
    return found === size;
  });
  const { usable, packsInUse } = await checkBases(folder, identity, bases, packs, problems);
  const runs = runsOf(whole, usable, ends, folder.host.nowNs());
  const ranges = runs.flatMap((run) => {
    const [first] = run.bases;
    return first === undefined ? [] : [{ first, last: run.end ?? run.last, run }];
  });
  return {
    ...{ folder, identity, bases, segments, ends, packs, packsInUse, runs, ranges },
    problems: [...new Set([...problems, ...missingOps(folder, runs, ends)])],
    sizeBytes: [...packSizes, ...segmentSizes].reduce((sum, size) => sum + Math.max(size, 0), 0),
  };
}

/** −1 for a file that is gone. A month has half a million files, which only synchronous calls get through quickly. */
async function sizesOf(folder: Folder, files: readonly Stored[]): Promise<number[]> {
  const sizes: number[] = [];
  for (const { name } of files) {
    if (sizes.length % 256 === 255) await folder.host.sleep(0);
    sizes.push(statStored(folder, name)?.size ?? -1);
  }
  return sizes;
}

function sizeProblem(folder: Folder, name: string, found: number): string {
  if (found !== -1) return damagedFile(join(folder.path, name), "has the wrong size").message;
  return `the backup file '${join(folder.path, name)}' is missing; replace it from another copy of the backup.`;
}

async function checkBases(
  folder: Folder,
  identity: Identity,
  bases: readonly StoredMoment[],
  packs: ReadonlyMap<string, number>,
  problems: string[],
): Promise<{ usable: StoredMoment[]; packsInUse: Set<string> | null }> {
  const usable: StoredMoment[] = [];
  const inUse = new Set<string>();
  let allRead = true;
  for (const file of bases) {
    const before = problems.length;
    try {
      for (const { digest, blocks } of (await readBase(folder, identity, file)).packs) {
        const found = packs.get(digest) ?? -1;
        if (found !== packSize(blocks)) problems.push(sizeProblem(folder, packName(digest), found));
        inUse.add(digest);
      }
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      problems.push(error.message);
      allRead = false;
    }
    if (problems.length === before) usable.push(file);
  }
  return { usable, packsInUse: allRead ? inUse : null };
}

function isSegment(file: SegmentName | StoredMoment): file is SegmentName {
  return "first" in file;
}

/** A base counts as a segment without prepares, so one with no log around it is a run of its own. */
function runsOf(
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
      run = { start: startOf(file), last: file, segments: [], bases: [], end: null };
      runs.push(run);
    }
    if (file.op > run.last.op) run.last = file;
    if (isSegment(file)) run.segments.push(file);
    else run.bases.push(file);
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

function missingOps(folder: Folder, runs: readonly Run[], ends: readonly StoredMoment[]): string[] {
  const lacks = (after: number, last: number): string =>
    `the log in '${folder.path}' lacks ops ${after + 1} to ${last}; replace the missing files from another copy of the backup.`;
  const gaps = new Set(ends.filter(endsInGap).map(({ op }) => op));
  const problems = runs.flatMap((run, index) => {
    const next = runs[index + 1];
    return next === undefined || gaps.has(run.last.op) ? [] : [lacks(run.last.op, next.start)];
  });
  const last = runs.at(-1)?.last.op ?? 0;
  const reached = ends.at(-1)?.op ?? 0;
  return reached > last ? [...problems, lacks(last, reached)] : problems;
}

/** The latest time that can be restored, or null. */
export function restorableTime({ ranges }: Catalog): bigint | null {
  return ranges.at(-1)?.last.time ?? null;
}
