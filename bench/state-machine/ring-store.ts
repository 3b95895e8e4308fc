/**
 * A storage for measuring the state machine alone: rows go into a ring of memory, as they do in
 * the real storage before they are written, and only the newest can be fetched again.
 */

import { assert } from "../../src/core/assert.ts";
import { type FormatSettings, settingsFirst } from "../../src/core/format-level.ts";
import {
  type AccountIndexes,
  type AppendTable,
  type IndexCursor,
  type LedgerStore,
  noRow,
  type PagedTable,
  type QueryStore,
  type RangeCursor,
  type SortedIndex,
  type TransferIndexes,
} from "../../src/ledger/store.ts";
import { runKernels } from "../../src/native/sorted-runs/kernels.ts";
import type { RunKernels } from "../../src/native/sorted-runs/run-kernels.ts";
import { type Column, EntryBuffer } from "../../src/storage/runs/entry-buffer.ts";
import {
  type EntryWords,
  entryWordsLong,
  entryWordsShort,
  orphanedBit,
  runConstantsDefault,
} from "../../src/storage/runs/options.ts";

class RingTable implements AppendTable {
  readonly firstRow = 0;
  count = 0;
  opFirstRow = 0;
  tailAt = 0;
  readonly tailWords: Uint32Array;
  readonly foundWords: Uint32Array;
  private readonly mask: number;

  constructor(
    readonly name: string,
    readonly rowWords: number,
    rowsLog2: number,
    allocateWords: (count: number) => Uint32Array,
  ) {
    this.mask = 2 ** rowsLog2 - 1;
    this.tailWords = allocateWords(rowWords << rowsLog2);
    this.foundWords = this.tailWords;
  }

  append(): number {
    const row = this.count;
    this.tailAt = (row & this.mask) * this.rowWords;
    this.count = row + 1;
    return row;
  }

  appendRun(countMax: number): number {
    const row = this.append();
    this.count = row + Math.min(countMax, this.mask + 1 - (row & this.mask));
    return this.count - row;
  }

  runFrom(row: number): number {
    return Math.min(this.count - row, this.mask + 1 - (row & this.mask));
  }

  find(row: number): number {
    assert(row >= this.opFirstRow, "the row is of the current op");
    return (row & this.mask) * this.rowWords;
  }

  truncate(count: number): void {
    this.count = count;
  }

  copy(row: number, target: Uint32Array, at: number): void {
    assert(row < this.count, "the row exists");
    assert(row + this.mask >= this.count, "the row is still in the ring");
    const from = (row & this.mask) * this.rowWords;
    for (let word = 0; word < this.rowWords; word += 1) {
      target[at + word] = this.tailWords[from + word]!;
    }
  }
}

class ResidentTable implements PagedTable {
  readonly firstRow = 0;
  count = 0;
  readonly complete = true;
  readonly slabWords: Uint32Array[] = [];
  readonly slabBytes: Uint8Array[] = [];
  readonly slabShift: number;
  /** One page, which is always dirty. */
  readonly pageShift = 30;
  readonly touchedState = 0;
  readonly pageStates = new Uint8Array(1);
  private touches = 0;

  constructor(
    readonly name: string,
    readonly rowSize: number,
    private readonly allocateWords: (count: number) => Uint32Array,
  ) {
    this.slabShift = 22 - Math.log2(rowSize);
  }

  append(): number {
    const row = this.count;
    if (row >>> this.slabShift === this.slabBytes.length) {
      const words = this.allocateWords((this.rowSize << this.slabShift) / 4);
      this.slabWords.push(words);
      this.slabBytes.push(new Uint8Array(words.buffer, words.byteOffset, words.byteLength));
    }
    this.count = row + 1;
    return row;
  }

  appendZeros(count: number): void {
    for (let left = count; left > 0; left -= 1) this.append();
  }

  want(): boolean {
    return true;
  }
  wantRange(): void {}

  touch(row: number): void {
    assert(row < this.count, "the row exists");
    this.touches += 1;
  }

  truncate(count: number): void {
    for (let row = count; row < this.count; row += 1) {
      const at = (row & ((1 << this.slabShift) - 1)) * this.rowSize;
      this.slabBytes[row >>> this.slabShift]!.fill(0, at, at + this.rowSize);
    }
    this.count = count;
  }
}

