/**
 * The state that all operations share: the tables, their indexes, and a few other numbers. It adds transfers and
 * accounts to the tables, undoes a broken chain, and updates the indexes at the end of a request.
 *
 * State that is undone with a chain is updated event by event: tables, id tables, largest timestamps, `pulse_next`.
 * State that only later requests read (timestamps, sorted indexes, account attributes, the expiry queue) is updated
 * only while no chain is open, at the latest by `finishTransfers` or `finishAccounts`, so it never needs undoing.
 */
import { assert } from "../core/assert.ts";
import { copy16 } from "../core/copy-words.ts";
import { kernelEventsMax } from "../core/transfer-kernels.ts";
import { u64CompareAt } from "../core/u128.ts";
import { eventsMax } from "../protocol/operations.ts";
import {
  AccountFlag,
  accountRecord,
  expiryRecord,
  PendingStatus,
  TransferFlag,
} from "../protocol/records.ts";
import { AccountSearch } from "./account-search.ts";
import { addAccountEntries, addTransferEntries, addTransferRun } from "./index-entries.ts";
import { ExpiryQueue } from "./indexes/expiry-queue.ts";
import type { IdTable } from "./indexes/id-table.ts";
import { Recycler } from "./indexes/recycler.ts";
import { RowPlaces } from "./indexes/row-places.ts";
import type { AllocateWords } from "./indexes/slabs.ts";
import { TransferIds } from "./indexes/transfer-ids.ts";
import { recordConstants } from "./record-constants.ts";
import { RowCache } from "./row-cache.ts";
import { RowTimes } from "./row-times.ts";
import type { AppendTable, LedgerStore, PagedTable, TransferIndexes } from "./store.ts";
import { UndoLog } from "./undo-log.ts";

const {
  recordWords,
  codeFlagsWord,
  timestampWord,
  accountBalancesWord,
  debitWord,
  creditWord,
  timeoutWord,
} = recordConstants;
/** A word of four pending statuses. */
const pendingFour = PendingStatus.pending * 0x0101_0101;

/** `closed` in the word of an account that holds code and flags. */
export const accountClosedBit = AccountFlag.closed << 16;

/** Initial slots of the id tables: enough for the inserts of one request without growing. */
const idSlotsLog2 = 15;

/** Fewer rows than this are not worth a pass over each index before the request ends. */
const earlyRowsMin = 128;

interface LedgerIndexOptions {
  readonly allocateWords: AllocateWords;
  /** For words that are written before they are read; default: `allocateWords`. */
  readonly allocateScratch?: AllocateWords | undefined;
  /** Varies the hashes of the indexes. Never affects a result. */
  readonly seed: number;
  /** Accounts whose ids are kept in memory; the others are looked up on disk. */
  readonly accountIdsMax: number;
  readonly marksBalances?: boolean | undefined;
}

/** The transfers from before the expiry index, which use the queue. Rows count from the table's first. */
interface QueuedRows {
  /** No row in the queue is below it. */
  readonly first: number;
  /** The first row that uses the index. */
  readonly end: number;
  /** Rows in the queue at the raise, or at the checkpoint that was restored. */
  readonly count: number;
}

export class LedgerState {
  readonly accounts: PagedTable;
  readonly pendingStatus: PagedTable;
  readonly transfers: AppendTable;
  readonly balances: AppendTable;
  readonly expiries: AppendTable;
  readonly usedUpIds: AppendTable;
  readonly indexes: TransferIndexes;
  private readonly accountPlaces: RowPlaces;
  private readonly statusPlaces: RowPlaces;

  /** Finds accounts. It keeps their ids in `accountIds`, at least those that the request names. */
  readonly accountSearch: AccountSearch;
  readonly accountIds: IdTable;
  /** Ids of the most recent transfers; see IdSearch. */
  readonly transferIds: TransferIds;
  readonly accountTimes: RowTimes;
  readonly transferTimes: RowTimes;
  readonly expiryTimes: RowTimes;
  /** Its rows count from the table's first. */
  readonly expiryQueue: ExpiryQueue;
  /** Meaningful once the level `indexesExpiries`. */
  queued: QueuedRows = { first: 0, end: 0, count: 0 };

  /** Stored transfers that the request in progress needs. */
  readonly rowCache: RowCache;

