/**
 * Merge order: the merges of a level write one after another, by index id. Together they have the time
 * until the level has four runs again, and each gets a share in proportion to its blocks. The work per op
 * is as even as with concurrent merges, but the file holds only one output next to its inputs.
 *
 * Correctness does not depend on an exact order. An index that had no entries in some cuts merges at other
 * times than the rest, so several merges may write at once, or none. Each still meets its own deadline.
 *
 * Freeing the inputs bit by bit would save more space, but readers would then have to consult the unfinished output.
 *
 * Merging the indexes one after another makes the file 5 % smaller at 40 million transfers, and costs no throughput.
 */

import { rowsBefore } from "./cut-position.ts";
import type { Run } from "./run.ts";
import type { SortedIndex } from "./sorted-index.ts";

export interface MergeOrder {
  /** Blocks that merges of the level write before this one … */
  readonly blocksBefore: number;
  /** … and those that they all write, this one's included. */
  readonly blocksTogether: number;
}

/** Places a merge of `inputs` (oldest first) into `blocks` blocks in the merge order, as of the end of an op. */
export function mergeOrder(
  indexes: readonly SortedIndex[],
  merging: SortedIndex,
  inputs: readonly Run[],
  blocks: number,
): MergeOrder {
  const { level } = inputs[0]!;
  const from = rowsBefore(inputs[0]!.first);
  const to = rowsBefore(inputs[inputs.length - 1]!.end);
  let blocksBefore = 0;
  let blocksTogether = blocks;
  for (const index of indexes) {
    if (index === merging) continue;
    const others = blocksBetween(index, level, from, to);
    if (index.id < merging.id) blocksBefore += others;
    blocksTogether += others;
  }
  return { blocksBefore, blocksTogether };
}

/**
 * Blocks of another index within these rows that count in the merge order: complete runs up to the level,
 * which are or will be merged, or else the youngest run of the next level, which they were merged into.
 * Older runs were merged long ago. A sparse index has runs that span many cuts; counting the older runs
 * would make its share of the time too small.
 */
function blocksBetween(index: SortedIndex, level: number, from: number, to: number): number {
  let blocks = 0;
  for (let at = 0; at <= level + 1 && at < index.levels.length; at += 1) {
    const runs = index.levels[at]!;
    const oldest = at > level ? Math.max(0, runs.length - 1) : 0;
    for (let place = oldest; place < runs.length; place += 1) {
      const run = runs[place]!;
      if (rowsBefore(run.first) >= from && rowsBefore(run.end) <= to) blocks += run.blocks;
    }
  }
  return blocks;
}
