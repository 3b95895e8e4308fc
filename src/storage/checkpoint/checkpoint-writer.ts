/**
 * Freezes the state and writes it out over the ops that follow.
 *
 *   idle ──freeze──▶ writing ──all written──▶ syncing ──▶ synced ──durable──▶ idle
 *
 * `freeze` is synchronous and lists the steps (checkpoint-plan.ts). Each step gathers one block into a
 * staging block, seals it, and notes its checksum where its referrer will look for it; so no step
 * waits for the write of another, and writes may complete in any order.
 *
 * What a step gathers is either frozen by its owner (pages, partial blocks), immutable (references
 * to full blocks), a copy made at the freeze (metadata of runs) or written by this class alone.
 *
 * The file is synced when all steps, and all blocks sealed by ops up to the freeze, have been written,
 * and no repair is being written: what the checkpoint refers to is then as durable as what it wrote.
 */
import { assert } from "../../core/assert.ts";
import type { FormatSettings } from "../../core/format-level.ts";
import type { IoBuffer } from "../../io/io.ts";
import {
  BlockType,
  blockHeaderWords,
  blockWords,
  directoryAt,
  indexRefs,
  pagesPerBlock,
  pageWords,
  payloadWords,
  refWords,
  rowsLength,
} from "../format.ts";
import { type Grid, type GridClient, gridTransfersMax } from "../grid/grid.ts";
import type { Trailer } from "../options.ts";
import type { IndexGroup } from "../runs/index-group.ts";
import type { AppendTable } from "../tables/append-table.ts";
import type { EarlyWrites } from "../tables/early-writes.ts";
import type { MovedPages } from "../tables/moved-pages.ts";
import { nameUnit, sealPages } from "../tables/page-block.ts";
import { pageIndexRefs } from "../tables/page-refs.ts";
import type { PageSpace } from "../tables/page-space.ts";
import type { PagedTable } from "../tables/paged-table.ts";
import { CheckpointPlan, Step, stepWords } from "./checkpoint-plan.ts";
import {
  type AppendPart,
  type CheckpointState,
  type PagedPart,
  trailersMax,
} from "./checkpoint-state.ts";
import { encodeManifest } from "./manifest.ts";

const noPages = -1;

const Phase = { idle: 0, writing: 1, syncing: 2, synced: 3 } as const;
type Phase = (typeof Phase)[keyof typeof Phase];

/** Steps in flight: a quarter of the grid's transfers, because ops also wait for other blocks. */
const writesMax = gridTransfersMax / 4;

/**
 * New rows that allow one more step. A full batch then adds a third to its own writes. In return, a checkpoint under
 * such a load is durable long before the next one begins, and a crash has fewer batches to replay.
 */
const rowsPerStepDefault = 256;

export class CheckpointWriter implements GridClient {
  private phase: Phase = Phase.idle;
  private readonly plan: CheckpointPlan;
  private stepNext = 0;
  private stepsWritten = 0;
  /** Steps up to here may start: the pace. */
  private stepsAllowed = 0;
  /** Table whose frozen pages are gathered next, and how many of them were. */
  private gatherTable = 0;
  private gatherCount = 0;
  /** In all tables. */
  private gathered = 0;
  /** Per append table: sheets sealed by ops up to the freeze, a copy of the partial block, and the words that it omits. */
  private readonly sealedAtFreeze: Float64Array;
  private readonly tailCopies: IoBuffer;
  private readonly tailsOmit: Int32Array;
  /** Blocks of runs sealed by ops up to the freeze. */
  private runBlocksAtFreeze = 0;
  private rowsAtFreeze = 0;
  private onSynced: (() => void) | null = null;

