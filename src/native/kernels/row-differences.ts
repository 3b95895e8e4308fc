/**
 * Kernels that store a *group* of rows by their differences, in the addon (`native/rows/`) and in TypeScript. Property
 * tests check that the two agree. The encoding is part of the format:
 *
 *     13 words of distances, 4 bits for each row     then per row: the set of words that differ, and those words
 *
 * A row is compared with the one that lies so many rows before it in the group. Distance 0 is a row of zeros. The writer
 * takes the distance with the fewest differences, and the lowest of equals. Ranges are checked as in row-kernels.ts.
 */
import { assert } from "../../core/assert.ts";
import { bitCount, lowestBit } from "../../core/bits.ts";
import { copyWords } from "../../core/copy-words.ts";
import { assertDisjoint, assertRange } from "./sorted-runs/ranges.ts";

const rowWords = 32;
/** A fifth of a sheet. A read decodes a whole group, and each group begins with rows that have nothing to compare with. */
export const groupRows = 102;
/** The rows of most entries repeat their form within this distance. */
const distanceMax = 8;
const distanceWords = Math.ceil(groupRows / 8);

export interface DifferenceKernels {
  /** Encodes a group of `count` rows into at most `room` words. Returns the words used, or −1 if they do not fit. */
  writeDifferences(
    target: Uint32Array,
    targetAt: number,
    room: number,
    rows: Uint32Array,
    at: number,
    count: number,
  ): number;
  /** Decodes the first `count` rows of a group. Returns false if the `room` words at source[from] are no such group. */
  readDifferences(
    source: Uint32Array,
    from: number,
    room: number,
    rows: Uint32Array,
    at: number,
    count: number,
  ): boolean;
}

export function assertGroup(
  code: Uint32Array,
  codeAt: number,
  room: number,
  rows: Uint32Array,
  at: number,
  count: number,
): void {
  assert(count <= groupRows, "the rows are one group");
  assertRange(code, codeAt, room, 1);
  assertRange(rows, at, count, rowWords);
  assertDisjoint(code, codeAt, room, rows, at, count * rowWords);
}

export function differingWords(rows: Uint32Array, at: number, distance: number): number {
  let set = 0;
  for (let word = 0, other = at - distance * rowWords; word < rowWords; word += 1) {
    if (rows[at + word] !== (distance === 0 ? 0 : rows[other + word])) set |= 1 << word;
  }
  return set;
}

/** The distance of the base of the row at rows[at], which is number `row` of its group. */
export function nearestRow(rows: Uint32Array, at: number, row: number): number {
  let best = 0;
  let fewest = 0;
  for (let word = at; word < at + rowWords; word += 1) fewest += rows[word] === 0 ? 0 : 1;
  for (let distance = 1; distance <= Math.min(row, distanceMax); distance += 1) {
    const back = distance * rowWords;
    let count = 0;
    for (let word = at; word < at + rowWords && count < fewest; word += 2) {
      count += Number(rows[word] !== rows[word - back]);
      count += Number(rows[word + 1] !== rows[word + 1 - back]);
    }
    if (count >= fewest) continue;
    best = distance;
    fewest = count;
  }
  return best;
}

export const portableDifferenceKernels: DifferenceKernels = {
  writeDifferences(target, targetAt, room, rows, at, count) {
    assertGroup(target, targetAt, room, rows, at, count);
    if (room < distanceWords) return -1;
    let to = targetAt + distanceWords;
    target.fill(0, targetAt, to);
    for (let row = 0, rowAt = at; row < count; row += 1, rowAt += rowWords) {
      const best = nearestRow(rows, rowAt, row);
      let set = differingWords(rows, rowAt, best);
      if (to + 1 + bitCount(set) > targetAt + room) return -1;
      target[targetAt + (row >>> 3)]! |= best << (4 * (row & 7));
      target[to] = set;
      for (to += 1; set !== 0; set &= set - 1, to += 1) target[to] = rows[rowAt + lowestBit(set)]!;
    }
    return to - targetAt;
  },

  readDifferences(source, from, room, rows, at, count) {
    assertGroup(source, from, room, rows, at, count);
    let next = from + distanceWords;
    for (let row = 0, rowAt = at; row < count; row += 1, rowAt += rowWords) {
      if (next >= from + room) return false;
      const distance = (source[from + (row >>> 3)]! >>> (4 * (row & 7))) & 15;
      let set = source[next]! | 0;
      if (distance > row || next + 1 + bitCount(set) > from + room) return false;
      if (distance === 0) rows.fill(0, rowAt, rowAt + rowWords);
      else copyWords(rows, rowAt, rows, rowAt - distance * rowWords, rowWords);
      for (next += 1; set !== 0; set &= set - 1, next += 1)
        rows[rowAt + lowestBit(set)] = source[next]!;
    }
    return true;
  },
};
