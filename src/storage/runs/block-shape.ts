/**
 * Says where the entries of a run's block lie in their block of the grid, and reads them from there. This is part of the
 * format.
 *
 * A *plain* block has a block of the grid to itself, with its entries one after the other. At a level that `packsRuns`,
 * consecutive blocks of a run may share one, as its *sheets*. Fences, filters and merges still count the run's own blocks.
 * Sheets have the same reference, and only that tells a reader of them. So a block that shares with no other is plain.
 *
 * The sheets' entries are stored in groups (native/kernels/sorted-runs/entry-groups.ts), and no group spans two sheets.
 * Of all n groups, part p of the grid's block has those from ⌈p · n / 8⌉ on:
 *
 *     per group, 16 bits: its word in the grid's block    the groups    zeros
 *
 * So division gives the part of an entry, and that part is enough to read it. Where a method gets words[blockAt …), it
 * touches only the parts of the entries that it was asked about.
 *
 * A group stores differences from its lowest value. Differences from the entry before took the same room on real
 * blocks, but would not let a search read any entry directly. A block has a fixed number of entries, because filters,
 * merges and their pace count on that.
 */
import { assert } from "../../core/assert.ts";
import { u128Compare } from "../../core/u128.ts";
import {
  compareEntry,
  groupEntries,
  readEntry,
} from "../../native/kernels/sorted-runs/entry-groups.ts";
import { entryKeyAt, type RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { blockHeaderWords, partsPerBlock, partWords } from "../format.ts";
import type { PartRequest } from "../grid/part-reader.ts";
import type { Run } from "./run.ts";

/** The groups that so many entries make. */
export function groupsOf(entries: number): number {
  return Math.ceil(entries / groupEntries);
}

/** Of `groups` in a block of the grid, the first one in `part`. */
export function firstGroupIn(part: number, groups: number): number {
  return ((part * groups + partsPerBlock - 1) / partsPerBlock) | 0;
}

/** The word of the grid's block at which a part's own content begins. */
export function contentAt(part: number): number {
  return part === 0 ? blockHeaderWords : part * partWords;
}

export class BlockShape {
  isPacked = false;
  /** The block's entries. */
  count = 0;
  private run: Run | null = null;
  private entryWords = 0;
  /** The blocks of the run that share the grid's block are those from `first` up to `end`. */
  private first = 0;
  private end = 0;
  /** The groups of the sheets before this one, and of all sheets. */
  private groupsBefore = 0;
  private groups = 0;

  /** The other methods describe this block from now on. */
  locate(run: Run, block: number): this {
    const sheetGroups = groupsOf(run.blockEntries);
    if (run !== this.run || block < this.first || block >= this.end) {
      this.run = run;
      this.entryWords = run.entryWords;
      this.first = run.firstSheet(block);
      this.end = run.sheetsEnd(block);
      this.isPacked = this.end - this.first > 1;
      const lastGroups = groupsOf(run.entriesIn(this.end - 1));
      this.groups = (this.end - 1 - this.first) * sheetGroups + lastGroups;
    }
    this.count = run.entriesIn(block);
    this.groupsBefore = (block - this.first) * sheetGroups;
    return this;
  }

  /** The part in which an entry begins. */
  partOf(entry: number): number {
    if (this.isPacked) return this.partOfGroup((entry / groupEntries) | 0);
    return (this.plainAt(entry) / partWords) | 0;
  }

  /** The part after the one in which an entry ends. */
  partAfter(entry: number): number {
    if (this.isPacked) return this.partOf(entry) + 1;
    return Math.ceil(this.plainAt(entry + 1) / partWords);
  }

  /** The first entry that begins in `part` or later. */
  firstFrom(part: number): number {
    return Math.ceil(this.entriesBefore(part));
  }

  /** The number of entries that end before `part`. */
  endBefore(part: number): number {
    return Math.floor(this.entriesBefore(part));
  }

  /** A plain entry of six words may span two parts, and then counts as a fraction. */
  private entriesBefore(part: number): number {
    const entries = this.isPacked
      ? (firstGroupIn(part, this.groups) - this.groupsBefore) * groupEntries
      : (part * partWords - blockHeaderWords) / this.entryWords;
    return Math.max(0, Math.min(this.count, entries));
  }

  /** Limits the request to the parts that have the entries `first` to `last`. */
  request(request: PartRequest, first: number, last: number): void {
    request.wordFirst = this.partOf(first) * partWords;
    request.wordEnd = this.partAfter(last) * partWords;
  }

  /** The word of a plain block at which an entry begins. */
  plainAt(entry: number): number {
    return blockHeaderWords + entry * this.entryWords;
  }

  private partOfGroup(group: number): number {
    return (((this.groupsBefore + group) * partsPerBlock) / this.groups) | 0;
  }

  private groupAt(words: Uint32Array, blockAt: number, group: number): number {
    const part = this.partOfGroup(group);
    const place = this.groupsBefore + group - firstGroupIn(part, this.groups);
    const two = words[blockAt + contentAt(part) + (place >>> 1)]!;
    return blockAt + ((two >>> (16 * (place & 1))) & 0xffff);
  }

  /**
   * Of the groups of a sheet that have the entries `first` to `last`, finds the last one that begins at or below the entry
   * at sought[soughtAt], or else the first one. Returns the place of its first entry.
   * @param lowest - Lower words of entries are not compared.
   */
  seekGroup(
    words: Uint32Array,
    blockAt: number,
    first: number,
    last: number,
    sought: Uint32Array,
    soughtAt: number,
    lowest: number,
  ): number {
    let low = (first / groupEntries) | 0;
    let high = (last / groupEntries) | 0;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      const at = this.groupAt(words, blockAt, middle);
      if (compareEntry(words, at, this.entryWords, 0, sought, soughtAt, lowest) <= 0) low = middle;
      else high = middle - 1;
    }
    return low * groupEntries;
  }

  /** Copies the entries from `first` up to `end` to target[at …). In a sheet, `first` must begin a group. */
  copy(
    kernels: RunKernels,
    words: Uint32Array,
    blockAt: number,
    first: number,
    end: number,
    target: Uint32Array,
    at: number,
  ): void {
    const { entryWords } = this;
    if (!this.isPacked) {
      target.set(words.subarray(blockAt + this.plainAt(first), blockAt + this.plainAt(end)), at);
      return;
    }
    for (let entry = first; entry < end;) {
      const next = this.partAfter(entry);
      const count = Math.min(end, this.firstFrom(next)) - entry;
      const from = this.groupAt(words, blockAt, entry / groupEntries);
      const room = blockAt + next * partWords - from;
      const to = at + (entry - first) * entryWords;
      const isSound = kernels.unpackEntries(words, from, room, target, to, count, entryWords);
      assert(isSound, "a block with a sound checksum has the groups that were written");
      entry += count;
    }
  }

  /**
   * In the group with the entries from `first` up to `end`, finds the last one at or below `sought`, or else the first.
   * Copies it and the one after it, if the group has that, to `target`. Returns its place.
   */
  copyNearest(
    words: Uint32Array,
    blockAt: number,
    first: number,
    end: number,
    sought: Uint32Array,
    target: Uint32Array,
  ): number {
    const { entryWords } = this;
    const at = this.groupAt(words, blockAt, first / groupEntries);
    let low = 0;
    for (let high = end - first - 1; low < high;) {
      const middle = (low + high + 1) >>> 1;
      if (compareEntry(words, at, entryWords, middle, sought, 0, 0) <= 0) low = middle;
      else high = middle - 1;
    }
    readEntry(words, at, entryWords, low, target, 0);
    if (first + low + 1 < end) readEntry(words, at, entryWords, low + 1, target, entryWords);
    return first + low;
  }

  /** Compares the key of an entry of six words with the id at ids[idAt]. The result is negative, zero or positive. */
  compareId(
    words: Uint32Array,
    blockAt: number,
    entry: number,
    ids: Uint32Array,
    idAt: number,
  ): number {
    if (!this.isPacked)
      return u128Compare(words, blockAt + this.plainAt(entry) + entryKeyAt, ids, idAt);
    const at = this.groupAt(words, blockAt, (entry / groupEntries) | 0);
    const place = entry % groupEntries;
    return compareEntry(words, at, this.entryWords, place, ids, idAt - entryKeyAt, entryKeyAt);
  }

  /**
   * Looks for the id at ids[idAt] among the entries from `first` up to `end`, which lie in whole parts. If it is there,
   * `found` gets at least the two words of its row.
   */
  findId(
    words: Uint32Array,
    blockAt: number,
    first: number,
    end: number,
    ids: Uint32Array,
    idAt: number,
    found: Uint32Array,
  ): boolean {
    if (!this.isPacked) return this.findPlainId(words, blockAt, first, end, ids, idAt, found);
    const { entryWords } = this;
    const entryAt = idAt - entryKeyAt;
    const begin = this.seekGroup(words, blockAt, first, end - 1, ids, entryAt, entryKeyAt);
    const at = this.groupAt(words, blockAt, begin / groupEntries);
    for (let low = 0, high = Math.min(groupEntries, end - begin); low < high;) {
      const middle = (low + high) >>> 1;
      const order = compareEntry(words, at, entryWords, middle, ids, entryAt, entryKeyAt);
      if (order === 0) {
        readEntry(words, at, entryWords, middle, found, 0);
        return true;
      }
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return false;
  }

  private findPlainId(
    words: Uint32Array,
    blockAt: number,
    first: number,
    end: number,
    ids: Uint32Array,
    idAt: number,
    found: Uint32Array,
  ): boolean {
    for (let low = first, high = end; low < high;) {
      const middle = (low + high) >>> 1;
      const at = blockAt + this.plainAt(middle);
      const order = u128Compare(words, at + entryKeyAt, ids, idAt);
      if (order === 0) {
        found[0] = words[at]!;
        found[1] = words[at + 1]!;
        return true;
      }
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return false;
  }
}
