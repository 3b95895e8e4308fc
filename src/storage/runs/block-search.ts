/**
 * Finds an entry in a block of a run, when perhaps only parts of the block are in memory. The search tracks the range
 * of remaining positions and narrows it with each part that it examines:
 *
 *   low ─────────────────────────────────────── high
 *            ├── part in memory ──┤
 *   all below: low moves up   it is in there   all above: high moves down
 *
 * The fences suggest which part to examine first, because keys and rows are usually spread evenly between them. If that
 * does not settle the search, the whole remaining range is read at once, so a search reads at most twice. The guess
 * affects what is read, never what is found.
 *
 * A walk resumes from its last position. Six-word entries do not align with parts, so a walk reads their blocks whole.
 *
 * A sheet stays packed in the caches. The search finds the group that matters, and decodes only that one. A walk that
 * goes on into the next group decodes twice as many each time, and one that leaps decodes only two entries.
 */

import { assert } from "../../core/assert.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { groupEntries } from "../../native/kernels/sorted-runs/entry-groups.ts";
import type { PartRequest } from "../grid/part-reader.ts";
import { type BlockFetcher, requestBlock } from "./block-fetcher.ts";
import { BlockShape, groupsOf } from "./block-shape.ts";
import { firstNotBelow, lastNotAbove } from "./entry-search.ts";
import { entryWordsLong, entryWordsShort, hasMasks } from "./options.ts";
import { maskedKeyHigh, spanPositions, spanRows } from "./row-masks.ts";
import type { Run } from "./run.ts";

/** `find` needs a read before it can answer. */
export const missing = -1;

/** Entries of a sheet that are decoded at a time, at most. */
const decodedMax = 32 * groupEntries;

const noWords = new Uint32Array(0);

export class BlockSearch {
  /** The last entry found is at words[at), unless it is a fence: see `find`. */
  words: Uint32Array = noWords;
  private run: Run | null = null;
  private block = 0;
  private count = 0;
  private ascending = true;
  private low = 0;
  private high = 0;
  /** The last row sought. The bound ahead of the walk is valid only for that row. */
  private target = -1;
  /** Parts that were searched for that row without success. */
  private misses = 0;
  private readonly shape = new BlockShape();
  /** The cache slot of the block or of its `part`, which has the entries from `slotFirst` up to `slotEnd`. */
  private slot = -1;
  private part = -1;
  private slotFirst = 0;
  private slotEnd = 0;
  private slotWords: Uint32Array = noWords;
  private blockAt = 0;
  /** The entries being searched: those of the slot, or some of them in `decoded`. */
  private decoded: Uint32Array = noWords;
  private viewFirst = 0;
  private viewEnd = 0;
  private firstEntryAt = 0;

  constructor(private readonly fetcher: BlockFetcher) {}

  /** Begins in another block. */
  enter(run: Run, block: number, ascending: boolean): void {
    this.run = run;
    this.block = block;
    this.count = this.shape.locate(run, block).count;
    this.ascending = ascending;
    // The first entry is the fence, which is below any entry sought.
    this.low = ascending ? 1 : 0;
    this.high = ascending ? this.count : this.count - 1;
    this.target = -1;
    this.leave();
  }

  /** The word index of the entry that `find` returned. */
  get at(): number {
    assert(this.run !== null, "a search has a run");
    return this.firstEntryAt + this.low * this.run.entryWords;
  }

  /**
   * The place of the first entry that is not below `sought`, which may be the one behind the last; or, if the walk
   * descends, of the last one that is not above it, where 0 is the fence. Rows come in the direction of the walk.
   * `missing`: something has to be read.
   */
  find(sought: Uint32Array): number {
    const { run, ascending } = this;
    assert(run !== null, "a search has a run");
    const target = u64ReadNumber(sought, 0);
    if (target !== this.target) {
      this.target = target;
      this.misses = 0;
      if (ascending) this.high = this.count;
      else this.low = 0;
    }
    if (!this.holds()) this.lookForBlock(run);
    for (;;) {
      if (this.low === this.high && this.isKnown(this.low)) return this.low;
      if (!this.reaches(this.viewFirst, this.viewEnd) && !this.look(run, sought)) return missing;
      if (ascending) this.narrowUp(run, sought);
      else this.narrowDown(run, sought);
      // Otherwise the search would never end in a block that does not match its fence.
      assert(this.low <= this.high, "a block's first entry is its fence");
    }
  }

  /** After a `find` that ended in memory: the word index of the next entry of the walk, or −1 if it is not in view. */
  get neighbourAt(): number {
    const next = this.ascending ? this.low + 1 : this.low - 1;
    if (next < Math.max(1, this.viewFirst) || next >= this.viewEnd || !this.hasView()) return -1;
    return this.firstEntryAt + next * this.run!.entryWords;
  }

