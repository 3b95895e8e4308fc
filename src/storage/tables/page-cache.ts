/**
 * Decides which pages of the mutable tables are in memory. Pages that changed since their last write stay. Pages that a
 * request asked for stay until the next request begins. Other pages stay as far as their table's limit allows (CLOCK).
 * So memory exceeds the limits by what one request touches plus the changed pages (early-writes.ts), and no request ever
 * waits for room.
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

/**
 * Each table's limit, as a share of the configured one. Pending statuses take a byte per transfer, and few are read
 * again, so they must not grow to the size of the account cache.
 */
const limitShares = [1, 1 / 32, 1, 1 / 2] as const;

/** By table: the low bits of its entries. Accounts need 31 bits for a page, book accounts 30, and the others 29. */
const tags = [0b0, 0b001, 0b11, 0b101] as const;
const tagBits = [1, 3, 2, 3] as const;
const tableByTag = [0, 1, 0, 2, 0, 3, 0, 2] as const;

/** One table's part of the cache. */
class Share {
  /** Pages in memory, and pages that the table's slabs have room for. */
  resident = 0;
  slabPages = 0;
  /** Pages that may be evicted, and some that have changed since they were listed; the CLOCK hand. */
  clock: Uint32Array = new Uint32Array(1024);
  clockLength = 0;
  hand = 0;

  constructor(readonly limitPages: number) {}
}

export class PageCache {
  /** By table id. */
  private readonly shares: readonly Share[];
  private tables: readonly PagedTable[] = [];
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
    readonly isOnDisk: (address: number) => boolean,
    readonly counters: StorageCounters,
  ) {
    const limitPages = memory === null ? Number.POSITIVE_INFINITY : limitBytes / pageSize;
    this.shares = limitShares.map((share) => new Share(Math.floor(limitPages * share)));
  }

  /** Once, by the engine. @param tables - By their ids. */
  serve(tables: readonly PagedTable[]): void {
    assert(tables.length <= 4, "an entry names one of the tables");
    assert(tables.length === this.shares.length, "each table has a share");
    this.tables = tables;
  }

  /** Pages in memory. */
  get resident(): number {
    return this.shares.reduce((sum, share) => sum + share.resident, 0);
  }

  limitOf(table: number): number {
    return this.shares[table]!.limitPages;
  }

  /** At start: the table has so many pages. If they do not fit, the first ones stay on disk, so no slab is committed. */
  expect(table: number, pages: number): void {
    const share = this.shares[table]!;
    if (pages > share.limitPages) share.slabPages = Number.POSITIVE_INFINITY;
  }

  /** Memory of a table, arbitrary content. */
  allocate(table: number, words: number): Uint32Array {
    const share = this.shares[table]!;
    share.slabPages += words / pageWords;
    // Slabs beyond the limit are committed and released page by page.
    if (this.memory !== null && share.slabPages > share.limitPages) {
      return this.memory.allocateWords(words);
    }
    return this.allocateWords(words);
  }

  /** A page has come into memory. */
  entered(table: number): void {
    this.shares[table]!.resident += 1;
  }

  /** A page is no longer in memory. */
  left(table: number): void {
    this.shares[table]!.resident -= 1;
  }

  /** A page has become clean. */
  list(table: number, page: number): void {
    if (this.memory === null) return;
    const share = this.shares[table]!;
    if (share.clockLength === share.clock.length) share.clock = doubled(share.clock);
    share.clock[share.clockLength] = page;
    share.clockLength += 1;
  }

  want(table: number, page: number): void {
    if (this.wantedCount === this.wanted.length) this.wanted = doubled(this.wanted);
    this.wanted[this.wantedCount] = entryOf(table, page);
    this.wantedCount += 1;
  }

  tableOf(entry: number): PagedTable {
    return this.tables[tableByTag[entry & 7]!]!;
  }

  pageOf(entry: number): number {
    return entry >>> tagBits[tableByTag[entry & 7]!]!;
  }

  /** Evicts pages until the rest fits the limits. Call it when no request needs the loaded pages. */
  trim(): void {
    assert(this.wantedCount === 0, "what is wanted is brought first");
    for (let id = 0; id < this.shares.length; id += 1)
      this.trimShare(this.shares[id]!, this.tables[id]!);
  }

  /**
   * Examines a few times as many pages as the excess, and none more than twice. Changed pages are not in the list and
   * cannot be evicted.
   */
  private trimShare(share: Share, table: PagedTable): void {
    const { clock, limitPages } = share;
    if (share.resident <= limitPages) return;
    let steps = Math.min(4 * (share.resident - limitPages) + 64, 2 * share.clockLength);
    for (; share.resident > limitPages && steps > 0 && share.clockLength > 0; steps -= 1) {
      if (share.hand >= share.clockLength) share.hand = 0;
      if (table.leave(clock[share.hand]!)) {
        share.clockLength -= 1;
        clock[share.hand] = clock[share.clockLength]!;
      } else {
        share.hand += 1;
      }
    }
  }

  /** Releases the memory of an evicted page. Its content is lost. */
  discard(table: number, words: Uint32Array, at: number): void {
    assert(this.memory !== null, "pages go where memory can be given back");
    this.left(table);
    this.counters.pagesEvicted += 1;
    this.memory.discard(words.subarray(at, at + pageWords));
  }
}

/** Names a page and its table in one word. */
function entryOf(table: number, page: number): number {
  return page * (1 << tagBits[table]!) + tags[table]!;
}

function doubled(list: Uint32Array): Uint32Array {
  const larger = new Uint32Array(list.length * 2);
  larger.set(list);
  return larger;
}
