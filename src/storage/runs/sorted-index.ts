/**
 * One sorted index: what was added since the last cut, what was cut and is being written, and runs
 * in levels. It has the shape of the ledger's `SortedIndex` (ledger/store.ts).
 *
 *   active ──cut──▶ sealed ──block by block──▶ sealedRun ──complete──▶ levels[0]
 *   levels[n] ──four of them, merged block by block──▶ levels[n + 1]
 *
 * At 40 million transfers, each entry is written at most four times, and an index averages 14 runs. Fences and cached
 * filters make probing them cheap. Leveled compaction would leave three or four runs, but write each entry about ten
 * times. A hash table on disk needs random writes and has no order. One run per checkpoint would make tiny runs under
 * small batches.
 */
import { assert } from "../../core/assert.ts";
import type { BuildTask } from "../../native/kernels/sorted-runs/build-task.ts";
import {
  mergeCursorWords,
  mergeInputsMax,
  type RunKernels,
} from "../../native/kernels/sorted-runs/run-kernels.ts";
import type { Grid } from "../grid/grid.ts";
import type { BlockInputs, BlocksAhead } from "./blocks-ahead.ts";
import type { CutPosition, IndexedTable } from "./cut-position.ts";
import { type Column, EntryBuffer } from "./entry-buffer.ts";
import { mergeOrder } from "./merge-order.ts";
import {
  type EntryWords,
  entryWordsLong,
  entryWordsShort,
  hasMasks,
  indexFormats,
  levelRuns,
  type RunOptions,
} from "./options.ts";
import { spanRows } from "./row-masks.ts";
import { Run } from "./run.ts";
import { RunMerge } from "./run-merge.ts";

const keyColumn: Column = { recordWords: 1, keyAt: 0, lowMask: -1, highMask: 0 };

export class SortedIndex implements BlockInputs {
  readonly name: string;
  readonly entryWords: EntryWords;
  readonly keyWords: number;
  readonly filtered: boolean;
  readonly blockEntries: number;
  /** The entries added since the last cut. */
  active: EntryBuffer;
  /** The entries that were cut and are not in a complete run yet; null if there are none. */
  sealed: EntryBuffer | null = null;
  /** The run that `sealed` is being written to. It exists if and only if `sealed` has entries. */
  sealedRun: Run | null = null;
  /** Complete runs, by level; within a level from the oldest to the youngest. */
  readonly levels: Run[][] = [];
  /** Merges under way, one per level of their inputs at most; lowest level first. */
  readonly merges: RunMerge[] = [];
  /** The first row of the active generation, in the table that is indexed. */
  activeFrom = 0;
  /** Rows from here on share their entries (row-masks.ts). */
  masksFrom = Number.POSITIVE_INFINITY;
  /** An empty buffer for the generation after the next cut. */
  private spare: EntryBuffer | null = null;
  private readonly table: IndexedTable;
  /** Builds blocks of `sealedRun`. */
  private sealedAhead: BlocksAhead | null = null;
  /** The positions in `sealed.inputs` of the sealed entries that are in no block yet. */
  private readonly sealedCursors = new Uint32Array(mergeInputsMax * mergeCursorWords);
  /** A record of one word, for `keyColumn`. */
  private readonly key = new Uint32Array(1);

  constructor(
    /** Position in `indexFormats`. */
    readonly id: number,
    private readonly options: RunOptions,
    private readonly allocateWords: (count: number) => Uint32Array,
  ) {
    const format = indexFormats[id];
    assert(format !== undefined, "the index is of the format");
    this.name = format.name;
    this.table = format.table;
    this.entryWords = format.entryWords;
    this.keyWords = format.entryWords - 2;
    this.filtered = format.filtered;
    this.blockEntries =
      format.entryWords === entryWordsLong ? options.blockEntriesLong : options.blockEntriesShort;
    this.active = this.createBuffer();
  }

  get kernels(): RunKernels {
    return this.options.kernels;
  }

  private createBuffer(): EntryBuffer {
    const { kernels, segmentEntries } = this.options;
    const entries = hasMasks(this.id) ? Math.max(segmentEntries, spanRows) : segmentEntries;
    return new EntryBuffer(this.entryWords, kernels, this.allocateWords, entries);
  }

