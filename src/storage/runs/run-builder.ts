/**
 * Appends blocks to a run. A block's entries are in a slot of `RunWrites`. Here the block gets its address, and the run
 * gets the block's reference, its fence and, if the index has filters, its filter. Filters are written when they fill a
 * block of their own, and the rest with the run's last block. So a checkpoint can store the partial run after any op.
 *
 * At a level that `packsRuns`, a block first waits for others that share its address (open-sheets.ts). It is not part of
 * the run until then.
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
import { BlockType, blockWords, byDifferences, payloadWords } from "../format.ts";
import type { FilterCache } from "./filter-cache.ts";
import { OpenSheets } from "./open-sheets.ts";
import { blockFilters, sheetsLimit } from "./options.ts";
import type { Run } from "./run.ts";
import type { RunWrites } from "./run-writes.ts";

/** Filters that a run may build ahead: more than two ops at full load need. */
const filtersAheadMax = 112;

const noSlot = -1;

/** What the builder has been given of a run, but has not sealed yet. */
export class Unsealed {
  /** The blocks given so far, with those that the run has. */
  given: number;
  /** The run's last block is among them. */
  hasLast = false;
  open: OpenSheets | null = null;
  /** A plain block, which follows the open sheets. */
  slot = noSlot;
  count = 0;

  constructor(readonly run: Run) {
    this.given = run.blocks;
  }
}

export class RunBuilder {
  /** The level `packsRuns`. */
  packs = false;
  /** Filters in a ring. */
  private readonly ringFilters: number;
  private readonly idleRings: Uint32Array[] = [];
  private readonly idleSheets: OpenSheets[] = [];