/** Entries are sorted as in the real storage; those of a generation are forgotten, not written. */
class RingIndex implements SortedIndex {
  readonly keyWords: number;
  private active: EntryBuffer;
  private sealed: EntryBuffer;

  constructor(
    readonly name: string,
    entryWords: EntryWords,
    kernels: RunKernels,
    allocateWords: (count: number) => Uint32Array,
  ) {
    this.keyWords = entryWords - 2;
    this.active = new EntryBuffer(entryWords, kernels, allocateWords, 32_768);
    this.sealed = new EntryBuffer(entryWords, kernels, allocateWords, 32_768);
  }

  addShort(row: number, keyLow: number, keyHigh: number): void {
    this.active.appendShort(row, 0, keyLow, keyHigh);
  }

  addColumn(firstRow: number, count: number, words: Uint32Array, at: number, column: Column): void {
    this.active.appendColumn(firstRow, count, words, at, column);
  }

  addSides(
    firstRow: number,
    count: number,
    debitRows: Float64Array,
    creditRows: Float64Array,
    at: number,
  ): void {
    this.active.appendSides(firstRow, count, debitRows, creditRows, at);
  }

  addLong(row: number, key: Uint32Array, keyAt: number): void {
    this.active.appendLong(row, 0, key, keyAt);
  }

  addOrphaned(number: number, key: Uint32Array, keyAt: number): void {
    this.active.appendLong(number, orphanedBit, key, keyAt);
  }

  cut(): void {
    const { active, sealed } = this;
    sealed.clear();
    active.seal();
    this.active = sealed;
    this.sealed = active;
  }
}

class RingIndexes implements TransferIndexes {
  covered = { transfers: 0, orphanedIds: 0 };
  cut = { transfers: 0, orphanedIds: 0 };
  readonly ids: RingIndex;
  readonly accounts: RingIndex;
  readonly userData128: RingIndex;
  readonly userData64: RingIndex;
  readonly userData32: RingIndex;
  readonly ledger: RingIndex;
  readonly code: RingIndex;
  readonly expiries: RingIndex;
  private readonly all: readonly RingIndex[];

  constructor(allocateWords: (count: number) => Uint32Array) {
    const kernels = runKernels();
    const create = (name: string, entryWords: EntryWords): RingIndex =>
      new RingIndex(name, entryWords, kernels, allocateWords);
    this.ids = create("ids", entryWordsLong);
    this.accounts = create("accounts", entryWordsShort);
    this.userData128 = create("userData128", entryWordsLong);
    this.userData64 = create("userData64", entryWordsShort);
    this.userData32 = create("userData32", entryWordsShort);
    this.ledger = create("ledger", entryWordsShort);
    this.code = create("code", entryWordsShort);
    this.expiries = create("expiries", entryWordsShort);
    this.all = [
      this.ids,
      this.accounts,
      this.expiries,
      this.userData128,
      this.userData64,
      this.userData32,
      this.ledger,
      this.code,
    ];
  }

  addOrphaned(number: number, key: Uint32Array, keyAt: number): void {
    this.ids.addOrphaned(number, key, keyAt);
  }

  rebuilt(): void {}

  /** Only a pulse reads a range, and none runs here. */
  createRangeCursor(): RangeCursor {
    return { open: () => assert(false, "no range is read"), take: () => 0, read: () => true };
  }

  readonly changes = 0;

  /** Nothing that is looked up was stored before. */
  findIds(
    _words: Uint32Array,
    _offsets: Uint32Array,
    count: number,
    references: Float64Array,
  ): boolean {
    references.fill(0, 0, count);
    return true;
  }

  createCursor(): IndexCursor {
    return unusedCursor;
  }

  endOp(transfers: number, orphanedIds: number): void {
    const rows = transfers + orphanedIds - this.cut.transfers - this.cut.orphanedIds;
    if (rows < runConstantsDefault.cutRows) return;
    for (const index of this.all) index.cut();
    this.covered = this.cut;
    this.cut = { transfers, orphanedIds };
  }
}

const unusedCursor: IndexCursor = {
  estimate: 0,
  open: () => assert(false, "nothing is queried"),
  seek: () => noRow,
  pass: () => noRow,
  read: () => true,
};

