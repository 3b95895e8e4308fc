/**
 * The hot path. A transfer is _plain_ if its sub-batch is not imported, and it has no flag other than linked, pending,
 * post or void. A chain comes here only as a whole, if all of its transfers are plain. A plain transfer or pending
 * transfer that passes every check executes in straight-line code. Any other event goes to `TransferCreator`, which runs
 * the checks in order of precedence and reports the reason. With the addon, a kernel takes the place of both for as long
 * as it succeeds.
 *
 * A transfer's row equals its event except for the timestamp, so rows are copied in runs. While consecutive events
 * succeed and their rows are contiguous, one copy moves them all, at a tenth of the cost. Invariant: the rows of a run
 * are written (`endRun`) before anything else may read, append or undo rows.
 */
import { assert } from "../core/assert.ts";
import { copy16 } from "../core/copy-words.ts";
import { u128Add, u128IsMax, u128IsZero } from "../core/u128.ts";
import { AccountFlag, TransferFlag, timestampHighMax } from "../protocol/records.ts";
import {
  decidedCreated,
  statusCreated,
  statusLinkedEventFailed,
  statusTimestampMustBeZero,
  transferStatusTransient,
} from "../protocol/status.ts";
import { accountClosedBit, type LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import type { Request } from "./request.ts";
import type { TransferPrefetch } from "./transfer-prefetch.ts";
import type { TransferCreator } from "./transfers.ts";

const {
  recordWords,
  ledgerWord,
  codeFlagsWord,
  timestampWord,
  debitsPendingWord,
  debitsPostedWord,
  creditsPendingWord,
  creditsPostedWord,
  amountWord,
  pendingIdWord,
  timeoutWord,
  resolveFlags,
  topWordSafeShift,
  resultWords,
  resultStatusWord,
  resultReservedWord,
} = recordConstants;

const pendingFlag = TransferFlag.pending;
const linkedFlag = TransferFlag.linked;
const otherFlags = 0xffff & ~(linkedFlag | pendingFlag | resolveFlags);

// These bits are positioned for `codeFlagsWord`.
const closedBit = accountClosedBit;
const debitLimitBit = AccountFlag.debitsMustNotExceedCredits << 16;
const creditLimitBit = AccountFlag.creditsMustNotExceedDebits << 16;

/** A shorter run is copied word by word, which needs no view of the request. */
const runEventsMin = 4;

/** After a call that was not worth it, this many times its minimum of events go without the kernel. */
const backOff = 3;

/** Whether this event of the request is linked to the next one. */
export function isLinked({ words, wordAt }: Request, event: number): boolean {
  return ((words[wordAt + event * recordWords + codeFlagsWord]! >>> 16) & linkedFlag) !== 0;
}

function writeResult(request: Request, event: number, time: Uint32Array, status: number): void {
  const { reply } = request;
  const at = request.replyWordAt + event * resultWords;
  reply[at] = time[0]!;
  reply[at + 1] = time[1]!;
  reply[at + resultStatusWord] = status;
  reply[at + resultReservedWord] = 0;
}

export class PlainTransfers {
  /** The run: its first event, where its events and rows begin, and its length. */
  private runFirstEvent = 0;
  private runAt = 0;
  private runRows: Uint32Array = new Uint32Array(0);
  private runRowAt = 0;
  private runEvents = 0;

  constructor(
    private readonly state: LedgerState,
    private readonly prefetch: TransferPrefetch,
    private readonly creator: TransferCreator,
  ) {}

  /** Whether plain transfers may have these flags. */
  allows(flags: number): boolean {
    return (flags & otherFlags) === 0;
  }

  /**
   * Executes the events from `first` on, until one is not plain or its chain is not whole. Writes their results, and
   * returns how many they were. No chain is open, and the events below `end` are in the block that was gathered last.
   */
  executeWhilePlain(request: Request, first: number, end: number): number {
    const { words } = request;
    let stop = this.allows(this.prefetch.flagsUnion) ? end : first;
    let at = request.wordAt + first * recordWords + codeFlagsWord;
    for (; stop < end && this.allows(words[at]! >>> 16); at += recordWords) stop += 1;
    while (stop > first && isLinked(request, stop - 1)) stop -= 1;
    this.executeBlock(request, first, stop);
    return stop - first;
  }

  private executeBlock(request: Request, first: number, end: number): void {
    const { prefetch } = this;
    const { kernel } = prefetch;
    let event = first;
    while (kernel !== null && end - event >= kernel.eventsMin) {
      const stop = kernel.createPlain(request, prefetch, event, end);
      // Where it stops often, as after a checkpoint or in a repeated request, calls would cost more than they save.
      const events = stop - event < kernel.eventsMin ? backOff * kernel.eventsMin : 1;
      event = Math.min(end, stop + events);
      while (isLinked(request, event - 1)) event += 1;
      this.executeEach(request, stop, event);
    }
    this.executeEach(request, event, end);
  }

  /** The kernel's twin. No chain crosses `first` or `end`. */
  private executeEach(request: Request, first: number, end: number): void {
    const { state } = this;
    const { words } = request;
    let chainFirst = first;
    for (let event = first; event < end; event += 1) {
      const at = request.wordAt + event * recordWords;
      const linked = isLinked(request, event);
      if (linked && !state.chainOpen) {
        chainFirst = event;
        state.undo.open();
      }
      if (this.createSimple(request, words, at, event)) {
        request.copyEventTime(event, state.lastTransferTime);
        writeResult(request, event, state.lastTransferTime, statusCreated);
      } else {
        const status = this.createOther(request, at, event);
        writeResult(request, event, state.resultTime, status);
        if (status !== decidedCreated) {
          if (state.chainOpen) event = this.breakChain(request, chainFirst, event);
          if (transferStatusTransient[status] === 1) state.useUpId(words, at);
        }
      }
      if (!linked && state.chainOpen) state.undo.close();
    }
    assert(!state.chainOpen, "plain chains are whole");
    this.endRun(request);
  }

  /** Executes an event that needs the full checks. */
  private createOther(request: Request, at: number, event: number): number {
    const { words } = request;
    this.endRun(request);
    request.copyEventTime(event, this.state.eventTime);
    request.copyEventTime(event, this.state.resultTime);
    if ((words[at + timestampWord]! | words[at + timestampWord + 1]!) !== 0) {
      return statusTimestampMustBeZero;
    }
    return this.creator.create(words, at, event);
  }

  /** Undoes the open chain, and writes the results of its events other than `failed`. Returns its last event. */
  private breakChain(request: Request, first: number, failed: number): number {
    const { undo, eventTime } = this.state;
    undo.rollBack();
    for (let event = first; ; event += 1) {
      request.copyEventTime(event, eventTime);
      if (event !== failed) writeResult(request, event, eventTime, statusLinkedEventFailed);
      if (!isLinked(request, event)) return event;
    }
  }

  /** Creates the transfer at words[at…] if it needs no further checks. Otherwise does nothing. */
  private createSimple(request: Request, words: Uint32Array, at: number, event: number): boolean {
    const state = this.state;
    const { prefetch } = this;
    const flags = (words[at + codeFlagsWord]! >>> 16) & ~linkedFlag;
    const isPending = flags === pendingFlag;
    const expires = words[at + timeoutWord] !== 0;
    if (!isPending && (flags !== 0 || expires)) return false;
    if ((words[at + codeFlagsWord]! & 0xffff) === 0) return false;
    if ((words[at + timestampWord]! | words[at + timestampWord + 1]!) !== 0) return false;
    if (!u128IsZero(words, at + pendingIdWord)) return false;
    if (u128IsZero(words, at) || u128IsMax(words, at)) return false;
    const debitRow = prefetch.debitRow(event);
    const creditRow = prefetch.creditRow(event);
    // No account has a forbidden id, so the lookups also cover those checks.
    if (debitRow < 0 || creditRow < 0 || debitRow === creditRow) return false;
    const ledger = words[at + ledgerWord]!;
    if (ledger !== prefetch.debitLedger(event)) return false;
    if (ledger !== prefetch.creditLedger(event)) return false;
    if (prefetch.idReference(event) !== 0) return false;
    const hash = prefetch.hash(event);
    if (state.transferIds.findActive(hash, words, at) !== 0) return false;

    const debit = state.accountWords(debitRow);
    const debitAt = state.accountAt(debitRow);
    const credit = state.accountWords(creditRow);
    const creditAt = state.accountAt(creditRow);
    const debitFlags = debit[debitAt + codeFlagsWord]!;
    const creditFlags = credit[creditAt + codeFlagsWord]!;
    if (((debitFlags | creditFlags) & closedBit) !== 0) return false;
    const tops =
      words[at + amountWord + 3]! |
      debit[debitAt + debitsPendingWord + 3]! |
      debit[debitAt + debitsPostedWord + 3]! |
      credit[creditAt + creditsPendingWord + 3]! |
      credit[creditAt + creditsPostedWord + 3]!;
    if (tops >>> topWordSafeShift !== 0) return false;
    const amountAt = at + amountWord;
    if (((debitFlags & debitLimitBit) | (creditFlags & creditLimitBit)) !== 0) {
      if (!this.creator.limitsAllow(words, amountAt, debit, debitAt, credit, creditAt))
        return false;
    }
    if (expires) {
      request.copyEventTime(event, state.eventTime);
      state.computeExpiry(state.eventTime, 0, words, at + timeoutWord);
      if (state.expiresAt[1]! > timestampHighMax) return false;
    }

    state.changeAccount(debitRow);
    state.changeAccount(creditRow);
    const debits = debitAt + (isPending ? debitsPendingWord : debitsPostedWord);
    const credits = creditAt + (isPending ? creditsPendingWord : creditsPostedWord);
    u128Add(debit, debits, debit, debits, words, amountAt);
    u128Add(credit, credits, credit, credits, words, amountAt);
    // No other id has been looked up since.
    const row = state.reserveTransfer(words, at, hash, debitRow, creditRow, true);
    if (isPending) state.beginPending(row, expires);
    this.addToRun(request, at, event);
    return true;
  }

  /** Adds the event at words[at…], whose row was just reserved, to the run. */
  private addToRun(request: Request, at: number, event: number): void {
    const rows = this.state.transfers.tailWords;
    const rowAt = this.state.transfers.tailAt;
    if (this.runEvents > 0) {
      // A run's events are consecutive, because any other event ends the run.
      if (rows === this.runRows && rowAt === this.runRowAt + this.runEvents * recordWords) {
        this.runEvents += 1;
        return;
      }
      this.endRun(request);
    }
    this.runFirstEvent = event;
    this.runAt = at;
    this.runRows = rows;
    this.runRowAt = rowAt;
    this.runEvents = 1;
  }

  /** Writes the rows of the run. */
  private endRun(request: Request): void {
    const events = this.runEvents;
    if (events === 0) return;
    this.runEvents = 0;
    const rows = this.runRows;
    const from = this.runAt;
    let rowAt = this.runRowAt;
    const size = events * recordWords;
    if (events >= runEventsMin) rows.set(request.words.subarray(from, from + size), rowAt);
    else for (let at = 0; at < size; at += 16) copy16(rows, rowAt + at, request.words, from + at);
    const time = this.state.eventTime;
    for (let event = this.runFirstEvent; event < this.runFirstEvent + events; event += 1) {
      request.copyEventTime(event, time);
      rows[rowAt + timestampWord] = time[0]!;
      rows[rowAt + timestampWord + 1] = time[1]!;
      rowAt += recordWords;
    }
  }
}