  /** Moves to that entry, as if `find` had returned it. */
  step(): void {
    this.low += this.ascending ? 1 : -1;
    this.high = this.low;
  }

  /** The number of entries in memory from the last one found, in the direction of the walk; 0 if it was evicted. */
  get aheadCount(): number {
    if (!this.hasView()) return 0;
    return this.ascending ? this.viewEnd - this.low : this.low - this.viewFirst + 1;
  }

  /** Where the lowest of them begins. */
  get aheadAt(): number {
    assert(this.run !== null, "a search has a run");
    const lowest = this.ascending ? this.low : this.viewFirst;
    return this.firstEntryAt + lowest * this.run.entryWords;
  }

  private isKnown(place: number): boolean {
    if (place === (this.ascending ? this.count : 0)) return true;
    return this.viewFirst <= place && place < this.viewEnd;
  }

  /** The first and last positions that remain to be examined. One end of the range is already known. */
  private get firstOpen(): number {
    return this.ascending || this.low === this.high ? this.low : this.low + 1;
  }

  private get lastOpen(): number {
    return this.ascending && this.low < this.high ? this.high - 1 : this.high;
  }

  private reaches(first: number, end: number): boolean {
    return first <= this.lastOpen && this.firstOpen < end;
  }

  private narrowUp(run: Run, sought: Uint32Array): void {
    const first = Math.max(this.low, this.viewFirst);
    const end = Math.min(this.high, this.viewEnd);
    const { words, firstEntryAt } = this;
    const place = firstNotBelow(words, firstEntryAt, end, first, sought, run.entryWords);
    if (place === end) {
      this.low = end;
    } else {
      this.high = place;
      if (place > first) this.low = place;
    }
  }

  private narrowDown(run: Run, sought: Uint32Array): void {
    const first = Math.max(this.low, this.viewFirst);
    const last = Math.min(this.high, this.viewEnd - 1);
    const { entryWords } = run;
    const from = this.firstEntryAt + first * entryWords;
    const place = first + lastNotAbove(this.words, from, last - first, sought, entryWords);
    if (place < last) this.high = place;
    if (place >= first) this.low = place;
  }

  /** Decoded entries are a copy, so they need no slot. */
  private hasView(): boolean {
    return this.shape.isPacked ? this.viewEnd > 0 : this.holds();
  }

  private holds(): boolean {
    if (this.slot < 0) return false;
    const { fetcher, run, block, part } = this;
    assert(run !== null, "a search has a run");
    if (
      part < 0
        ? fetcher.holds(this.slot, run, block)
        : fetcher.holdsPart(this.slot, run, block, part)
    ) {
      return true;
    }
    this.leave();
    return false;
  }

  private leave(): void {
    this.slot = -1;
    this.slotEnd = 0;
    this.viewFirst = 0;
    this.viewEnd = 0;
  }

  /** The whole block may be in memory: if it is not on disk yet, or had to be read whole. */
  private lookForBlock(run: Run): void {
    const { fetcher } = this;
    const slot = fetcher.find(run, this.block);
    if (slot >= 0) this.hold(slot, -1, fetcher.words(slot), fetcher.blockAt(slot));
  }

  /** Examines the part that probably holds the entry. Returns false if that part has to be read. */
  private lookForPart(run: Run, sought: Uint32Array): boolean {
    if (run.entryWords !== entryWordsShort) return false;
    const { fetcher, block } = this;
    const part = this.shape.partOf(this.guess(run, sought));
    const slot = fetcher.findPart(run, block, part);
    // A walk that comes to the end of a part is likely to go on to the end of the block.
    if (this.slot >= 0 && Math.abs(part - this.part) === 1) this.misses += 1;
    if (slot < 0) return false;
    this.misses += 1;
    this.hold(slot, part, fetcher.partWords(slot), fetcher.blockOfPartAt(slot, part));
    return true;
  }

  private hold(slot: number, part: number, words: Uint32Array, blockAt: number): void {
    const { shape } = this;
    this.slot = slot;
    this.part = part;
    this.slotFirst = part < 0 ? 0 : shape.firstFrom(part);
    this.slotEnd = part < 0 ? this.count : shape.endBefore(part + 1);
    this.slotWords = words;
    this.blockAt = blockAt;
    if (shape.isPacked) return;
    this.viewFirst = this.slotFirst;
    this.viewEnd = this.slotEnd;
    this.words = words;
    this.firstEntryAt = blockAt + shape.plainAt(0);
  }

