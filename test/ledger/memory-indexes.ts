/**
 * Sorted indexes in memory, as unhelpful as the interface allows: cursors ask at random for blocks,
 * which may come later; estimates are wrong; cuts come at the ends of random ops, and what lies before
 * `covered` is found by `findIds` alone. Every rule that the ledger must keep is asserted.
 */
import { assert } from "../../src/core/assert.ts";
import type { Prng } from "../../src/core/prng.ts";
import {
  type AccountIndexes,
  type Column,
  type CutPosition,
  type IndexCursor,
  noRow,
  type RangeCursor,
  type RangeStarts,
  type SortedIndex,
  type TransferIndexes,
  unread,
} from "../../src/ledger/store.ts";

interface IndexedTable {
  readonly count: number;
  readonly opFirstRow: number;
}

/** What the indexes need of the store that they are part of. */
export interface IndexedStore {
  readonly transfers: IndexedTable;
  readonly usedUpIds: IndexedTable;
  readonly accounts: IndexedTable;
  readonly random: Prng;
  /** Does the work now, or when the store delivers; the one fetch of the store. */
  readonly deliverLater: DeliverLater;
}

export type DeliverLater = (garble: () => void, work: () => void, onDone: () => void) => boolean;

const keyText = (key: Uint32Array, at: number, words: number): string =>
  key.subarray(at, at + words).join();

interface Position extends CutPosition {
  readonly accounts: number;
}

const zero: Position = { transfers: 0, usedUpIds: 0, accounts: 0 };

const samePosition = (a: Position, b: Position): boolean =>
  a.transfers === b.transfers && a.usedUpIds === b.usedUpIds && a.accounts === b.accounts;

class MemoryIndex implements SortedIndex {
  /** Per key its rows. */
  rows = new Map<string, number[]>();
  entries = 0;
  private lastRow = -1;

  constructor(
    readonly name: string,
    readonly keyWords: number,
    private readonly owner: MemoryIndexes,
    private readonly table: "transfers" | "accounts" = "transfers",
  ) {}

  addShort(row: number, keyLow: number, keyHigh: number): void {
    assert(this.keyWords === 2, `${this.name}: keys have two words`);
    this.add(row, keyText(Uint32Array.of(keyLow, keyHigh), 0, 2));
  }

  addLong(row: number, key: Uint32Array, keyAt: number): void {
    assert(this.keyWords === 4, `${this.name}: keys have four words`);
    assert(keyAt + 4 <= key.length, `${this.name}: the key lies in its memory`);
    this.add(row, keyText(key, keyAt, 4));
  }

  addEntries(entries: Uint32Array, count: number): void {
    for (let at = 0; at < 4 * count; at += 4)
      this.addShort(entries[at]! + 2 ** 32 * entries[at + 1]!, entries[at + 2]!, entries[at + 3]!);
  }

  addColumn(firstRow: number, count: number, words: Uint32Array, at: number, column: Column): void {
    for (let index = 0; index < count; index += 1) {
      const from = at + index * column.recordWords + column.keyAt;
      const key = words.slice(from, from + this.keyWords);
      key[0]! &= column.lowMask;
      key[1]! &= column.highMask;
      if (key.some((word) => word !== 0)) this.add(firstRow + index, key.join());
    }
  }

  addSides(
    firstRow: number,
    count: number,
    debitRows: Float64Array,
    creditRows: Float64Array,
    at: number,
  ): void {
    for (let index = 0; index < count; index += 1) {
      this.addShort(firstRow + index, debitRows[at + index]! * 2, 0);
      this.addShort(firstRow + index, creditRows[at + index]! * 2 + 1, 0);
    }
  }

  private add(row: number, key: string): void {
    this.owner.adding(this.table, row);
    assert(row >= this.lastRow, `${this.name}: rows never descend`);
    this.lastRow = row;
    const rows = this.rows.get(key) ?? [];
    assert(rows.at(-1) !== row, `${this.name}: each pair is added once`);
    rows.push(row);
    this.rows.set(key, rows);
    this.entries += 1;
  }

