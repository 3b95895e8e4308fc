/**
 * Rebuilds the ledger's in-memory state after a start, or after a replica has jumped to another checkpoint. It reads
 * little from disk, however large the ledger is. Accounts, used-up ids and transfers are read from where complete runs
 * end, and times from their marks. Of the older transfers, only pending ones are read, and only while the expiry queue
 * has some. If all accounts are in memory, so are their ids afterwards.
 */
import { assert } from "../core/assert.ts";
import { kernelEventsMax } from "../core/transfer-kernels.ts";
import { addAccountEntries, addTransferRun } from "./index-entries.ts";
import type { KernelCalls } from "./kernel-calls.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import type { AppendTable, LedgerStore } from "./store.ts";

const { recordWords, timestampWord, debitWord, creditWord, expiryWords, expiryTimestampWord } =
  recordConstants;

export interface RebuildLimits {
  /** Rows per fetch. Their blocks are read concurrently. */
  readonly chunkRows: number;
  /** Accounts and pending statuses loaded at a time, if not all are in memory. */
  readonly accountsAtOnce: number;
  readonly statusesAtOnce: number;
}

const limitsDefault: RebuildLimits = {
  chunkRows: 8192,
  accountsAtOnce: 8192,
  statusesAtOnce: 2 ** 18,
};

const none: Uint32Array = new Uint32Array(0);
const noRows: Float64Array = new Float64Array(0);

const Phase = {
  accounts: 0,
  transferMarks: 1,
  expiryMarks: 2,
  accountMarks: 3,
  lastTransfer: 4,
  lastExpiry: 5,
  lastAccount: 6,
  /** Pending transfers among the rows that complete runs cover. */
  pending: 7,
  usedUpIds: 8,
  /** The transfers that complete runs do not cover. */
  transfers: 9,
  ended: 10,
} as const;

export class Rebuild {
  /** Sized for the largest fetch, at most `chunkRows`. */
  private rows = noRows;
  private rowCount = 0;
  /** Their statuses have been requested. */
  private statusesWanted = false;
  /** The storage is looking up their accounts: two per transfer, by the offsets of their ids in `words`. */
  private accountsAsked = false;
  private accountOffsets = none;
  private accountsFound = noRows;
  /** The rows of the fetched transfers' accounts. */
  private debitRows = noRows;
  private creditRows = noRows;
  /** Of as many ids as the processor's cache holds slots for. */
  private readonly hashes = new Int32Array(256);
  /** For one call of the kernel. A stored post or void names its accounts, so it needs no pending transfer. */
  private readonly block = {
    accountRows: new Float64Array(2 * kernelEventsMax),
    accountLedgers: new Uint32Array(2 * kernelEventsMax),
    pendingPlaces: new Int32Array(kernelEventsMax).fill(-1),
  };
  private words = none;
  private phase: number = Phase.ended;
  /** The phase's next row to choose, and where its rows end. */
  private next = 0;
  private end = 0;
  /** The first account to add again. */
  private firstAccount = 0;
  /** Rows below it can be chosen now. */
  private chooseEnd = 0;

  constructor(
    private readonly state: LedgerState,
    private readonly store: LedgerStore,
    private readonly onFetched: () => void,
    private readonly kernel: KernelCalls | null,
    private readonly limits = limitsDefault,
  ) {}

  start(): void {
    this.firstAccount = this.state.clearIndexes();
    this.rowCount = 0;
    this.statusesWanted = false;
    this.accountsAsked = false;
    this.makeRoom();
    this.begin(Phase.accounts);
  }

  /** Allocates buffers for the widest rows. They are released at the end, because a rebuild is rare. */
  private makeRoom(): void {
    const { transfers, expiries, usedUpIds } = this.state;
    const longest = Math.max(
      ...[transfers, expiries, usedUpIds].map((table) => table.count - table.firstRow),
    );
    // A table has fewer marks than rows, and only the last account timestamp is fetched.
    const rows = Math.min(
      this.limits.chunkRows,
      Math.max(longest, this.store.accountMarks.count, 1),
    );
    this.rows = new Float64Array(rows);
    this.accountOffsets = new Uint32Array(2 * rows);
    this.accountsFound = new Float64Array(2 * rows);
    this.debitRows = new Float64Array(rows);
    this.creditRows = new Float64Array(rows);
    this.words = new Uint32Array(rows * expiryWords);
  }

