/**
 * get_change_events: every created transfer and every expired pending transfer, ordered by event time, with both
 * accounts as they were right after the event (docs/protocol/operations.md §14.2).
 *
 * Transfers and expiries are in separate tables, each ascending in time. The query works in chunks: it takes from both
 * as many rows as the chunk may need, and merges them by timestamp.
 *
 * These rows are immutable. A request sees the rows that existed at its op, and later ops may complete between its
 * slices. Accounts are immutable too, except for their current balances, which the reply does not show. If not all
 * accounts are in memory, the query loads them between two ops.
 */
import { assert } from "../core/assert.ts";
import { u64CompareAt, u128Copy, wordRange } from "../core/u128.ts";
import { resultMax } from "../protocol/operations.ts";
import {
  AccountFlag,
  accountRecord,
  balancesRecord,
  balanceWords,
  ChangeEventType,
  changeEventRecord,
  expiryCreditClosed,
  expiryDebitClosed,
  expiryRecord,
  TransferFlag,
  transferCodeFlagsMask,
  transferCreditClosed,
  transferDebitClosed,
  transferRecord,
} from "../protocol/records.ts";
import { Filter } from "./filter.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import type { Request } from "./request.ts";
import type { RowTimes } from "./row-times.ts";
import { RowWindow } from "./row-window.ts";
import { Progress } from "./slice.ts";
import type { AppendTable, QueryStore } from "./store.ts";
import { TimeSearch } from "./time-search.ts";

const { recordWords, expiryWords } = recordConstants;
const transfer = transferRecord.word;
const account = accountRecord.word;
const event = changeEventRecord.word;
const expiry = expiryRecord.word;
const balancesWords = balancesRecord.size / 4;
/** Events per chunk. A chunk takes one slice and at most one fetch per table. */
const chunkEvents = 128;
/** Rows per fetch. Most events are transfers, so fewer expiries are read ahead. */
const transfersAhead = 6 * chunkEvents;
const expiriesAhead = 2 * chunkEvents;

const Phase = {
  /** Searching for both ends of the time range, in the transfers and then in the expiries. */
  transferRange: 0,
  expiryRange: 1,
  /** Fetching the chunk's candidates: first expiries, then transfers. */
  choose: 2,
  expiries: 3,
  transfers: 4,
  /** Fetching the expired transfers, then the balances of the other transfers. */
  expired: 5,
  balances: 6,
  /** Requesting the accounts of all these transfers, then loading them. */
  ask: 7,
  accounts: 8,
} as const;

export class ChangeEvents {
  private readonly filter = new Filter();
  private readonly search: TimeSearch;
  private limit = 0;
  private phase: number = Phase.choose;
  /** Next rows of both tables, and the first ones beyond the range. */
  private transferRow = 0;
  private transferEnd = 0;
  private expiryRow = 0;
  private expiryEnd = 0;
  /** The rows that the request sees. */
  private transferCount = 0;
  private expiryCount = 0;

  /** For each event of the chunk, whether it is an expiry. Each kind is in row order. */
  private readonly isExpiry = new Uint8Array(chunkEvents);
  /** Rows of the expired transfers. */
  private readonly rows = new Float64Array(chunkEvents);
  private transfersRead = 0;
  private expiriesRead = 0;
  private events = 0;
  private expiries = 0;
  private readonly transferWindow: RowWindow;
  private readonly balanceWindow: RowWindow;
  private readonly expiryWindow: RowWindow;
  private readonly expiredWords = new Uint32Array(chunkEvents * recordWords);
  /** Of each event's debit and credit account: the hash of the id, and the row. */
  private readonly hashes = new Int32Array(2 * chunkEvents);
  private readonly accountRows = new Float64Array(2 * chunkEvents);
  /** Keeps the reads that only warm the processor's cache from being optimized away. */
  private readonly warmed = new Int32Array(1);

  /** @param onFetched - If null, the query uses only memory and ends at `Progress.reading`. */
  constructor(
    private readonly state: LedgerState,
    private readonly store: QueryStore,
    private readonly reply: ReplyWriter,
    private readonly batchSizeLimit: number,
    private readonly onFetched: (() => void) | null,
  ) {
    this.search = new TimeSearch(store, 2, onFetched);
    // A query that uses only memory ends after one chunk.
    const windowOf = (table: AppendTable, ahead: number): RowWindow =>
      new RowWindow(store, table, onFetched === null ? chunkEvents : ahead, onFetched);
    this.transferWindow = windowOf(state.transfers, transfersAhead);
    this.balanceWindow = windowOf(state.balances, transfersAhead);
    this.expiryWindow = windowOf(state.expiries, expiriesAhead);
  }