  constructor(
    private readonly grid: Grid,
    private readonly state: CheckpointState,
    private readonly append: readonly AppendTable[],
    private readonly paged: readonly PagedTable[],
    private readonly indexes: IndexGroup,
    space: PageSpace,
    private readonly early: EarlyWrites,
    private readonly moved: MovedPages | null,
    private readonly interval: number,
    private readonly rowsPerStep = rowsPerStepDefault,
  ) {
    this.sealedAtFreeze = new Float64Array(append.length);
    this.tailsOmit = new Int32Array(append.length);
    this.tailCopies = grid.io.allocate(append.length * blockWords * 4);
    this.plan = new CheckpointPlan(grid, state, append, paged, indexes, space);
    for (let index = 0; index < paged.length; index += 1) {
      assert(paged[index]!.id === index, "the directory names a paged table by its position");
    }
  }

  get synced(): boolean {
    return this.phase === Phase.synced;
  }

  /** A caller of `finish` waits. */
  get awaited(): boolean {
    return this.onSynced !== null;
  }

  /** Returns false when the grid has no room for the checkpoint: that was reported as fatal. */
  freeze(op: number, trailers: readonly Trailer[], settings: FormatSettings): boolean {
    assert(this.phase === Phase.idle, "the checkpoint before is durable");
    assert(trailers.length <= trailersMax, "no more trailers than the format holds");
    assert(op > this.state.op, "checkpoints rise");
    this.grid.freeSet.freezeBegin();
    this.state.op = op;
    const levelBefore = this.state.settings.level;
    this.state.settings = settings;
    this.stepNext = 0;
    this.stepsWritten = 0;
    this.stepsAllowed = 0;

    const pages = this.plan.listPages(this.early.pagesSinceFreeze, levelBefore);
    this.early.frozen();
    const needed = this.plan.blocksNeeded(pages, trailers);
    if (this.grid.freeSet.available < needed) {
      this.grid.failFull(needed);
      return false;
    }
    this.gatherTable = 0;
    this.gatherCount = 0;
    this.gathered = 0;
    this.moved?.begin();
    this.plan.place(pages, trailers);
    this.freezeGrowing();
    this.grid.freeSet.freezeEnd();
    this.grid.freeSet.encode(this.state.freeSet.words, 0);
    this.phase = Phase.writing;
    return true;
  }

  /** Later ops extend tables and runs: notes how far they reach now, and copies the partial blocks. */
  private freezeGrowing(): void {
    this.rowsAtFreeze = this.indexes.rows;
    this.runBlocksAtFreeze = this.indexes.writes.sealedBlocks;
    for (let index = 0; index < this.append.length; index += 1) {
      this.sealedAtFreeze[index] = this.append[index]!.sealedSheets;
    }
    const { steps, stepCount } = this.plan;
    for (let at = 0; at < stepCount * stepWords; at += stepWords) {
      if (steps[at] !== Step.tail) continue;
      const index = steps[at + 1]!;
      this.tailsOmit[index] = this.append[index]!.copyTail(
        this.tailCopies.words,
        index * blockWords,
      );
    }
  }

  /**
   * After op `op`: allows enough steps that all start within 3/4 of the interval, or sooner after large ops. Returns how
   * many more that are.
   */
  pace(op: number): number {
    if (this.phase !== Phase.writing) return 0;
    const before = this.stepsAllowed;
    const ops = Math.max(1, Math.floor((this.interval * 3) / 4) - 1);
    const share = Math.min(1, (op - this.state.op) / ops);
    const { stepCount } = this.plan;
    const byRows = Math.floor((this.indexes.rows - this.rowsAtFreeze) / this.rowsPerStep);
    this.allow(Math.min(stepCount, Math.max(byRows, Math.ceil(stepCount * share))));
    return this.stepsAllowed - before;
  }

  /** Allows all steps, because memory for page copies is low or a caller waits for the checkpoint. */
  hurry(): void {
    if (this.phase === Phase.writing) this.allow(this.plan.stepCount);
  }

  private allow(steps: number): void {
    if (steps > this.stepsAllowed) this.stepsAllowed = steps;
  }