  // Times are pairs of words: numbers above 31 bits would be allocated one by one.
  /** Lower bound of the next expiry time. 1 means unknown: check the queue. */
  readonly pulseNext = new Uint32Array([1, 0]);
  /** With `pulseNext`, the pulse's position in the expiry index: no pending transfer's entry is below it. */
  pulseRow = 0;
  /** Another ledger still decides how the pending transfers end, so no pulse expires one (copy-batch.ts). */
  awaitsCopies = false;
  /** The time of the newest record of books, and the position of books/expire-holds.ts. */
  readonly bookTimes = {
    lastRecord: new Uint32Array(2),
    /** The cells up to that record's first, which has its time. */
    lastHead: 0,
    nextDeadline: new Uint32Array(2).fill(0xffff_ffff),
    nextRow: 0,
  };
  /** The ledgers that books have claimed. No plain event changes them. */
  readonly bookLedgers = new Set<number>();
  /** Largest timestamp of an account, and of a transfer; 0 without any. */
  readonly lastAccountTime = new Uint32Array(2);
  readonly lastTransferTime = new Uint32Array(2);
  /** Timestamp of the event in progress (docs/protocol/operations.md §8.2). */
  readonly eventTime = new Uint32Array(2);
  /** Timestamp that its result shows. */
  readonly resultTime = new Uint32Array(2);
  /** Result of `computeExpiry`. */
  readonly expiresAt = new Uint32Array(2);

  /** First row that the request in progress created, and the accounts of those transfers. */
  requestFirstRow = 0;
  /** Its transfers below this row are in the sorted indexes. */
  private indexedEnd = 0;
  /** Whether one of them may have a timeout. */
  private requestExpires = false;
  /** Number of the first id that the request uses up. */
  requestFirstUsedUp = 0;
  readonly debitRows = new Float64Array(eventsMax);
  readonly creditRows = new Float64Array(eventsMax);
  /** Pending transfers with a timeout that the request in progress posted or voided. */
  readonly resolvedRows = new Float64Array(eventsMax);
  resolvedCount = 0;

  /** Sink for reads that only warm the processor's cache. */
  warmed = 0;

  /** See `StateMachineOptions`. */
  readonly marksBalances: boolean;
  readonly undo: UndoLog;
  chainOpen = false;

  constructor(
    private readonly store: LedgerStore,
    options: LedgerIndexOptions,
  ) {
    const { seed, allocateScratch = options.allocateWords } = options;
    this.marksBalances = options.marksBalances ?? false;
    const memory = new Recycler(options.allocateWords);
    const allocateWords = memory.allocate;
    this.accounts = store.accounts;
    this.pendingStatus = store.pendingStatus;
    this.transfers = store.transfers;
    this.balances = store.balances;
    this.expiries = store.expiries;
    this.usedUpIds = store.usedUpIds;
    this.indexes = store.indexes;
    assert(this.accounts.rowSize === accountRecord.size, "account rows are the wire's");
    assert(this.transfers.rowWords === recordWords, "transfer rows are the wire's");
    assert(this.balances.rowWords === recordWords, "balance rows hold two accounts'");
    assert(this.expiries.rowWords === 40, "expiry rows are 160 bytes");
    assert(this.usedUpIds.rowWords === 4, "used-up ids are 16 bytes");
    assert(this.pendingStatus.rowSize === 1, "a pending status is a byte");
    this.accountPlaces = new RowPlaces(this.accounts.slabShift, this.accounts.firstRow);
    this.statusPlaces = new RowPlaces(this.pendingStatus.slabShift, this.pendingStatus.firstRow);

    this.accountSearch = new AccountSearch(store, seed, idSlotsLog2, memory, options.accountIdsMax);
    this.accountIds = this.accountSearch.table;
    this.transferIds = new TransferIds(seed, idSlotsLog2, memory);
    this.accountTimes = new RowTimes(store.accountTimes, 0, store.accountMarks, allocateWords);
    this.transferTimes = new RowTimes(
      store.transfers,
      timestampWord,
      store.transferMarks,
      allocateWords,
    );
    this.expiryTimes = new RowTimes(
      store.expiries,
      expiryRecord.word.timestamp,
      store.expiryMarks,
      allocateWords,
    );
    this.expiryQueue = new ExpiryQueue(allocateWords);
    // An event may need its own row, if the id exists, and that of its pending transfer.
    this.rowCache = new RowCache(
      store,
      this.transfers,
      2 * eventsMax,
      kernelEventsMax,
      allocateScratch,
    );
    this.undo = new UndoLog(this, allocateScratch);
  }

