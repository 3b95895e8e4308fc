/**
 * Walks the rows of one key of a sorted index, in either direction. It has the shape of the ledger's `IndexCursor`
 * (ledger/store.ts). Rows below the index's `masksFrom` have an entry each, and later rows are bits of masks
 * (row-masks.ts). The two kinds have different keys, so each has a walk of its own, and one follows the other.
 */
import { assert } from "../../core/assert.ts";
import { highestBit, lowestBit } from "../../core/bits.ts";
import { u64ReadNumber, u64WriteNumber } from "../../core/u128.ts";
import type { RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import type { BlockFetcher } from "./block-fetcher.ts";
import { type EntryView, IndexCursor, noRow, unread } from "./index-cursor.ts";
import { entryWordsShort } from "./options.ts";
import { maskBits, maskedKeyHigh, spanPosition, spanPositions, spanRows } from "./row-masks.ts";
import type { SortedIndex } from "./sorted-index.ts";

/** Masks that are turned into entries of single rows at a time, for `pass`. */
const spelledMasksMax = 128;
const spelledWords = spelledMasksMax * spanRows * entryWordsShort;

const noWords = new Uint32Array(0);
const noPosition = -1;

export class RowCursor {
  estimate = 0;
  private ascending = true;
  private kernels: RunKernels | null = null;
  private readonly singles: IndexCursor;
  private readonly masks: IndexCursor;
  private readonly maskedKey = Uint32Array.of(0, maskedKeyHigh);
  private masksFrom = 0;
  /** The walk is among the masks. */
  private inMasks = false;
  /** The other kind of entries is still to come. */
  private otherLeft = false;
  /** The position that was sought last, and the entry that was found there. */
  private sought = 0;
  private position = noPosition;
  /** The row that `seek` returned last, among the masks. */
  private row = noRow;
  /** Rows of the masks from that row on, in rising order. Kept from one `pass` to the next. */
  private readonly spelled: EntryView = {
    words: noWords,
    at: 0,
    count: 0,
    entryWords: entryWordsShort,
  };

  constructor(fetcher: BlockFetcher) {
    this.singles = new IndexCursor(fetcher);
    this.masks = new IndexCursor(fetcher);
  }

  /**
   * @param key - The key is at key[keyAt].
   * @param start - No row before it, in the direction of the walk, will be asked for.
   */
  open(
    index: SortedIndex,
    key: Uint32Array,
    keyAt: number,
    ascending: boolean,
    start: number,
  ): void {
    const { masksFrom } = index;
    this.ascending = ascending;
    this.kernels = index.kernels;
    this.masksFrom = masksFrom;
    this.inMasks = start >= masksFrom;
    this.otherLeft = ascending
      ? !this.inMasks && Number.isFinite(masksFrom)
      : this.inMasks && masksFrom > 0;
    this.estimate = 0;
    if (!this.inMasks || this.otherLeft) {
      this.singles.open(index, key, keyAt, ascending, start);
      this.estimate += this.singles.estimate;
    }
    if (!this.inMasks && !this.otherLeft) return;
    assert(key[keyAt + 1] === 0, "keys with masks have one word");
    this.maskedKey[0] = key[keyAt]!;
    this.sought = spanPosition(start) + (ascending ? 0 : maskBits);
    this.position = noPosition;
    this.row = noRow;
    this.spelled.count = 0;
    this.masks.open(index, this.maskedKey, 0, ascending, this.sought);
    this.estimate += this.masks.estimate;
  }

  /**
   * The nearest row at or beyond `target` in the direction of the walk, `noRow`, or `unread`. Targets
   * move in the direction of the walk.
   */
  seek(target: number): number {
    if (!this.otherLeft) return this.seekHere(target);
    const isHere = this.inMasks === target >= this.masksFrom;
    const row = isHere ? this.seekHere(target) : noRow;
    if (row !== noRow) return row;
    this.inMasks = !this.inMasks;
    this.otherLeft = false;
    return this.seekHere(target);
  }

  private seekHere(target: number): number {
    if (!this.inMasks) return this.singles.seek(target);
    this.row = this.ascending ? this.seekUp(target) : this.seekDown(target);
    return this.row;
  }

  private seekUp(target: number): number {
    // A mask has a bit at or above the target's if it is at least that bit.
    const least = spanPosition(target) + (1 << (target % spanRows));
    if (this.position < least) {
      const found = this.masks.seek(least);
      if (found < 0) return found;
      this.position = found;
    }
    const first = firstRowOf(this.position);
    const mask = this.position & maskBits;
    return first + lowestBit(first < target ? mask & (-1 << (target - first)) : mask);
  }

  private seekDown(target: number): number {
    for (;;) {
      const { position } = this;
      if (position !== noPosition) {
        const first = firstRowOf(position);
        const rows = Math.max(0, Math.min(spanRows, target - first + 1));
        const mask = position & ((1 << rows) - 1);
        if (mask !== 0) return first + highestBit(mask);
        this.sought = position - 1;
        this.position = noPosition;
      }
      this.sought = Math.min(this.sought, spanPosition(target) + maskBits);
      const found = this.masks.seek(this.sought);
      if (found < 0) return found;
      this.position = found;
    }
  }

  /**
   * Skips rows that only one of two walks in the same direction has. Returns a row such that no common row precedes it
   * in that direction (−1 past the first row), or `unread` if it can skip nothing. Neither cursor moves.
   */
  pass(other: RowCursor): number {
    const { kernels, ascending } = this;
    const a = this.look();
    const b = a === null ? null : other.look();
    if (kernels === null || a === null || b === null) return unread;
    return kernels.passRows(
      a.words,
      a.at,
      a.count,
      a.entryWords,
      b.words,
      b.at,
      b.count,
      b.entryWords,
      ascending,
    );
  }

  /** Entries of single rows that are in memory, from the row that `seek` returned. */
  private look(): EntryView | null {
    if (!this.inMasks) return this.singles.look();
    if (this.row < 0) return null;
    if (this.dropPassed()) return this.spelled;
    const masks = this.masks.look();
    if (masks === null) return null;
    this.spell(masks);
    return this.dropPassed() ? this.spelled : null;
  }

  /** Removes the spelled rows that the walk has passed. Returns false if none are left. */
  private dropPassed(): boolean {
    const { spelled, ascending, row } = this;
    for (; spelled.count > 0; spelled.count -= 1) {
      const at = ascending ? spelled.at : spelled.at + (spelled.count - 1) * entryWordsShort;
      const nearest = u64ReadNumber(spelled.words, at);
      if (ascending ? nearest >= row : nearest <= row) return true;
      if (ascending) spelled.at += entryWordsShort;
    }
    return false;
  }

  private spell(masks: EntryView): void {
    const { spelled } = this;
    if (spelled.words.length === 0) spelled.words = new Uint32Array(spelledWords);
    const count = Math.min(masks.count, spelledMasksMax);
    const from = this.ascending ? 0 : masks.count - count;
    let to = 0;
    for (let entry = from; entry < from + count; entry += 1) {
      const position = u64ReadNumber(masks.words, masks.at + entry * entryWordsShort);
      const first = firstRowOf(position);
      for (let left = position & maskBits; left !== 0; left &= left - 1) {
        u64WriteNumber(spelled.words, to, first + lowestBit(left));
        to += entryWordsShort;
      }
    }
    spelled.at = 0;
    spelled.count = to / entryWordsShort;
  }

  /**
   * After `unread`: loads what is needed, so that `seek` can be called again. Returns true if already done; otherwise
   * calls `onDone` later, never synchronously. No other fetch may run meanwhile.
   */
  read(onDone: () => void): boolean {
    return (this.inMasks ? this.masks : this.singles).read(onDone);
  }
}

function firstRowOf(position: number): number {
  return Math.floor(position / spanPositions) * spanRows;
}