  /** Steps that the pace allows have not started. */
  get behind(): boolean {
    return this.stepNext < this.stepsAllowed;
  }

  /** Starts the steps that the pace allows, as long as the grid accepts writes. */
  writeAllowed(): void {
    const { steps } = this.plan;
    while (this.stepNext < this.stepsAllowed && this.stepNext - this.stepsWritten < writesMax) {
      const at = this.stepNext * stepWords;
      const address = steps[at + 3]!;
      if (!this.grid.canWrite(address)) return;
      if (steps[at] === Step.pages && !this.pagesInMemory(steps[at + 2]!)) return;
      this.stepNext += 1;
      this.writeStep(steps[at]!, steps[at + 1]!, steps[at + 2]!, address);
    }
  }

  private writeStep(kind: number, index: number, block: number, address: number): void {
    const staging = this.grid.staging;
    const wordAt = this.grid.nextStaging();
    const tag = kind === Step.pages ? this.gathered : noPages;
    switch (kind) {
      case Step.pages:
        this.gatherPages(block, address, wordAt);
        break;
      case Step.tail: {
        this.writeTail(index, address);
        return;
      }
      case Step.pageIndex:
        this.gatherPageIndex(this.state.paged[index]!, block, address, wordAt);
        break;
      case Step.tableIndex:
        this.gatherTableIndex(this.state.append[index]!, block, address, wordAt);
        break;
      default: {
        const chain =
          kind === Step.runChain ? this.plan.runChains[index]! : this.plan.chains[index]!;
        if (chain === this.state.manifest && block === chain.blocks - 1) encodeManifest(this.state);
        const length = chain.encode(block, staging.words, wordAt + blockHeaderWords);
        this.grid.seals.seal(
          staging,
          wordAt,
          address,
          chain.type,
          chain.table,
          this.state.op,
          block,
          1,
          length,
        );
        chain.sealed(block, staging.words, wordAt);
      }
    }
    this.grid.writeStaged(address, this, tag);
  }

  /** Returns false while one of the next pages to gather is still being read. */
  private pagesInMemory(count: number): boolean {
    if (this.moved === null) return true;
    this.moved.readAhead(this.gathered);
    let table = this.skipGathered();
    let index = this.gatherCount;
    for (let checked = 0; checked < count; checked += 1) {
      while (index === this.paged[table]!.frozenCount) {
        table += 1;
        index = 0;
      }
      if (this.paged[table]!.isMoving(this.paged[table]!.frozenPage(index))) return false;
      index += 1;
    }
    return true;
  }

  private gatherPages(count: number, address: number, wordAt: number): void {
    const words = this.grid.staging.words;
    for (let unit = 1; unit <= count; unit += 1) {
      const table = this.paged[this.skipGathered()]!;
      const page = table.gather(words, wordAt + unit * pageWords);
      this.gatherCount += 1;
      this.gathered += 1;
      nameUnit(words, wordAt, unit, table.id, page);
    }
    sealPages(this.grid, address, this.state.op, count);
    for (let unit = 1; unit <= count; unit += 1) {
      const table = this.paged[words[wordAt + directoryAt(unit)]!]!;
      const page = words[wordAt + directoryAt(unit) + 1]!;
      table.refs.set(page, address, words, wordAt);
    }
  }

  /** The table whose frozen page is gathered next. */
  private skipGathered(): number {
    while (this.gatherCount === this.paged[this.gatherTable]!.frozenCount) {
      this.gatherTable += 1;
      this.gatherCount = 0;
    }
    return this.gatherTable;
  }

