/**
 * The sorted indexes of all tables: cut all at once, so that each run of each index covers the
 * rows between two cuts. At the end of each op, in this order:
 *
 * 1. Blocks of the sealed generation are written, and of merges: as many as rows and ops so far allow.
 * 2. When all of the sealed generation is written, its runs are complete, in all indexes at once.
 * 3. Merges that wrote their last block end; others begin where a level has four complete runs.
 * 4. At the end of a bar with enough rows since the last cut, there is a cut.
 *
 * An idle op can count as rows that do not exist: *padding*. A few bars of it put all rows into complete runs, so that a
 * start has none to index again. Cuts and merges keep their usual pace and deadlines.
 *
 * Work that is due at the end of an op completes then, however long the op waits for reads and memory. So runs, merges
 * and addresses are a function of the ops alone.
 *
 * Merges advance by the slower of ops and rows. At full load, a bar has twice the rows that a cut needs, so by rows
 * alone they would run at double speed and then idle. The price is that small ops after a heavy load inherit its
 * merges. A cut needs 2^17 rows, because 2^18 just exceeds a full bar. Entries in memory are rebuilt from their rows at
 * a start, because storing them would rewrite megabytes per checkpoint.
 *
 * With this pace, a load of 40 million random ids ends at 94 % of its first rate, against 57 % without it.
 */
import { assert } from "../../core/assert.ts";
import type { Grid } from "../grid/grid.ts";
import type { DamagedBlock, StorageSummary } from "../options.ts";
import { BlocksAhead } from "./blocks-ahead.ts";
import {
  type CutPosition,
  type IndexedTable,
  positionOf,
  rowsBefore,
  sameCut,
} from "./cut-position.ts";
import { FilterCache } from "./filter-cache.ts";
import { MergeInput, type MergeReads } from "./merge-input.ts";
import {
  hasMasks,
  IndexId,
  indexFormats,
  levelRuns,
  paceDenominator,
  paceNumerator,
  type RunOptions,
  usedUpBit,
} from "./options.ts";
import type { Run } from "./run.ts";
import { blocksWithFilters, RunBuilder } from "./run-builder.ts";
import type { RunMerge } from "./run-merge.ts";
import { RunWrites } from "./run-writes.ts";
import { SegmentTasks } from "./segment-tasks.ts";
import { SortedIndex } from "./sorted-index.ts";

/** Ops for which blocks are built ahead. With one, more ops wait where processors are busy. */
const opsAhead = 2;

/** Fewer cells than `cutRows` divided by this get no padding. It is part of the format. */
const paddedShare = 128;
/** Bars of padding that cover all rows: one until a cut is due, one until that bar ends, and one to write the runs. */
export const coveringBars = 3;

/** A table whose rows are counted. */
interface Counted {
  readonly count: number;
}

export class IndexGroup {
  /** By id. */
  readonly indexes: readonly SortedIndex[];
  readonly writes: RunWrites;
  readonly filters: FilterCache;
  readonly builder: RunBuilder;
  /** Complete runs hold the entries of all rows before this position. */
  covered: CutPosition;
  /** Where the active generation begins; at `covered` when there is no sealed one. */
  cut: CutPosition;
  /** The op at whose end that cut was made. */
  cutOp = 0;
  /** All padding so far, and that before the last cut. Rows. */
  padding = 0;
  paddingAtCut = 0;
  /** Called when something that `endOp` may wait for is there. */
  onProgress: () => void = () => {};

  /** Readers and builders that no merge and no generation uses. */
  private readonly idleInputs: MergeInput[] = [];
  private readonly idleAhead: BlocksAhead[] = [];
  /** By index. */
  private readonly segmentTasks: readonly SegmentTasks[];
  private readonly mergeReads: MergeReads = { inFlight: 0 };
  /** The op that is ending, and how many blocks of the sealed generation it allows. */
  private op = 0;
  private sealedAllowed = 0;
  /** `rows` at the end of this op and of the one before: the next op may have as many. */
  private rowsNow = 0;
  private rowsBefore = 0;
  /** True while entries are being added again after a start. */
  private rebuilding = false;
  /** Counts possible changes to runs and segments. */
  private advances = 0;

