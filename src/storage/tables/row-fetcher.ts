/**
 * Copies rows of append tables from memory, cache or disk into the caller's memory. Rows are grouped by block first, so
 * each block is read once whatever their order. A read covers only the parts from the first wanted row to the last.
 * Many reads are in flight at once. One fetch runs at a time, and it allocates nothing per row.
 *
 * There are two caches. One holds parts, because a caller that wants a row may want its neighbours next. The other
 * holds single rows, because an old row that is wanted again is usually the only one wanted in its part: 128 bytes then
 * do the work of 8 KiB.
 */

import { assert } from "../../core/assert.ts";
import { bitCount } from "../../core/bits.ts";
import { copyMany, copyWords } from "../../core/copy-words.ts";
import { groupRows } from "../../native/kernels/row-differences.ts";
import { unpackRow } from "../../native/kernels/row-kernels.ts";
import { blockHeaderWords, isDifferences, partWords } from "../format.ts";
import type { BlockCache } from "../grid/block-cache.ts";
import { BlockGroups } from "../grid/block-groups.ts";
import {
  type PartReader,
  type PartRequest,
  type PartSource,
  partKey,
} from "../grid/part-reader.ts";
import type { AppendTable } from "./append-table.ts";
import { readGroup, slotAt, slotWords, slotWordsMax } from "./sheet-differences.ts";

/** Rows of this length are cached one by one: transfers and balances. */
export const cachedRowWords = 32;
/** A scan of more consecutive rows than this bypasses the row cache, so that it does not evict single rows. */
const scanRows = 256;
/** A record has several cells, and an entry several lines, so a group is decoded this far beyond a wanted row. */
const rowsAhead = 4;
/** More than there are table ids. */
const tablesMax = 16;

/** The key of a row in the row cache. */
function rowKey(table: AppendTable, row: number): number {
  return row * tablesMax + table.id;
}

/** How many of the wanted rows, from number `index` on, follow each other in one sheet. */
function runInSheet(
  table: AppendTable,
  rows: ArrayLike<number>,
  index: number,
  count: number,
): number {
  const row = rows[index]!;
  const inSheet = table.rowsPerSheet - ((row - table.firstRow) % table.rowsPerSheet);
  const runMax = Math.min(inSheet, count - index, table.count - row);
  let run = 1;
  while (run < runMax && rows[index + run] === row + run) run += 1;
  return run;
}

export class RowFetcher implements PartSource {
  /** Blocks to be read, by their first sheets, with the rows that wait for them as indexes into the fetch's rows. */
  private readonly groups = new BlockGroups(1024);
  private groupNext = 0;
  /** The rows of this fetch are cached one by one. */
  private single = false;

  private table: AppendTable | null = null;
  private rows: ArrayLike<number> | null = null;
  private target: Uint32Array | null = null;
  private onDone: (() => void) | null = null;
  private readonly onRead: () => void;
  /** The part that was looked for last, and its slot or −1: neighbouring rows often lie in one. */
  private lastKey = -1;
  private lastSlot = -1;
  /** The group of differences that was decoded last, by the key of its first row, and how many of its rows. */
  private groupKey = -1;
  private groupDecoded = 0;
  private readonly group = new Uint32Array(groupRows * cachedRowWords);
  /** A slot that lies in two parts is joined here. */
  private readonly slot = new Uint32Array(slotWordsMax);
  /** Sink for reads that only warm the processor's cache. */
  warmed = 0;

  constructor(
    /** Of parts. */
    private readonly cache: BlockCache,
    private readonly reader: PartReader,
    private readonly rowCache: BlockCache,
  ) {
    this.onRead = () => this.finish();
  }

