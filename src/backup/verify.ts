/**
 * Proves that a backup restores. It reads every file, replays each range from its first base to its end, and checks
 * that the later bases are whole and match the log. Every op names a checkpoint of the cluster, so the replay must produce the same blocks.
 */

import { join } from "node:path";
import { u128Equal } from "../core/u128.ts";
import { computeCheckpointId } from "../wal/superblock-layout.ts";
import { prepareHeader } from "../wire/header.ts";
import { BackupError, damagedFile } from "./backup-error.ts";
import { BaseBlocks } from "./base-blocks.ts";
import { readBase } from "./bases.ts";
import type { Catalog, Range } from "./catalog.ts";
import { checkBase } from "./check-base.ts";
import { formatOf } from "./identity.ts";
import { holdsLastRows } from "./last-rows.ts";
import { readSegmentOrJoined } from "./log-files.ts";
import { covers, type SegmentName, segmentOrder } from "./names.ts";
import { noteDamage } from "./notes.ts";
import { type OnProgress, planRestore } from "./plan.ts";
import { rebuild } from "./rebuild.ts";
import type { Run } from "./runs.ts";
import { statStored } from "./stored-files.ts";

export interface Verified {
  readonly problems: readonly string[];
  /** Digests. */
  readonly damaged: ReadonlySet<string>;
  readonly files: number;
  readonly opsReplayed: number;
}

/** @param scratch - The name for a temporary data file. */
export async function verifyBackup(
  catalog: Catalog,
  scratch: string,
  onProgress: OnProgress,
): Promise<Verified> {
  const { segments, packs, bases, ranges, runs } = catalog;
  const problems = new Set(catalog.problems);
  const damaged = new Set<string>();
  /** One damaged file does not hide the others. */
  const attempt = async (check: () => Promise<unknown>): Promise<boolean> => {
    try {
      await check();
      return true;
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      problems.add(error.message);
      if (error.damaged !== null) damaged.add(error.damaged);
      await noteDamage(catalog, error);
      return false;
    }
  };
  const checked = new Set<string>();
  for (const run of runs) {
    for (const file of run.bases) {
      const readsOnce = (digest: string): boolean => {
        onProgress("checking", checked.size, packs.size);
        return checked.size < checked.add(digest).size;
      };
      await attempt(() => checkBase(catalog, file, readsOnce));
    }
    await checkLog(catalog, run, attempt, onProgress);
  }
  let opsReplayed = 0;
  for (const range of ranges) {
    const replayed = await attempt(() => replayRange(catalog, range, scratch, onProgress));
    if (replayed) opsReplayed += range.last.op - range.first.op;
  }
  return {
    problems: [...problems],
    damaged,
    files: bases.length + checked.size + segments.length,
    opsReplayed,
  };
}

/** Reads the segments, and checks that each base is the checkpoint that the log has at its op. */
async function checkLog(
  { folder, identity }: Catalog,
  run: Run,
  attempt: (check: () => Promise<unknown>) => Promise<boolean>,
  onProgress: OnProgress,
): Promise<void> {
  /** What the header of an op must hold at some word, because of a base. */
  const expected = new Map<number, { name: string; at: number; value: Uint32Array }>();
  for (const file of run.bases) {
    const { state } = await readBase(folder, identity, file);
    const { name, op } = file;
    const id = new Uint32Array(4);
    computeCheckpointId(id, 0, state.bytes, 0);
    expected.set(op, { name, at: 0, value: state.words.slice(0, 4) });
    // See `Checkpointer.copyNamedId`.
    const naming = op + 2 * identity.checkpointInterval + 1;
    expected.set(naming, { name, at: prepareHeader.word.checkpointId, value: id });
  }
  const segments = run.segments.concat(run.covered).sort(segmentOrder);
  let furthest: SegmentName | null = null;
  for (const [index, segment] of segments.entries()) {
    onProgress("checking", index, segments.length);
    await attempt(async () => {
      // A joined segment is read once, not for each part that the backup has removed meanwhile.
      if (furthest && covers(furthest, segment) && !statStored(folder, segment.name)) return;
      const content = await readSegmentOrJoined(folder, formatOf(identity).cluster, segment);
      if (content.file.op > (furthest?.op ?? 0)) furthest = content.file;
      for (const { prepare, position } of content) {
        const base = expected.get(position.op);
        if (base === undefined || u128Equal(prepare.words, base.at, base.value, 0)) continue;
        throw damagedFile(
          join(folder.path, base.name),
          "does not match the log: one of them is from another backup",
        );
      }
    });
  }
}

async function replayRange(
  catalog: Catalog,
  range: Range,
  path: string,
  onProgress: OnProgress,
): Promise<void> {
  const fromFirst = { ...range, run: { ...range.run, bases: range.run.bases.slice(0, 1) } };
  const plan = await planRestore(
    { ...catalog, ranges: [fromFirst] },
    { time: range.last.time },
    onProgress,
  );
  const rows = await rebuild({ plan, path, replica: null, onProgress });
  // Version 0.1.0 continued a folder after a gap without this proof.
  const { folder, identity, ranges } = catalog;
  const next = ranges[ranges.indexOf(range) + 1]?.run.bases[0];
  if (next === undefined) return;
  const { state, packs } = await readBase(folder, identity, next);
  const blocks = await BaseBlocks.open(catalog, packs);
  if ((await holdsLastRows(formatOf(identity), state, rows, blocks)) !== false) return;
  throw new BackupError(
    `'${folder.path}' holds one ledger up to op ${range.last.op}, and another from op ${next.op} on; ` +
      "keep this folder for the earlier ledger, and back up into a new one.",
  );
}
