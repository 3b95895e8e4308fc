/**
 * Stores entries in *groups* of 32, as differences from the group's lowest words. The encoding is part of the format:
 *
 *     widths: a byte per word of an entry, in 1 or 2 words    bases: an entry's words    columns, highest word first
 *
 * A word's *base* is its lowest value in the group, and its *width* is the bits that the largest difference from the base
 * needs. Its *column* has the 32 differences, from the lowest bit of its first word on, so it takes as many words as the
 * width has bits. A short group is filled up with its last entry.
 *
 * Every group is a restart point, and any entry of it can be read or compared without decoding the others.
 */
import { assertDisjoint, assertEntryWords, assertRange } from "./ranges.ts";

export const groupEntries = 32;

function widthWords(entryWords: number): number {
  return (entryWords + 3) >>> 2;
}

function widthOf(code: Uint32Array, at: number, word: number): number {
  return (code[at + (word >>> 2)]! >>> (8 * (word & 3))) & 0xff;
}

/** The words that the group at code[at] takes. */
export function groupWords(code: Uint32Array, at: number, entryWords: number): number {
  let words = widthWords(entryWords) + entryWords;
  for (let word = 0; word < entryWords; word += 1) words += widthOf(code, at, word);
  return words;
}

function differenceAt(code: Uint32Array, column: number, width: number, place: number): number {
  if (width === 0) return 0;
  const at = column + ((place * width) >>> 5);
  const shift = (place * width) & 31;
  const high = shift + width > 32 ? code[at + 1]! << (32 - shift) : 0;
  return ((code[at]! >>> shift) | high) & (-1 >>> (32 - width));
}

/** Copies entry `place` of the group at code[at] to target[targetAt]. */
export function readEntry(
  code: Uint32Array,
  at: number,
  entryWords: number,
  place: number,
  target: Uint32Array,
  targetAt: number,
): void {
  const bases = at + widthWords(entryWords);
  for (let word = entryWords - 1, column = bases + entryWords; word >= 0; word -= 1) {
    const width = widthOf(code, at, word);
    target[targetAt + word] = (code[bases + word]! | 0) + differenceAt(code, column, width, place);
    column += width;
  }
}

/** Compares entry `place` of the group at code[at] with the one at other[otherAt], down to word `lowest`: −1, 0 or 1. */
export function compareEntry(
  code: Uint32Array,
  at: number,
  entryWords: number,
  place: number,
  other: Uint32Array,
  otherAt: number,
  lowest: number,
): number {
  const bases = at + widthWords(entryWords);
  for (let word = entryWords - 1, column = bases + entryWords; word >= lowest; word -= 1) {
    const width = widthOf(code, at, word);
    const own = ((code[bases + word]! | 0) + differenceAt(code, column, width, place)) >>> 0;
    const sought = other[otherAt + word]!;
    if (own !== sought) return own < sought ? -1 : 1;
    column += width;
  }
  return 0;
}

function assertRanges(
  code: Uint32Array,
  codeAt: number,
  room: number,
  entries: Uint32Array,
  at: number,
  count: number,
  entryWords: number,
): void {
  assertEntryWords(entryWords);
  assertRange(code, codeAt, room, 1);
  assertRange(entries, at, count, entryWords);
  assertDisjoint(code, codeAt, room, entries, at, count * entryWords);
}

export function packEntriesPortable(
  code: Uint32Array,
  codeAt: number,
  room: number,
  entries: Uint32Array,
  at: number,
  count: number,
  entryWords: number,
): number {
  assertRanges(code, codeAt, room, entries, at, count, entryWords);
  const end = codeAt + room;
  let to = codeAt;
  for (let first = 0; first < count; first += groupEntries) {
    const widths = to;
    const bases = widths + widthWords(entryWords);
    to = bases + entryWords;
    if (to > end) return -1;
    code[widths] = 0;
    code[bases - 1] = 0;
    const lastAt = (Math.min(groupEntries, count - first) - 1) * entryWords;
    for (let word = entryWords - 1; word >= 0; word -= 1) {
      const from = at + first * entryWords + word;
      let base = entries[from]!;
      let highest = base;
      for (let next = from + entryWords; next <= from + lastAt; next += entryWords) {
        base = Math.min(base, entries[next]!);
        highest = Math.max(highest, entries[next]!);
      }
      const width = 32 - Math.clz32(highest - base);
      if (to + width > end) return -1;
      code[widths + (word >>> 2)]! |= width << (8 * (word & 3));
      code[bases + word] = base;
      for (let place = 0, bits = 0, used = 0; width > 0 && place < groupEntries; place += 1) {
        const difference = (entries[from + Math.min(place * entryWords, lastAt)]! - base) | 0;
        bits |= difference << used;
        used += width;
        if (used < 32) continue;
        code[to] = bits;
        to += 1;
        used -= 32;
        bits = used === 0 ? 0 : difference >>> (width - used);
      }
    }
  }
  return to - codeAt;
}

export function unpackEntriesPortable(
  code: Uint32Array,
  codeAt: number,
  room: number,
  entries: Uint32Array,
  at: number,
  count: number,
  entryWords: number,
): boolean {
  assertRanges(code, codeAt, room, entries, at, count, entryWords);
  const end = codeAt + room;
  let column = codeAt;
  for (let first = 0; first < count; first += groupEntries) {
    const widths = column;
    const bases = widths + widthWords(entryWords);
    column = bases + entryWords;
    if (column > end) return false;
    const size = Math.min(groupEntries, count - first);
    for (let word = entryWords - 1; word >= 0; word -= 1) {
      const width = widthOf(code, widths, word);
      if (width > 32 || column + width > end) return false;
      const base = code[bases + word]! | 0;
      const to = at + first * entryWords + word;
      for (let place = 0; place < size; place += 1)
        entries[to + place * entryWords] = base + differenceAt(code, column, width, place);
      column += width;
    }
  }
  return true;
}