  begin(request: Request): void {
    const { filter, state } = this;
    this.transferCount = request.transferCount;
    this.expiryCount = request.expiryCount;
    this.limit = 0;
    this.transferRow = 0;
    this.transferEnd = 0;
    this.expiryRow = 0;
    this.expiryEnd = 0;
    this.transferWindow.clear();
    this.balanceWindow.clear();
    this.expiryWindow.clear();
    this.phase = Phase.choose;
    if (!filter.readChangeEventsFilter(request.words, request.wordAt)) return;
    this.limit = Math.min(filter.limit, resultMax(request.operation, this.batchSizeLimit));
    this.phase = Phase.transferRange;
    this.seekRange(state.transferTimes);
  }

  /** Works for one slice. */
  step(): number {
    for (;;) {
      switch (this.phase) {
        case Phase.transferRange:
          if (!this.search.step()) return Progress.reading;
          this.transferRow = this.rangeFirst(this.state.transferTimes);
          this.transferEnd = this.rangeEnd(this.transferCount);
          this.phase = Phase.expiryRange;
          this.seekRange(this.state.expiryTimes);
          break;
        case Phase.expiryRange:
          if (!this.search.step()) return Progress.reading;
          this.expiryRow = this.rangeFirst(this.state.expiryTimes);
          this.expiryEnd = this.rangeEnd(this.expiryCount);
          this.phase = Phase.choose;
          break;
        case Phase.choose:
          if (!this.choose()) {
            this.reply.endSubBatch();
            return Progress.done;
          }
          this.phase = Phase.expiries;
          if (!this.fetchExpiries()) return Progress.reading;
          break;
        case Phase.expiries:
          this.phase = Phase.transfers;
          if (!this.fetchTransfers()) return Progress.reading;
          break;
        case Phase.transfers:
          this.merge();
          this.phase = Phase.expired;
          if (!this.fetchExpired()) return Progress.reading;
          break;
        case Phase.expired:
          this.phase = Phase.balances;
          if (!this.fetchBalances()) return Progress.reading;
          break;
        case Phase.balances:
          this.phase = Phase.ask;
          break;
        default:
          if (!this.state.complete) return Progress.line;
          this.copy();
          this.phase = Phase.choose;
          if (this.choose()) return Progress.more;
      }
    }
  }

  /**
   * Runs between two ops, after `Progress.line`. If true, `step` continues. If false, call again after the callback.
   */
  visit(): boolean {
    if (this.phase === Phase.ask) {
      this.phase = Phase.accounts;
      this.wantAccounts();
    }
    if (this.onFetched !== null && !this.state.bring(this.onFetched)) return false;
    this.copy();
    this.phase = Phase.choose;
    return true;
  }

  /** Starts the search for the ends of the filter's time range. */
  private seekRange(times: RowTimes): void {
    this.search.begin(times);
    if (this.filter.hasMin) this.search.add(this.filter.min, 0);
    if (this.filter.hasMax) this.search.add(this.filter.max, 0);
  }

  private rangeFirst(times: RowTimes): number {
    return this.filter.hasMin ? this.search.firstAtOrAbove(0) : times.table.firstRow;
  }

  private rangeEnd(count: number): number {
    if (!this.filter.hasMax) return count;
    return Math.min(count, this.search.lastAtOrBelow(this.filter.hasMin ? 1 : 0) + 1);
  }

  /** Computes how many rows of each table the chunk may need. Returns false if none are left. */
  private choose(): boolean {
    const wanted = Math.min(chunkEvents, this.limit - this.reply.count);
    this.transfersRead = Math.max(0, Math.min(wanted, this.transferEnd - this.transferRow));
    this.expiriesRead = Math.max(0, Math.min(wanted, this.expiryEnd - this.expiryRow));
    this.events = Math.min(wanted, this.transfersRead + this.expiriesRead);
    return this.events > 0;
  }

  private cover(window: RowWindow, row: number, count: number, end: number): boolean {
    return window.cover(row, count, Math.min(end - row, this.limit - this.reply.count));
  }

  private fetchExpiries(): boolean {
    return this.cover(this.expiryWindow, this.expiryRow, this.expiriesRead, this.expiryEnd);
  }

  private fetchTransfers(): boolean {
    return this.cover(this.transferWindow, this.transferRow, this.transfersRead, this.transferEnd);
  }

