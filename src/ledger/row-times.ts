/**
 * The timestamps of an on-disk table whose rows ascend in time. Memory holds the timestamp of every 512th row, a
 * *mark*: 8 bytes per 64 KiB of rows. Marks have their own table, so startup reads them instead of the rows.
 *
 * Between two marks, a search continues in the rows themselves (time-search.ts).
 */
import { assert } from "../core/assert.ts";
import { dataFormat } from "../core/data-format.ts";
import { u64CompareAt } from "../core/u128.ts";
import { type AllocateWords, Slabs } from "./indexes/slabs.ts";
import type { AppendTable } from "./store.ts";

/** Rows from one mark to the next. Part of the format. */
export const markRows = dataFormat.markRows;

export class RowTimes {
  private readonly marks: Slabs;
  private markCount = 0;
  /** Rows below it have their timestamps recorded: all except those that the request in progress added. */
  count: number;
  private readonly last = new Uint32Array(2);

  /**
   * @param timestampWord - The offset of a row's timestamp.
   * @param markTable - Rows of two words.
   */
  constructor(
    readonly table: AppendTable,
    readonly timestampWord: number,
    private readonly markTable: AppendTable,
    allocateWords: AllocateWords,
  ) {
    assert(markTable.rowWords === 2, "a mark is a timestamp");
    this.count = table.firstRow;
    this.marks = new Slabs(2, 10, allocateWords);
  }

  /** Row number `count` has the timestamp at words[at]. Never undone. */
  append(words: Uint32Array, at: number): void {
    if (this.markCount > 0) {
      assert(u64CompareAt(words, at, this.last, 0) > 0, "timestamps ascend with rows");
    }
    this.last[0] = words[at]!;
    this.last[1] = words[at + 1]!;
    if (this.count === this.rowOfMark(this.markCount)) {
      this.markTable.append();
      const { tailWords, tailAt } = this.markTable;
      tailWords[tailAt] = words[at]!;
      tailWords[tailAt + 1] = words[at + 1]!;
      this.keepMark(words, at);
    }
    this.count += 1;
  }

  /** Whether every row is older than `time`. */
  endsBefore(time: Uint32Array): boolean {
    return this.markCount === 0 || u64CompareAt(time, 0, this.last, 0) > 0;
  }

  /** As `append`, for `count` contiguous rows of the table that start at words[first]. */
  appendRun(words: Uint32Array, first: number, count: number): void {
    const { rowWords } = this.table;
    let at = first + this.timestampWord;
    for (let left = count; left > 0;) {
      this.append(words, at);
      // The rows up to the next mark need only the check.
      const plain = Math.min(left - 1, this.rowOfMark(this.markCount) - this.count);
      for (const end = at + plain * rowWords; at < end; at += rowWords) {
        assert(u64CompareAt(words, at + rowWords, words, at) > 0, "timestamps ascend with rows");
      }
      this.last[0] = words[at]!;
      this.last[1] = words[at + 1]!;
      this.count += plain;
      left -= 1 + plain;
      at += rowWords;
    }
  }

  /** At startup: adds the next row of the marks table, at words[at]. */
  keepMark(words: Uint32Array, at: number): void {
    const mark = this.markCount;
    this.marks.reserve(mark);
    const slab = this.marks.slabs[mark >>> this.marks.shift]!;
    const slabAt = (mark & this.marks.mask) * 2;
    slab[slabAt] = words[at]!;
    slab[slabAt + 1] = words[at + 1]!;
    this.markCount = mark + 1;
  }

  /** At startup, after all marks. @param time - The timestamp of the table's last row; zero without rows. */
  restored(time: Uint32Array): void {
    this.count = this.table.count;
    const rows = this.count - this.table.firstRow;
    assert(this.markCount === Math.ceil(rows / markRows), "every 512th row has a mark");
    this.last.set(time);
  }

  clear(): void {
    this.marks.clear();
    this.markCount = 0;
    this.count = this.table.firstRow;
    this.last.fill(0);
  }

  rowOfMark(mark: number): number {
    return this.table.firstRow + mark * markRows;
  }

  /** First mark whose timestamp is at or above the one at words[at]; the number of marks if none is. */
  markAtOrAbove(words: Uint32Array, at: number): number {
    let low = 0;
    let high = this.markCount;
    while (low < high) {
      const middle = low + ((high - low) >>> 1);
      if (this.compareMark(middle, words, at) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** True if the time equals the mark's timestamp. */
  isMark(mark: number, words: Uint32Array, at: number): boolean {
    return mark < this.markCount && this.compareMark(mark, words, at) === 0;
  }

  private compareMark(mark: number, words: Uint32Array, at: number): number {
    const slab = this.marks.slabs[mark >>> this.marks.shift]!;
    return u64CompareAt(slab, (mark & this.marks.mask) * 2, words, at);
  }
}
