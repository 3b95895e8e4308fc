/**
 * Kernels that store a group of rows by their differences in *bytes*, in the addon (`native/rows/`) and in TypeScript.
 * Property tests check that the two agree. A row has the same *base* as in row-differences.ts: one of the rows before
 * it, or zeros. The encoding is part of the format. Each row has, in this order:
 *
 * 1. A byte with the distance of its base, and above that a bit for each byte of the next item that is present.
 * 2. The set of words that differ from the base. It omits the bytes that the base's own set has too.
 * 3. A `Kind` of 4 bits for each of those words, filled up to a whole byte.
 * 4. Their numbers: signed, little-endian and modulo 2^32.
 *
 * A word takes the kind with the fewest bytes, and the lowest of equals. Four bytes of zero end the group, so that every
 * number can be loaded as a word. Ranges are checked as in row-kernels.ts.
 */
import { assert } from "../../core/assert.ts";
import { bitCount, lowestBit } from "../../core/bits.ts";
import { copyWords } from "../../core/copy-words.ts";
import { assertGroup, differingWords, groupRows, nearestRow } from "./row-differences.ts";

const rowWords = 32;

/**
 * Kinds 1 to 4 add a number of so many bytes to the word of the base. A line of books holds its timestamp and the ids
 * of its accounts several times, so two kinds repeat a difference of the same row. They begin as zero.
 */
const Kind = {
  likePrevious: 0,
  likeFirst: 5,
  /** Plus 0 to 3: the word is a number of so many bytes, whatever the base has. */
  whole: 8,
} as const;

const endBytes = 4;
/** The end of a group, and the longest row before it. Words. */
export const spareWords = Math.ceil((1 + 4 + rowWords / 2 + 4 * rowWords + endBytes) / 4);

/** How far a group is encoded: its rows, their bytes, and then the set of each row. A new group has zeros in the first two. */
export const progressWords = 2 + groupRows;

export interface ByteKernels {
  /**
   * Continues the encoding of a group up to `count` rows, and returns its words. It adds no row once fewer than
   * `spareWords` of the `room` are left, so a result above `room − spareWords` may lack rows.
   */
  writeByteDifferences(
    target: Uint32Array,
    targetAt: number,
    room: number,
    rows: Uint32Array,
    at: number,
    count: number,
    progress: Uint32Array,
  ): number;
  /** Decodes the first `count` rows of a group. Returns false if the `room` words at source[from] are no such group. */
  readByteDifferences(
    source: Uint32Array,
    from: number,
    room: number,
    rows: Uint32Array,
    at: number,
    count: number,
  ): boolean;
}

/** Of a signed number. Zero has one. */
function bytesOf(number: number): number {
  return (40 - Math.clz32(number ^ (number >> 31))) >>> 3;
}

/** Writes items 3 and 4 at byte `to`, and returns their end. */
function writeWords(
  code: DataView,
  to: number,
  rows: Uint32Array,
  at: number,
  distance: number,
  set: number,
): number {
  let next = to + ((bitCount(set) + 1) >>> 1);
  let first = 0;
  let previous = 0;
  let kinds = 0;
  for (let left = set, index = 0; left !== 0; left &= left - 1, index += 1) {
    const wordAt = at + lowestBit(left);
    const word = rows[wordAt]! | 0;
    const difference = distance === 0 ? word : (word - rows[wordAt - distance * rowWords]!) | 0;
    let kind: number = Kind.likePrevious;
    if (difference !== previous) kind = Kind.likeFirst;
    if (difference !== previous && difference !== first) {
      const added = bytesOf(difference);
      const whole = word === 0 ? 0 : bytesOf(word);
      kind = whole < added ? Kind.whole + whole : added;
      code.setInt32(next, whole < added ? word : difference, true);
      next += kind & 7;
    }
    kinds = (index & 1) === 0 ? kind : kinds | (kind << 4);
    code.setUint8(to + (index >>> 1), kinds);
    if (index === 0) first = difference;
    previous = difference;
  }
  return next;
}

