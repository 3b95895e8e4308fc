/**
 * Keeps filters of ids in memory, within a budget. It holds them in slices (filter-slices.ts): a filter has its first
 * zero to four. A filter with fewer slices lets more ids through to a read. So the cache decides how much is read,
 * never what is found or written, and its budget may differ per replica.
 *
 * A filter enters when a lookup has missed it (filter-reads.ts), or when it is built and likely to be used. Memory is
 * taken as filters enter. Time-ordered ids lie above nearly all fences, so they keep only the newest runs' filters.
 *
 * When the budget is used up, a slice replaces one that is idle or saves fewer reads. Every id probes every run, so a
 * slice of a run one level higher is used a quarter as often, and each further slice of a filter sees about a twelfth of
 * the ids. A slice's *rank* is therefore level + 2 · its number, and the highest rank goes first. Equal ranks do not
 * replace each other, so random ids beyond the budget do not keep reloading filters.
 *
 * Time is the number of ids that were looked up, modulo 2^32. A stamp that wraps only delays an eviction.
 *
 * Evicting whole filters would cost several reads per id as soon as the budget is short. Folding them would need an
 * allocator for several sizes. The hashes are not secret, so crafted ids can slow lookups, but cannot change results.
 *
 * Fences stay in memory. Paging them would save 25 MB per billion transfers, but every step of a lookup could then wait
 * for a read.
 */
import { assert } from "../../core/assert.ts";
import {
  cutSlice,
  filterSlices,
  indexInPiece,
  pieceOf,
  sliceIndexBits,
  slicePiecesMax,
  slicePlace,
  sliceRowWords,
  sliceWords,
} from "../../native/kernels/sorted-runs/filter-slices.ts";
import { filterCacheBytesMax, type RunOptions } from "./options.ts";
import type { Run } from "./run.ts";

/** Slices in a piece of memory. Each new piece adds a quarter to the cache, within these bounds. */
const pieceSlicesMin = 256;
const pieceSlicesMax = 2 ** (sliceIndexBits - 1);

/** Slots that are examined to find a victim. */
const samples = 32;
/** The distance between them: a prime above any number of slots, so that all slots get their turn. */
const sampleStep = 2_654_435_761;

/** Random ids use each filter of a run once per `blocks` ids. A filter is idle after this many such periods … */
const idlePeriods = 16;
/** … and this many of the largest requests. */
const idleRounds = 4;

const none = -1;
const noWords = new Uint32Array(0);

export class FilterCache {
  /** For `probeRuns`: the memory of the slices, and the stamp. */
  readonly pieces: Uint32Array[] = [];
  now = 0;
  /** Slices held. */
  slices = 0;
  private readonly slotsMax: number;
  /** Slots are numbered through all pieces. Per piece: its first slot. */
  private readonly firstSlots: number[] = [];
  private slots = 0;
  /** The slots from this one on were never used. */
  private unused = 0;
  private firstFree = none;
  /** Per slot: its run's position in `runs`, and its block. A free slot has the next free one for a block. */
  private slotRuns = new Int32Array(0);
  private slotBlocks = new Int32Array(0);
  /** The runs that have a table. */
  private readonly runs: (Run | null)[] = [];
  private hand = 0;

  constructor(
    private readonly options: RunOptions,
    private readonly allocateWords: (count: number) => Uint32Array,
  ) {
    assert(options.filterCacheBytes <= filterCacheBytesMax, "a probe has room for all pieces");
    this.slotsMax = Math.floor(options.filterCacheBytes / (sliceWords * 4));
  }

  /** Memory taken for slices. */
  get sizeBytes(): number {
    return this.slots * sliceWords * 4;
  }

  /** Advances the time by a lookup of `count` ids. */
  lookedUp(count: number): void {
    this.now = (this.now + count) >>> 0;
  }

  /** True if the block's filter is incomplete and its next slice would be kept. */
  admits(run: Run, block: number): boolean {
    const slice = slicesOf(run, block);
    if (slice === filterSlices || run.released) return false;
    return this.slices < this.slotsMax || this.findVictim(rankOf(run, slice));
  }

  /**
   * Keeps as many slices of the block's filter, which is at words[at …), as are worth their memory.
   * @param stamp - When the filter was last used.
   */
  add(run: Run, block: number, words: Uint32Array, at: number, stamp = this.now): void {
    if (run.released) return; // Its merge ended while the filter was being read.
    for (let slice = slicesOf(run, block); slice < filterSlices; slice += 1) {
      if (this.slices === this.slotsMax) {
        if (!this.findVictim(rankOf(run, slice))) return;
        const victim = this.runs[this.slotRuns[this.hand]!]!;
        const victimBlock = this.slotBlocks[this.hand]!;
        if (victim === run && victimBlock === block) return;
        this.dropSlice(victim, victimBlock);
      }
      const rowAt = this.rowOf(run, block);
      run.filterTable[rowAt] = stamp;
      const place = this.takeSlot(run, block);
      const piece = this.pieces[pieceOf(place)]!;
      cutSlice(piece, indexInPiece(place) * sliceWords, words, at, slice);
      run.filterTable[rowAt + 1 + slice] = place;
    }
  }

  /** A block's filter has been built. Keeps it if the run is new, or if it replaces a filter that is in use. */
  built(run: Run, block: number, words: Uint32Array, at: number): void {
    if (run.level > 0 && !this.replacesUsed(run, block)) return;
    // It counts as never used. Otherwise a filter would pass through all merges without a single lookup.
    this.add(run, block, words, at, (this.now + 2 ** 31) >>> 0);
  }