  constructor(
    readonly grid: Grid,
    /** Includes the constants that the manifest stores. */
    readonly options: RunOptions,
    private readonly tables: Readonly<Record<IndexedTable, Counted>>,
    allocateWords: (count: number) => Uint32Array,
    private readonly onDamaged: (block: DamagedBlock) => void,
  ) {
    assert(options.cutRows > 0 && options.barOps > 0, "cuts are made");
    this.covered = options.origin;
    this.cut = options.origin;
    this.indexes = indexFormats.map((_, id) => new SortedIndex(id, options, allocateWords));
    this.writes = new RunWrites(grid, options.writeBlocks);
    this.filters = new FilterCache(options, allocateWords);
    const { kernels, filterSeed } = options;
    this.builder = new RunBuilder(this.writes, kernels, filterSeed, this.filters, allocateWords);
    this.segmentTasks = this.indexes.map(
      (index) => new SegmentTasks(grid, index, options.kernels, () => this.arrived()),
    );
  }

  /** The rows of all indexed tables, and the padding. This count and the ops set the pace of all work. */
  get rows(): number {
    const { transfers, usedUpIds, accounts, cells, postings, bookAccounts } = this.tables;
    const ofBooks = cells.count + postings.count + bookAccounts.count;
    return transfers.count + usedUpIds.count + accounts.count + ofBooks + this.padding;
  }

  /** Changes when an entry is added or an op ends. Cursors must then be reopened. */
  get changes(): number {
    return this.advances + this.rows;
  }

  /** `rows` when the last cut was made. */
  get rowsAtCut(): number {
    return rowsBefore(this.cut) + this.paddingAtCut;
  }

  /** The cells of books that a start would index again. */
  get uncoveredCells(): number {
    return this.tables.cells.count - this.covered.cells;
  }

  /** Lets the current op count as its share of a cut's rows, if that is worth a small run in each index. */
  pad(): void {
    const { barOps, cutRows } = this.options;
    if (this.uncoveredCells * paddedShare >= cutRows) this.padding += Math.ceil(cutRows / barOps);
  }

  /** All runs of all indexes, those under construction included, in a fixed order. */
  *runs(): Generator<Run> {
    for (const index of this.indexes) yield* index.runs();
  }

  /** The first transfer whose ledger and code are indexed by masks. Infinite before the level that has them. */
  get masksFrom(): number {
    return this.indexes[IndexId.ledger]!.masksFrom;
  }

  set masksFrom(row: number) {
    for (const index of this.indexes) if (hasMasks(index.id)) index.masksFrom = row;
  }

  /** New transfers are indexed by masks, if they are not yet. */
  beginMasks(): void {
    this.masksFrom = Math.min(this.masksFrom, this.tables.transfers.count);
  }

  /** Adds a used-up id, at key[keyAt], by its number, to the index of ids. */
  addUsedUp(number: number, key: Uint32Array, keyAt: number): void {
    const index = this.indexes[IndexId.ids]!;
    index.generation(number >= this.cut.usedUpIds).appendLong(number, usedUpBit, key, keyAt);
  }

  /**
   * Opening a checkpoint, the loader fills in: `covered` and `cut`; per index `level(n).push(run)` for
   * complete runs, `sealedRun` (stored even without blocks), `merges` in the order of levels, each
   * over `level(n).slice(0, levelRuns)` with its cursors; references, fences, unwritten filters and `entries` of
   * every run. Then it calls this. Entries are added again from `covered` on, by the ledger, which
   * ends with `rebuilt`. No op ends before that.
   */
  restored(): void {
    this.rebuilding = true;
    for (const index of this.indexes) {
      if (this.hasSealed) index.expectSealed(this.cut);
      else index.expectActive(this.cut);
    }
  }

  /** After a start, when every entry of rows and used-up ids from `covered` on was added again. */
  rebuilt(): void {
    this.rebuilding = false;
    for (const index of this.indexes) {
      index.sealedRebuilt(this.takeAhead);
      index.active.tidy();
    }
    this.rowsNow = this.rows;
  }

