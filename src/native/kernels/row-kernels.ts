/**
 * Kernels that pack rows of 32 words, in the addon (`native/rows/`) and in TypeScript. Property tests check that the two
 * agree. A *word set* is a signed 32-bit integer whose bit w stands for word w of a row. Positions are in words. A range
 * outside its array, and an output that overlaps an input, is an error, and nothing is written then.
 */

import { assert } from "../../core/assert.ts";
import { bitCount, highestBit, lowestBit } from "../../core/bits.ts";
import { type ByteKernels, portableByteKernels } from "./row-bytes.ts";
import { type DifferenceKernels, portableDifferenceKernels } from "./row-differences.ts";
import { assertDisjoint, assertRange } from "./sorted-runs/ranges.ts";

export const packedRowWords = 32;

export interface RowKernels extends DifferenceKernels, ByteKernels {
  /** The set of words that are not zero in at least one of `count` rows. */
  usedWords(rows: Uint32Array, at: number, count: number): number;
  /** Copies the words in `stored`, which is not empty, of `count` rows to `target`, row after row without gaps. */
  packRows(
    target: Uint32Array,
    targetAt: number,
    rows: Uint32Array,
    at: number,
    count: number,
    stored: number,
  ): void;
}

export const portableRowKernels: RowKernels = {
  ...portableDifferenceKernels,
  ...portableByteKernels,

  usedWords(rows, at, count) {
    assertRange(rows, at, count, packedRowWords);
    const end = at + count * packedRowWords;
    let used = 0;
    for (let word = 0; word < packedRowWords; word += 1) {
      let from = at + word;
      while (from < end && rows[from] === 0) from += packedRowWords;
      if (from < end) used |= 1 << word;
    }
    return used;
  },

  packRows(target, targetAt, rows, at, count, stored) {
    const width = bitCount(stored);
    assert(width > 0, "a packed row has a word");
    assertRange(target, targetAt, count, width);
    assertRange(rows, at, count, packedRowWords);
    assertDisjoint(target, targetAt, count * width, rows, at, count * packedRowWords);
    const end = at + count * packedRowWords;
    for (let left = stored, first = targetAt; left !== 0; left &= left - 1, first += 1) {
      for (let from = at + lowestBit(left), to = first; from < end; from += packedRowWords) {
        target[to] = rows[from]!;
        to += width;
      }
    }
  },
};

/** Turns the packed row at words[at …) into a whole one, in place. */
export function unpackRow(words: Uint32Array, at: number, stored: number): void {
  let from = at + bitCount(stored);
  let done = packedRowWords;
  // From the last word down, so that none is overwritten before it has moved.
  for (let left = stored; left !== 0; left ^= 1 << done) {
    const word = highestBit(left);
    for (done -= 1; done > word; done -= 1) words[at + done] = 0;
    from -= 1;
    words[at + word] = words[from]!;
  }
  for (done -= 1; done >= 0; done -= 1) words[at + done] = 0;
}
