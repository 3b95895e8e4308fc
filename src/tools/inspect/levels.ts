/**
 * The format levels of a file at rest. A raise reaches a file in three steps, and a replica may stop between any two:
 * the superblock's version shuts out earlier releases, the journal gets the `upgrade` op, and a checkpoint records it.
 */
import { formatLevels, levelFirst, levelLatest, levelServed } from "../../core/format-level.ts";
import { pageSize } from "../../core/limits.ts";
import { formatSize } from "../../formats/terminal/values.ts";
import { Operation } from "../../protocol/operations.ts";
import { rootSettings } from "../../storage/checkpoint/root.ts";
import type { JournalSummary, SuperblockContent } from "../../wal/inspect.ts";
import { Refusal } from "../../wal/refusal.ts";

export interface FileLevels {
  /** The level at the end of the log. */
  readonly level: number;
  readonly checkpointLevel: number;
  /** The `upgrade` op that has set `level`, if the checkpoint has a lower one and the op is intact. */
  readonly raiseOp: number | null;
  /** Only releases that support this level open the file. */
  readonly levelNeeded: number;
  /** The checkpoint's budget for changed account pages; null at a level that has none. */
  readonly changedAccountsBytes: number | null;
  /** The level at which the file holds its ledger back, unless a start gives another `--level-max`. */
  readonly levelMaxDefault: number | null;
}

/** The lowest level whose releases know the file's version. */
export function levelNeededFor({ fileVersion }: SuperblockContent): number {
  return formatLevels.find((level) => level.fileVersion >= fileVersion)!.number;
}

export function fileLevels(superblock: SuperblockContent, journal: JournalSummary): FileLevels {
  const { checkpointLevel, storageRoot } = superblock;
  const { level, checkpointOp, opHead, slots } = journal;
  const upgrades = slots.flatMap(({ header, prepare }) => {
    const found = prepare ?? header;
    if (found?.operation !== Operation.upgrade || found.level !== level) return [];
    return found.op > checkpointOp && found.op <= opHead ? [found.op] : [];
  });
  const pages = rootSettings(storageRoot)?.changedPagesMax ?? 0;
  return {
    level,
    checkpointLevel,
    raiseOp: level > checkpointLevel && upgrades.length > 0 ? Math.min(...upgrades) : null,
    levelNeeded: Math.max(levelNeededFor(superblock), level),
    changedAccountsBytes: pages === 0 ? null : pages * pageSize,
    levelMaxDefault: superblock.levelMax === 0 ? null : superblock.levelMax,
  };
}

export function levelFacts(levels: FileLevels): [string, string][] {
  const { level, checkpointLevel, raiseOp, levelNeeded, changedAccountsBytes } = levels;
  let text = `${level}`;
  if (level > checkpointLevel) {
    const from = raiseOp === null ? "" : ` from op ${raiseOp}`;
    text += `${from} in the journal; the checkpoint has level ${checkpointLevel}`;
  } else if (levelNeeded > level) {
    text += `; the raise to level ${levelNeeded} has begun`;
  }
  const facts: [string, string][] = [["level", text]];
  if (changedAccountsBytes !== null) {
    facts.push(["changed accounts", `up to ${formatSize(changedAccountsBytes)}`]);
  }
  facts.push(opensWithFact(levelNeeded));
  if (levels.levelMaxDefault !== null) {
    facts.push(["starts with", `--level-max=${levels.levelMaxDefault}, unless another is given`]);
  }
  return facts;
}

/** What a start without `--level-max` does to the level. A file that cannot start gets no such line. */
export function raiseFacts(levels: FileLevels, superblock: SuperblockContent): [string, string][] {
  const { level, levelMaxDefault } = levels;
  const target = levelMaxDefault ?? levelLatest.number;
  const canStart = superblock.retirement === null && superblock.refusal === Refusal.none;
  if (level >= target || !canStart) return [];
  const served = levelServed.number;
  const steps: string[] = [];
  if (superblock.format.replicaCount === 1) {
    steps.push(`to level ${target} at the next start`);
  } else {
    if (level < served) steps.push(`to level ${served} once the cluster has a primary`);
    if (target > served) steps.push(`to level ${target} once all members agree`);
  }
  return [["next raise", steps.join(", and ")]];
}

export function opensWithFact(levelNeeded: number): [string, string] {
  const any = levelNeeded === levelFirst.number;
  return ["opens with", any ? "every release" : `releases that support level ${levelNeeded}`];
}
