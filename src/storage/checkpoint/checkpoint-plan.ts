/**
 * Decides at a freeze which blocks a checkpoint writes, and at which addresses. The result is a list
 * of steps, one per block, which checkpoint-writer.ts carries out. Planning is synchronous and does no I/O.
 *
 * Invariants:
 * - Addresses are acquired in this order, which is part of the format: page blocks in page order,
 *   page-index blocks, table-index blocks, metadata of runs, partial blocks, trailers, manifest, free set.
 * - A block's step comes before the step of the block that refers to it. Steps therefore follow the
 *   same order, except that the free set precedes the manifest and chains go from last block to first.
 */

import { assert } from "../../core/assert.ts";
import type { FormatLevel } from "../../core/format-level.ts";
import { indexRefs, pagesPerBlock, refWords } from "../format.ts";
import { Chain } from "../grid/chain.ts";
import type { Grid } from "../grid/grid.ts";
import type { Trailer } from "../options.ts";
import type { IndexGroup } from "../runs/index-group.ts";
import { indexesWordsMax } from "../runs/index-manifest.ts";
import { snapshotIndexes } from "../runs/index-snapshot.ts";
import { runMetadataBytes } from "../runs/run-metadata.ts";
import type { AppendTable } from "../tables/append-table.ts";
import { pageIndexRefs } from "../tables/page-refs.ts";
import type { PageSpace } from "../tables/page-space.ts";
import type { PagedTable } from "../tables/paged-table.ts";
import type { RefList } from "../tables/ref-list.ts";
import { type CheckpointState, trailersMax } from "./checkpoint-state.ts";
import { manifestWords } from "./manifest.ts";

export const Step = {
  pages: 0,
  tail: 1,
  pageIndex: 2,
  tableIndex: 3,
  chain: 4,
  runChain: 5,
} as const;
/** A step: kind, position of its table or chain, block within it, address. */
export const stepWords = 4;

const noChecksum = new Uint32Array(4);

export class CheckpointPlan {
  steps: Uint32Array = new Uint32Array(1024);
  stepCount = 0;
  /** By number: trailers, then free set, then manifest. */
  readonly chains: readonly Chain[];
  /** Of the runs whose metadata this checkpoint writes. */
  readonly runChains: Chain[] = [];

  constructor(
    private readonly grid: Grid,
    private readonly state: CheckpointState,
    private readonly append: readonly AppendTable[],
    private readonly paged: readonly PagedTable[],
    private readonly indexes: IndexGroup,
    private readonly space: PageSpace,
  ) {
    this.chains = [...state.trailers, state.freeSet, state.manifest];
  }

  /**
   * Lists the pages to be written: dirty ones, and those moved out of sparse page blocks.
   * @param early - Pages written since the last freeze.
   * @param before - The level of the previous checkpoint.
   */
  listPages(early: number, before: FormatLevel): number {
    const refsPerIndex = pageIndexRefs(this.state.settings.level);
    let pages = 0;
    for (const table of this.paged) {
      table.freezeDirty(this.space, refsPerIndex);
      // A level with another layout replaces all page-index blocks.
      if (refsPerIndex !== pageIndexRefs(before)) table.indexDirty.fill(1);
      pages += table.frozenCount;
    }
    if (this.space.planMoves(pages, early)) {
      pages = 0;
      for (const table of this.paged) {
        table.freezeMoved(this.space);
        pages += table.frozenCount;
      }
    }
    return pages;
  }

  /** An upper bound on the blocks that the freeze acquires. */
  blocksNeeded(pages: number, trailers: readonly Trailer[]): number {
    let blocks = Math.ceil(pages / pagesPerBlock);
    let references = 0;
    for (const table of this.append) {
      const chunks = Math.ceil(table.sealedSheets / indexRefs);
      references += chunks;
      blocks += 1 + chunks;
    }
    for (const table of this.paged) {
      const chunks = table.indexDirty.length;
      references += chunks;
      blocks += chunks;
    }
    let runs = 0;
    for (const run of this.indexes.runs()) {
      runs += 1;
      if (run.changed) blocks += Chain.blocksFor(runMetadataBytes(run));
    }
    for (const trailer of trailers) blocks += Chain.blocksFor(trailer.length);
    const indexWords = indexesWordsMax(this.state.indexes, runs);
    blocks += Chain.blocksFor((references * refWords + 1024 + indexWords) * 4);
    const high = this.grid.freeSet.high + blocks;
    // Two bits per address, those of the free set's own blocks included.
    return blocks + Chain.blocksFor(this.grid.freeSet.words(high) * 8) + 1;
  }

  /** Acquires every address and lists the steps. The grid has room for `blocksNeeded`. */
  place(pages: number, trailers: readonly Trailer[]): void {
    this.stepCount = 0;
    this.placePages(pages);
    this.placePageIndexes();
    this.placeTableIndexes();
    this.placeRuns();
    this.placeTails();
    this.placeChains(trailers);
  }