  /** Chooses the chunk's events in order of time. */
  private merge(): void {
    let plain = 0;
    let expiries = 0;
    for (let index = 0; index < this.events; index += 1) {
      const first = plain < this.transfersRead;
      const second = expiries < this.expiriesRead;
      const expired = second && (!first || this.expiryIsBefore(expiries, plain));
      this.isExpiry[index] = expired ? 1 : 0;
      if (expired) expiries += 1;
      else plain += 1;
    }
    this.expiries = expiries;
  }

  private expiryIsBefore(expiryIndex: number, transferIndex: number): boolean {
    const { expiryWindow: expiries, transferWindow: transfers } = this;
    const expiryAt = expiries.at + expiryIndex * expiryWords + expiry.timestamp;
    const transferAt = transfers.at + transferIndex * recordWords + transfer.timestamp;
    return u64CompareAt(expiries.words, expiryAt, transfers.words, transferAt) < 0;
  }

  /** The transfers that the chunk's expiries name. */
  private fetchExpired(): boolean {
    const { expiries: count, rows, expiredWords: target, expiryWindow: window } = this;
    if (count === 0) return true;
    for (let index = 0; index < count; index += 1) {
      const at = window.at + index * expiryWords;
      const high = window.words[at + expiry.transferRowHigh]!;
      rows[index] = high * wordRange + window.words[at + expiry.transferRow]!;
    }
    return this.store.fetch(this.state.transfers, rows, count, target, this.onFetched);
  }

  private fetchBalances(): boolean {
    const count = this.events - this.expiries;
    return this.cover(this.balanceWindow, this.transferRow, count, this.transferEnd);
  }

  private wantAccounts(): void {
    const { state, transferWindow: transfers } = this;
    if (state.complete) return;
    const plain = this.events - this.expiries;
    for (let index = 0; index < plain; index += 1) {
      state.wantAccounts(transfers.words, transfers.at + index * recordWords);
    }
    for (let index = 0; index < this.expiries; index += 1) {
      state.wantAccounts(this.expiredWords, index * recordWords);
    }
  }

  /**
   * Finds the accounts of `count` transfers from source[at] on, as those of events `first` and following. Each step has
   * its own short loop, so that the processor waits for many cache misses at once.
   */
  private findAccounts(source: Uint32Array, at: number, first: number, count: number): void {
    const { state, hashes, accountRows } = this;
    const ids = state.accountIds;
    const end = 2 * (first + count);
    const base = at - first * recordWords;
    let warmed = 0;
    for (let side = 2 * first; side < end; side += 1) {
      hashes[side] = ids.hash(source, base + accountIdAt(side));
    }
    for (let side = 2 * first; side < end; side += 1) warmed ^= ids.warm(hashes[side]!);
    for (let side = 2 * first; side < end; side += 1) accountRows[side] = ids.guess(hashes[side]!);
    for (let side = 2 * first; side < end; side += 1) {
      const row = accountRows[side]! - 1;
      assert(row >= 0, "accounts of transfers exist");
      const words = state.accountWords(row);
      const rowAt = state.accountAt(row);
      warmed ^= words[rowAt]! ^ words[rowAt + account.timestamp]!;
    }
    for (let side = 2 * first; side < end; side += 1) {
      const idAt = base + accountIdAt(side);
      accountRows[side] = ids.confirm(accountRows[side]!, hashes[side]!, source, idAt);
    }
    this.warmed[0] = warmed;
  }

  private copy(): void {
    const { transferWindow: transfers, balanceWindow: balances, expiryWindow } = this;
    const plainCount = this.events - this.expiries;
    this.findAccounts(transfers.words, transfers.at, 0, plainCount);
    this.findAccounts(this.expiredWords, 0, plainCount, this.expiries);
    let plain = 0;
    let expiries = 0;
    for (let index = 0; index < this.events; index += 1) {
      if (this.isExpiry[index] === 1) {
        const expiryAt = expiryWindow.at + expiries * expiryWords;
        const closed = expiryWindow.words[expiryAt + expiry.closed]!;
        this.write(
          this.expiredWords,
          expiries * recordWords,
          plainCount + expiries,
          ChangeEventType.twoPhaseExpired,
          expiryWindow.words,
          expiryAt,
          (closed & expiryDebitClosed) !== 0,
          (closed & expiryCreditClosed) !== 0,
          expiryWindow.words,
          expiryAt + expiry.timestamp,
        );
        expiries += 1;
      } else {
        const at = transfers.at + plain * recordWords;
        const flags = transfers.words[at + transfer.code]! >>> 16;
        this.write(
          transfers.words,
          at,
          plain,
          typeOf(flags),
          balances.words,
          balances.at + plain * balancesWords,
          (flags & transferDebitClosed) !== 0,
          (flags & transferCreditClosed) !== 0,
          transfers.words,
          at + transfer.timestamp,
        );
        plain += 1;
      }
    }
    this.transferRow += plain;
    this.expiryRow += expiries;
  }

