/**
 * A storage in memory that is as unhelpful as the interface allows: rows of the current op lie in
 * small blocks scattered over one array, full of garbage before they are written; earlier rows can
 * be had by `fetch` alone, which now and then, under a seed, delivers later; rows that change in place turn into
 * garbage between requests, unless the ledger asks for them; every rule that the
 * ledger must keep (touch before change, truncate only this op's rows, one fetch at a time) is
 * asserted. Queries that go on next to later ops have a fetch of their own.
 */

import { assert } from "../../src/core/assert.ts";
import { type FormatSettings, settingsFirst } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import type { AppendTable, LedgerStore, PagedTable, QueryStore } from "../../src/ledger/store.ts";
import { type DeliverLater, type MemoryAccountIndexes, MemoryIndexes } from "./memory-indexes.ts";

const garbage = 0xdead_beef;
const garbageByte = 0xa5;

/** Room for the rows of one op. */
const opRowsMax = 1 << 15;

class MemoryAppendTable implements AppendTable {
  readonly firstRow = 0;
  count = 0;
  opFirstRow = 0;
  tailAt = 0;
  readonly tailWords: Uint32Array;
  readonly foundWords: Uint32Array;
  /** Rows of ended ops. */
  private readonly old: Uint32Array[] = [];
  /** Where each row of the current op lies, and which places are taken. */
  private places: number[] = [];
  private readonly taken = new Uint8Array(opRowsMax + 1);
  private lastPlace = 0;

  constructor(
    readonly name: string,
    readonly rowWords: number,
    private readonly random: Prng,
  ) {
    this.tailWords = new Uint32Array(opRowsMax * rowWords);
    this.foundWords = this.tailWords;
  }

  append(): number {
    assert(this.places.length < opRowsMax / 2, `${this.name}: an op has a bounded number of rows`);
    // Rows of an op need not be neighbours, though they often are.
    let place = this.lastPlace + 1;
    while (place >= opRowsMax || this.taken[place] === 1 || this.random.chance(0.1)) {
      place = this.random.below(opRowsMax);
    }
    this.take(place);
    this.tailAt = place * this.rowWords;
    return this.count - 1;
  }

  appendRun(countMax: number): number {
    this.append();
    let count = 1;
    for (; count < countMax && this.random.chance(0.9); count += 1) {
      const place = this.lastPlace + 1;
      if (place >= opRowsMax || this.taken[place] === 1) break;
      this.take(place);
    }
    return count;
  }

  runFrom(row: number): number {
    let count = 1;
    while (
      row + count < this.count &&
      this.find(row + count) === this.find(row) + count * this.rowWords
    )
      count += 1;
    return count;
  }

  private take(place: number): void {
    this.lastPlace = place;
    this.taken[place] = 1;
    this.places.push(place);
    this.tailWords.fill(garbage, place * this.rowWords, (place + 1) * this.rowWords);
    this.count += 1;
  }

  find(row: number): number {
    assert(row >= this.opFirstRow && row < this.count, `${this.name}: row of the current op`);
    return this.places[row - this.opFirstRow]! * this.rowWords;
  }

  truncate(count: number): void {
    assert(count >= this.opFirstRow, `${this.name}: only rows of the current op are undone`);
    assert(count <= this.count, `${this.name}: truncation removes rows`);
    while (this.count > count) {
      this.release(this.places.pop()!);
      this.count -= 1;
    }
  }

  /** A row by number, for `fetch` and for tests. */
  row(row: number): Uint32Array {
    assert(row < this.count, `${this.name}: the row exists`);
    if (row < this.opFirstRow) return this.old[row]!;
    const at = this.find(row);
    return this.tailWords.slice(at, at + this.rowWords);
  }

  endOp(): void {
    for (let row = this.opFirstRow; row < this.count; row += 1) this.old.push(this.row(row));
    for (const place of this.places) this.release(place);
    this.places = [];
    this.opFirstRow = this.count;
  }

  private release(place: number): void {
    this.taken[place] = 0;
    this.tailWords.fill(garbage, place * this.rowWords, (place + 1) * this.rowWords);
  }
}

class MemoryPagedTable implements PagedTable {
  readonly firstRow = 0;
  count = 0;
  readonly slabWords: Uint32Array[] = [];
  readonly slabBytes: Uint8Array[] = [];
  readonly slabShift = 2;
  opFirstRow = 0;
  private readonly touched = new Set<number>();
  /** A page is one row. */
  readonly pageShift = 0;
  readonly touchedState = 7;
  readonly pageStates = new Uint8Array(1 << 16);
  /** Slabs with such rows. */
  private readonly changed = new Set<number>();
  /** Content of each slab at the end of the last op. */
  private readonly shadow: Uint8Array[] = [];
  /** Slabs that are not in memory, and those of them that are asked for. */
  readonly absent = new Set<number>();
  private readonly wanted = new Set<number>();
  /** Slabs that were brought since the last `release`, and the most there ever were. */
  private brought = 0;
  broughtMax = 0;

  constructor(
    readonly name: string,
    readonly rowSize: number,
  ) {}

