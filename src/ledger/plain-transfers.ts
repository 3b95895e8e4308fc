/**
 * The hot path: a sub-batch in which no transfer has a flag. An event that passes every check executes here, in
 * straight-line code. Any other event goes to `TransferCreator`, which repeats the checks in order of precedence and
 * reports the reason. With the addon, a kernel takes the place of the straight-line code for as long as it succeeds.
 *
 * A transfer's row equals its event except for the timestamp, so rows are copied in runs. While consecutive events
 * succeed and their rows are contiguous, one copy moves them all, at a tenth of the cost. Invariant: the rows of a run
 * are written (`endRun`) before anything else may read or append rows.
 */
import { assert } from "../core/assert.ts";
import { u128Add, u128IsMax, u128IsZero } from "../core/u128.ts";
import { AccountFlag } from "../protocol/records.ts";
import {
  decidedCreated,
  statusCreated,
  statusTimestampMustBeZero,
  transferStatusTransient,
} from "../protocol/status.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import type { Request } from "./request.ts";
import { blockEvents, type TransferPrefetch } from "./transfer-prefetch.ts";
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
  topWordSafeShift,
  resultWords,
  resultStatusWord,
  resultReservedWord,
} = recordConstants;

/** Accounts with one of these flags need more checks. The bits are positioned for `codeFlagsWord`. */
const debitGuards = (AccountFlag.closed | AccountFlag.debitsMustNotExceedCredits) << 16;
const creditGuards = (AccountFlag.closed | AccountFlag.creditsMustNotExceedDebits) << 16;

/** After a call that was not worth it, this many times its minimum of events go without the kernel. */
const backOff = 3;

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

  /** Executes a sub-batch and writes its results. */
  execute(request: Request, firstEvent: number, events: number): void {
    const end = firstEvent + events;
    for (let first = firstEvent; first < end; first += blockEvents) {
      const count = Math.min(blockEvents, end - first);
      this.prefetch.gatherBlock(request.words, request.wordAt + first * recordWords, first, count);
      this.executeBlock(request, first, first + count);
    }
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
      this.executeEach(request, stop, event);
    }
    this.executeEach(request, event, end);
  }

  private executeEach(request: Request, first: number, end: number): void {
    const { words, reply, timestamp } = request;
    // Computes timestamps as `copyEventTime` does.
    const eventsAfter = request.events - 1;
    const { eventTime, resultTime } = this.state;
    let at = request.wordAt + first * recordWords;
    let replyAt = request.replyWordAt + first * resultWords;
    for (let event = first; event < end; event += 1) {
      if (this.createSimple(request, words, at, event)) {
        const low = timestamp[0]! - (eventsAfter - event);
        reply[replyAt] = low;
        reply[replyAt + 1] = low < 0 ? timestamp[1]! - 1 : timestamp[1]!;
        reply[replyAt + resultStatusWord] = statusCreated;
      } else {
        this.endRun(request);
        request.copyEventTime(event, eventTime);
        resultTime.set(eventTime);
        const status = this.createOther(words, at, event);
        reply[replyAt] = resultTime[0]!;
        reply[replyAt + 1] = resultTime[1]!;
        reply[replyAt + resultStatusWord] = status;
      }
      reply[replyAt + resultReservedWord] = 0;
      at += recordWords;
      replyAt += resultWords;
    }
    this.endRun(request);
  }

  /** Executes an event that needs the full checks. */
  private createOther(words: Uint32Array, at: number, event: number): number {
    if ((words[at + timestampWord]! | words[at + timestampWord + 1]!) !== 0) {
      return statusTimestampMustBeZero;
    }
    const status = this.creator.create(words, at, event);
    if (status !== decidedCreated && transferStatusTransient[status] === 1) {
      this.state.orphanId(words, at);
    }
    return status;
  }

  /** Creates the transfer at words[at…] if it needs no further checks. Otherwise does nothing. */
  private createSimple(request: Request, words: Uint32Array, at: number, event: number): boolean {
    const state = this.state;
    const { prefetch } = this;
    // Without flags the word holds the code alone.
    if (words[at + codeFlagsWord] === 0) return false;
    if (
      (words[at + timestampWord]! | words[at + timestampWord + 1]! | words[at + timeoutWord]!) !==
      0
    ) {
      return false;
    }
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
    if ((debit[debitAt + codeFlagsWord]! & debitGuards) !== 0) return false;
    if ((credit[creditAt + codeFlagsWord]! & creditGuards) !== 0) return false;
    const tops =
      words[at + amountWord + 3]! |
      debit[debitAt + debitsPendingWord + 3]! |
      debit[debitAt + debitsPostedWord + 3]! |
      credit[creditAt + creditsPendingWord + 3]! |
      credit[creditAt + creditsPostedWord + 3]!;
    if (tops >>> topWordSafeShift !== 0) return false;

    assert(!state.chainOpen, "plain events belong to no chain");
    state.accounts.touch(debitRow);
    state.accounts.touch(creditRow);
    const amountAt = at + amountWord;
    const debits = debitAt + debitsPostedWord;
    const credits = creditAt + creditsPostedWord;
    u128Add(debit, debits, debit, debits, words, amountAt);
    u128Add(credit, credits, credit, credits, words, amountAt);
    // No other id has been looked up since.
    state.reserveTransfer(words, at, hash, debitRow, creditRow, true);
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
    rows.set(request.words.subarray(from, from + events * recordWords), rowAt);
    const time = this.state.lastTransferTime;
    for (let event = this.runFirstEvent; event < this.runFirstEvent + events; event += 1) {
      request.copyEventTime(event, time);
      rows[rowAt + timestampWord] = time[0]!;
      rows[rowAt + timestampWord + 1] = time[1]!;
      rowAt += recordWords;
    }
  }
}