  /** Forgets the rows from `end` on. */
  truncate(position: Position): void {
    const end = position[this.table];
    this.entries = 0;
    for (const [key, rows] of this.rows) {
      const kept = rows.filter((row) => row < end);
      this.rows.set(key, kept);
      this.entries += kept.length;
    }
    this.lastRow = end - 1;
  }
}

class MemoryCursor implements IndexCursor {
  estimate = 0;
  private rows: readonly number[] = [];
  private ascending = true;
  private target = 0;
  private version = -1;
  private waiting = false;

  constructor(
    private readonly owner: MemoryIndexes,
    private readonly deliverLater: DeliverLater,
  ) {}

  open(
    index: SortedIndex,
    key: Uint32Array,
    keyAt: number,
    ascending: boolean,
    start: number,
  ): void {
    const { owner } = this;
    assert(owner.ready, "nothing is sought before all was added again");
    const known = owner.all.find((other) => other === index);
    assert(known !== undefined, "the index is this store's");
    assert(keyAt + index.keyWords <= key.length, "the key lies in its memory");
    this.rows = known.rows.get(keyText(key, keyAt, index.keyWords)) ?? [];
    this.ascending = ascending;
    this.target = start;
    this.version = owner.version;
    this.waiting = false;
    this.estimate = owner.store.random.below(2 * this.rows.length + 1);
  }

  seek(target: number): number {
    const { ascending, owner } = this;
    assert(
      this.version === owner.version,
      "a cursor is good until something is added or an op ends",
    );
    assert(!this.waiting, "what is unread is read before it is sought again");
    assert(ascending ? target >= this.target : target <= this.target, "targets move with the walk");
    this.target = target;
    if (this.rows.length > 0 && owner.store.random.chance(0.2)) {
      this.waiting = true;
      return unread;
    }
    const found = ascending
      ? this.rows.find((row) => row >= target)
      : this.rows.findLast((row) => row <= target);
    return found ?? noRow;
  }

  pass(other: IndexCursor): number {
    assert(other instanceof MemoryCursor, "both cursors are of this store");
    assert(this.version === other.version, "both cursors are good");
    assert(this.ascending === other.ascending, "both go the same way");
    const { random } = this.owner.store;
    if (random.chance(0.3)) return unread;
    // Some rows of each are in memory.
    const sign = this.ascending ? 1 : -1;
    const ahead = (cursor: MemoryCursor): number[] => {
      const rows = cursor.rows.filter((row) => (row - cursor.target) * sign >= 0);
      return (this.ascending ? rows : rows.toReversed()).slice(0, 1 + random.below(20));
    };
    const [mine, others] = [ahead(this), ahead(other)];
    const ends = [mine.at(-1)! + sign, others.at(-1)! + sign];
    const end = this.ascending ? Math.min(...ends) : Math.max(...ends);
    return mine.find((row) => others.includes(row)) ?? end;
  }

  read(onDone: () => void): boolean {
    assert(this.version === this.owner.version, "a cursor is good until something is added");
    assert(this.waiting, "only what is unread is read");
    return this.deliverLater(
      () => {},
      () => {
        this.waiting = false;
      },
      onDone,
    );
  }
}

class MemoryRangeCursor implements RangeCursor {
  /** What is left, last first. */
  private entries: { low: number; high: number; row: number }[] = [];
  private version = -1;
  private waiting = false;

  constructor(private readonly owner: MemoryIndexes) {}

  open(index: SortedIndex, key: Uint32Array, keyAt: number, row: number): void {
    const { owner } = this;
    assert(owner.ready && index === owner.expiries, "only the complete expiry index has ranges");
    const first = { low: key[keyAt]!, high: key[keyAt + 1]!, row };
    const compare = (a: typeof first, b: typeof first): number =>
      a.high - b.high || a.low - b.low || a.row - b.row;
    this.entries = [...owner.expiries.rows]
      .flatMap(([text, rows]) => {
        const [low, high] = text.split(",").map(Number);
        return rows.map((one) => ({ low: low!, high: high!, row: one }));
      })
      .filter((entry) => compare(entry, first) >= 0)
      .sort((a, b) => compare(b, a));
    this.version = owner.version;
    this.waiting = false;
  }