  /** Allocates. */
  summary(): StorageSummary["indexes"] {
    return this.indexes.map((index) => {
      const runs = [...index.runs()];
      const complete = runs.filter((run) => run.complete);
      return {
        name: index.name,
        entries: complete.reduce((sum, run) => sum + run.entries, 0),
        runs: complete.length,
        merges: index.merges.length,
        blocks: runs.reduce((sum, run) => sum + run.gridBlocks, 0),
      };
    });
  }

  private get hasSealed(): boolean {
    return !sameCut(this.cut, this.covered);
  }

  /**
   * Op `op` ends, with all its rows and entries added: decides what is due. Returns how many blocks
   * that takes at most; `advance` writes them.
   */
  endOp(op: number): number {
    assert(!this.rebuilding, "entries were added again before the first op");
    this.op = op;
    const { rows } = this;
    this.rowsBefore = this.rowsNow;
    this.rowsNow = rows;
    let blocks = 0;
    this.sealedAllowed = this.sealedBlocksAt(rows, op);
    let allowed = this.sealedAllowed;
    for (let id = 0; id < this.indexes.length; id += 1) {
      const index = this.indexes[id]!;
      const { sealedRun, sealedBlocks } = index;
      if (sealedRun !== null) {
        const some = Math.min(allowed, sealedBlocks);
        allowed -= some;
        blocks += blocksToAdd(sealedRun, some, sealedBlocks);
      }
      for (let at = 0; at < index.merges.length; at += 1) {
        const merge = index.merges[at]!;
        merge.allowed = this.mergedBlocksAt(merge, rows, op);
        if (merge.allowed > 0 && !merge.begun) this.beginMerge(merge);
        blocks += blocksToAdd(merge.output, merge.allowed, merge.blocks);
      }
    }
    return blocks;
  }

  /** Blocks of the sealed generation, of all indexes together, that may be written at so many rows and this op. */
  private sealedBlocksAt(rows: number, op: number): number {
    let total = 0;
    for (let id = 0; id < this.indexes.length; id += 1) total += this.indexes[id]!.sealedBlocks;
    return this.allowedBlocks(total, rows - this.rowsAtCut, op - this.cutOp, 1);
  }

  private mergedBlocksAt(merge: RunMerge, rows: number, op: number): number {
    const cuts = levelRuns ** (merge.level + 1);
    const { rowsAtStart, opAtStart, order } = merge;
    const together = this.allowedBlocks(
      order.blocksTogether,
      rows - rowsAtStart,
      op - opAtStart,
      cuts,
    );
    return Math.min(merge.blocks, Math.max(0, together - order.blocksBefore));
  }

  /**
   * How many of `total` blocks may be written `rows` rows and `ops` ops after the start, if the deadline is `cuts` cuts
   * away. A cut needs both a bar of ops and `cutRows` rows, so the one with less progress sets the pace.
   */
  private allowedBlocks(total: number, rows: number, ops: number, cuts: number): number {
    const { barOps, cutRows } = this.options;
    const byRows = Math.ceil((total * rows * paceDenominator) / (cuts * cutRows * paceNumerator));
    const byOps = Math.ceil((total * ops * paceDenominator) / (cuts * barOps * paceNumerator));
    return Math.min(total, byRows, byOps);
  }

  /**
   * Builds the blocks that the next ops will need if they add as many rows as the last one. This affects only speed,
   * never what is written.
   */
  private buildAhead(): void {
    if (this.grid.computeIo === null || this.grid.halted) return;
    const rows = this.rowsNow + opsAhead * (this.rowsNow - this.rowsBefore);
    const op = this.op + opsAhead;
    let sealed = this.sealedBlocksAt(rows, op);
    for (let id = 0; id < this.indexes.length; id += 1) {
      const index = this.indexes[id]!;
      index.buildSealedAhead(sealed);
      sealed = Math.max(0, sealed - index.sealedBlocks);
      for (let at = 0; at < index.merges.length; at += 1) {
        const merge = index.merges[at]!;
        const wanted = this.mergedBlocksAt(merge, rows, op);
        if (wanted === 0) continue;
        if (!merge.begun) this.beginMerge(merge);
        merge.buildAhead(wanted);
      }
    }
  }

