/**
 * The pulse releases the amounts held by expired pending transfers (docs/protocol/operations.md §12.2). The transfers
 * themselves do not change. Each expiry adds an event to the change feed.
 *
 * Prefetch chooses the due transfers (due-transfers.ts) and loads their rows. Commit expires them. A prefetched pulse
 * is always committed.
 */

import { assert } from "../core/assert.ts";
import { wordRange } from "../core/u128.ts";
import {
  balanceWords,
  expiryCreditClosed,
  expiryDebitClosed,
  expiryRecord,
  PendingStatus,
} from "../protocol/records.ts";
import type { DueTransfers } from "./due-transfers.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import { release } from "./two-phase.ts";

const { accountBalancesWord, debitWord, creditWord, expiryWords, expiryTimestampWord } =
  recordConstants;
const debitBalancesWord = expiryRecord.word.debit;
const creditBalancesWord = expiryRecord.word.credit;
const transferRowWord = expiryRecord.word.transferRow;
const transferRowHighWord = expiryRecord.word.transferRowHigh;
const closedWord = expiryRecord.word.closed;
const reservedWord = expiryRecord.word.reserved;

export class Expiry {
  /** The rows that their expiry changes have been requested. */
  private changesWanted = false;

  constructor(
    private readonly state: LedgerState,
    private readonly due: DueTransfers,
  ) {}

  /** Begins the pulse with the timestamp time[0] and time[1]. */
  gather(time: Uint32Array): void {
    this.changesWanted = false;
    this.due.begin(time);
  }

  /** Loads the due transfers and the rows that their expiry changes. If false, call again after the callback. */
  step(onFetched: () => void): boolean {
    const { state, due } = this;
    if (!due.step(onFetched)) return false;
    if (!state.rowCache.fetch(onFetched)) return false;
    if (state.complete && state.pendingStatus.complete) return true;
    for (let index = 0; index < due.count && !this.changesWanted; index += 1) {
      state.wantPending(due.rows[index]!);
    }
    this.changesWanted = true;
    return state.bring(onFetched);
  }

  /** After `step`: the transfers that `commit` will expire. */
  get count(): number {
    return this.due.count;
  }

  commit(time: Uint32Array): void {
    const { state, due } = this;
    const { count } = due;
    for (let index = 0; index < count; index += 1) {
      // Event i has timestamp P − n + 1 + i: the last one has the pulse's own.
      let low = time[0]! - (count - 1 - index);
      let high = time[1]!;
      if (low < 0) {
        low += 0x1_0000_0000;
        high -= 1;
      }
      state.eventTime[0] = low;
      state.eventTime[1] = high;
      this.expire(due.rows[index]!);
    }
    state.pulseNext.set(due.nextTime);
    state.pulseRow = due.nextRow;
  }

  /** Expires the pending transfer in `row` at `eventTime`. The rows that this changes are loaded. */
  expire(row: number): void {
    const state = this.state;
    state.rowCache.locate(row);
    const p = state.rowCache.words;
    const pAt = state.rowCache.at;
    assert(state.pendingStatusOf(row) === PendingStatus.pending, "only pending transfers expire");
    const debitRow = state.accountIds.findRow(p, pAt + debitWord);
    const creditRow = state.accountIds.findRow(p, pAt + creditWord);
    assert(debitRow >= 0, "accounts of transfers exist");
    assert(creditRow >= 0, "accounts of transfers exist");
    state.setPendingStatus(row, PendingStatus.expired);
    release(state, debitRow, creditRow, p, pAt, true);
    this.record(row, debitRow, creditRow);
  }

  /** Appends the event for the change feed. */
  private record(row: number, debitRow: number, creditRow: number): void {
    const state = this.state;
    state.expiries.append();
    const tail = state.expiries.tailWords;
    const at = state.expiries.tailAt;
    const debit = state.accountWords(debitRow);
    const debitAt = state.accountAt(debitRow) + accountBalancesWord;
    const credit = state.accountWords(creditRow);
    const creditAt = state.accountAt(creditRow) + accountBalancesWord;
    for (let word = 0; word < balanceWords; word += 1) {
      tail[at + debitBalancesWord + word] = debit[debitAt + word]!;
      tail[at + creditBalancesWord + word] = credit[creditAt + word]!;
    }
    tail[at + expiryTimestampWord] = state.eventTime[0]!;
    tail[at + expiryTimestampWord + 1] = state.eventTime[1]!;
    tail[at + transferRowWord] = row;
    tail[at + transferRowHighWord] = Math.floor(row / wordRange);
    tail[at + closedWord] =
      (state.accountIsClosed(debitRow) ? expiryDebitClosed : 0) |
      (state.accountIsClosed(creditRow) ? expiryCreditClosed : 0);
    for (let word = reservedWord; word < expiryWords; word += 1) tail[at + word] = 0;
    state.expiryTimes.append(state.eventTime, 0);
  }
}