  /** The copy made at the freeze is page-aligned, so it is written in place. */
  private writeTail(index: number, address: number): void {
    const part = this.state.append[index]!;
    const wordAt = index * blockWords;
    const omitted = this.tailsOmit[index]!;
    this.grid.seals.seal(
      this.tailCopies,
      wordAt,
      address,
      BlockType.tail,
      part.id,
      this.state.op,
      part.sheets * part.rowsPerSheet,
      part.tailRows,
      rowsLength(part.tailRows, part.rowSize, omitted),
      omitted,
    );
    for (let word = 0; word < 4; word += 1) {
      part.tailRef[1 + word] = this.tailCopies.words[wordAt + word]!;
    }
    this.grid.write(this.tailCopies, wordAt, address, this, noPages);
  }

  private gatherPageIndex(part: PagedPart, block: number, address: number, wordAt: number): void {
    const { staging, seals } = this.grid;
    const { op, settings } = this.state;
    const first = block * pageIndexRefs(settings.level);
    const count = Math.min(pageIndexRefs(settings.level), part.pages - first);
    assert(count > 0, "an index block has entries");
    const payload = wordAt + blockHeaderWords;
    const length = part.refs.encode(settings.level, first, count, staging.words, payload);
    seals.seal(staging, wordAt, address, BlockType.pageIndex, part.id, op, first, count, length);
    part.indexRefs.set(block, address, staging.words, wordAt);
  }

  private gatherTableIndex(part: AppendPart, block: number, address: number, wordAt: number): void {
    const { staging, seals } = this.grid;
    const { op } = this.state;
    const first = block * indexRefs;
    // The list itself may have grown since the freeze.
    const count = Math.min(indexRefs, part.sheets - first);
    assert(count > 0, "an index block has entries");
    const payload = wordAt + blockHeaderWords;
    const used = count * refWords;
    staging.words.set(part.refs.chunks[block]!.subarray(0, used), payload);
    staging.words.fill(0, payload + used, payload + payloadWords);
    seals.seal(staging, wordAt, address, BlockType.tableIndex, part.id, op, first, count, used * 4);
    part.indexRefs.set(block, address, staging.words, wordAt);
  }

  /** @param tag - The position of the block's first page among the frozen pages of all tables, or `noPages`. */
  blockWritten(tag: number): void {
    for (let id = 0, first = tag; tag !== noPages && id < this.paged.length; id += 1) {
      const table = this.paged[id]!;
      const end = Math.min(first + pagesPerBlock, table.frozenCount);
      for (let index = Math.max(first, 0); index < end; index += 1)
        table.written(table.frozenPage(index));
      first -= table.frozenCount;
    }
    this.stepsWritten += 1;
    assert(this.stepsWritten <= this.stepNext, "steps are started before they are written");
  }

  /** Starts the sync when nothing is left to be written. The engine asks after each write. */
  syncWhenWritten(): void {
    if (this.phase !== Phase.writing || this.stepsWritten < this.plan.stepCount) return;
    for (let index = 0; index < this.append.length; index += 1) {
      if (this.append[index]!.writtenBelow < this.sealedAtFreeze[index]!) return;
    }
    if (this.indexes.writes.writtenBelow < this.runBlocksAtFreeze) return;
    if (this.grid.repairs?.writing === true) return;
    this.phase = Phase.syncing;
    this.grid.sync(this.syncDone);
  }

  private readonly syncDone = (): void => {
    assert(this.phase === Phase.syncing, "a sync was started");
    this.phase = Phase.synced;
    const onSynced = this.onSynced;
    this.onSynced = null;
    if (onSynced !== null) onSynced();
  };

  /** Calls `onSynced`, possibly synchronously, when the frozen state is on stable storage. */
  finish(onSynced: () => void): void {
    assert(this.phase !== Phase.idle, "a checkpoint was frozen");
    assert(this.onSynced === null, "one waits");
    if (this.phase === Phase.synced) {
      onSynced();
      return;
    }
    this.onSynced = onSynced;
    this.hurry();
  }

  durable(): void {
    assert(this.phase === Phase.synced, "the superblock moves after the sync");
    this.phase = Phase.idle;
  }
}
