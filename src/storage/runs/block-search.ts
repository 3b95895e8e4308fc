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
 */

import { assert } from "../../core/assert.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { blockHeaderWords, partWords } from "../format.ts";
import type { PartRequest } from "../grid/part-reader.ts";
import { type BlockFetcher, requestBlock } from "./block-fetcher.ts";
import { compareTo, firstNotBelow, lastNotAbove } from "./entry-search.ts";
import { entryWordsShort, hasMasks } from "./options.ts";
import { maskedKeyHigh, spanPositions, spanRows } from "./row-masks.ts";
import type { Run } from "./run.ts";

/** `find` needs a read before it can answer. */
export const missing = -1;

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
  /** The entries being searched: `viewFirst` up to `viewEnd`, in a cache slot. */
  private slot = -1;
  private part = -1;
  private viewFirst = 0;
  private viewEnd = 0;
  private firstEntryAt = 0;

  constructor(private readonly fetcher: BlockFetcher) {}

  /** Begins in another block. */
  enter(run: Run, block: number, ascending: boolean): void {
    this.run = run;
    this.block = block;
    this.count = run.entriesIn(block);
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
      if (!this.reaches() && !this.lookForPart(run, sought)) return missing;
      if (ascending) this.narrowUp(run, sought);
      else this.narrowDown(run, sought);
      // Otherwise the search would never end in a block that does not match its fence.
      assert(this.low <= this.high, "a block's first entry is its fence");
    }
  }

  /** After a `find` that ended in memory: moves to the neighbouring entry, if `find` would return that one now. */
  step(sought: Uint32Array): boolean {
    const direction = this.ascending ? 1 : -1;
    const next = this.low + direction;
    if (next < Math.max(1, this.viewFirst) || next >= this.viewEnd || !this.holds()) return false;
    const { words, at } = this;
    const { entryWords } = this.run!;
    if (compareTo(words, at, sought, entryWords) !== -direction) return false;
    if (compareTo(words, at + direction * entryWords, sought, entryWords) === -direction)
      return false;
    this.low = next;
    this.high = next;
    return true;
  }

  /** The number of entries in memory from the last one found, in the direction of the walk; 0 if it was evicted. */
  get aheadCount(): number {
    if (!this.holds()) return 0;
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

  private reaches(): boolean {
    return this.viewFirst <= this.lastOpen && this.firstOpen < this.viewEnd;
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
    this.viewFirst = 0;
    this.viewEnd = 0;
  }

  /** The whole block may be in memory: if it is not on disk yet, or had to be read whole. */
  private lookForBlock(run: Run): void {
    const slot = this.fetcher.find(run, this.block);
    if (slot < 0) return;
    this.slot = slot;
    this.part = -1;
    this.viewFirst = 0;
    this.viewEnd = this.count;
    this.words = this.fetcher.words(slot);
    this.firstEntryAt = this.fetcher.entriesAt(slot);
  }

  /** Examines the part that probably holds the entry. Returns false if that part has to be read. */
  private lookForPart(run: Run, sought: Uint32Array): boolean {
    if (run.entryWords !== entryWordsShort) return false;
    const { fetcher, block } = this;
    const part = partOf(this.guess(run, sought));
    const slot = fetcher.findPart(run, block, part);
    // A walk that comes to the end of a part is likely to go on to the end of the block.
    if (this.slot >= 0 && Math.abs(part - this.part) === 1) this.misses += 1;
    if (slot < 0) return false;
    this.misses += 1;
    this.slot = slot;
    this.part = part;
    this.viewFirst = Math.max(0, entriesBefore(part));
    this.viewEnd = Math.min(this.count, entriesBefore(part + 1));
    this.words = fetcher.partWords(slot);
    this.firstEntryAt = fetcher.partAt(slot) - entriesBefore(part) * entryWordsShort;
    return true;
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
    requestEntries(request, first, last);
  }
}

/** Asks for the part of a block where a search for `sought` will begin. False: the cache has it. */
export function requestLikely(
  request: PartRequest,
  fetcher: BlockFetcher,
  run: Run,
  block: number,
  sought: Uint32Array,
): boolean {
  const guess = guessEntry(run, block, sought);
  if (fetcher.findPart(run, block, partOf(guess)) >= 0) return false;
  requestBlock(request, run, block);
  const slack = slackOf(run);
  const last = run.entriesIn(block) - 1;
  requestEntries(request, Math.max(0, guess - slack), Math.min(last, guess + slack));
  return true;
}

function requestEntries(request: PartRequest, first: number, last: number): void {
  request.wordFirst = blockHeaderWords + first * entryWordsShort;
  request.wordEnd = blockHeaderWords + (last + 1) * entryWordsShort;
}

/** Entries of four words end where parts do. */
function entriesBefore(part: number): number {
  return (part * partWords - blockHeaderWords) / entryWordsShort;
}

function partOf(entry: number): number {
  return Math.floor((blockHeaderWords + entry * entryWordsShort) / partWords);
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