  /** A block was read or blocks were built, so the ending op and further building may continue. */
  private readonly arrived = (): void => {
    this.onProgress();
    this.buildAhead();
  };

  /**
   * Continues the work that `endOp` planned. Returns true when it is done. Returns false if it waits for a read or for
   * writes; call it again on progress.
   */
  advance(): boolean {
    this.advances += 1;
    if (!this.writeSealed()) return false;
    for (let id = 0; id < this.indexes.length; id += 1) {
      const { merges } = this.indexes[id]!;
      for (let at = 0; at < merges.length; at += 1) {
        if (!merges[at]!.advance(this.op)) return false;
      }
    }
    this.completeSealed();
    for (let id = 0; id < this.indexes.length; id += 1) {
      this.completeMerges(this.indexes[id]!);
      this.beginMerges(this.indexes[id]!);
    }
    if (this.isCutDue) {
      for (const tasks of this.segmentTasks) if (!tasks.settle()) return false;
      this.cutAll();
    }
    for (const tasks of this.segmentTasks) tasks.tidy();
    this.buildAhead();
    return true;
  }

  private get isCutDue(): boolean {
    const { barOps, cutRows } = this.options;
    const rows = this.rows - this.rowsAtCut;
    return this.op % barOps === 0 && rows >= cutRows && rows > this.padding - this.paddingAtCut;
  }

  private writeSealed(): boolean {
    let allowed = this.sealedAllowed;
    for (let id = 0; id < this.indexes.length && allowed > 0; id += 1) {
      const index = this.indexes[id]!;
      if (index.sealedRun === null) continue;
      const end = Math.min(allowed, index.sealedBlocks);
      allowed -= end;
      if (!index.writeSealed(end, this.op)) return false;
    }
    return true;
  }

  private completeSealed(): void {
    if (!this.hasSealed) return;
    for (const index of this.indexes) {
      if (index.sealedRun !== null && index.sealedRun.blocks < index.sealedBlocks) return;
    }
    for (const index of this.indexes) {
      if (index.sealedRun !== null) this.filters.completed(index.sealedRun);
      const ahead = index.completeSealed();
      if (ahead !== null) this.idleAhead.push(ahead);
    }
    this.covered = this.cut;
  }

  private completeMerges(index: SortedIndex): void {
    for (let at = index.merges.length - 1; at >= 0; at -= 1) {
      const merge = index.merges[at]!;
      if (!merge.done) continue;
      this.idleInputs.push(...merge.readers);
      this.idleAhead.push(merge.end());
      index.completeMerge(merge, this.grid);
      for (const input of merge.inputs) this.filters.release(input);
      this.filters.completed(merge.output);
    }
  }

  private beginMerges(index: SortedIndex): void {
    for (let level = 0; level < index.levels.length; level += 1) {
      index.createMerge(level, this.rows, this.op, this.indexes);
    }
  }

  private beginMerge(merge: RunMerge): void {
    const readers = merge.inputs.map(() => this.idleInputs.pop() ?? this.createInput());
    merge.begin(readers, this.takeAhead());
  }

  private readonly takeAhead = (): BlocksAhead =>
    this.idleAhead.pop() ?? new BlocksAhead(this.grid, this.builder, this.arrived);

  private createInput(): MergeInput {
    const { grid, writes, mergeReads, onDamaged } = this;
    return new MergeInput(grid, writes, this.options.kernels, mergeReads, onDamaged, this.arrived);
  }

  private cutAll(): void {
    assert(!this.hasSealed, "a cut comes after the run of the cut before");
    const end = positionOf((table) => this.tables[table].count);
    for (const index of this.indexes) index.cut(this.cut, end, this.takeAhead);
    this.cut = end;
    this.cutOp = this.op;
    this.paddingAtCut = this.padding;
  }
}

/** Blocks, those of filters included, that bring the run to `blocks` of `total` if none shares an address. */
function blocksToAdd(run: Run, blocks: number, total: number): number {
  if (blocks <= run.blocks) return 0;
  return blocksWithFilters(blocks, total, run.filtered) - run.blocks - run.filterRefs.length;
}
