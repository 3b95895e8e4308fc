/**
 * The plain accounts and transfers behind books, which every client can read. The accounts are *closed*, so every path
 * of `create_transfers` refuses them at no further cost. Books have made their own checks, and write the rows directly.
 *
 * The upper half of an id is the row's timestamp, so ids rise with time. A plain client may have taken such an id in
 * advance. The entry then waits for another request, which has other timestamps.
 */
import { assert } from "../../core/assert.ts";
import { copyWords } from "../../core/copy-words.ts";
import { u128Add, u128Copy, u128Subtract } from "../../core/u128.ts";
import { roomMax } from "../../protocol/books/envelope.ts";
import { idMark } from "../../protocol/books/plain-ids.ts";
import {
  AccountFlag,
  PendingStatus,
  TransferFlag,
  transferCreditClosed,
  transferDebitClosed,
} from "../../protocol/records.ts";
import { IdSearch } from "../id-search.ts";
import { accountClosedBit, type LedgerState } from "../ledger-state.ts";
import { recordConstants } from "../record-constants.ts";
import { Total } from "./amounts.ts";
import { type Disk, none, type Work } from "./disk.ts";

const {
  recordWords,
  idWords,
  debitWord,
  creditWord,
  amountWord,
  pendingIdWord,
  userData64Word,
  ledgerWord,
  codeFlagsWord,
  timestampWord,
  accountBalancesWord,
} = recordConstants;

const lineCode = 1;

/** target := time − `back` nanoseconds, which are fewer than 2^32. */
export function writeTime(target: Uint32Array, at: number, time: Uint32Array, back: number): void {
  const low = time[0]! - back;
  target[at + 1] = low < 0 ? time[1]! - 1 : time[1]!;
  target[at] = low;
}

function writeId(target: Uint32Array, at: number, time: Uint32Array, back: number): void {
  writeTime(target, at + 2, time, back);
  target[at] = target[at + 2]!;
  target[at + 1] = idMark;
}

/** Changes one side's totals, which begin at totals[at], as a transfer with these flags does. */
export function moveSide(
  totals: Uint32Array,
  at: number,
  flags: number,
  amount: Uint32Array,
  amountAt: number,
): void {
  if ((flags & TransferFlag.voidPendingTransfer) !== 0) {
    const borrow = u128Subtract(totals, at, totals, at, amount, amountAt);
    assert(borrow === 0, "an account holds the lines of its open holds");
    return;
  }
  const to = (flags & TransferFlag.pending) !== 0 ? at : at + Total.debits;
  u128Add(totals, to, totals, to, amount, amountAt);
}

/** The transfer's status is in memory. */
export function markVoided(state: LedgerState, row: number): void {
  assert(state.pendingStatusOf(row) === PendingStatus.pending, "an open hold's lines are pending");
  state.setPendingStatus(row, PendingStatus.voided);
}

export class PlainRows {
  private readonly state: LedgerState;
  private readonly search: IdSearch;
  private readonly ids = new Uint32Array(roomMax * idWords);
  private idCount = 0;
  private readonly account = new Uint32Array(recordWords);
  private readonly transfer = new Uint32Array(recordWords);

  constructor(private readonly disk: Disk) {
    this.state = disk.state;
    this.search = new IdSearch(disk.state, roomMax);
  }

  /** Notes the ids of `count` transfers that end at `time`, for `freeIds`. */
  planTransfers(time: Uint32Array, count: number): void {
    for (let back = count - 1; back >= 0; back -= 1, this.idCount += 1) {
      writeId(this.ids, this.idCount * idWords, time, back);
    }
  }

  /** How many of the planned ids come before the first that is taken. Ends the plan. */
  *freeIds(): Work<number> {
    const { search, ids, idCount } = this;
    this.idCount = 0;
    this.state.warmed = this.state.transferIds.warmAll(ids, idCount);
    search.begin(ids, idCount);
    for (let index = 0; index < idCount; index += 1) {
      search.add(index, this.state.transferIds.hash(ids, index * idWords), index * idWords);
    }
    while (!search.step(this.disk.onRead)) yield;
    let free = 0;
    while (free < idCount && search.references[free] === 0) free += 1;
    return free;
  }

  *isAccountFree(time: Uint32Array, back: number): Work<boolean> {
    this.wantAccountId(time, back);
    yield* this.disk.bring();
    return this.lacksAccountId(time, back);
  }

  /** The two halves of `isAccountFree`, so that many ids share one wait. */
  wantAccountId(time: Uint32Array, back: number): void {
    writeId(this.account, 0, time, back);
    this.state.wantAccount(this.account, 0);
  }

  lacksAccountId(time: Uint32Array, back: number): boolean {
    writeId(this.account, 0, time, back);
    return this.state.accountIds.findRow(this.account, 0) === none;
  }

  createAccount(time: Uint32Array, back: number, ledger: number, type: number): number {
    const { account } = this;
    writeId(account, 0, time, back);
    account[ledgerWord] = ledger;
    account[codeFlagsWord] = ((AccountFlag.history | AccountFlag.closed) << 16) | type;
    writeTime(account, timestampWord, time, back);
    return this.appendAccount(account, 0);
  }

  appendAccount(source: Uint32Array, at: number): number {
    const { state } = this;
    const row = state.accounts.append();
    copyWords(state.accountWords(row), state.accountAt(row), source, at, recordWords);
    state.accountSearch.insert(state.accountIds.hash(source, at), source, at, row);
    copyWords(state.lastAccountTime, 0, source, at + timestampWord, 2);
    return row;
  }

  /** The next transfer voids the one in this row, which has this time. */
  voids(row: number, time: Uint32Array, back: number): void {
    writeId(this.transfer, pendingIdWord, time, back);
    markVoided(this.state, row);
  }

  /** The transfers of an entry form one chain, which ends at the entry's time. They have that time as `user_data_64`. */
  createTransfer(
    time: Uint32Array,
    back: number,
    flags: number,
    debitRow: number,
    creditRow: number,
    amount: Uint32Array,
    amountAt: number,
  ): void {
    const { state, transfer } = this;
    const linked = back > 0 ? TransferFlag.linked : 0;
    writeId(transfer, 0, time, back);
    u128Copy(transfer, amountWord, amount, amountAt);
    writeTime(transfer, userData64Word, time, 0);
    transfer[codeFlagsWord] =
      ((flags | linked | transferDebitClosed | transferCreditClosed) << 16) | lineCode;
    this.move(debitRow, debitWord, Total.debitsHeld, flags);
    this.move(creditRow, creditWord, Total.creditsHeld, flags);
    writeTime(state.resultTime, 0, time, back);
    const hash = state.transferIds.hash(transfer, 0);
    const row = state.appendTransfer(transfer, 0, hash, debitRow, creditRow);
    if (flags === TransferFlag.pending) state.beginPending(row, false);
    if (flags === TransferFlag.voidPendingTransfer)
      transfer.fill(0, pendingIdWord, pendingIdWord + idWords);
  }

  private move(row: number, idWord: number, side: number, flags: number): void {
    const { state, transfer } = this;
    state.changeAccount(row);
    const words = state.accountWords(row);
    const at = state.accountAt(row);
    assert(
      (words[at + codeFlagsWord]! & accountClosedBit) !== 0,
      "the accounts of books are closed",
    );
    u128Copy(transfer, idWord, words, at);
    transfer[ledgerWord] = words[at + ledgerWord]!;
    moveSide(words, at + accountBalancesWord + side, flags, transfer, amountWord);
  }
}
