/**
 * Proves that the cluster is still the ledger of this backup, where the hash chain cannot: across a gap. A cluster
 * that was formatted again, or that went back in time, would otherwise take the folder over.
 *
 * With each part of the log, a replica sends a witness: its last executed op, and its last rows after that op. After a
 * gap, the cluster must still have that very op in its log, or those rows in its checkpoint (last-rows.ts).
 *
 * Invariant: nothing after a gap is stored before the proof, and it continues the proven checkpoint's hash chain.
 */
import { headerSize, headerWords } from "../core/limits.ts";
import { u128Equal } from "../core/u128.ts";
import { Outcome, Topic } from "../wire/backup-message.ts";
import { prepareHeader } from "../wire/header.ts";
import { BackupError } from "./backup-error.ts";
import { readBase } from "./bases.ts";
import { type Catalog, reachesEnd } from "./catalog.ts";
import type { Folder } from "./host.ts";
import { type Backup, formatOf } from "./identity.ts";
import { holdsLastRows } from "./last-rows.ts";
import { checkEnd, readSegment } from "./log-files.ts";
import type { StoredMoment } from "./names.ts";
import { type Head, readHead, type Witness } from "./notes.ts";
import { planRestore } from "./plan.ts";
import { type Position, positionOf } from "./prepares.ts";
import { rebuild } from "./rebuild.ts";
import { CopyFailure, withRemoteCheckpoint } from "./remote-checkpoint.ts";
import { type BackupLink, outcomeOf } from "./replicas.ts";
import { draftPath } from "./stored-files.ts";

/** The cluster contradicts the backup. */
export class Diverged extends BackupError {
  /** @param recurs - The same check would refuse that cluster at any later time, so nothing needs to be noted. */
  constructor(
    { path }: Folder,
    readonly recurs = false,
  ) {
    super(
      `the cluster's log does not continue the one in '${path}': its data files were replaced or ` +
        "formatted again. Keep this folder for the earlier ledger, and back up into a new one.",
    );
  }
}

/**
 * @param witness - Null if the folder holds no ledger.
 * @returns The replica's checkpoint, after which the log may start.
 * @throws {Diverged} or {CopyFailure}
 */
export function provenCheckpoint(
  backup: Backup,
  link: BackupLink,
  witness: Witness | null,
): Promise<Position> {
  return withRemoteCheckpoint(backup, link, async (remote) => {
    const checkpoint = positionOf(remote.state.words);
    if (witness === null) return checkpoint;
    // A lagging backup has a witness from ahead of its log. An op above the checkpoint is still in the journal.
    const continues =
      witness.op > checkpoint.op
        ? await hasOp(link, witness)
        : await holdsLastRows(formatOf(backup.identity), remote.state, witness.rows, remote);
    if (typeof continues === "string") throw new CopyFailure(continues);
    if (!continues) throw new Diverged(backup.folder, witness.op <= checkpoint.op);
    return checkpoint;
  });
}

async function hasOp(link: BackupLink, { op, checksum }: Witness): Promise<boolean | string> {
  const answer = await link.ask({ topic: Topic.log, op });
  if (answer === null) return link.trouble;
  if (outcomeOf(answer) !== Outcome.ok || answer.bytes.length < 2 * headerSize)
    return `it lacks op ${op}`;
  return u128Equal(answer.words, headerWords, checksum, 0);
}

/**
 * For a folder without a witness, such as one of version 0.1.0: replays its latest state into a temporary file.
 * @throws {BackupError}
 */
export async function replayedWitness(catalog: Catalog): Promise<Witness | null> {
  const { folder, problems, ranges } = catalog;
  // Without a problem, only a log that never had a base lies beyond the last range.
  if (problems.length > 0 && !reachesEnd(catalog)) {
    throw new BackupError(
      `'${folder.path}' is too damaged to prove that the cluster continues it; repair it, or back up into a new ` +
        `folder. The cause: ${problems[0]}`,
    );
  }
  const range = ranges.at(-1);
  if (range === undefined) return null;
  const onProgress = (): void => {};
  const plan = await planRestore(catalog, { op: range.last.op }, onProgress);
  const rows = await rebuild({ plan, path: draftPath(catalog.folder), replica: null, onProgress });
  return { op: plan.last.op, checksum: plan.last.checksum, rows };
}

/** Where the log of an earlier process ended. */
export interface LogStart {
  readonly head: Head;
  readonly end: StoredMoment | null;
}

/** @throws {BackupError} */
export async function logStartOf(catalog: Catalog): Promise<LogStart | null> {
  const { folder, runs, heads, opKnown } = catalog;
  let noted: Head | null = null;
  // A note is written before its segment, so a crash leaves it ahead of the log, never behind.
  for (const file of heads.filter(({ op }) => op >= opKnown)) {
    if (!noted?.isRefused) noted = (await readHead(folder, file)) ?? noted;
  }
  const run = runs.at(-1);
  // The last files are lost. The note still says what the next op must continue.
  if (run === undefined || (noted !== null && run.last.op < opKnown))
    return noted && { head: noted, end: null };
  const { op, time } = run.last;
  const last = { op, time, checksum: (await checksumAt(catalog, op))! };
  if (run.end !== null) checkEnd(folder, run.end, last);
  return { head: { witness: null, isRefused: false, ...noted, ...last }, end: run.end };
}

/**
 * The checksum of an op, if a sound file has the op or its successor.
 * @throws {BackupError}
 */
export async function checksumAt(
  { folder, identity, runs }: Catalog,
  op: number,
): Promise<Uint32Array | null> {
  const run = runs.find(({ start, last }) => start <= op && op <= last.op);
  if (run === undefined) return null;
  const segment = run.segments.find((file) => file.first - 1 <= op && op <= file.op);
  if (segment === undefined)
    return positionOf((await readBase(folder, identity, run.bases[0]!)).state.words).checksum;
  const { parent } = prepareHeader.word;
  let checksum: Uint32Array | null = null;
  for (const { prepare, position } of await readSegment(
    folder,
    formatOf(identity).cluster,
    segment,
  )) {
    if (position.op === op) checksum = position.checksum;
    if (position.op === op + 1) checksum = prepare.words.slice(parent, parent + 4);
  }
  return checksum;
}
