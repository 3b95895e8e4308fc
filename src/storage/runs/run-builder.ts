/**
 * Appends blocks to a run. A block's entries are in a slot of `RunWrites`. Here the block gets its address, and the run
 * gets the block's reference, its fence and, if the index has filters, its filter. Filters are written when they fill a
 * block of their own, and the rest with the run's last block. So a checkpoint can store the partial run after any
 * block.
 *
 * Until they are written, filters lie in a ring that the run borrows: block b's filter is at b modulo the ring's size.
 * The size is a multiple of seven, so the filters of one filter block are adjacent.
 */
import { assert } from "../../core/assert.ts";
import {
  entryKeyAt,
  filterWords,
  type RunKernels,
} from "../../native/kernels/sorted-runs/run-kernels.ts";
import { BlockType, blockWords } from "../format.ts";
import type { FilterCache } from "./filter-cache.ts";
import { blockFilters } from "./options.ts";
import type { Run } from "./run.ts";
import type { RunWrites } from "./run-writes.ts";

/** Filters that a run may build ahead: more than two ops at full load need. */
const filtersAheadMax = 112;

export class RunBuilder {
  /** Filters in a ring. */
  private readonly ringFilters: number;
  private readonly idleRings: Uint32Array[] = [];

  constructor(
    readonly writes: RunWrites,
    readonly kernels: RunKernels,
    readonly filterSeed: number,
    private readonly cache: FilterCache,
    private readonly allocateWords: (count: number) => Uint32Array,
  ) {
    const ahead = Math.min(writes.slots / 2, filtersAheadMax);
    this.ringFilters = (Math.ceil(ahead / blockFilters) + 1) * blockFilters;
  }

  /** Where the filter of a block belongs in `run.newFilters`. The run gets its ring on the first call. */
  filterAt(run: Run, block: number): number {
    if (run.newFilters.length === 0) {
      run.newFilters = this.idleRings.pop() ?? this.allocateWords(this.ringFilters * filterWords);
    }
    return (block % this.ringFilters) * filterWords;
  }

  /** How many filters, from that of `block` on, fit side by side into the run's ring now. */
  filterRoom(run: Run, block: number): number {
    const { ringFilters } = this;
    const end = run.filterRefs.length * blockFilters + ringFilters;
    return Math.min(end - block, ringFilters - (block % ringFilters));
  }

  /**
   * Appends the next block of `run`, whose `count` sorted entries are in `slot`. One more slot must be free, for a
   * filter block.
   * @param last - This is the run's last block. Only that one may be short.
   * @param filterBuilt - The block's filter, if it has one, is already in place.
   */
  addBlock(
    run: Run,
    slot: number,
    count: number,
    last: boolean,
    op: number,
    filterBuilt = false,
  ): void {
    assert(!run.complete, "a complete run does not change");
    assert(count > 0 && count <= run.blockEntries, "a block has entries");
    assert(last || count === run.blockEntries, "only the last block of a run is short");
    const { writes } = this;
    const { entryWords } = run;
    const words = writes.buffer.words;
    const payloadAt = writes.payloadAt(slot);
    const block = run.blocks;
    assert(block < run.blocksReserved, "a run reserves its blocks before it is built");
    const { fences } = run;
    const lastAt = payloadAt + (count - 1) * entryWords;
    assert(block === 0 || run.compareFence(block, words, payloadAt) < 0, "entries are in order");
    for (let word = 0; word < entryWords; word += 1) {
      fences[block * entryWords + word] = words[payloadAt + word]!;
      fences[(block + 1) * entryWords + word] = words[lastAt + word]!;
    }
    const filterAt = run.filtered ? this.filterAt(run, block) : 0;
    if (run.filtered && !filterBuilt) {
      this.kernels.buildFilter(
        run.newFilters,
        filterAt,
        words,
        payloadAt + entryKeyAt,
        entryWords,
        count,
        this.filterSeed,
      );
    }
    const usedWords = count * entryWords;
    const address = writes.seal(slot, BlockType.run, run.index, op, block, count, usedWords);
    run.refs.push(address, words, slot * blockWords);
    run.entries += count;
    run.changed = true;
    if (!run.filtered) return;
    this.cache.built(run, block, run.newFilters, filterAt);
    if (last || run.blocks % blockFilters === 0) this.addFilters(run, op);
    if (!last) return;
    this.idleRings.push(run.newFilters);
    run.newFilters = new Uint32Array(0);
  }

  /** Writes the filters that are in no block yet. */
  private addFilters(run: Run, op: number): void {
    const { writes } = this;
    const first = run.filterRefs.length * blockFilters;
    const count = run.blocks - first;
    const usedWords = count * filterWords;
    const from = this.filterAt(run, first);
    const slot = writes.take();
    const { words } = writes.buffer;
    words.set(run.newFilters.subarray(from, from + usedWords), writes.payloadAt(slot));
    const address = writes.seal(slot, BlockType.filter, run.index, op, first, count, usedWords);
    run.filterRefs.push(address, words, slot * blockWords);
  }
}

/** Blocks that a run has, those of filters included, when `blocks` of `total` are written. */
export function blocksWithFilters(blocks: number, total: number, filtered: boolean): number {
  if (!filtered) return blocks;
  const filters = blocks / blockFilters;
  return blocks + (blocks === total ? Math.ceil(filters) : Math.floor(filters));
}
