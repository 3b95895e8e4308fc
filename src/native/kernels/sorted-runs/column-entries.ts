/** Entries from one field of consecutive records: the TypeScript equivalent of `native/sorted_runs/column.cc`. */
import { assert } from "../../../core/assert.ts";
import { assertDisjoint, assertEntryWords, assertRange } from "./ranges.ts";
import { entryKeyAt, entryWordsLong } from "./run-kernels.ts";

/** A row times this, rounded down, is its upper word. */
const rowHighScale = 2 ** -32;

export function columnEntriesPortable(
  target: Uint32Array,
  targetAt: number,
  entryWords: number,
  firstRow: number,
  source: Uint32Array,
  at: number,
  stride: number,
  count: number,
  lowMask: number,
  highMask: number,
): number {
  assertEntryWords(entryWords);
  assertRange(target, targetAt, count, entryWords);
  assert(Number.isSafeInteger(stride) && stride >= 0, "a stride is a whole number");
  assert(Number.isSafeInteger(firstRow) && firstRow >= 0, "a row is a whole number");
  assert(Number.isSafeInteger(firstRow + count), "all rows are below 2^53");
  const read = count === 0 ? 0 : (count - 1) * stride + entryWords - entryKeyAt;
  assertRange(source, at, read, 1);
  assertDisjoint(target, targetAt, count * entryWords, source, at, read);
  return columnEntriesUnchecked(
    target,
    targetAt,
    entryWords,
    firstRow,
    source,
    at,
    stride,
    count,
    lowMask,
    highMask,
  );
}

/** Without the checks of the arguments, which cost more than the entries of a few rows. */
export function columnEntriesUnchecked(
  target: Uint32Array,
  targetAt: number,
  entryWords: number,
  firstRow: number,
  source: Uint32Array,
  at: number,
  stride: number,
  count: number,
  lowMask: number,
  highMask: number,
): number {
  const long = entryWords === entryWordsLong;
  let written = 0;
  for (let index = 0, from = at; index < count; index += 1, from += stride) {
    const low = source[from]! & lowMask;
    const high = source[from + 1]! & highMask;
    if ((low | high) === 0 && (!long || (source[from + 2]! | source[from + 3]!) === 0)) continue;
    const to = targetAt + written * entryWords;
    target[to] = firstRow + index;
    target[to + 1] = (firstRow + index) * rowHighScale;
    target[to + entryKeyAt] = low;
    target[to + entryKeyAt + 1] = high;
    if (long) {
      target[to + entryKeyAt + 2] = source[from + 2]!;
      target[to + entryKeyAt + 3] = source[from + 3]!;
    }
    written += 1;
  }
  return written;
}
