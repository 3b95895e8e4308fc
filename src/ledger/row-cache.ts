/**
 * Copies of the stored transfers that a request needs at commit. Prefetch collects their row numbers (`want`) and
 * fetches them from the store. The numbers are sorted, so the store reads its blocks in order and a binary search finds
 * a row.
 */
import { assert } from "../core/assert.ts";
import type { AppendTable, LedgerStore } from "./store.ts";

/** Rows per fetch: bounds the work of one call into the storage. */
const chunkRowsLog2 = 10;
const chunkRows = 1 << chunkRowsLog2;

export class RowCache {
  /** The fetched rows, and after them the spare rows. */
  readonly memory: Uint32Array;
  private readonly sparesAt: number;
  private readonly rows: Float64Array;
  private readonly chunks: Uint32Array[] = [];
  private readonly chunkRowNumbers = new Float64Array(chunkRows);
  private readonly rowWords: number;
  private count = 0;
  private fetched = 0;
  private ascending = true;
  /** The index of the fetched row that was found last. Requests often use rows in order. */
  private last = 0;
  /** The location of the row found last. */
  words: Uint32Array;
  at = 0;

  /**
   * @param capacity - Most rows that one request may want.
   * @param spares - Rows for the copies that `place` makes.
   */
  constructor(
    private readonly store: LedgerStore,
    private readonly table: AppendTable,
    capacity: number,
    spares: number,
    allocateWords: (count: number) => Uint32Array,
  ) {
    this.rows = new Float64Array(capacity);
    this.rowWords = table.rowWords;
    const chunkWords = chunkRows * this.rowWords;
    this.sparesAt = Math.ceil(capacity / chunkRows) * chunkWords;
    this.memory = allocateWords(this.sparesAt + spares * this.rowWords);
    for (let at = 0; at < this.sparesAt; at += chunkWords) {
      this.chunks.push(this.memory.subarray(at, at + chunkWords));
    }
    this.words = this.memory;
  }

  begin(): void {
    this.count = 0;
    this.fetched = 0;
    this.ascending = true;
  }

  /** Requests a row. Rows of the current op need no copy, because the table finds them. */
  want(row: number): void {
    if (row >= this.table.opFirstRow) return;
    assert(this.count < this.rows.length, "a request wants a bounded number of rows");
    if (this.count > 0) {
      const last = this.rows[this.count - 1]!;
      if (row === last) return;
      if (row < last) this.ascending = false;
    }
    this.rows[this.count] = row;
    this.count += 1;
  }

  /** Fetches the requested rows. Returns false if it must wait. Call it again after the callback. */
  fetch(onFetched: () => void): boolean {
    if (this.fetched === 0 && !this.ascending) this.sort();
    while (this.fetched < this.count) {
      const from = this.fetched;
      const rows = Math.min(chunkRows, this.count - from);
      for (let index = 0; index < rows; index += 1) {
        this.chunkRowNumbers[index] = this.rows[from + index]!;
      }
      this.fetched += rows;
      const target = this.chunks[from >>> chunkRowsLog2]!;
      if (!this.store.fetch(this.table, this.chunkRowNumbers, rows, target, onFetched)) {
        return false;
      }
    }
    return true;
  }

  /** Points `words` and `at` at a row that was requested, or that the current op appended. */
  locate(row: number): void {
    if (row >= this.table.opFirstRow) {
      this.at = this.table.find(row);
      this.words = this.table.foundWords;
      return;
    }
    this.words = this.memory;
    this.at = this.indexOf(row) * this.rowWords;
  }

  /** As `locate`, but returns a word index into `memory`. A row of the current op is copied to that spare row. */
  place(row: number, spare: number): number {
    const { table, memory, rowWords } = this;
    if (row < table.opFirstRow) return this.indexOf(row) * rowWords;
    const to = this.sparesAt + spare * rowWords;
    assert(to < memory.length, "the spare row exists");
    const at = table.find(row);
    const words = table.foundWords;
    for (let word = 0; word < rowWords; word += 1) memory[to + word] = words[at + word]!;
    return to;
  }

  private indexOf(row: number): number {
    const { rows, count } = this;
    let from = this.last + 1;
    if (from >= count || rows[from] !== row) {
      from = 0;
      for (let to = count - 1; from < to;) {
        const middle = (from + to) >>> 1;
        if (rows[middle]! < row) from = middle + 1;
        else to = middle;
      }
      assert(count > 0 && rows[from] === row, "the row was prefetched");
    }
    this.last = from;
    return from;
  }

  private sort(): void {
    this.rows.subarray(0, this.count).sort();
    let kept = 1;
    for (let index = 1; index < this.count; index += 1) {
      const row = this.rows[index]!;
      if (row === this.rows[kept - 1]) continue;
      this.rows[kept] = row;
      kept += 1;
    }
    this.count = kept;
    this.ascending = true;
  }
}
