/**
 * Converts between the live indexes and a checkpoint's state: captures them at a freeze and restores them at a start.
 */
import { assert } from "../../core/assert.ts";
import type { IndexGroup } from "./index-group.ts";
import { type IndexesState, type IndexPart, type MergePart, RunPart } from "./index-state.ts";
import { levelRuns } from "./options.ts";
import type { Run } from "./run.ts";
import { RunMerge } from "./run-merge.ts";
import type { SortedIndex } from "./sorted-index.ts";

/** At a freeze: captures the indexes in `state`. */
export function snapshotIndexes(group: IndexGroup, state: IndexesState): void {
  state.cut = group.cut;
  state.cutOp = group.cutOp;
  state.padding = group.padding;
  state.paddingAtCut = group.paddingAtCut;
  state.covered = group.covered;
  state.masksFrom = group.masksFrom;
  for (let id = 0; id < state.indexes.length; id += 1) {
    snapshotIndex(group.indexes[id]!, state.indexes[id]!);
  }
}

function snapshotIndex(index: SortedIndex, part: IndexPart): void {
  const outputs = index.merges.map((merge) => merge.output);
  if (index.sealedRun !== null) outputs.unshift(index.sealedRun);
  const runs: RunPart[] = [];
  const levels = Math.max(
    index.levels.length,
    1 + Math.max(-1, ...outputs.map((run) => run.level)),
  );
  for (let level = 0; level < levels; level += 1) {
    for (const run of index.level(level)) runs.push(partOf(run));
    for (const run of outputs) if (run.level === level) runs.push(partOf(run));
  }
  part.runs = runs;
  part.merges = index.merges.map((merge): MergePart => {
    const cursors: number[] = [];
    for (let input = 0; input < levelRuns; input += 1) {
      cursors.push(merge.blockAt[input]!, merge.entryAt[input]!);
    }
    const { level, rowsAtStart, opAtStart, order } = merge;
    return { level, rowsAtStart, opAtStart, order, cursors };
  });
}

function partOf(run: Run): RunPart {
  return new RunPart(run, run.complete, run.entries, run.blocks, run.filterRefs.length);
}

/** At a start: restores the empty indexes from the checkpoint's state. */
export function restoreIndexes(group: IndexGroup, state: IndexesState): void {
  group.cut = state.cut;
  group.cutOp = state.cutOp;
  group.padding = state.padding;
  group.paddingAtCut = state.paddingAtCut;
  group.covered = state.covered;
  group.masksFrom = state.masksFrom;
  for (let id = 0; id < state.indexes.length; id += 1) {
    restoreIndex(group.indexes[id]!, state.indexes[id]!);
  }
}

function restoreIndex(index: SortedIndex, part: IndexPart): void {
  for (const { run, complete } of part.runs) {
    if (complete) index.level(run.level).push(run);
  }
  index.sealedRun = part.unfinishedRun(0)?.run ?? null;
  for (const { level, rowsAtStart, opAtStart, order, cursors } of part.merges) {
    const output = part.unfinishedRun(level + 1);
    assert(output !== null, "the manifest was checked");
    const inputs = index.level(level).slice(0, levelRuns);
    const merge = new RunMerge(level, inputs, output.run, rowsAtStart, opAtStart, order);
    for (let input = 0; input < levelRuns; input += 1) {
      merge.blockAt[input] = cursors[2 * input]!;
      merge.entryAt[input] = cursors[2 * input + 1]!;
    }
    index.merges.push(merge);
  }
}