  /** Returns false if it must wait for a fetch. Call it again after the callback. */
  step(): boolean {
    const { state } = this;
    while (this.phase !== Phase.ended) {
      if (this.phase === Phase.accounts) {
        if (!this.indexAccounts()) return false;
        this.begin(this.phase + 1);
      }
      if (this.rowCount > 0) {
        if (!this.bringReferred()) return false;
        this.take();
        if (this.phase === Phase.pending && this.queueComplete) this.next = this.end;
      }
      if (!this.bringStatuses()) return false;
      if (this.choose()) {
        if (!this.fetch()) return false;
      } else if (this.next < this.end) {
        this.store.release();
      } else {
        this.begin(this.phase + 1);
      }
    }
    this.rows = noRows;
    this.accountOffsets = none;
    this.accountsFound = noRows;
    this.debitRows = noRows;
    this.creditRows = noRows;
    this.words = none;
    state.indexes.rebuilt();
    const { indexesExpiries } = this.store.settings.level;
    assert(this.queueComplete === indexesExpiries, "the queue has the transfers that were counted");
    assert(state.balances.count === state.transfers.count, "every transfer has its balances");
    assert(state.pendingStatus.count === state.transfers.count, "every transfer has its status");
    assert(state.accountTimes.count === state.accounts.count, "every account has its time");
    return true;
  }

  private begin(phase: number): void {
    const { covered } = this.state.indexes;
    this.phase = phase;
    this.end = this.table().count;
    this.next = this.table().firstRow;
    if (phase === Phase.accounts) {
      this.next = this.firstAccount;
      this.end = this.state.accounts.count;
    }
    if (phase === Phase.ended) this.end = 0;
    if (phase >= Phase.lastTransfer && phase <= Phase.lastAccount) {
      if (this.next === this.end) this.restoreTimes(new Uint32Array(2));
      else this.next = this.end - 1;
    }
    if (phase === Phase.pending) this.beginPending();
    if (phase === Phase.usedUpIds) this.next = covered.usedUpIds;
    if (phase === Phase.transfers) this.next = covered.transfers;
  }

  private beginPending(): void {
    const { indexes, queued, transfers } = this.state;
    this.end = indexes.covered.transfers;
    if (!this.store.settings.level.indexesExpiries) return;
    this.end = Math.min(this.end, transfers.firstRow + queued.end);
    this.next = this.queueComplete
      ? this.end
      : Math.min(this.end, transfers.firstRow + queued.first);
  }

  /** Whether the queue has as many transfers as the checkpoint recorded. Only a level with an expiry index does. */
  private get queueComplete(): boolean {
    const { expiryQueue, queued } = this.state;
    return this.store.settings.level.indexesExpiries && expiryQueue.count === queued.count;
  }

  private table(): AppendTable {
    const { state, store } = this;
    switch (this.phase) {
      case Phase.transferMarks:
        return store.transferMarks;
      case Phase.expiryMarks:
        return store.expiryMarks;
      case Phase.accountMarks:
        return store.accountMarks;
      case Phase.lastAccount:
        return store.accountTimes;
      case Phase.lastExpiry:
        return state.expiries;
      case Phase.usedUpIds:
        return state.usedUpIds;
      default:
        return state.transfers;
    }
  }

  /** Returns false if it must wait. Call it again after the callback. */
  private indexAccounts(): boolean {
    const { accounts } = this.state;
    while (this.next < this.end) {
      const end = accounts.complete
        ? this.end
        : Math.min(this.end, this.next + this.limits.accountsAtOnce);
      if (!accounts.complete) accounts.wantRange(this.next, end);
      if (!this.store.bring(this.onFetched)) return false;
      this.indexAccountsBelow(end);
      this.store.release();
    }
    return true;
  }