  /** Empties the indexes: they are rebuilt from the tables. */
  clearIndexes(): number {
    const firstAccount = this.accountSearch.reset();
    this.transferIds.reset(this.indexes.covered, this.indexes.cut);
    this.accountTimes.clear();
    this.transferTimes.clear();
    this.expiryTimes.clear();
    this.expiryQueue.clear();
    this.lastAccountTime.fill(0);
    this.lastTransferTime.fill(0);
    return firstAccount;
  }

  /** Whether all accounts and account ids are in memory, so that none needs loading. */
  get complete(): boolean {
    return this.accounts.complete && this.accountSearch.complete;
  }

  /** Requests the account with the id at words[at], if it exists. Lookups find it after `bring`. */
  wantAccount(words: Uint32Array, at: number): void {
    this.accountSearch.want(words, at);
  }

  /** Requests both accounts of the transfer at words[at]. */
  wantAccounts(words: Uint32Array, at: number): void {
    this.wantAccount(words, at + debitWord);
    this.wantAccount(words, at + creditWord);
  }

  /** Requests the rows that change when a pending transfer in the row cache is posted, voided or expires. */
  wantPending(row: number): void {
    const { rowCache } = this;
    this.pendingStatus.want(row);
    if (this.complete) return;
    rowCache.locate(row);
    this.wantAccounts(rowCache.words, rowCache.at);
  }

  /** Loads the requested rows. Returns false if it must wait. Call it again after the callback. */
  bring(onFetched: () => void): boolean {
    return this.accountSearch.bring(onFetched);
  }

  /** Memory of an account's row; see `accountAt`. */
  accountWords(row: number): Uint32Array {
    return this.accounts.slabWords[this.accountPlaces.slab(row)]!;
  }

  accountAt(row: number): number {
    return this.accountPlaces.index(row) * recordWords;
  }

  pendingStatusOf(row: number): number {
    const places = this.statusPlaces;
    return this.pendingStatus.slabBytes[places.slab(row)]![places.index(row)]!;
  }

  /** The first row from `from` on, below `end`, whose transfer is pending; `end` if there is none. */
  nextPending(from: number, end: number): number {
    const { slabWords } = this.pendingStatus;
    const places = this.statusPlaces;
    let row = from;
    while (row < end) {
      const index = places.index(row);
      if ((index & 3) === 0 && row + 4 <= end) {
        // Tests four statuses at a time: a byte of the result is zero where the status is pending.
        const found = slabWords[places.slab(row)]![index >>> 2]! ^ pendingFour;
        if (((found - 0x0101_0101) & ~found & 0x8080_8080) === 0) {
          row += 4;
          continue;
        }
      }
      if (this.pendingStatusOf(row) === PendingStatus.pending) return row;
      row += 1;
    }
    return end;
  }

  /** Must be called before an account's row is changed. */
  changeAccount(row: number): void {
    this.accounts.touch(row);
    if (this.chainOpen) this.undo.saveAccount(row);
  }

  setPendingStatus(row: number, status: number): void {
    const table = this.pendingStatus;
    table.touch(row);
    if (this.chainOpen) this.undo.savePendingStatus(row);
    table.slabBytes[this.statusPlaces.slab(row)]![this.statusPlaces.index(row)] = status;
  }

  beginRequest(firstRow: number): void {
    assert(!this.chainOpen, "requests do not share chains");
    this.requestFirstRow = firstRow;
    this.indexedEnd = firstRow;
    this.requestExpires = false;
    this.requestFirstUsedUp = this.usedUpIds.count;
    this.resolvedCount = 0;
  }

  /**
   * Adds the transfer at words[at…] to the tables, with the timestamp in `resultTime`. Its accounts must already have
   * their new balances. The caller then overwrites any fields that differ in the row at `transfers.tailWords`.
   * @param hash - The hash of its id.
   */
  appendTransfer(
    words: Uint32Array,
    at: number,
    hash: number,
    debitRow: number,
    creditRow: number,
  ): number {
    const row = this.reserveTransfer(words, at, hash, debitRow, creditRow, false);
    const tail = this.transfers.tailWords;
    const tailAt = this.transfers.tailAt;
    copy16(tail, tailAt, words, at);
    copy16(tail, tailAt + 16, words, at + 16);
    tail[tailAt + timestampWord] = this.resultTime[0]!;
    tail[tailAt + timestampWord + 1] = this.resultTime[1]!;
    this.lastTransferTime[0] = this.resultTime[0]!;
    this.lastTransferTime[1] = this.resultTime[1]!;
    return row;
  }