  /** Brings entries into view that remain to be examined. Returns false if that needs a read. */
  private look(run: Run, sought: Uint32Array): boolean {
    if (!this.reaches(this.slotFirst, this.slotEnd) && !this.lookForPart(run, sought)) return false;
    if (this.shape.isPacked) this.decode(run, sought);
    return true;
  }

  private decode({ entryWords }: Run, sought: Uint32Array): void {
    const { shape, slotWords, blockAt, slotFirst, slotEnd, viewFirst, viewEnd } = this;
    const lowest = Math.max(this.firstOpen, slotFirst);
    const highest = Math.min(this.lastOpen, slotEnd - 1);
    let first = shape.seekGroup(slotWords, blockAt, lowest, highest, sought, 0, 0);
    let end = Math.min(first + groupEntries, slotEnd);
    if (this.decoded.length === 0) this.decoded = new Uint32Array(decodedMax * entryWordsLong);
    const isFirst = viewEnd === 0;
    if (isFirst || (this.ascending ? first <= viewEnd : end >= viewFirst)) {
      const size = Math.min(
        Math.max(1, 2 * groupsOf(viewEnd - viewFirst)) * groupEntries,
        decodedMax,
      );
      if (this.ascending) end = Math.min(first + size, slotEnd);
      else first = Math.max(slotFirst, first + groupEntries - size);
      shape.copy(this.fetcher.kernels, slotWords, blockAt, first, end, this.decoded, 0);
    } else {
      first = shape.copyNearest(slotWords, blockAt, first, end, sought, this.decoded);
      end = Math.min(first + 2, end);
    }
    this.viewFirst = first;
    this.viewEnd = end;
    this.words = this.decoded;
    this.firstEntryAt = -first * entryWords;
  }

  private guess(run: Run, sought: Uint32Array): number {
    const guess = guessEntry(run, this.block, sought);
    return Math.max(this.firstOpen, Math.min(this.lastOpen, guess));
  }

  /** After `missing`: requests the parts that the search needs next. */
  request(request: PartRequest, sought: Uint32Array): void {
    const { run, block } = this;
    assert(run !== null, "a search has a run");
    requestBlock(request, run, block);
    let first = this.firstOpen;
    let last = this.lastOpen;
    if (this.misses === 0) {
      const guess = this.guess(run, sought);
      const slack = slackOf(run);
      first = Math.max(first, guess - slack);
      last = Math.min(last, guess + slack);
    }
    this.shape.request(request, first, last);
  }
}

/** Asks for the part of a block where a search for `sought` will begin. False: the cache has it. */
export function requestLikely(
  request: PartRequest,
  fetcher: BlockFetcher,
  shape: BlockShape,
  run: Run,
  block: number,
  sought: Uint32Array,
): boolean {
  shape.locate(run, block);
  const guess = guessEntry(run, block, sought);
  if (fetcher.findPart(run, block, shape.partOf(guess)) >= 0) return false;
  requestBlock(request, run, block);
  const slack = slackOf(run);
  shape.request(request, Math.max(0, guess - slack), Math.min(shape.count - 1, guess + slack));
  return true;
}

/** The typical distance of evenly spread entries from their expected positions. */
function slackOf(run: Run): number {
  return Math.ceil(Math.sqrt(run.blockEntries));
}

/** The entry of `block` where `sought`, of four words, would stand if keys, and rows of a key, were spread evenly. */
function guessEntry(run: Run, block: number, sought: Uint32Array): number {
  const { fences } = run;
  const from = block * entryWordsShort;
  const width = distance(run, from, fences, from + entryWordsShort);
  const share = width > 0 ? distance(run, from, sought, 0) / width : 0;
  const count = run.entriesIn(block);
  return Math.max(0, Math.min(count - 1, Math.floor(share * count)));
}

/** The distance from a fence to an entry, in keys. The rows of a key count as fractions of it. */
function distance(run: Run, fenceAt: number, entry: Uint32Array, at: number): number {
  const { fences } = run;
  const high = entry[at + 3]! - fences[fenceAt + 3]!;
  const low = entry[at + 2]! - fences[fenceAt + 2]!;
  return high * 0x1_0000_0000 + low + rowShare(run, entry, at) - rowShare(run, fences, fenceAt);
}

/** The share of the run's rows that precede the entry's, which may lie outside the run. */
function rowShare({ index, firstRow, endRow }: Run, entry: Uint32Array, at: number): number {
  const masked = hasMasks(index) && entry[at + 3] === maskedKeyHigh;
  const row = u64ReadNumber(entry, at) * (masked ? spanRows / spanPositions : 1);
  const share = (row - firstRow) / (endRow - firstRow);
  return Math.max(0, Math.min(1, share));
}