/** Applies items 3 and 4 at byte `from` to a copy of the base. Returns their end, or −1 if they are unsound. */
function readWords(
  code: DataView,
  from: number,
  last: number,
  rows: Uint32Array,
  at: number,
  set: number,
): number {
  let next = from + ((bitCount(set) + 1) >>> 1);
  let first = 0;
  let previous = 0;
  for (let left = set, index = 0; left !== 0; left &= left - 1, index += 1) {
    if (next > last) return -1;
    const kind = (code.getUint8(from + (index >>> 1)) >>> (4 * (index & 1))) & 15;
    const wordAt = at + lowestBit(left);
    const base = rows[wordAt]! | 0;
    if (kind === Kind.likeFirst) previous = first;
    else if (kind !== Kind.likePrevious) {
      const bytes = kind & 7;
      if (bytes > (kind < Kind.whole ? 4 : 3)) return -1;
      const shift = 32 - 8 * bytes;
      const number = bytes === 0 ? 0 : (code.getInt32(next, true) << shift) >> shift;
      previous = kind < Kind.whole ? number : (number - base) | 0;
      next += bytes;
    }
    rows[wordAt] = base + previous;
    if (index === 0) first = previous;
  }
  return next;
}

/** Of the rows that `readByteDifferences` has decoded. */
const sets = new Int32Array(groupRows);

export const portableByteKernels: ByteKernels = {
  writeByteDifferences(target, targetAt, room, rows, at, count, progress) {
    assertGroup(target, targetAt, room, rows, at, count);
    assert(progress.length === progressWords && progress[0]! <= count, "a group only grows");
    assert(progress[1]! + endBytes <= 4 * room, "what is encoded lies in the room");
    const code = new DataView(target.buffer, target.byteOffset + 4 * targetAt, 4 * room);
    let row = progress[0]!;
    let to = progress[1]!;
    for (; row < count && to + 4 * spareWords <= 4 * room; row += 1) {
      const rowAt = at + row * rowWords;
      const distance = nearestRow(rows, rowAt, row);
      const set = differingWords(rows, rowAt, distance);
      const changes = distance === 0 ? set : set ^ progress[2 + row - distance]!;
      progress[2 + row] = set;
      let head = distance;
      let next = to + 1;
      for (let byte = 0; byte < 4; byte += 1) {
        if (((changes >>> (8 * byte)) & 255) === 0) continue;
        head |= 16 << byte;
        code.setUint8(next, set >>> (8 * byte));
        next += 1;
      }
      code.setUint8(to, head);
      to = writeWords(code, next, rows, rowAt, distance, set);
    }
    progress[0] = row;
    progress[1] = to;
    const words = Math.ceil((to + endBytes) / 4);
    for (; to < 4 * words; to += 1) code.setUint8(to, 0);
    return words;
  },

  readByteDifferences(source, from, room, rows, at, count) {
    assertGroup(source, from, room, rows, at, count);
    const code = new DataView(source.buffer, source.byteOffset + 4 * from, 4 * room);
    const last = 4 * room - endBytes;
    let next = 0;
    for (let row = 0, rowAt = at; row < count; row += 1, rowAt += rowWords) {
      if (next >= last) return false;
      const head = code.getUint8(next);
      const distance = head & 15;
      if (distance > row) return false;
      let set = distance === 0 ? 0 : sets[row - distance]!;
      next += 1;
      for (let present = head >>> 4; present !== 0; present &= present - 1, next += 1) {
        const shift = 8 * lowestBit(present);
        set = (set & ~(255 << shift)) | (code.getUint8(next) << shift);
      }
      sets[row] = set;
      if (distance === 0) rows.fill(0, rowAt, rowAt + rowWords);
      else copyWords(rows, rowAt, rows, rowAt - distance * rowWords, rowWords);
      next = readWords(code, next, last, rows, rowAt, set);
      if (next < 0 || next > last) return false;
    }
    return true;
  },
};
