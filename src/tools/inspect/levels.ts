/**
 * The format levels of a file at rest. A raise reaches a file in three steps, and a replica may stop between any two:
 * the superblock's version shuts out earlier releases, the journal gets the `upgrade` op, and a checkpoint records it.
 */
import { formatLevels, levelFirst } from "../../core/format-level.ts";
import { pageSize } from "../../core/limits.ts";
import { formatSize } from "../../formats/terminal/values.ts";
import { Operation } from "../../protocol/operations.ts";
import { rootSettings } from "../../storage/checkpoint/root.ts";
import type { JournalSummary, SuperblockContent } from "../../wal/inspect.ts";

export interface FileLevels {
  /** The level at the end of the log. */
  readonly level: number;
  readonly checkpointLevel: number;
  /** The first `upgrade` op in the journal, if the checkpoint has a lower level than the log and the op is intact. */
  readonly raiseOp: number | null;
  /** Only releases that support this level open the file. */
  readonly levelNeeded: number;
  /** The checkpoint's budget for changed account pages; null at a level that has none. */
  readonly changedAccountsBytes: number | null;
  /** The default of `start --level-max` that the file records, if any. */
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
    const { op, operation } = prepare ?? header ?? { op: 0, operation: 0 };
    return operation === Operation.upgrade && op > checkpointOp && op <= opHead ? [op] : [];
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

export function opensWithFact(levelNeeded: number): [string, string] {
  const any = levelNeeded === levelFirst.number;
  return ["opens with", any ? "every release" : `releases that support level ${levelNeeded}`];
}
