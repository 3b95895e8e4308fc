/**
 * Entries that stand for several rows. Most transfers share their ledger and code with their neighbours, so those two
 * indexes have one entry per key and *span* of 16 rows, instead of one per row:
 *
 *   word 3: 1   word 2: key   words 1 and 0, the *position*: span · 2^16 + mask, whose bit b is row span · 16 + b
 *
 * Sorting, merging and searching treat a position like a row. Entries of single rows, from before the format level that
 * has masks, have 0 in word 3 and remain in the same runs.
 *
 * Entries that only say that some of their rows match would turn the intersection of two conditions into a scan of
 * rows.
 *
 * Invariants:
 * - A generation has one entry per key and span. So its entries depend on its rows alone, not on the sizes of ops.
 * - For one key, positions rise with rows. A cut may split a span, but then the later entry has the higher bits.
 */
import { dataFormat } from "../../core/data-format.ts";
import type { Column } from "./entry-buffer.ts";

export const spanRows = dataFormat.spanRows;
/** Positions per span. */
export const spanPositions = 2 ** spanRows;
export const maskBits = spanPositions - 1;
/** Word 3 of an entry with a mask. */
export const maskedKeyHigh = 1;

const entryWords = 4 satisfies typeof dataFormat.entryWordsShort;
const wordScale = 2 ** -32;

/** The lowest position of the span that holds the row. */
export function spanPosition(row: number): number {
  return Math.floor(row / spanRows) * spanPositions;
}

/**
 * Adds rows of one span to its entries, which are those from `first` up to `end`. Returns their new end.
 * @param at - The first row's record in `source`. Keys have one word, and zero gets no entry.
 */
export function addToSpan(
  entries: Uint32Array,
  first: number,
  end: number,
  row: number,
  count: number,
  source: Uint32Array,
  at: number,
  { recordWords, keyAt, lowMask }: Column,
): number {
  const position = spanPosition(row);
  const firstAt = first * entryWords;
  let endAt = end * entryWords;
  // A bit per hash of the span's keys. It spares most searches where the keys differ.
  let seen = first === end ? 0 : -1;
  let bit = 1 << (row % spanRows);
  let lastKey = 0;
  let to = 0;
  for (let index = 0; index < count; index += 1, bit <<= 1) {
    const key = source[at + index * recordWords + keyAt]! & lowMask;
    if (key === 0) continue;
    const hash = 1 << (Math.imul(key, 0x9e37_79b1) >>> 27);
    if (key !== lastKey) {
      lastKey = key;
      to = (seen & hash) === 0 ? endAt : firstAt;
      while (to < endAt && (entries[to + 2]! | 0) !== key) to += entryWords;
    }
    if (to < endAt) {
      entries[to] = entries[to]! | bit;
      continue;
    }
    seen |= hash;
    entries[to] = position + bit;
    entries[to + 1] = position * wordScale;
    entries[to + 2] = key;
    entries[to + 3] = maskedKeyHigh;
    endAt += entryWords;
  }
  return endAt / entryWords;
}