  /** Adds an entry to an index with keys of two words. */
  addShort(row: number, keyLow: number, keyHigh: number): void {
    assert(this.entryWords === entryWordsShort, "the index has keys of two words");
    const generation = this.generation(row >= this.activeFrom);
    if (row < this.masksFrom) {
      generation.appendShort(row, 0, keyLow, keyHigh);
      return;
    }
    assert(keyHigh === 0, "keys with masks have one word");
    this.key[0] = keyLow;
    generation.appendMasks(row, 1, this.key, 0, keyColumn);
  }

  /** Adds an entry to an index with keys of four words: the key is at key[keyAt]. */
  addLong(row: number, key: Uint32Array, keyAt: number): void {
    assert(this.entryWords === entryWordsLong, "the index has keys of four words");
    this.generation(row >= this.activeFrom).appendLong(row, 0, key, keyAt);
  }

  /** Adds `count` entries with keys of two words, which have the form of those in runs. Their rows are new. */
  addEntries(entries: Uint32Array, count: number): void {
    assert(!hasMasks(this.id), "each entry has one row");
    this.active.appendEntries(entries, count);
  }

  /** Adds the entries of `count` rows, whose records start at words[at]. Rows whose key is zero get none. */
  addColumn(firstRow: number, count: number, words: Uint32Array, at: number, column: Column): void {
    const generation = this.generationOf(firstRow, count);
    const singles = Math.max(0, Math.min(count, this.masksFrom - firstRow));
    if (singles > 0) generation.appendColumn(firstRow, singles, words, at, column);
    if (singles === count) return;
    const from = at + singles * column.recordWords;
    generation.appendMasks(firstRow + singles, count - singles, words, from, column);
  }

  /** Adds two entries for each of `count` rows: see `EntryBuffer.appendSides`. */
  addSides(
    firstRow: number,
    count: number,
    debitRows: Float64Array,
    creditRows: Float64Array,
    at: number,
  ): void {
    this.generationOf(firstRow, count).appendSides(firstRow, count, debitRows, creditRows, at);
  }

  private generationOf(firstRow: number, count: number): EntryBuffer {
    const active = firstRow >= this.activeFrom;
    assert(active || firstRow + count <= this.activeFrom, "the rows are of one generation");
    return this.generation(active);
  }

  /** The generation that an entry belongs to. It is the sealed one only for entries added again after a start. */
  generation(active: boolean): EntryBuffer {
    if (active) return this.active;
    assert(this.sealed !== null, "entries of complete runs are not added again");
    return this.sealed;
  }

  /** An empty run, under construction. */
  createRun(level: number, first: CutPosition, end: CutPosition): Run {
    return new Run(this.id, level, this.entryWords, this.blockEntries, this.filtered, first, end);
  }

  /** Complete runs of a level. */
  level(level: number): Run[] {
    while (this.levels.length <= level) this.levels.push([]);
    return this.levels[level]!;
  }

  /**
   * The active generation, which covers `first` to `end`, becomes the sealed one.
   * @param createAhead - Creates the builder of its blocks. Called only if there are any.
   */
  cut(first: CutPosition, end: CutPosition, createAhead: () => BlocksAhead): void {
    assert(this.sealed === null, "the generation before is in a complete run");
    this.sealed = this.active;
    this.active = this.spare ?? this.createBuffer();
    this.spare = null;
    this.activeFrom = end[this.table];
    this.sealed.seal();
    if (this.sealed.count > 0) this.sealedRun = this.createRun(0, first, end);
    this.sealedCursors.set(this.sealed.cursors);
    this.beginSealed(this.sealed, createAhead);
  }

  /** After a start: the entries of the sealed generation, which ends at `end`, are to be added again. */
  expectSealed(end: CutPosition): void {
    this.sealed = this.createBuffer();
    this.activeFrom = end[this.table];
  }

  /** The same without a sealed generation. */
  expectActive(cut: CutPosition): void {
    this.activeFrom = cut[this.table];
  }

  /** The entries have been added again. Skips those that the run already has. */
  sealedRebuilt(createAhead: () => BlocksAhead): void {
    const { sealed, sealedRun } = this;
    if (sealed === null) return;
    sealed.seal();
    assert((sealedRun !== null) === sealed.count > 0, "a run without entries does not exist");
    this.sealedCursors.set(sealed.cursors);
    if (sealedRun === null) return;
    const words = new Uint32Array(this.blockEntries * this.entryWords);
    for (let left = sealedRun.entries; left > 0;) {
      const count = Math.min(left, this.blockEntries);
      const merged = this.options.kernels.mergeEntries(
        words,
        0,
        count,
        this.entryWords,
        sealed.inputs,
        this.sealedCursors,
      );
      assert(merged === count, "as many entries as were counted");
      left -= count;
    }
    this.beginSealed(sealed, createAhead);
  }

