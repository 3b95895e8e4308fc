/**
 * The merges of a level take turns: the next index's begins to write when the one before is done. All of
 * them together have the time until the level has four runs again, and each gets of it what its blocks
 * are of all their blocks. So the work per op is as even as if all went on side by side, but there is the output
 * of one beside its inputs, not that of all: the file needs less room for what it does not keep.
 *
 * Nothing depends on the turns being exact. Indexes that some cuts had no entries for are merged at other
 * times than the rest; then some may write at once, or none. Each ends in time by itself.
 */
import type { Run } from "./run.ts";
import { rowsBefore } from "./run.ts";
import type { SortedIndex } from "./sorted-index.ts";

export interface MergeTurn {
  /** Blocks that merges of the level write before this one … */
  readonly blocksBefore: number;
  /** … and those that they all write, this one's included. */
  readonly blocksTogether: number;
}

/** The turn of a merge of `inputs`, the oldest first, into `blocks` blocks, as of the end of an op. */
export function mergeTurn(
  indexes: readonly SortedIndex[],
  merging: SortedIndex,
  inputs: readonly Run[],
  blocks: number,
): MergeTurn {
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
 * Blocks of another index within these rows that have a turn, too: complete runs up to the level, which
 * are or will be merged, or else the youngest run of the next, which they were merged into. Older ones had
 * their turn long ago: an index with few entries has runs over many cuts, and would take all of them
 * for its company, and hurry.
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