  constructor(
    readonly writes: RunWrites,
    readonly kernels: RunKernels,
    readonly filterSeed: number,
    private readonly cache: FilterCache,
    private readonly allocateWords: (count: number) => Uint32Array,
  ) {
    const ahead = Math.min(writes.slots / 2, filtersAheadMax) + sheetsLimit;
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
   * Takes the next block of a run, whose `count` sorted entries are in `slot`. `seal` must succeed before the next one.
   * @param last - This is the run's last block. Only that one may be short.
   * @param filterBuilt - The block's filter, if it has one, is already in place.
   */
  addBlock(to: Unsealed, slot: number, count: number, last: boolean, filterBuilt = false): void {
    const { run } = to;
    assert(!run.complete && !to.hasLast, "a complete run does not change");
    assert(to.slot === noSlot, "the block before was sealed");
    assert(count > 0 && count <= run.blockEntries, "a block has entries");
    assert(last || count === run.blockEntries, "only the last block of a run is short");
    assert(to.given < run.blocksReserved, "a run reserves its blocks before it is built");
    const { writes, kernels, filterSeed } = this;
    const { words } = writes.buffer;
    const at = writes.payloadAt(slot);
    if (run.filtered && !filterBuilt) {
      const filterAt = this.filterAt(run, to.given);
      const { newFilters, entryWords } = run;
      kernels.buildFilter(
        newFilters,
        filterAt,
        words,
        at + entryKeyAt,
        entryWords,
        count,
        filterSeed,
      );
    }
    const staysAlone = last && to.given === run.blocks;
    to.given += 1;
    to.hasLast = last;
    if (this.packs && !staysAlone) {
      to.open ??= this.idleSheets.pop() ?? new OpenSheets(kernels);
      if (to.open.add(run, words, at, count)) {
        writes.giveBack(slot);
        return;
      }
    }
    to.slot = slot;
    to.count = count;
  }

  /**
   * Seals all that need not wait for further blocks. Returns false if that needs a free slot; call it again then. The
   * order of addresses does not depend on such waits.
   */
  seal(to: Unsealed, op: number): boolean {
    const { run, open } = to;
    for (;;) {
      const filters = run.filtered ? run.blocks - run.filterRefs.length * blockFilters : 0;
      const hasAll = to.hasLast && run.blocks === to.given;
      if (open !== null && open.due === 0 && (to.hasLast || to.slot !== noSlot))
        open.due = open.sheets;
      if (filters >= blockFilters || (filters > 0 && hasAll)) {
        if (this.writes.free === 0) return false;
        this.sealFilters(run, Math.min(filters, blockFilters), op);
      } else if (open !== null && open.due > 0) {
        if (this.writes.free === 0) return false;
        this.sealSheets(run, open, op);
      } else if (to.slot !== noSlot) {
        this.sealPlain(run, to.slot, to.count, op);
        to.slot = noSlot;
      } else {
        if (hasAll) this.takeBack(to);
        return true;
      }
    }
  }

  private takeBack(to: Unsealed): void {
    const { run, open } = to;
    if (open !== null) this.idleSheets.push(open);
    to.open = null;
    if (run.newFilters.length === 0) return;
    this.idleRings.push(run.newFilters);
    run.newFilters = new Uint32Array(0);
  }

  private sealPlain(run: Run, slot: number, count: number, op: number): void {
    const { writes } = this;
    const { blocks, entryWords, fences } = run;
    const { words } = writes.buffer;
    const at = writes.payloadAt(slot);
    const lastAt = at + (count - 1) * entryWords;
    assert(blocks === 0 || run.compareFence(blocks, words, at) < 0, "entries are in order");
    for (let word = 0; word < entryWords; word += 1) {
      fences[blocks * entryWords + word] = words[at + word]!;
      fences[(blocks + 1) * entryWords + word] = words[lastAt + word]!;
    }
    const used = count * entryWords;
    this.append(
      run,
      writes.seal(slot, BlockType.run, run.index, op, blocks, count, used),
      slot,
      count,
    );
  }

  private sealSheets(run: Run, open: OpenSheets, op: number): void {
    const { writes } = this;
    const { words } = writes.buffer;
    const slot = writes.take();
    const entries = open.entriesIn(run, open.due);
    if (open.due === 1) {
      open.unpackFirst(run, words, writes.payloadAt(slot));
      this.sealPlain(run, slot, entries, op);
    } else {
      open.pack(run, words, slot * blockWords);
      const { index, blocks } = run;
      const type = BlockType.run;
      const address = writes.seal(
        slot,
        type,
        index,
        op,
        blocks,
        entries,
        payloadWords,
        byDifferences,
      );
      for (let sheet = 0; sheet < open.due; sheet += 1) {
        const count = open.entriesIn(run, sheet + 1) - open.entriesIn(run, sheet);
        this.addFences(run, open, sheet, count);
        this.append(run, address, slot, count);
      }
    }
    open.drop(run);
  }

  /** The first entry of a sheet replaces the run's last one, and its own last entry follows. */
  private addFences(run: Run, open: OpenSheets, sheet: number, count: number): void {
    const { blocks, entryWords, fences } = run;
    const at = blocks * entryWords;
    const nextAt = at + entryWords;
    open.copyEntry(run, sheet, 0, fences, nextAt);
    assert(blocks === 0 || run.compareFence(blocks, fences, nextAt) < 0, "entries are in order");
    fences.copyWithin(at, nextAt, nextAt + entryWords);
    open.copyEntry(run, sheet, count - 1, fences, nextAt);
  }

  /** A block whose fences are in place joins the run. It lies in the block that was sealed in `slot`. */
  private append(run: Run, address: number, slot: number, count: number): void {
    const block = run.blocks;
    run.refs.push(address, this.writes.buffer.words, slot * blockWords);
    run.entries += count;
    run.changed = true;
    if (run.filtered) this.cache.built(run, block, run.newFilters, this.filterAt(run, block));
  }

  /** Writes the first `count` filters that are in no block yet. */
  private sealFilters(run: Run, count: number, op: number): void {
    const { writes } = this;
    const first = run.filterRefs.length * blockFilters;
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
