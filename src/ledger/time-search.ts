/**
 * Searches for up to a batch of timestamps at once, in tables whose rows may be on disk. Marks narrow each search to
 * 512 rows (row-times.ts). A binary search does the rest, with one fetch per step for all searches of a chunk. The 512
 * rows span one or two blocks, so only the first step reads from disk.
 */
import { assert } from "../core/assert.ts";
import { u64CompareAt } from "../core/u128.ts";
import type { RowTimes } from "./row-times.ts";
import type { LedgerStore } from "./store.ts";

/** Searches that run concurrently. */
const chunkSearches = 256;
/** Initial capacity. */
const roomMin = 16;

export class TimeSearch {
  private times: RowTimes | null = null;
  /** These grow with the searches. */
  private wanted: Uint32Array;
  /** The target row is in [low, high]. */
  private low: Float64Array;
  private high: Float64Array;
  private found: Uint8Array;
  private count = 0;
  /** The chunk's first search, and the rows fetched for its searches. */
  private chunk = 0;
  private fetched = 0;
  private readonly rows = new Float64Array(chunkSearches);
  private readonly searches = new Uint32Array(chunkSearches);
  private rowWords: Uint32Array = new Uint32Array(0);

  /**
   * @param capacity - Maximum number of times sought at once.
   * @param onFetched - Null: searches memory only. If that is not enough, the search ends with `step` returning false.
   */
  constructor(
    private readonly store: Pick<LedgerStore, "fetch">,
    private readonly capacity: number,
    private readonly onFetched: (() => void) | null,
  ) {
    const room = Math.min(capacity, roomMin);
    this.wanted = new Uint32Array(2 * room);
    this.low = new Float64Array(room);
    this.high = new Float64Array(room);
    this.found = new Uint8Array(room);
  }

  begin(times: RowTimes): void {
    this.times = times;
    this.count = 0;
    this.chunk = 0;
    this.fetched = 0;
    const needed = Math.min(chunkSearches, this.capacity) * times.table.rowWords;
    if (this.rowWords.length < needed) this.rowWords = new Uint32Array(needed);
  }

  /** Adds a time to look for, at words[at]. Returns the number of its search. */
  add(words: Uint32Array, at: number): number {
    const { times, count } = this;
    assert(times !== null, "begun");
    assert(count < this.capacity, "a bounded number of searches");
    if (count === this.found.length) this.grow();
    this.count = count + 1;
    this.wanted[2 * count] = words[at]!;
    this.wanted[2 * count + 1] = words[at + 1]!;
    const mark = times.markAtOrAbove(words, at);
    const exact = times.isMark(mark, words, at);
    this.found[count] = exact ? 1 : 0;
    const high = Math.min(times.rowOfMark(mark), times.count);
    this.high[count] = high;
    this.low[count] = exact || mark === 0 ? high : times.rowOfMark(mark - 1) + 1;
    return count;
  }

  private grow(): void {
    const { wanted, low, high, found } = this;
    const room = Math.min(this.capacity, 8 * found.length);
    this.wanted = new Uint32Array(2 * room);
    this.low = new Float64Array(room);
    this.high = new Float64Array(room);
    this.found = new Uint8Array(room);
    this.wanted.set(wanted);
    this.low.set(low);
    this.high.set(high);
    this.found.set(found);
  }

  /** Returns false if it must wait for a fetch. Call it again after the callback. */
  step(): boolean {
    const { times } = this;
    assert(times !== null, "begun");
    for (;;) {
      if (this.fetched > 0) this.narrow(times);
      if (!this.choose()) {
        if (this.chunk + chunkSearches >= this.count) return true;
        this.chunk += chunkSearches;
        continue;
      }
      const { rows, fetched, rowWords, onFetched } = this;
      if (!this.store.fetch(times.table, rows, fetched, rowWords, onFetched)) return false;
    }
  }

  /** The first row at or above the time; the end of the table if there is none. */
  firstAtOrAbove(search: number): number {
    assert(this.low[search] === this.high[search], "the search has ended");
    return this.low[search]!;
  }

  /** The last row at or below the time; the number before the first row if there is none. */
  lastAtOrBelow(search: number): number {
    const row = this.firstAtOrAbove(search);
    return this.found[search] === 1 ? row : row - 1;
  }

  /** True when a row has exactly that time. */
  isTime(search: number): boolean {
    assert(this.low[search] === this.high[search], "the search has ended");
    return this.found[search] === 1;
  }

  /** Chooses the middle row of each unfinished search in the chunk. Returns false if there are none. */
  private choose(): boolean {
    const end = Math.min(this.chunk + chunkSearches, this.count);
    let count = 0;
    for (let search = this.chunk; search < end; search += 1) {
      const low = this.low[search]!;
      const high = this.high[search]!;
      if (low === high) continue;
      this.rows[count] = low + ((high - low) >>> 1);
      this.searches[count] = search;
      count += 1;
    }
    this.fetched = count;
    return count > 0;
  }

  private narrow(times: RowTimes): void {
    const rowWords = times.table.rowWords;
    for (let index = 0; index < this.fetched; index += 1) {
      const search = this.searches[index]!;
      const row = this.rows[index]!;
      const at = index * rowWords + times.timestampWord;
      const order = u64CompareAt(this.rowWords, at, this.wanted, 2 * search);
      if (order < 0) {
        this.low[search] = row + 1;
      } else {
        this.high[search] = row;
        if (order === 0) {
          this.low[search] = row;
          this.found[search] = 1;
        }
      }
    }
    this.fetched = 0;
  }
}
