/**
 * Decides which pages of the mutable tables are in memory. Pages that changed since their last write stay. Pages that a
 * request asked for stay until the next request begins. Other pages stay as far as the limit allows (CLOCK). So memory
 * exceeds the limit by what one request touches plus what changed since the last checkpoint, and no request ever waits
 * for room.
 *
 * Pages are evicted when a request begins, or when it needs none of the pages that it loaded. Their memory returns to
 * the system. None of this affects an address or a byte that is written, so limits may differ per replica.
 */
import { assert } from "../../core/assert.ts";
import type { StorageCounters } from "../../core/counters.ts";
import { pageSize } from "../../core/limits.ts";
import { pageWords } from "../format.ts";
import type { SparseMemory } from "../options.ts";
import type { PagedTable } from "./paged-table.ts";

/** An entry of a list names a page and its table: page · 2^tableBits + table. */
const tableBits = 1;

export class PageCache {
  /** Pages in memory. */
  resident = 0;
  private readonly limitPages: number;
  /** Pages that slabs have room for. */
  private slabPages = 0;
  private tables: readonly PagedTable[] = [];
  /** Pages that may be evicted, and some that have changed since they were listed; the CLOCK hand. */
  private clock: Uint32Array = new Uint32Array(1024);
  private clockLength = 0;
  private hand = 0;
  /** Pages that the request asks for. */
  wanted: Uint32Array = new Uint32Array(1024);
  wantedCount = 0;

  /**
   * @param memory - Null: every page stays in memory.
   * @param isOnDisk - The block at this address was written.
   */
  constructor(
    limitBytes: number,
    private readonly memory: SparseMemory | null,
    private readonly allocateWords: (count: number) => Uint32Array,
    private readonly isOnDisk: (address: number) => boolean,
    readonly counters: StorageCounters,
  ) {
    this.limitPages = memory === null ? Number.POSITIVE_INFINITY : limitBytes / pageSize;
  }

  /** Once, by the engine. @param tables - By their ids. */
  serve(tables: readonly PagedTable[]): void {
    assert(tables.length <= 1 << tableBits, "an entry names one of the tables");
    this.tables = tables;
  }

  /** Memory of a table, arbitrary content. */
  allocate(words: number): Uint32Array {
    this.slabPages += words / pageWords;
    // Slabs beyond the limit are committed and released page by page.
    if (this.memory !== null && this.slabPages > this.limitPages) {
      return this.memory.allocateWords(words);
    }
    return this.allocateWords(words);
  }

  /** True when one more page is too many. */
  get full(): boolean {
    return this.resident + 1 > this.limitPages;
  }

  /** A page has become clean. */
  list(table: number, page: number): void {
    if (this.memory === null) return;
    if (this.clockLength === this.clock.length) this.clock = doubled(this.clock);
    this.clock[this.clockLength] = entryOf(table, page);
    this.clockLength += 1;
  }

  want(table: number, page: number): void {
    if (this.wantedCount === this.wanted.length) this.wanted = doubled(this.wanted);
    this.wanted[this.wantedCount] = entryOf(table, page);
    this.wantedCount += 1;
  }

  tableOf(entry: number): PagedTable {
    return this.tables[entry & ((1 << tableBits) - 1)]!;
  }

  pageOf(entry: number): number {
    return entry >>> tableBits;
  }

  /**
   * Evicts pages until the rest fits the limit. Call it when no request needs the loaded pages. It examines a few times
   * as many pages as the excess, and none more than twice. Changed pages are not in the list and cannot be evicted.
   */
  trim(): void {
    assert(this.wantedCount === 0, "what is wanted is brought first");
    let excess = this.resident - this.limitPages;
    if (excess <= 0) return;
    let steps = Math.min(4 * excess + 64, 2 * this.clockLength);
    for (; excess > 0 && steps > 0; steps -= 1) {
      if (this.clockLength === 0) return;
      if (this.hand >= this.clockLength) this.hand = 0;
      const entry = this.clock[this.hand]!;
      const residentBefore = this.resident;
      if (this.tableOf(entry).leave(this.pageOf(entry), this.isOnDisk)) {
        this.clockLength -= 1;
        this.clock[this.hand] = this.clock[this.clockLength]!;
        excess -= residentBefore - this.resident;
      } else {
        this.hand += 1;
      }
    }
  }

  /** Releases the memory of an evicted page. Its content is lost. */
  discard(words: Uint32Array, at: number): void {
    assert(this.memory !== null, "pages go where memory can be given back");
    this.resident -= 1;
    this.counters.pagesEvicted += 1;
    this.memory.discard(words.subarray(at, at + pageWords));
  }
}

function entryOf(table: number, page: number): number {
  return ((page << tableBits) | table) >>> 0;
}

function doubled(list: Uint32Array): Uint32Array {
  const larger = new Uint32Array(list.length * 2);
  larger.set(list);
  return larger;
}