  /** @param onDone - If null, copies only rows that are in memory and reads nothing. */
  fetch(
    table: AppendTable,
    rows: ArrayLike<number>,
    count: number,
    target: Uint32Array,
    onDone: (() => void) | null,
  ): boolean {
    assert(this.table === null, "one fetch at a time");
    assert(rows.length >= count, "as many rows as said");
    assert(target.length >= count * table.rowWords, "the rows fit the target");
    this.groups.begin(count);
    this.groupNext = 0;
    const { rowWords } = table;
    this.lastKey = -1;
    const isScan = count > scanRows && rows[count - 1]! - rows[0]! === count - 1;
    this.single = rowWords === cachedRowWords && !isScan;
    if (this.single) this.warm(table, rows, count);
    for (let index = 0; index < count; index += 1) {
      const row = rows[index]!;
      assert(row < table.count, "the row exists");
      const inMemory = table.locate(row);
      if (inMemory >= 0) {
        const run = isScan ? runInSheet(table, rows, index, count) : 1;
        copyMany(target, index * rowWords, table.foundWords, inMemory, run * rowWords);
        index += run - 1;
        continue;
      }
      if (this.single && this.copyCachedRow(table, row, target, index * rowWords)) continue;
      const first = table.refs.firstOf(Math.floor((row - table.firstRow) / table.rowsPerSheet));
      if (this.copyFromParts(table, first, row, target, index * rowWords)) continue;
      this.groups.add(first, index);
    }
    if (this.groups.length === 0) return true;
    if (onDone === null) return false;
    this.table = table;
    this.rows = rows;
    this.target = target;
    this.onDone = onDone;
    this.reader.run(this, this.onRead);
    return false;
  }

  /** Caches the rows from `first` on, which the current op has appended and will not undo. */
  keepNewest(table: AppendTable, first: number): void {
    assert(table.rowWords === cachedRowWords, "the cache has rows of one size");
    assert(first >= table.opFirstRow, "the rows are in memory");
    for (let row = first; row < table.count; row += 1)
      this.rowCache.add(rowKey(table, row), table.foundWords, table.locate(row));
  }

  /** Reads both cache lines of each row that is in memory. Unlike a copy, this loop lets many cache misses overlap. */
  private warm(table: AppendTable, rows: ArrayLike<number>, count: number): void {
    const words = table.foundWords;
    let read = 0;
    for (let index = 0; index < count; index += 1) {
      const at = table.locate(rows[index]!);
      if (at >= 0) read ^= words[at]! ^ words[at + cachedRowWords - 1]!;
    }
    this.warmed = read;
  }

  private copyCachedRow(
    table: AppendTable,
    row: number,
    target: Uint32Array,
    targetAt: number,
  ): boolean {
    const slot = this.rowCache.find(rowKey(table, row));
    if (slot < 0) return false;
    const { words } = this.rowCache.piece(slot);
    copyWords(target, targetAt, words, this.rowCache.wordAt(slot), cachedRowWords);
    return true;
  }

  /** Copies a row of the block that begins with sheet `first`, if the cache has its parts. */
  private copyFromParts(
    table: AppendTable,
    first: number,
    row: number,
    target: Uint32Array,
    targetAt: number,
  ): boolean {
    const omitted = table.refs.omittedFrom(first);
    const index = row - table.firstRow - first * table.rowsPerSheet;
    if (isDifferences(omitted)) {
      if (this.copyDecoded(table, row, target, targetAt)) return true;
      const count = table.refs.sheetsFrom(first) * table.rowsPerSheet;
      const from = slotAt(index, count);
      const address = table.refs.address(first);
      const part = Math.floor(from / partWords);
      if (from + slotWords(count) <= (part + 1) * partWords) {
        const slot = this.findPart(partKey(address, part));
        if (slot < 0) return false;
        const blockAt = this.cache.wordAt(slot) - part * partWords;
        this.decode(table, omitted, row, this.cache.piece(slot).words, blockAt, index, count);
      } else {
        if (!this.copyCached(address, from, this.slot, 0, slotWords(count))) return false;
        this.decode(table, omitted, row, this.slot, -from, index, count);
      }
      return this.copyDecoded(table, row, target, targetAt);
    }
    const width = table.rowWords - bitCount(omitted);
    const at = blockHeaderWords + index * width;
    if (!this.copyCached(table.refs.address(first), at, target, targetAt, width)) return false;
    if (omitted !== 0) unpackRow(target, targetAt, ~omitted);
    return true;
  }