  take(rows: Float64Array, keys: Uint32Array, countMax: number): number {
    assert(this.version === this.owner.version, "a cursor is good until something is added");
    assert(!this.waiting, "what is unread is read before more is taken");
    assert(countMax > 0 && countMax <= rows.length, "the entries fit");
    const { random } = this.owner.store;
    this.waiting = random.chance(0.2);
    if (this.waiting) return unread;
    const count = Math.min(this.entries.length, 1 + random.below(countMax));
    for (let index = 0; index < count; index += 1) {
      const { low, high, row } = this.entries.pop()!;
      rows[index] = row;
      keys.set([low, high], 2 * index);
    }
    return count;
  }

  read(onDone: () => void): boolean {
    assert(this.waiting, "only what is unread is read");
    const work = (): void => {
      this.waiting = false;
    };
    return this.owner.store.deliverLater(() => {}, work, onDone);
  }
}

export class MemoryAccountIndexes implements AccountIndexes {
  readonly ids: MemoryIndex;
  readonly userData128: MemoryIndex;
  readonly userData64: MemoryIndex;
  readonly userData32: MemoryIndex;
  readonly ledger: MemoryIndex;
  readonly code: MemoryIndex;
  readonly all: readonly MemoryIndex[];

  constructor(private readonly owner: MemoryIndexes) {
    const create = (name: string, keyWords: number): MemoryIndex =>
      new MemoryIndex(`accounts by ${name}`, keyWords, owner, "accounts");
    this.ids = create("id", 4);
    this.userData128 = create("userData128", 4);
    this.userData64 = create("userData64", 2);
    this.userData32 = create("userData32", 2);
    this.ledger = create("ledger", 2);
    this.code = create("code", 2);
    this.all = [
      this.ids,
      this.userData128,
      this.userData64,
      this.userData32,
      this.ledger,
      this.code,
    ];
  }

  createCursor(): IndexCursor {
    return this.owner.createCursor();
  }

  get covered(): number {
    return this.owner.covered.accounts;
  }

  get cut(): number {
    return this.owner.cut.accounts;
  }

  findIds(
    words: Uint32Array,
    offsets: Uint32Array,
    count: number,
    references: Float64Array,
    onDone: () => void,
  ): boolean {
    assert(count > 0 && count <= offsets.length, "as many offsets as said");
    assert(count <= references.length, "the references fit");
    const find = (): void => {
      for (let index = 0; index < count; index += 1) {
        const row = this.ids.rows.get(keyText(words, offsets[index]!, 4))?.[0] ?? noRow;
        references[index] = row < this.covered ? row + 1 : 0;
      }
    };
    return this.owner.store.deliverLater(
      () => references.fill(0x5a5a_5a5a, 0, count),
      find,
      onDone,
    );
  }
}

export class MemoryIndexes implements TransferIndexes {
  covered = zero;
  cut = zero;
  readonly ofAccounts = new MemoryAccountIndexes(this);
  readonly ids = new MemoryIndex("ids", 4, this);
  readonly accounts = new MemoryIndex("accounts", 2, this);
  readonly userData128 = new MemoryIndex("userData128", 4, this);
  readonly userData64 = new MemoryIndex("userData64", 2, this);
  readonly userData32 = new MemoryIndex("userData32", 2, this);
  readonly ledger = new MemoryIndex("ledger", 2, this);
  readonly code = new MemoryIndex("code", 2, this);
  readonly expiries = new MemoryIndex("expiries", 2, this);
  readonly all: readonly MemoryIndex[] = [
    this.ids,
    this.accounts,
    this.userData128,
    this.userData64,
    this.userData32,
    this.ledger,
    this.code,
    this.expiries,
    ...this.ofAccounts.all,
  ];
  /** All that was added is there. */
  ready = false;
  /** Changes with all that ends the use of cursors. */
  version = 0;

  get changes(): number {
    return this.version;
  }

