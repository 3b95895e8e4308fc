/**
 * One sorted run: a list of blocks of sorted entries, never changed once it is complete. Its rows
 * are a contiguous range, above those of any older run of its index; for one key, the rows of the
 * runs in the order of age are in row order.
 *
 * In memory lie the references of the blocks, the first entry of each (the *fences*) and the last entry of the run. A
 * checkpoint stores them in a chain of blocks. In an index of ids each block has a filter. Filters are stored seven to
 * a block of their own, and filter-cache.ts keeps some in memory.
 *
 * Several of its blocks may be *sheets* in one block of the grid, and then have the same reference (block-shape.ts).
 *
 * A run under construction has the same shape: blocks are added at its end (run-builder.ts).
 */

import { assert } from "../../core/assert.ts";
import type { Grid } from "../grid/grid.ts";
import { RefList } from "../tables/ref-list.ts";
import type { CutPosition } from "./cut-position.ts";
import { type EntryWords, indexFormats } from "./options.ts";
import { RunChain } from "./run-metadata.ts";

const noWords = new Uint32Array(0);

export class Run {
  /** Entries in all blocks. Every block but the last has `blockEntries`. */
  entries = 0;
  complete = false;
  released = false;
  /** While a merge builds this run: its inputs. */
  mergedFrom: readonly Run[] = [];
  /** The blocks of entries, and those of filters. */
  readonly refs = new RefList();
  readonly filterRefs = new RefList();
  /** The first entry of each block; behind them, once there is a block, the last entry of the run. */
  fences: Uint32Array;
  /** While the run is built: a ring with the filters that are in no filter block yet (run-builder.ts). */
  newFilters: Uint32Array = noWords;
  /** For filter-cache.ts: the table of the slices in memory, their number, and when lookups began to probe the run. */
  filterTable: Uint32Array = noWords;
  filterSlices = 0;
  probedSince = 0;
  /** For filter-reads.ts, per filter block: 1 if its filters would have saved a read. */
  filtersMissed = new Uint8Array(0);
  /** The blocks that hold this metadata as of the checkpoint frozen last. */
  readonly chain: RunChain;
  /** Changed since the metadata was last frozen. */
  changed = true;
  /** The rows of the index's table that it covers: from `firstRow` on, below `endRow`. */
  readonly firstRow: number;
  readonly endRow: number;

  constructor(
    /** Position of the index in `indexFormats`. */
    readonly index: number,
    readonly level: number,
    readonly entryWords: EntryWords,
    readonly blockEntries: number,
    readonly filtered: boolean,
    /** The cuts that it lies between. */
    readonly first: CutPosition,
    readonly end: CutPosition,
  ) {
    const { table } = indexFormats[index]!;
    this.firstRow = first[table];
    this.endRow = end[table];
    this.fences = new Uint32Array(2 * entryWords);
    this.chain = new RunChain(this);
  }

  get blocks(): number {
    return this.refs.length;
  }

  /** The blocks that the fences have room for. */
  get blocksReserved(): number {
    return this.fences.length / this.entryWords - 1;
  }

  /** Entries in a block. */
  entriesIn(block: number): number {
    assert(block < this.blocks, "the block is of the run");
    if (block + 1 < this.blocks) return this.blockEntries;
    return this.entries - block * this.blockEntries;
  }

  /** The first block that lies in the same block of the grid as this one. */
  firstSheet(block: number): number {
    const address = this.refs.address(block);
    let first = block;
    while (first > 0 && this.refs.address(first - 1) === address) first -= 1;
    return first;
  }

  /** The first block after this one that lies in another block of the grid, or `blocks`. */
  sheetsEnd(block: number): number {
    const address = this.refs.address(block);
    let end = block + 1;
    while (end < this.blocks && this.refs.address(end) === address) end += 1;
    return end;
  }

  /** The blocks of the grid that entries and filters take. */
  get gridBlocks(): number {
    let count = this.filterRefs.length;
    for (let block = 0; block < this.blocks; block = this.sheetsEnd(block)) count += 1;
    return count;
  }

  /** First block whose first entry is above the entry at key[keyAt]; 0 … blocks. */
  fenceAbove(key: Uint32Array, keyAt: number): number {
    let low = 0;
    let high = this.blocks;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compareFence(middle, key, keyAt) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Compares the first entry of `block` (for `blocks`, the run's last entry) with the one at key[keyAt]. */
  compareFence(block: number, key: Uint32Array, keyAt: number): number {
    const at = block * this.entryWords;
    for (let word = this.entryWords - 1; word >= 0; word -= 1) {
      const difference = this.fences[at + word]! - key[keyAt + word]!;
      if (difference !== 0) return difference;
    }
    return 0;
  }

  /** Reserves memory for the fences of this many blocks. */
  reserve(blocks: number): void {
    if (blocks <= this.blocksReserved) return;
    const larger = new Uint32Array((blocks + 1) * this.entryWords);
    larger.set(this.fences);
    this.fences = larger;
  }

  /** Releases the run's blocks. Its metadata stays, because a checkpoint that was frozen earlier may still write it. */
  release(grid: Grid): void {
    this.released = true;
    for (let block = 0; block < this.blocks; block = this.sheetsEnd(block)) {
      grid.freeSet.release(this.refs.address(block));
    }
    for (let block = 0; block < this.filterRefs.length; block += 1) {
      grid.freeSet.release(this.filterRefs.address(block));
    }
    for (let block = 0; block < this.chain.blocks; block += 1) {
      grid.freeSet.release(this.chain.address(block));
    }
  }
}