  private indexAccountsBelow(end: number): void {
    const { state } = this;
    for (; this.next < end; this.next += 1) {
      const row = this.next;
      const words = state.accountWords(row);
      const at = state.accountAt(row);
      state.accountSearch.restore(words, at, row);
      const { accountIndexes } = this.store;
      if (row >= accountIndexes.covered) addAccountEntries(accountIndexes, words, at, row);
    }
  }

  /** While searching for pending transfers, loads the next statuses to examine. */
  private bringStatuses(): boolean {
    const { pendingStatus } = this.state;
    this.chooseEnd = this.end;
    if (this.phase !== Phase.pending || pendingStatus.complete) return true;
    this.chooseEnd = Math.min(this.end, this.next + this.limits.statusesAtOnce);
    pendingStatus.wantRange(this.next, this.chooseEnd);
    return this.store.bring(this.onFetched);
  }

  /** Chooses the phase's next rows. Returns false if there are none in the range that can be examined now. */
  private choose(): boolean {
    const { length } = this.rows;
    let count = 0;
    for (; this.next < this.chooseEnd && count < length; this.next += 1) {
      if (this.phase === Phase.pending) {
        this.next = this.state.nextPending(this.next, this.chooseEnd);
        if (this.next === this.chooseEnd) break;
      }
      this.rows[count] = this.next;
      count += 1;
    }
    this.rowCount = count;
    return count > 0;
  }

  private fetch(): boolean {
    return this.store.fetch(this.table(), this.rows, this.rowCount, this.words, this.onFetched);
  }

  /** Loads the statuses of the fetched transfers, and finds the accounts of those that need indexing. */
  private bringReferred(): boolean {
    if (this.phase !== Phase.pending && this.phase !== Phase.transfers) return true;
    const { pendingStatus } = this.state;
    for (let index = 0; index < this.rowCount && !this.statusesWanted; index += 1) {
      pendingStatus.want(this.rows[index]!);
    }
    this.statusesWanted = true;
    if (!this.store.bring(this.onFetched)) return false;
    return this.phase !== Phase.transfers || this.findAccounts();
  }

  /**
   * Asks the id index for the accounts' rows, unless all accounts and ids are in memory. The id table would need
   * the accounts themselves, and loading a page per account is slow when there are many.
   */
  private findAccounts(): boolean {
    const { accounts, accountSearch } = this.state;
    if (this.accountsAsked || (accounts.complete && accountSearch.complete)) return true;
    this.accountsAsked = true;
    const { words, accountOffsets, accountsFound } = this;
    const { rowWords } = this.table();
    const count = 2 * this.rowCount;
    for (let index = 0; index < count; index += 2) {
      const at = (index >>> 1) * rowWords;
      accountOffsets[index] = at + debitWord;
      accountOffsets[index + 1] = at + creditWord;
    }
    const { accountIndexes } = this.store;
    return accountIndexes.findIds(words, accountOffsets, count, accountsFound, this.onFetched);
  }

  /** Processes the fetched rows that `choose` selected. */
  private take(): void {
    if (this.phase === Phase.transfers) this.indexTransfers();
    else this.takeRows();
    this.state.transferIds.settleRestored();
    this.rowCount = 0;
    this.statusesWanted = false;
    this.accountsAsked = false;
    this.store.release();
  }

  private takeRows(): void {
    const { state, words } = this;
    const { rowWords } = this.table();
    for (let index = 0; index < this.rowCount; index += 1) {
      const row = this.rows[index]!;
      const at = index * rowWords;
      switch (this.phase) {
        case Phase.transferMarks:
          state.transferTimes.keepMark(words, at);
          break;
        case Phase.expiryMarks:
          state.expiryTimes.keepMark(words, at);
          break;
        case Phase.accountMarks:
          state.accountTimes.keepMark(words, at);
          break;
        case Phase.pending:
          state.expectExpiry(words, at, row);
          break;
        case Phase.usedUpIds:
          state.transferIds.restoreUsedUp(words, at, row);
          state.indexes.addUsedUp(row, words, at);
          break;
        default:
          this.restoreTimes(words.subarray(at + this.timestampAt()));
      }
    }
  }