  get complete(): boolean {
    return this.absent.size === 0;
  }

  want(row: number): boolean {
    assert(row < this.count, `${this.name}: the row exists`);
    const slab = row >>> this.slabShift;
    if (!this.absent.has(slab)) return true;
    this.wanted.add(slab);
    return false;
  }

  wantRange(first: number, end: number): void {
    for (let row = first; row < end; row += 1) this.want(row);
  }

  get wants(): boolean {
    return this.wanted.size > 0;
  }

  bring(): void {
    this.brought += this.wanted.size;
    this.broughtMax = Math.max(this.broughtMax, this.brought);
    for (const slab of this.wanted) {
      this.slabBytes[slab]!.set(this.shadow[slab]!);
      this.absent.delete(slab);
    }
    this.wanted.clear();
  }

  /** Some rows leave the memory, if they did not change in this op and are not the last. */
  release(random: Prng): void {
    assert(!this.wants, `${this.name}: what is asked for is brought first`);
    this.brought = 0;
    const last = Math.max(0, this.count - 1) >>> this.slabShift;
    for (let tries = 0; tries < 4 && last > 0; tries += 1) {
      const slab = random.below(last);
      if (this.changed.has(slab)) continue;
      this.absent.add(slab);
      this.slabBytes[slab]!.fill(garbageByte);
    }
  }

  append(): number {
    const row = this.count;
    if (row >>> this.slabShift === this.slabBytes.length) {
      const bytes = new Uint8Array(this.rowSize << this.slabShift);
      this.slabBytes.push(bytes);
      this.slabWords.push(new Uint32Array(bytes.buffer));
      this.shadow.push(new Uint8Array(bytes.length));
    }
    this.count += 1;
    this.note(row);
    assert(
      this.bytesOf(row).every((byte) => byte === 0),
      `${this.name}: a new row is zero`,
    );
    return row;
  }

  appendZeros(count: number): void {
    for (let left = count; left > 0; left -= 1) this.append();
  }

  touch(row: number): void {
    assert(row < this.count, `${this.name}: the row exists`);
    this.note(row);
  }

  private note(row: number): void {
    const slab = row >>> this.slabShift;
    assert(!this.absent.has(slab), `${this.name}: what is changed is in memory`);
    this.touched.add(row);
    this.pageStates[row] = this.touchedState;
    this.changed.add(slab);
  }

  truncate(count: number): void {
    assert(count >= this.opFirstRow, `${this.name}: only rows of the current op are undone`);
    assert(count <= this.count, `${this.name}: truncation removes rows`);
    while (this.count > count) {
      this.count -= 1;
      this.bytesOf(this.count).fill(0);
    }
  }

  bytesOf(row: number): Uint8Array {
    const at = (row & ((1 << this.slabShift) - 1)) * this.rowSize;
    return this.slabBytes[row >>> this.slabShift]!.subarray(at, at + this.rowSize);
  }

  /** @param check - Compare every row that was not touched with what it was. */
  endOp(check: boolean): void {
    if (check) {
      for (let slab = 0; slab < this.slabBytes.length; slab += 1) {
        if (this.absent.has(slab)) continue;
        for (let at = 0; at < this.slabBytes[slab]!.length; at += 1) {
          if (this.slabBytes[slab]![at] === this.shadow[slab]![at]) continue;
          const row = (slab << this.slabShift) + Math.floor(at / this.rowSize);
          assert(this.touched.has(row), `${this.name}: touched before it is changed`);
        }
      }
    }
    for (const row of this.touched) {
      this.pageStates[row] = 0;
      const at = (row & ((1 << this.slabShift) - 1)) * this.rowSize;
      const slab = row >>> this.slabShift;
      this.shadow[slab]!.set(this.slabBytes[slab]!.subarray(at, at + this.rowSize), at);
    }
    this.touched.clear();
    this.changed.clear();
    this.opFirstRow = this.count;
  }
}

export class MemoryStore implements LedgerStore {
  settings = settingsFirst;
  readonly accounts: MemoryPagedTable;
  readonly pendingStatus: MemoryPagedTable;
  readonly transfers: MemoryAppendTable;
  readonly balances: MemoryAppendTable;
  readonly expiries: MemoryAppendTable;
  readonly usedUpIds: MemoryAppendTable;
  readonly indexes: MemoryIndexes;
  readonly accountIndexes: MemoryAccountIndexes;
  readonly random: Prng;
  /** Whether rows that change in place leave the memory: with every second seed. */
  private readonly evicts: boolean;
  readonly transferMarks: MemoryAppendTable;
  readonly expiryMarks: MemoryAppendTable;
  readonly accountTimes: MemoryAppendTable;
  readonly accountMarks: MemoryAppendTable;
  fetches = 0;
  fetchedRowsMax = 0;

  readonly createQueryStore = (): QueryStore => ({
    fetch: (table, rows, count, target, onDone) =>
      this.copyRows(table, rows, count, target, onDone, this.deliverQuery),
    createCursor: () => this.indexes.createCursor(this.deliverQuery),
  });