  /**
   * The same, except that the caller writes the transfer's own row at `transfers.tailWords`.
   * @param idSought - The last lookup in the active generation of ids was for this id.
   */
  reserveTransfer(
    words: Uint32Array,
    at: number,
    hash: number,
    debitRow: number,
    creditRow: number,
    idSought: boolean,
  ): number {
    const row = this.transfers.append();
    const balances = this.balances;
    const balancesRow = balances.append();
    assert(balancesRow === row, "every transfer has its balances");
    const pairs = balances.tailWords;
    const pairsAt = balances.tailAt;
    const debitWords = this.accountWords(debitRow);
    const debitAt = this.accountAt(debitRow) + accountBalancesWord;
    copy16(pairs, pairsAt, debitWords, debitAt);
    const creditWords = this.accountWords(creditRow);
    const creditAt = this.accountAt(creditRow) + accountBalancesWord;
    copy16(pairs, pairsAt + 16, creditWords, creditAt);

    const statusRow = this.pendingStatus.append();
    assert(statusRow === row, "every transfer has its pending status");

    this.transferIds.insert(hash, words, at, row, idSought);
    const created = row - this.requestFirstRow;
    this.debitRows[created] = debitRow;
    this.creditRows[created] = creditRow;
    return row;
  }

  /**
   * Uses up the transfer id at words[at…at+3] permanently. A broken chain does not undo this.
   */
  useUpId(words: Uint32Array, at: number): void {
    const number = this.usedUpIds.append();
    const tail = this.usedUpIds.tailWords;
    const tailAt = this.usedUpIds.tailAt;
    for (let word = 0; word < 4; word += 1) tail[tailAt + word] = words[at + word]!;
    this.transferIds.useUp(words, at, number);
  }

  /** Indexes the request's newest transfers while the processor's cache has them, unless they are few or may be undone. */
  indexEarly(): void {
    if (this.chainOpen || this.transfers.count - this.indexedEnd < earlyRowsMin) return;
    while (this.indexedEnd < this.transfers.count) this.indexRun();
  }

  /** Indexes the transfers that the request created. */
  finishTransfers(): void {
    const transfers = this.transfers;
    const first = this.requestFirstRow;
    const end = transfers.count;
    while (this.indexedEnd < end) this.indexRun();
    // The queue takes only transfers that are still pending, which is not known earlier.
    for (let row = first; this.requestExpires && row < end;) row += this.expectExpiries(row);
    for (let index = 0; index < this.resolvedCount; index += 1) {
      const row = this.resolvedRows[index]!;
      // Created and resolved by one request: never entered the queue.
      if (row < first && this.usesQueue(row)) this.expiryQueue.remove(row - transfers.firstRow);
    }
    this.resolvedCount = 0;
    const { usedUpIds } = this;
    for (let number = this.requestFirstUsedUp; number < usedUpIds.count; number += 1) {
      const at = usedUpIds.find(number);
      this.indexes.addUsedUp(number, usedUpIds.foundWords, at);
    }
    this.transferIds.settle();
  }

  /** Indexes the next new transfers, as far as they are contiguous. */
  private indexRun(): void {
    const { transfers, indexes, debitRows, creditRows, indexedEnd: row } = this;
    const count = transfers.runFrom(row);
    const first = transfers.find(row);
    const words = transfers.foundWords;
    const sidesAt = row - this.requestFirstRow;
    if (count === 1)
      addTransferEntries(indexes, words, first, row, debitRows[sidesAt]!, creditRows[sidesAt]!);
    else addTransferRun(indexes, words, first, row, count, debitRows, creditRows, sidesAt);
    this.transferTimes.appendRun(words, first, count);
    this.indexedEnd = row + count;
  }

  /** Calls `expectExpiry` for new transfers from `row` on, as far as they are contiguous. Returns their number. */
  private expectExpiries(row: number): number {
    const { transfers } = this;
    const count = transfers.runFrom(row);
    const first = transfers.find(row);
    const words = transfers.foundWords;
    for (let index = 0, at = first; index < count; index += 1, at += recordWords) {
      if (words[at + timeoutWord] !== 0) this.expectExpiry(words, at, row + index);
    }
    return count;
  }