  /** Used-up ids in the order of their numbers. */
  private readonly usedUp: string[] = [];

  constructor(readonly store: IndexedStore) {}

  /** Asserts that an entry of the row may be added now. */
  adding(name: "transfers" | "accounts", row: number): void {
    const table = this.store[name];
    assert(row < table.count, "entries are of rows that exist");
    const first = this.ready ? table.opFirstRow : this.covered[name];
    assert(row >= first, "entries are added at the end of their request, or at a start");
    this.version += 1;
  }

  addUsedUp(number: number, key: Uint32Array, keyAt: number): void {
    const { usedUpIds } = this.store;
    assert(number < usedUpIds.count, "used-up ids are in their table");
    assert(number === this.usedUp.length, "used-up ids are added in the order of their numbers");
    if (this.ready)
      assert(number >= usedUpIds.opFirstRow, "used-up ids are added by their request");
    this.usedUp.push(keyText(key, keyAt, 4));
    this.version += 1;
  }

  rebuilt(): void {
    assert(!this.ready, "all is added again once");
    this.ready = true;
    this.checkComplete();
  }

  findIds(
    words: Uint32Array,
    offsets: Uint32Array,
    count: number,
    references: Float64Array,
    onDone: () => void,
  ): boolean {
    assert(count > 0 && count <= offsets.length, "as many offsets as said");
    assert(count <= references.length, "the references fit");
    const find = (): void => {
      for (let index = 0; index < count; index += 1) {
        const id = keyText(words, offsets[index]!, 4);
        const row = this.ids.rows.get(id)?.[0] ?? noRow;
        const number = this.usedUp.indexOf(id);
        if (row !== noRow && row < this.covered.transfers) references[index] = row + 1;
        else if (number >= 0 && number < this.covered.usedUpIds) references[index] = -1 - number;
        else references[index] = 0;
      }
    };
    return this.store.deliverLater(() => references.fill(0x5a5a_5a5a, 0, count), find, onDone);
  }

  createCursor(deliverLater: DeliverLater = this.store.deliverLater): IndexCursor {
    return new MemoryCursor(this, deliverLater);
  }

  createRangeCursor(): RangeCursor {
    return new MemoryRangeCursor(this);
  }

  createRangeStarts(): RangeStarts {
    throw new Error("only books read starts ahead, and this store has none");
  }

  endOp(): void {
    assert(this.ready, "no op ends before all was added again");
    this.checkComplete();
    this.version += 1;
    const { random } = this.store;
    if (!samePosition(this.covered, this.cut)) {
      if (random.chance(0.3)) this.covered = this.cut;
    } else if (random.chance(0.2)) {
      this.cut = this.position();
    }
  }

  private position(): Position {
    const { transfers, usedUpIds, accounts } = this.store;
    return {
      transfers: transfers.count,
      usedUpIds: usedUpIds.count,
      accounts: accounts.count,
    };
  }

  /** Cuts after all there is. What was cut before is in complete runs then. */
  cutNow(): void {
    const { transfers } = this.store;
    assert(transfers.count === transfers.opFirstRow, "cuts are between ops");
    this.covered = this.cut;
    this.cut = this.position();
  }

  /** A restart: what is in complete runs stays. */
  reopen(): void {
    for (const index of this.all) index.truncate(this.covered);
    this.usedUp.length = this.covered.usedUpIds;
    this.ready = false;
    this.version += 1;
  }

  /** Some entries every row has. */
  private checkComplete(): void {
    assert(this.usedUp.length === this.store.usedUpIds.count, "used-up ids are indexed");
    const { count } = this.store.transfers;
    const { ids, ledger, code } = this.ofAccounts;
    for (const index of [ids, ledger, code]) {
      assert(index.entries === this.store.accounts.count, `${index.name}: all accounts`);
    }
    assert(this.ids.entries === count, "transfers are indexed by id");
    assert(this.accounts.entries === 2 * count, "transfers are indexed by both accounts");
    assert(this.ledger.entries === count, "transfers are indexed by ledger");
    assert(this.code.entries === count, "transfers are indexed by code");
  }
}