  private pending: (() => void) | null = null;
  private pendingQuery: (() => void) | null = null;

  /** @param delayed - Share of fetches that deliver later. */
  constructor(
    seed = 1,
    private readonly delayed = 0.5,
  ) {
    this.random = new Prng(seed);
    this.evicts = seed % 2 === 1;
    this.accounts = new MemoryPagedTable("accounts", 128);
    this.pendingStatus = new MemoryPagedTable("pendingStatus", 1);
    this.transfers = new MemoryAppendTable("transfers", 32, this.random);
    this.balances = new MemoryAppendTable("balances", 32, this.random);
    this.expiries = new MemoryAppendTable("expiries", 40, this.random);
    this.usedUpIds = new MemoryAppendTable("usedUpIds", 4, this.random);
    this.indexes = new MemoryIndexes(this);
    this.accountIndexes = this.indexes.ofAccounts;
    this.transferMarks = new MemoryAppendTable("transferMarks", 2, this.random);
    this.expiryMarks = new MemoryAppendTable("expiryMarks", 2, this.random);
    this.accountTimes = new MemoryAppendTable("accountTimes", 2, this.random);
    this.accountMarks = new MemoryAppendTable("accountMarks", 2, this.random);
  }

  fetch(
    table: AppendTable,
    rows: ArrayLike<number>,
    count: number,
    target: Uint32Array,
    onDone: (() => void) | null,
  ): boolean {
    return this.copyRows(table, rows, count, target, onDone, this.deliverLater);
  }

  private copyRows(
    table: AppendTable,
    rows: ArrayLike<number>,
    count: number,
    target: Uint32Array,
    onDone: (() => void) | null,
    deliver: DeliverLater,
  ): boolean {
    assert(count > 0 && count <= rows.length, "as many rows as said");
    assert(target.length >= count * table.rowWords, "the rows fit the target");
    const source = this.appendTables().find((known) => known === table);
    assert(source !== undefined, "the table is this store's");
    for (let index = 0; index < count; index += 1) {
      assert(rows[index]! < source.count, "rows are below the table's count");
    }
    this.fetches += 1;
    this.fetchedRowsMax = Math.max(this.fetchedRowsMax, count);
    const copy = (): void => {
      for (let index = 0; index < count; index += 1) {
        target.set(source.row(rows[index]!), index * source.rowWords);
      }
    };
    const garble = (): void => {
      target.fill(garbage, 0, count * table.rowWords);
    };
    if (onDone !== null) return deliver(garble, copy, onDone);
    const inMemory = !this.random.chance(this.delayed);
    if (inMemory) copy();
    else garble();
    return inMemory;
  }

  /** The one fetch of the store: `work` is done at once, or when it is delivered. */
  readonly deliverLater: DeliverLater = (garble, work, onDone) => {
    assert(this.pending === null, "one fetch at a time");
    if (!this.random.chance(this.delayed)) {
      work();
      return true;
    }
    garble();
    this.pending = () => {
      work();
      onDone();
    };
    return false;
  };

  /** The same for the one fetch of queries that have left the line. */
  private readonly deliverQuery: DeliverLater = (garble, work, onDone) => {
    assert(this.pendingQuery === null, "one fetch of a query at a time");
    if (!this.random.chance(this.delayed)) {
      work();
      return true;
    }
    garble();
    this.pendingQuery = () => {
      work();
      onDone();
    };
    return false;
  };

  private appendTables(): readonly MemoryAppendTable[] {
    return [
      this.transfers,
      this.balances,
      this.expiries,
      this.usedUpIds,
      this.transferMarks,
      this.expiryMarks,
      this.accountTimes,
      this.accountMarks,
    ];
  }

  configure(settings: FormatSettings): void {
    this.settings = settings;
  }

  release(): void {
    if (!this.evicts) return;
    this.accounts.release(this.random);
    this.pendingStatus.release(this.random);
  }

  bring(onDone: () => void): boolean {
    const { accounts, pendingStatus } = this;
    if (!accounts.wants && !pendingStatus.wants) return true;
    const work = (): void => {
      accounts.bring();
      pendingStatus.bring();
    };
    return this.deliverLater(() => {}, work, onDone);
  }

  /** Delivers the fetch that is under way. False when there is none. */
  deliver(): boolean {
    const { pending, pendingQuery } = this;
    if (pendingQuery !== null && (pending === null || this.random.chance(0.5))) {
      this.pendingQuery = null;
      pendingQuery();
      return true;
    }
    if (pending === null) return false;
    this.pending = null;
    pending();
    return true;
  }

  /** The end of an op: what it appended can no longer be undone, nor found in memory. */
  endOp(check = true): void {
    assert(this.pending === null, "nothing is being fetched between ops");
    this.indexes.endOp();
    this.accounts.endOp(check);
    this.pendingStatus.endOp(check);
    for (const table of this.appendTables()) table.endOp();
  }

  /** A restart: indexes forget what is in no complete run. */
  reopen(): void {
    assert(this.pending === null, "nothing is being fetched");
    this.pendingQuery = null;
    this.indexes.reopen();
  }
}
