/**
 * The sorted indexes as a checkpoint stores them: the group's cut, and each index's runs and unfinished merges. Like
 * the parts of tables, this state stays as of the last freeze while the runs change: an unfinished run gains blocks,
 * and a merged run is released. It omits the mutable generations, whose entries are rebuilt from the rows.
 */

import { dataFormat } from "../../core/data-format.ts";
import { BlockType } from "../format.ts";
import type { BlockRequest } from "../grid/block-reader.ts";
import type { CutPosition } from "./cut-position.ts";
import type { MergeOrder } from "./merge-order.ts";
import {
  blockFilters,
  type EntryWords,
  entryWordsShort,
  indexFormats,
  levelRuns,
  type RunConstants,
} from "./options.ts";
import { Run } from "./run.ts";

/** No run can have this level or a higher one: its row numbers would overflow. */
export const levelsMax = dataFormat.levelsMax;
/** Complete runs of a level at most: three wait while four are merged. */
export const levelRunsMax = 2 * levelRuns - 1;

/** A run as of the checkpoint. */
export class RunPart {
  constructor(
    readonly run: Run,
    readonly complete: boolean,
    readonly entries: number,
    readonly blocks: number,
    readonly filterBlocks: number,
  ) {}

  /** Entries in a block, as of the checkpoint. */
  entriesIn(block: number): number {
    const { blockEntries } = this.run;
    return Math.min(blockEntries, this.entries - block * blockEntries);
  }

  requestBlock(block: number, request: BlockRequest): void {
    this.run.refs.copy(block, request.ref, 0);
    request.type = BlockType.run;
    request.table = this.run.index;
    request.first = block;
    request.count = this.entriesIn(block);
  }

  requestFilters(filterBlock: number, request: BlockRequest): void {
    this.run.filterRefs.copy(filterBlock, request.ref, 0);
    request.type = BlockType.filter;
    request.table = this.run.index;
    request.first = filterBlock * blockFilters;
    request.count = Math.min(blockFilters, this.blocks - request.first);
  }
}

/**
 * A merge of the oldest `levelRuns` complete runs of a level into the run under construction of the
 * next.
 */
export interface MergePart {
  readonly level: number;
  /** `IndexGroup.rows` when it began. */
  readonly rowsAtStart: number;
  /** The op at whose end it began. */
  readonly opAtStart: number;
  readonly order: MergeOrder;
  /** Per input, oldest first: block and entry in it that come next. */
  readonly cursors: readonly number[];
}

export class IndexPart {
  readonly name: string;
  readonly entryWords: EntryWords;
  readonly filtered: boolean;
  readonly blockEntries: number;
  /** By level, in each from the oldest; at a level's end the one under construction, if there is one. */
  runs: readonly RunPart[] = [];
  /** By level: one at most in each. */
  merges: readonly MergePart[] = [];

  constructor(
    readonly id: number,
    constants: RunConstants,
  ) {
    const format = indexFormats[id]!;
    this.name = format.name;
    this.entryWords = format.entryWords;
    this.filtered = format.filtered;
    const short = format.entryWords === entryWordsShort;
    this.blockEntries = short ? constants.blockEntriesShort : constants.blockEntriesLong;
  }

  /** The complete runs of a level, from the oldest. */
  completeRuns(level: number): RunPart[] {
    return this.runs.filter((part) => part.run.level === level && part.complete);
  }

  /** The run under construction at a level. */
  unfinishedRun(level: number): RunPart | null {
    return this.runs.find((part) => part.run.level === level && !part.complete) ?? null;
  }

  /** The possible number of filter blocks for a run of `blocks` blocks: the full ones, plus the last. */
  canHaveFilters(blocks: number, filterBlocks: number, complete: boolean): boolean {
    if (!this.filtered) return filterBlocks === 0;
    if (filterBlocks === Math.ceil(blocks / blockFilters)) return true;
    return !complete && filterBlocks === Math.floor(blocks / blockFilters);
  }
}

export class IndexesState {
  /** Where the active generation begins. */
  cut: CutPosition;
  /** The op at whose end that cut was made; 0 before the first cut. */
  cutOp = 0;
  /** As in `IndexGroup`. */
  padding = 0;
  paddingAtCut = 0;
  /** Complete runs hold all rows before this position. The sealed generation, if any, begins here. */
  covered: CutPosition;
  /** As `IndexGroup.masksFrom`. */
  masksFrom = Number.POSITIVE_INFINITY;
  readonly indexes: readonly IndexPart[];

  /** @param constants - Only a resize replaces them, to change the bar. */
  constructor(public constants: RunConstants) {
    this.cut = constants.origin;
    this.covered = constants.origin;
    this.indexes = indexFormats.map((_, id) => new IndexPart(id, constants));
  }

  createRun(index: IndexPart, level: number, first: CutPosition, end: CutPosition): Run {
    return new Run(
      index.id,
      level,
      index.entryWords,
      index.blockEntries,
      index.filtered,
      first,
      end,
    );
  }
}