  private placePages(pages: number): void {
    let tableIndex = 0;
    let inTable = 0;
    for (let placed = 0; placed < pages; placed += pagesPerBlock) {
      const address = this.grid.acquire();
      const count = Math.min(pagesPerBlock, pages - placed);
      this.space.place(address, count);
      this.addStep(Step.pages, 0, count, address);
      let unit = 1;
      while (unit <= count) {
        const table = this.paged[tableIndex]!;
        const some = Math.min(count + 1 - unit, table.frozenCount - inTable);
        table.place(inTable, some, address, unit);
        unit += some;
        inTable += some;
        if (inTable < table.frozenCount) continue;
        tableIndex += 1;
        inTable = 0;
      }
    }
  }

  private placeTails(): void {
    for (let index = 0; index < this.append.length; index += 1) {
      const table = this.append[index]!;
      const part = this.state.append[index]!;
      if (table.rows === part.rows) continue; // The previous block is still valid.
      if (part.tailRef[0] !== 0) this.grid.freeSet.release(part.tailRef[0]!);
      part.tailRef.fill(0);
      part.rows = table.rows;
      part.sheets = table.sealedSheets;
      part.blocks = table.sealedBlocks;
      if (table.tailRows() === 0) continue;
      part.tailRef[0] = this.grid.acquire();
      this.addStep(Step.tail, index, 0, part.tailRef[0]!);
    }
  }

  private placePageIndexes(): void {
    for (let index = 0; index < this.paged.length; index += 1) {
      const table = this.paged[index]!;
      const part = this.state.paged[index]!;
      part.rows = table.rows;
      for (let chunk = 0; chunk < table.indexDirty.length; chunk += 1) {
        if (table.indexDirty[chunk] === 0) continue;
        this.placeIndex(part.indexRefs, Step.pageIndex, index, chunk);
      }
    }
  }

  /** Must precede `placeTails`, while the parts still hold the sheet counts of the previous checkpoint. */
  private placeTableIndexes(): void {
    for (let index = 0; index < this.append.length; index += 1) {
      const table = this.append[index]!;
      const part = this.state.append[index]!;
      if (table.sealedSheets === part.sheets) continue;
      // Chunks that were full at the previous checkpoint have not changed.
      const chunks = Math.ceil(table.sealedSheets / indexRefs);
      for (let chunk = Math.floor(part.sheets / indexRefs); chunk < chunks; chunk += 1) {
        this.placeIndex(part.indexRefs, Step.tableIndex, index, chunk);
      }
    }
  }

  /** Runs that changed get new metadata. */
  private placeRuns(): void {
    snapshotIndexes(this.indexes, this.state.indexes);
    this.runChains.length = 0;
    for (const index of this.state.indexes.indexes) {
      for (const { run } of index.runs) {
        if (!run.changed) continue;
        run.changed = false;
        run.chain.release(this.grid);
        run.chain.freeze();
        this.acquireChain(run.chain);
        this.addChainSteps(Step.runChain, this.runChains.length, run.chain);
        this.runChains.push(run.chain);
      }
    }
  }

  private placeIndex(list: RefList, kind: number, index: number, chunk: number): void {
    if (chunk < list.length) this.grid.freeSet.release(list.address(chunk));
    const address = this.grid.acquire();
    list.extend(chunk + 1);
    list.set(chunk, address, noChecksum, 0);
    this.addStep(kind, index, chunk, address);
  }

  private placeChains(trailers: readonly Trailer[]): void {
    const state = this.state;
    for (const chain of this.chains) chain.release(this.grid);
    state.trailerCount = trailers.length;
    for (let index = 0; index < trailers.length; index += 1) {
      const trailer = trailers[index]!;
      const chain = state.trailers[index]!;
      chain.resize(trailer.length);
      const words = Math.ceil(trailer.length / 4);
      assert(trailer.words.length >= words, "a trailer is as long as it says");
      chain.words.set(trailer.words.subarray(0, words));
      this.acquireChain(chain);
    }
    for (let index = trailers.length; index < trailersMax; index += 1)
      state.trailers[index]!.length = 0;
    state.manifest.resize(manifestWords(state) * 4);
    this.acquireChain(state.manifest);
    // Acquiring a block may lengthen the sets, so repeat until they fit their blocks.
    const freeSet = this.grid.freeSet;
    while (state.freeSet.blocks < Chain.blocksFor(freeSet.words(freeSet.high) * 8)) {
      state.freeSet.addBlock(this.grid.acquire());
    }
    state.freeSet.resize(freeSet.words(freeSet.high) * 8);

    for (let index = 0; index < this.chains.length; index += 1) {
      this.addChainSteps(Step.chain, index, this.chains[index]!);
    }
  }

  private addChainSteps(kind: number, index: number, chain: Chain): void {
    for (let block = chain.blocks - 1; block >= 0; block -= 1) {
      this.addStep(kind, index, block, chain.address(block));
    }
  }

  private acquireChain(chain: Chain): void {
    const blocks = Chain.blocksFor(chain.length);
    for (let block = 0; block < blocks; block += 1) chain.addBlock(this.grid.acquire());
  }

  private addStep(kind: number, index: number, block: number, address: number): void {
    const at = this.stepCount * stepWords;
    if (at === this.steps.length) {
      const larger = new Uint32Array(this.steps.length * 2);
      larger.set(this.steps);
      this.steps = larger;
    }
    this.steps[at] = kind;
    this.steps[at + 1] = index;
    this.steps[at + 2] = block;
    this.steps[at + 3] = address;
    this.stepCount += 1;
  }
}
