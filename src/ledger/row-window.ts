/**
 * Consecutive rows of an append table, for a query that walks it in small chunks. Fetching ahead of the chunk waits for
 * the disk less often, and lets the storage recognize a scan, which bypasses its row cache.
 */
import { assert } from "../core/assert.ts";
import type { AppendTable, QueryStore } from "./store.ts";

export class RowWindow {
  readonly words: Uint32Array;
  /** Where the row given to `cover` is in `words`. */
  at = 0;
  private readonly rows: Float64Array;
  private first = 0;
  private end = 0;

  /** @param onFetched - As for `QueryStore.fetch`. */
  constructor(
    private readonly store: QueryStore,
    private readonly table: AppendTable,
    capacity: number,
    private readonly onFetched: (() => void) | null,
  ) {
    this.rows = new Float64Array(capacity);
    this.words = new Uint32Array(capacity * table.rowWords);
  }

  /** Call it before each query: the last fetch may have failed. */
  clear(): void {
    this.first = 0;
    this.end = 0;
  }

  /**
   * Makes `count` rows from `row` on available. Returns false if they arrive only with the callback.
   * @param countMax - The query may need this many, and they exist.
   */
  cover(row: number, count: number, countMax: number): boolean {
    const { rows, table } = this;
    assert(count <= rows.length, "a chunk fits the window");
    if (count === 0) return true;
    if (row >= this.first && row + count <= this.end) {
      this.at = (row - this.first) * table.rowWords;
      return true;
    }
    const fetched = Math.max(count, Math.min(countMax, rows.length));
    for (let index = 0; index < fetched; index += 1) rows[index] = row + index;
    this.first = row;
    this.end = row + fetched;
    this.at = 0;
    return this.store.fetch(table, rows, fetched, this.words, this.onFetched);
  }
}