  /**
   * Writes the event of the transfer at source[at…].
   * @param found - The number of the event for `findAccounts`.
   * @param balances - Balances of the debit account at balancesAt, then those of the credit account.
   * @param time - The timestamp of the event at time[timeAt].
   */
  private write(
    source: Uint32Array,
    at: number,
    found: number,
    type: number,
    balances: Uint32Array,
    balancesAt: number,
    debitClosed: boolean,
    creditClosed: boolean,
    time: Uint32Array,
    timeAt: number,
  ): void {
    const target = this.reply.words;
    const to = this.reply.wordAt;
    u128Copy(target, to + event.transferId, source, at);
    u128Copy(target, to + event.transferAmount, source, at + transfer.amount);
    u128Copy(target, to + event.transferPendingId, source, at + transfer.pendingId);
    u128Copy(target, to + event.transferUserData128, source, at + transfer.userData128);
    target[to + event.transferUserData64] = source[at + transfer.userData64]!;
    target[to + event.transferUserData64 + 1] = source[at + transfer.userData64 + 1]!;
    target[to + event.transferUserData32] = source[at + transfer.userData32]!;
    target[to + event.transferTimeout] = source[at + transfer.timeout]!;
    target[to + event.transferCode] = source[at + transfer.code]! & transferCodeFlagsMask;
    target[to + event.ledger] = source[at + transfer.ledger]!;
    target[to + event.type] = type;
    // The reserved bytes. All other words are written, and `fill` would cost as much as they do.
    for (let word = event.type + 1; word < event.debitAccountId; word += 1) target[to + word] = 0;
    target[to + event.timestamp] = time[timeAt]!;
    target[to + event.timestamp + 1] = time[timeAt + 1]!;
    target[to + event.transferTimestamp] = source[at + transfer.timestamp]!;
    target[to + event.transferTimestamp + 1] = source[at + transfer.timestamp + 1]!;
    this.writeAccount(
      this.accountRows[2 * found]!,
      to + event.debitAccountId,
      to + event.debitAccountTimestamp,
      balances,
      balancesAt,
      debitClosed,
    );
    this.writeAccount(
      this.accountRows[2 * found + 1]!,
      to + event.creditAccountId,
      to + event.creditAccountTimestamp,
      balances,
      balancesAt + balanceWords,
      creditClosed,
    );
    this.reply.advance();
  }

  /** Writes one account: the immutable fields from its row, the rest as they were at the event. */
  private writeAccount(
    row: number,
    to: number,
    timestampTo: number,
    balances: Uint32Array,
    balancesAt: number,
    closed: boolean,
  ): void {
    assert(row >= 0, "accounts of transfers exist");
    const words = this.state.accountWords(row);
    const at = this.state.accountAt(row);
    const target = this.reply.words;
    u128Copy(target, to, words, at);
    // The debit account's fields have the same layout as the credit account's.
    const balancesTo = to + event.debitAccountBalances - event.debitAccountId;
    for (let word = 0; word < balanceWords; word += 1) {
      target[balancesTo + word] = balances[balancesAt + word]!;
    }
    const userDataTo = to + event.debitAccountUserData128 - event.debitAccountId;
    for (let word = 0; word < 7; word += 1) {
      target[userDataTo + word] = words[at + account.userData128 + word]!;
    }
    const closedBit = AccountFlag.closed << 16;
    const codeFlags = words[at + account.code]! & ~closedBit;
    target[to + event.debitAccountCode - event.debitAccountId] =
      codeFlags | (closed ? closedBit : 0);
    target[timestampTo] = words[at + account.timestamp]!;
    target[timestampTo + 1] = words[at + account.timestamp + 1]!;
  }
}

/** Where an account id is among consecutive transfers. @param side - 2 · transfer, plus 1 for its credit account. */
function accountIdAt(side: number): number {
  return (
    (side >> 1) * recordWords + (side & 1 ? transfer.creditAccountId : transfer.debitAccountId)
  );
}

function typeOf(flags: number): number {
  if ((flags & TransferFlag.pending) !== 0) return ChangeEventType.twoPhasePending;
  if ((flags & TransferFlag.postPendingTransfer) !== 0) return ChangeEventType.twoPhasePosted;
  if ((flags & TransferFlag.voidPendingTransfer) !== 0) return ChangeEventType.twoPhaseVoided;
  return ChangeEventType.singlePhase;
}