/** Of accounts: the ledger has all ids in memory. */
class RingAccountIndexes implements AccountIndexes {
  covered = 0;
  cut = 0;
  readonly ids: RingIndex;
  readonly userData128: RingIndex;
  readonly userData64: RingIndex;
  readonly userData32: RingIndex;
  readonly ledger: RingIndex;
  readonly code: RingIndex;

  constructor(allocateWords: (count: number) => Uint32Array) {
    const kernels = runKernels();
    const create = (name: string, entryWords: EntryWords): RingIndex =>
      new RingIndex(name, entryWords, kernels, allocateWords);
    this.ids = create("account ids", entryWordsLong);
    this.userData128 = create("accounts by userData128", entryWordsLong);
    this.userData64 = create("accounts by userData64", entryWordsShort);
    this.userData32 = create("accounts by userData32", entryWordsShort);
    this.ledger = create("accounts by ledger", entryWordsShort);
    this.code = create("accounts by code", entryWordsShort);
  }

  createCursor(): IndexCursor {
    return unusedCursor;
  }

  findIds(): boolean {
    assert(false, "nothing was stored before");
  }

  endOp(accounts: number): void {
    if (accounts - this.cut < runConstantsDefault.cutRows) return;
    for (const index of [this.ids, this.userData128, this.userData64, this.userData32]) index.cut();
    for (const index of [this.ledger, this.code]) index.cut();
    this.covered = this.cut;
    this.cut = accounts;
  }
}

export class RingStore implements LedgerStore {
  settings = settingsFirst;
  readonly accounts: ResidentTable;
  readonly pendingStatus: ResidentTable;
  readonly transfers: RingTable;
  readonly balances: RingTable;
  readonly expiries: RingTable;
  readonly orphanedIds: RingTable;
  readonly transferMarks: RingTable;
  readonly expiryMarks: RingTable;
  readonly accountTimes: RingTable;
  readonly accountMarks: RingTable;
  readonly indexes: RingIndexes;
  readonly accountIndexes: RingAccountIndexes;

  constructor(allocateWords: (count: number) => Uint32Array) {
    this.accounts = new ResidentTable("accounts", 128, allocateWords);
    this.pendingStatus = new ResidentTable("pendingStatus", 1, allocateWords);
    this.transfers = new RingTable("transfers", 32, 16, allocateWords);
    this.balances = new RingTable("balances", 32, 16, allocateWords);
    this.expiries = new RingTable("expiries", 40, 14, allocateWords);
    this.orphanedIds = new RingTable("orphanedIds", 4, 14, allocateWords);
    this.transferMarks = new RingTable("transferMarks", 2, 14, allocateWords);
    this.expiryMarks = new RingTable("expiryMarks", 2, 14, allocateWords);
    this.accountTimes = new RingTable("accountTimes", 2, 14, allocateWords);
    this.accountMarks = new RingTable("accountMarks", 2, 14, allocateWords);
    this.indexes = new RingIndexes(allocateWords);
    this.accountIndexes = new RingAccountIndexes(allocateWords);
  }

  fetch(table: AppendTable, rows: ArrayLike<number>, count: number, target: Uint32Array): boolean {
    assert(table instanceof RingTable, "the table is this store's");
    for (let index = 0; index < count; index += 1) {
      table.copy(rows[index]!, target, index * table.rowWords);
    }
    return true;
  }

  configure(settings: FormatSettings): void {
    this.settings = settings;
  }

  release(): void {}

  bring(): boolean {
    return true;
  }

  /** Nothing is queried. */
  get queries(): QueryStore {
    return { fetch: () => false, createCursor: () => this.indexes.createCursor() };
  }

  endOp(): void {
    this.indexes.endOp(this.transfers.count, this.orphanedIds.count);
    this.accountIndexes.endOp(this.accounts.count);
    this.transfers.opFirstRow = this.transfers.count;
    this.balances.opFirstRow = this.balances.count;
    this.expiries.opFirstRow = this.expiries.count;
    this.orphanedIds.opFirstRow = this.orphanedIds.count;
    this.transferMarks.opFirstRow = this.transferMarks.count;
    this.expiryMarks.opFirstRow = this.expiryMarks.count;
    this.accountTimes.opFirstRow = this.accountTimes.count;
    this.accountMarks.opFirstRow = this.accountMarks.count;
  }
}