  /** Adds a stored transfer with a timeout to the expiry index, or to the queue if it is still pending. */
  expectExpiry(words: Uint32Array, at: number, row: number): void {
    if (words[at + timeoutWord] === 0) return;
    if (((words[at + codeFlagsWord]! >>> 16) & TransferFlag.pending) === 0) return;
    const { expiresAt } = this;
    this.computeExpiry(words, at + timestampWord, words, at + timeoutWord);
    if (!this.usesQueue(row)) {
      // Whatever its status: a start must derive the same entries from the rows.
      this.indexes.expiries.addShort(row, expiresAt[0]!, expiresAt[1]!);
    } else if (this.pendingStatusOf(row) === PendingStatus.pending) {
      this.expiryQueue.insert(expiresAt, 0, row - this.transfers.firstRow);
    }
  }

  private usesQueue(row: number): boolean {
    const { indexesExpiries } = this.store.settings.level;
    return !indexesExpiries || row < this.transfers.firstRow + this.queued.end;
  }

  /** The level was raised: later transfers use the expiry index, and the queue only shrinks. */
  closeQueue(): void {
    const { expiryQueue, transfers } = this;
    const end = transfers.count - transfers.firstRow;
    this.queued = { first: expiryQueue.lowestRow(end), end, count: expiryQueue.count };
  }

  /** Indexes the accounts that the request created. */
  finishAccounts(): void {
    const { accountTimes } = this;
    const { table } = accountTimes;
    for (let row = accountTimes.count; row < this.accounts.count; row += 1) {
      const words = this.accountWords(row);
      const at = this.accountAt(row);
      table.append();
      table.tailWords[table.tailAt] = words[at + timestampWord]!;
      table.tailWords[table.tailAt + 1] = words[at + timestampWord + 1]!;
      accountTimes.append(words, at + timestampWord);
      addAccountEntries(this.store.accountIndexes, words, at, row);
    }
    this.accountSearch.settle();
  }

  /** expiresAt := the timestamp at time[timeAt] + 10⁹ · the timeout at words[at]. Exact. */
  computeExpiry(time: Uint32Array, timeAt: number, words: Uint32Array, at: number): void {
    // The product needs 62 bits: two products of 16 and 30 bits each, which doubles hold.
    const timeout = words[at]!;
    const upper = (timeout >>> 16) * 1_000_000_000;
    const upperHigh = Math.floor(upper / 0x1_0000);
    const upperLow = (upper - upperHigh * 0x1_0000) * 0x1_0000;
    const low = upperLow + (timeout & 0xffff) * 1_000_000_000 + time[timeAt]!;
    const carry = Math.floor(low / 0x1_0000_0000);
    this.expiresAt[0] = low - carry * 0x1_0000_0000;
    this.expiresAt[1] = time[timeAt + 1]! + upperHigh + carry;
  }

  /** The new transfer in `row` is pending. If it `expires`, it does so at `expiresAt`. */
  beginPending(row: number, expires: boolean): void {
    this.setPendingStatus(row, PendingStatus.pending);
    if (!expires) return;
    this.requestExpires = true;
    if (u64CompareAt(this.expiresAt, 0, this.pulseNext, 0) >= 0) return;
    this.pulseNext[0] = this.expiresAt[0]!;
    this.pulseNext[1] = this.expiresAt[1]!;
    this.pulseRow = 0;
  }

  /** The pending transfer in `row`, which expires at `expiresAt`, was posted or voided. */
  cancelExpiry(row: number): void {
    this.resolvedRows[this.resolvedCount] = row;
    this.resolvedCount += 1;
    // With an index, `pulse_next` is a position, and stays a valid lower bound.
    if (this.store.settings.level.indexesExpiries) return;
    if (u64CompareAt(this.expiresAt, 0, this.pulseNext, 0) !== 0) return;
    this.pulseNext[0] = 1;
    this.pulseNext[1] = 0;
  }

  accountIsClosed(row: number): boolean {
    const words = this.accountWords(row);
    const at = this.accountAt(row) + codeFlagsWord;
    return (words[at]! & accountClosedBit) !== 0;
  }

  /** A ledger without transfers has no hold to keep open, so this only shows the copy as unfinished. */
  noteCopiedAccount(): void {
    const { marksCopiedAccounts } = this.store.settings.level;
    if (marksCopiedAccounts && this.transfers.count === 0) this.awaitsCopies = true;
  }
}