  private timestampAt(): number {
    if (this.phase === Phase.lastAccount) return 0;
    return this.phase === Phase.lastTransfer ? timestampWord : expiryTimestampWord;
  }

  /** @param time - Timestamp of the table's last row; without rows, zero. */
  private restoreTimes(time: Uint32Array): void {
    const { state } = this;
    const last = time.slice(0, 2);
    if (this.phase === Phase.lastTransfer) {
      state.transferTimes.restored(last);
      state.lastTransferTime.set(last);
    } else if (this.phase === Phase.lastAccount) {
      state.accountTimes.restored(last);
      state.lastAccountTime.set(last);
    } else {
      state.expiryTimes.restored(last);
    }
  }

  /** Adds the fetched transfers, which are consecutive. One short loop per table lets its cache misses overlap. */
  private indexTransfers(): void {
    const { state, words, rowCount } = this;
    const firstRow = this.rows[0]!;
    this.restoreIds(firstRow);
    this.findSides();
    // The rows of one call must be of one generation.
    const sealed = Math.max(0, Math.min(rowCount, state.indexes.cut.transfers - firstRow));
    this.addEntries(0, sealed);
    this.addEntries(sealed, rowCount);
    for (let index = 0; index < rowCount; index += 1) {
      state.expectExpiry(words, index * recordWords, firstRow + index);
    }
  }

  /** Of the fetched transfers from `from` up to `end`. */
  private addEntries(from: number, end: number): void {
    if (from === end) return;
    const { state, words, debitRows, creditRows } = this;
    const at = from * recordWords;
    const row = this.rows[from]!;
    addTransferRun(state.indexes, words, at, row, end - from, debitRows, creditRows, from);
  }

  private restoreIds(firstRow: number): void {
    const { state, words, rowCount, hashes } = this;
    const { transferIds } = state;
    for (let first = 0; first < rowCount; first += hashes.length) {
      const count = Math.min(hashes.length, rowCount - first);
      let warmed = 0;
      for (let index = 0; index < count; index += 1) {
        hashes[index] = transferIds.hash(words, (first + index) * recordWords);
      }
      for (let index = 0; index < count; index += 1) warmed ^= transferIds.warm(hashes[index]!);
      state.warmed = warmed;
      for (let index = 0; index < count; index += 1) {
        const at = (first + index) * recordWords;
        assert(transferIds.find(hashes[index]!, words, at) === 0, "a transfer exists once");
        transferIds.restore(hashes[index]!, words, at, firstRow + first + index);
      }
    }
  }

  /** Fills `debitRows` and `creditRows`. */
  private findSides(): void {
    const { words, rowCount, kernel, block } = this;
    const { accountRows } = block;
    for (let first = 0; first < rowCount; first += kernelEventsMax) {
      const count = Math.min(kernelEventsMax, rowCount - first);
      if (kernel !== null && count >= kernel.eventsMin && !this.accountsAsked) {
        kernel.findAccounts(words, first * recordWords, count, block);
      } else {
        for (let index = 0; index < 2 * count; index += 1) {
          const at = (first + (index >>> 1)) * recordWords;
          const idWord = index % 2 === 0 ? debitWord : creditWord;
          accountRows[index] = this.accountRow(words, at + idWord, 2 * first + index);
        }
      }
      for (let index = 0; index < count; index += 1) {
        assert(accountRows[2 * index]! >= 0, "accounts of transfers exist");
        assert(accountRows[2 * index + 1]! >= 0, "accounts of transfers exist");
        this.debitRows[first + index] = accountRows[2 * index]!;
        this.creditRows[first + index] = accountRows[2 * index + 1]!;
      }
    }
  }

  /** The row of the account with the id at words[at], or −1. @param asked - Its position among the lookups. */
  private accountRow(words: Uint32Array, at: number, asked: number): number {
    const { accountIds, accountSearch } = this.state;
    if (!this.accountsAsked) return accountIds.findRow(words, at);
    const reference = this.accountsFound[asked]!;
    return reference > 0 ? reference - 1 : accountSearch.findRecent(words, at);
  }
}