  private beginSealed(sealed: EntryBuffer, createAhead: () => BlocksAhead): void {
    if (this.sealedRun === null) return;
    this.sealedAhead = createAhead();
    this.sealedAhead.begin(this.sealedRun, sealed.count, this);
  }

  /** Blocks that the sealed generation makes. */
  get sealedBlocks(): number {
    return this.sealed === null ? 0 : Math.ceil(this.sealed.count / this.blockEntries);
  }

  /** Builds blocks of the sealed generation up to number `wanted`. */
  buildSealedAhead(wanted: number): void {
    this.sealedAhead?.buildAhead(Math.min(wanted, this.sealedBlocks));
  }

  /** Writes the sealed generation until `due` blocks of it are taken. Returns false if that has to wait. */
  writeSealed(due: number, op: number): boolean {
    assert(this.sealedAhead !== null, "a generation is being written");
    return this.sealedAhead.takeUpTo(due, op);
  }

  /** For `BlocksAhead`: the sealed entries that are in no block yet. */
  addTo(task: BuildTask): boolean {
    const { sealed, sealedCursors } = this;
    assert(sealed !== null, "a generation is being written");
    for (let input = 0; input < sealed.inputs.length; input += 1) {
      const at = input * mergeCursorWords;
      task.addInput(sealed.inputs[input]!, false);
      task.addPart(sealedCursors[at]!, sealedCursors[at + 1]!);
    }
    return true;
  }

  /** For `BlocksAhead`. */
  moveOn(task: BuildTask): void {
    assert(this.sealed !== null, "a generation is being written");
    for (let input = 0; input < this.sealed.inputs.length; input += 1) {
      this.sealedCursors[input * mergeCursorWords] = task.nextAt(task.built - 1, input);
    }
  }

  /** The sealed generation is fully written, and its run replaces it. Returns the run's builder, now idle. */
  completeSealed(): BlocksAhead | null {
    const { sealed, sealedRun, sealedAhead } = this;
    assert(sealed !== null, "a generation was written");
    if (sealedRun !== null) {
      assert(sealedRun.entries === sealed.count, "a complete run has all entries");
      sealedRun.complete = true;
      this.level(0).push(sealedRun);
    }
    sealedAhead?.end();
    this.sealedAhead = null;
    this.sealedRun = null;
    this.sealed = null;
    sealed.clear();
    this.spare = sealed;
    return sealedAhead;
  }

  /**
   * The merge of a level's oldest runs, or null when there is none to begin.
   * @param indexes - All of the group: they share the merge order.
   */
  createMerge(
    level: number,
    rows: number,
    op: number,
    indexes: readonly SortedIndex[],
  ): RunMerge | null {
    const runs = this.level(level);
    if (runs.length < levelRuns) return null;
    let place = 0;
    for (const merge of this.merges) {
      if (merge.level === level) return null;
      if (merge.level < level) place += 1;
    }
    const inputs = runs.slice(0, levelRuns);
    const output = this.createRun(level + 1, inputs[0]!.first, inputs[levelRuns - 1]!.end);
    const entries = inputs.reduce((sum, run) => sum + run.entries, 0);
    const order = mergeOrder(indexes, this, inputs, Math.ceil(entries / this.blockEntries));
    const merge = new RunMerge(level, inputs, output, rows, op, order);
    this.merges.splice(place, 0, merge);
    return merge;
  }

  /** The merge is complete: the output replaces the inputs, whose blocks are released. */
  completeMerge(merge: RunMerge, grid: Grid): void {
    const runs = this.level(merge.level);
    for (const input of merge.inputs) {
      assert(runs.shift() === input, "the oldest runs were merged");
      input.release(grid);
    }
    assert(merge.output.entries === merge.entries, "a complete run has all entries");
    merge.output.complete = true;
    merge.output.mergedFrom = [];
    this.level(merge.level + 1).push(merge.output);
    this.merges.splice(this.merges.indexOf(merge), 1);
  }

  /**
   * All runs in a fixed order: complete ones by level and age, the one that is being written of the
   * sealed entries, outputs of merges by level.
   */
  *runs(): Generator<Run> {
    for (const level of this.levels) yield* level;
    if (this.sealedRun !== null) yield this.sealedRun;
    for (const merge of this.merges) yield merge.output;
  }
}