  /**
   * The row is number `index` of the `count` in the block that would begin at words[blockAt]. Most groups are wanted for
   * one row, so the rest is decoded only when a second one asks for it.
   */
  private decode(
    table: AppendTable,
    form: number,
    row: number,
    words: Uint32Array,
    blockAt: number,
    index: number,
    count: number,
  ): void {
    const inGroup = index % groupRows;
    const key = rowKey(table, row - inGroup);
    const decoded =
      key === this.groupKey ? groupRows : Math.min(groupRows, inGroup + 1 + rowsAhead);
    const last = index - inGroup + decoded - 1;
    readGroup(table.kernels, form, words, blockAt, last, count, this.group, 0);
    this.groupKey = key;
    this.groupDecoded = decoded;
  }

  /** Returns false if the row is not among those that were decoded last. */
  private copyDecoded(
    table: AppendTable,
    row: number,
    target: Uint32Array,
    targetAt: number,
  ): boolean {
    const index = (row - table.firstRow) % groupRows;
    if (rowKey(table, row - index) !== this.groupKey || index >= this.groupDecoded) return false;
    copyWords(target, targetAt, this.group, index * cachedRowWords, cachedRowWords);
    return true;
  }

  /** Copies the words from `at` on of the block at `address`, if the cache has them. */
  private copyCached(
    address: number,
    at: number,
    target: Uint32Array,
    targetAt: number,
    words: number,
  ): boolean {
    const part = Math.floor(at / partWords);
    const partAt = at - part * partWords;
    const slot = this.findPart(partKey(address, part));
    if (slot < 0) return false;
    const here = Math.min(words, partWords - partAt);
    const from = this.cache.wordAt(slot) + partAt;
    copyMany(target, targetAt, this.cache.piece(slot).words, from, here);
    // Packed rows, and those of some tables, reach into the next part.
    if (here === words) return true;
    return this.copyCached(address, at + here, target, targetAt + here, words - here);
  }

  private findPart(key: number): number {
    if (key !== this.lastKey) {
      this.lastKey = key;
      this.lastSlot = this.cache.find(key);
    }
    return this.lastSlot;
  }

  next(request: PartRequest): boolean {
    const table = this.table;
    assert(table !== null, "a fetch is running");
    if (this.groupNext === this.groups.length) return false;
    const sheet = this.groups.block[this.groupNext]!;
    table.refs.request(sheet, table, request);
    request.tag = this.groupNext;
    const { rows, groups } = this;
    assert(rows !== null, "a fetch is running");
    let first = request.count;
    let last = 0;
    for (let index = groups.head[this.groupNext]!; index >= 0; index = groups.next[index]!) {
      const row = rows[index]! - table.firstRow - request.first;
      if (row < first) first = row;
      if (row > last) last = row;
    }
    const omitted = table.refs.omittedFrom(sheet);
    if (isDifferences(omitted)) {
      request.wordFirst = slotAt(first, request.count);
      request.wordEnd = slotAt(last + groupRows, request.count);
    } else {
      const width = table.rowWords - bitCount(omitted);
      request.wordFirst = blockHeaderWords + first * width;
      request.wordEnd = blockHeaderWords + (last + 1) * width;
    }
    this.groupNext += 1;
    return true;
  }

  received(request: PartRequest, words: Uint32Array, at: number): void {
    const { table, rows, target, groups } = this;
    assert(table !== null && rows !== null && target !== null, "a fetch is running");
    const omitted = table.refs.omittedFrom(groups.block[request.tag]!);
    const width = table.rowWords - bitCount(omitted);
    for (let index = groups.head[request.tag]!; index >= 0; index = groups.next[index]!) {
      const row = rows[index]!;
      const inBlock = row - table.firstRow - request.first;
      const to = index * table.rowWords;
      if (!isDifferences(omitted)) {
        copyWords(target, to, words, at + blockHeaderWords + inBlock * width, width);
        if (omitted !== 0) unpackRow(target, to, ~omitted);
      } else if (!this.copyDecoded(table, row, target, to)) {
        this.decode(table, omitted, row, words, at, inBlock, request.count);
        this.copyDecoded(table, row, target, to);
      }
      if (this.single) this.rowCache.add(rowKey(table, row), target, to);
    }
  }

  private finish(): void {
    const onDone = this.onDone;
    assert(onDone !== null, "a running fetch has an owner");
    this.table = null;
    this.rows = null;
    this.target = null;
    this.onDone = null;
    onDone();
  }
}