  /**
   * Asks the input block that begins closest below the new one. Others may span the new block only because of an
   * outlier: a single huge id stretches a run's last block over all later time-ordered ids.
   */
  private replacesUsed(run: Run, block: number): boolean {
    const at = block * run.entryWords;
    let closest: Run | null = null;
    let closestBlock = 0;
    for (let input = 0; input < run.mergedFrom.length; input += 1) {
      const source = run.mergedFrom[input]!;
      const before = source.fenceAbove(run.fences, at) - 1;
      if (before < 0 || source.compareFence(source.blocks, run.fences, at) < 0) continue;
      const fenceAt = before * run.entryWords;
      if (closest !== null && closest.compareFence(closestBlock, source.fences, fenceAt) > 0)
        continue;
      closest = source;
      closestBlock = before;
    }
    if (closest === null || slicesOf(closest, closestBlock) === 0) return false;
    const stamp = closest.filterTable[closestBlock * sliceRowWords]!;
    return this.since(stamp) <= this.idleAfter(closest);
  }

  /** Lookups probe the run from now on. */
  completed(run: Run): void {
    run.probedSince = this.now;
  }

  /** Drops the filters of a run that was merged. */
  release(run: Run): void {
    const number = this.runs.indexOf(run);
    if (number < 0) return;
    for (let block = 0; run.filterSlices > 0; block += 1) {
      while (slicesOf(run, block) > 0) this.dropSlice(run, block);
    }
    this.runs[number] = null;
    run.filterTable = noWords;
  }

  private since(stamp: number): number {
    return (this.now - stamp) >>> 0;
  }

  private idleAfter(run: Run): number {
    return idlePeriods * run.blocks + idleRounds * this.options.roundIds;
  }

  private isIdle(run: Run, block: number): boolean {
    const limit = this.idleAfter(run);
    if (!run.complete || this.since(run.probedSince) <= limit) return false;
    return this.since(run.filterTable[block * sliceRowWords]!) > limit;
  }

  /**
   * Moves the hand to a slot whose filter should give up its last slice for one of this rank. Returns false if it
   * finds none. The search starts at the hand, so `add` finds the victim that `admits` found.
   */
  private findVictim(rank: number): boolean {
    let victim = none;
    let highest = rank;
    for (let left = Math.min(samples, this.slots); left > 0; left -= 1) {
      const { hand } = this;
      const run = this.runs[this.slotRuns[hand]!]!;
      const block = this.slotBlocks[hand]!;
      if (this.isIdle(run, block)) return true;
      const other = rankOf(run, slicesOf(run, block) - 1);
      if (other > highest) {
        highest = other;
        victim = hand;
      }
      this.hand = (hand + sampleStep) % this.slots;
    }
    if (victim !== none) this.hand = victim;
    return victim !== none;
  }

  /** Where the block's row begins in the run's table, which is created on first use. */
  private rowOf(run: Run, block: number): number {
    if (run.filterTable.length === 0) {
      run.filterTable = new Uint32Array(run.blocksReserved * sliceRowWords);
      const free = this.runs.indexOf(null);
      this.runs[free < 0 ? this.runs.length : free] = run;
    }
    assert(block * sliceRowWords < run.filterTable.length, "a run reserves all its blocks at once");
    return block * sliceRowWords;
  }

  /** Returns the place of a free slot, which now belongs to the block. */
  private takeSlot(run: Run, block: number): number {
    let slot = this.firstFree;
    if (slot !== none) {
      this.firstFree = this.slotBlocks[slot]!;
    } else {
      if (this.unused === this.slots) this.grow();
      slot = this.unused;
      this.unused += 1;
    }
    this.slotRuns[slot] = this.runs.indexOf(run);
    this.slotBlocks[slot] = block;
    this.slices += 1;
    run.filterSlices += 1;
    let piece = this.pieces.length - 1;
    while (this.firstSlots[piece]! > slot) piece -= 1;
    return slicePlace(piece, slot - this.firstSlots[piece]!);
  }

  /** Frees the last slice of a filter. */
  private dropSlice(run: Run, block: number): void {
    const slices = slicesOf(run, block);
    assert(slices > 0, "a slot in use belongs to a filter");
    const at = block * sliceRowWords + slices;
    const place = run.filterTable[at]!;
    run.filterTable[at] = 0;
    const slot = this.firstSlots[pieceOf(place)]! + indexInPiece(place);
    this.slotBlocks[slot] = this.firstFree;
    this.firstFree = slot;
    this.slices -= 1;
    run.filterSlices -= 1;
  }

  private grow(): void {
    const quarter = Math.min(pieceSlicesMax, Math.max(pieceSlicesMin, this.slots >>> 2));
    const count = Math.min(quarter, this.slotsMax - this.slots);
    assert(count > 0, "the cache stays within its budget");
    assert(this.pieces.length < slicePiecesMax, "a probe has room for all pieces");
    this.pieces.push(this.allocateWords(count * sliceWords));
    this.firstSlots.push(this.slots);
    this.slots += count;
    this.slotRuns = longer(this.slotRuns, this.slots);
    this.slotBlocks = longer(this.slotBlocks, this.slots);
  }
}

/** The number of slices of the block's filter that are in memory. */
export function slicesOf(run: Run, block: number): number {
  const table = run.filterTable;
  if (table.length === 0) return 0;
  let slices = 0;
  while (slices < filterSlices && table[block * sliceRowWords + 1 + slices] !== 0) slices += 1;
  return slices;
}

function rankOf(run: Run, slice: number): number {
  return run.level + 2 * slice;
}

function longer(numbers: Int32Array, length: number): Int32Array<ArrayBuffer> {
  const copy = new Int32Array(length);
  copy.set(numbers);
  return copy;
}
