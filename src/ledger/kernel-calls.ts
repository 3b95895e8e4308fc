/**
 * Passes the ledger's memory to the addon's kernels (core/transfer-kernels.ts), and brings the tables' own counts up to
 * date afterwards.
 *
 * Invariant: after each call, the state is what the kernel's TypeScript twin would have left.
 */
import { assert } from "../core/assert.ts";
import type { TransferKernels } from "../core/transfer-kernels.ts";
import { unsureAccount } from "../core/transfer-kernels.ts";
import { TransferFlag } from "../protocol/records.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import type { Request } from "./request.ts";

const {
  recordWords,
  idWords,
  ledgerWord,
  codeFlagsWord,
  timestampWord,
  debitWord,
  creditWord,
  timeoutWord,
  resolveFlags,
  resultWords,
} = recordConstants;
const pendingFlag = TransferFlag.pending;

/** What the prefetch knows of a request's events. */
export interface Prefetched {
  readonly hashes: Int32Array;
  readonly references: Float64Array;
  readonly flagsUnion: number;
  /** The arrays below describe the block that starts at this event. */
  readonly blockFirst: number;
  /** Two per event: debit and credit. */
  readonly accountRows: Float64Array;
  readonly accountLedgers: Uint32Array;
  /** For a post or void: the row of its pending transfer, and its place in the row cache. Otherwise −1. */
  readonly pendingRows: Float64Array;
  readonly pendingPlaces: Int32Array;
}

export class KernelCalls {
  /** @param eventsMin - Fewer events than this are not worth a call. */
  constructor(
    private readonly state: LedgerState,
    private readonly kernels: TransferKernels,
    readonly eventsMin: number,
  ) {}

  /** Returns the flags of all events, or-ed. */
  probeIds(
    words: Uint32Array,
    at: number,
    events: number,
    hashes: Int32Array,
    hints: Int32Array,
  ): number {
    const { seed, activeSlots: active, sealedSlots: sealed } = this.state.transferIds;
    return this.kernels.probeIds(
      events,
      words,
      at,
      seed,
      active.home,
      active.next,
      active.shift,
      active.moved,
      sealed.home,
      sealed.next,
      sealed.shift,
      sealed.moved,
      hashes,
      0,
      hints,
      0,
    );
  }

  /** Looks up the accounts of a block of events. Those of a post or void are its pending transfer's. */
  findAccounts(
    words: Uint32Array,
    at: number,
    events: number,
    prefetched: Pick<Prefetched, "accountRows" | "accountLedgers" | "pendingPlaces">,
  ): void {
    const { state } = this;
    const { accountRows: rows, accountLedgers: ledgers, pendingPlaces } = prefetched;
    const { slabWords, slabShift, firstRow } = state.accounts;
    const { seed, slots } = state.accountIds;
    const { memory } = state.rowCache;
    const unsure = this.kernels.findAccounts(
      events,
      slabWords,
      slabShift,
      firstRow,
      words,
      at,
      memory,
      pendingPlaces,
      0,
      seed,
      slots.home,
      slots.next,
      slots.shift,
      slots.moved,
      rows,
      0,
      ledgers,
      0,
    );
    for (let index = 0; unsure > 0 && index < 2 * events; index += 1) {
      if (rows[index] !== unsureAccount) continue;
      const event = index >>> 1;
      const idWord = index % 2 === 0 ? debitWord : creditWord;
      const place = pendingPlaces[event]!;
      const row =
        place < 0
          ? state.accountIds.findRow(words, at + event * recordWords + idWord)
          : state.accountIds.findRow(memory, place + idWord);
      rows[index] = row;
      ledgers[index] = row < 0 ? 0 : state.accountWords(row)[state.accountAt(row) + ledgerWord]!;
    }
  }

  /**
   * Creates transfers from event `first` on, below `end`, and writes their results. Returns the first event that it
   * did not create, which is never inside a chain.
   */
  createPlain(request: Request, prefetched: Prefetched, first: number, end: number): number {
    const { state } = this;
    const { transfers, balances, transferIds } = state;
    assert(!state.chainOpen, "the kernel takes whole chains");
    let event = first;
    // Each round ends where the memory of a table does. A chain across that end is left to the twin.
    for (let complete = true; complete && event < end;) {
      const row = transfers.count;
      const room = balances.appendRun(transfers.appendRun(transferIds.roomAt(row, end - event)));
      const created = this.createRun(request, prefetched, event, row, room);
      transfers.truncate(row + created);
      balances.truncate(row + created);
      this.record(request, prefetched, event, row, created);
      event += created;
      complete = created === room;
    }
    return event;
  }

  private createRun(
    request: Request,
    prefetched: Prefetched,
    event: number,
    row: number,
    count: number,
  ): number {
    const { accounts, pendingStatus, rowCache, transfers, balances, transferIds, eventTime } =
      this.state;
    const { activeSlots: slots, activeIds: ids } = transferIds;
    const local = transferIds.localRow(row);
    const inBlock = event - prefetched.blockFirst;
    request.copyEventTime(event, eventTime);
    return this.kernels.createPlain(
      count,
      accounts.slabWords,
      accounts.slabShift,
      accounts.firstRow,
      accounts.pageStates,
      accounts.pageShift,
      accounts.touchedState,
      prefetched.accountRows,
      2 * inBlock,
      pendingStatus.slabBytes,
      pendingStatus.slabShift,
      pendingStatus.firstRow,
      pendingStatus.pageStates,
      pendingStatus.pageShift,
      pendingStatus.touchedState,
      prefetched.pendingRows,
      inBlock,
      rowCache.memory,
      prefetched.pendingPlaces,
      inBlock,
      request.words,
      request.wordAt + event * recordWords,
      prefetched.hashes,
      event,
      prefetched.references,
      2 * event,
      slots.home,
      slots.next,
      slots.shift,
      slots.moved,
      ids.slabs[local >>> ids.shift]!,
      (local & ids.mask) * idWords,
      local + 1,
      transfers.tailWords,
      transfers.tailAt,
      balances.tailWords,
      balances.tailAt,
      request.reply,
      request.replyWordAt + event * resultWords,
      eventTime[0]!,
      eventTime[1]!,
    );
  }

  /** The rest of `LedgerState.reserveTransfer`, for `count` transfers from `row` on. */
  private record(
    request: Request,
    prefetched: Prefetched,
    event: number,
    row: number,
    count: number,
  ): void {
    if (count === 0) return;
    const { state } = this;
    state.transferIds.activeSlots.inserted(count);
    state.pendingStatus.appendZeros(count);
    assert(state.pendingStatus.count === row + count, "every transfer has its pending status");
    const { accountRows } = prefetched;
    const { debitRows, creditRows } = state;
    const from = 2 * (event - prefetched.blockFirst);
    const to = row - state.requestFirstRow;
    for (let index = 0; index < count; index += 1) {
      debitRows[to + index] = accountRows[from + 2 * index]!;
      creditRows[to + index] = accountRows[from + 2 * index + 1]!;
    }
    request.copyEventTime(event + count - 1, state.lastTransferTime);
    if ((prefetched.flagsUnion & (pendingFlag | resolveFlags)) === 0) return;
    this.recordTwoPhase(request, prefetched, event, count);
  }

  /** For the newest `count` transfers: sets the status of pending ones, and notes expiries in the order of the events. */
  private recordTwoPhase(
    request: Request,
    prefetched: Prefetched,
    event: number,
    count: number,
  ): void {
    const { state } = this;
    const row = state.transfers.count - count;
    const { words } = request;
    const { memory } = state.rowCache;
    const inBlock = event - prefetched.blockFirst;
    let at = request.wordAt + event * recordWords;
    for (let index = 0; index < count; index += 1, at += recordWords) {
      const flags = words[at + codeFlagsWord]! >>> 16;
      if ((flags & resolveFlags) !== 0) {
        const place = prefetched.pendingPlaces[inBlock + index]!;
        if (memory[place + timeoutWord] === 0) continue;
        state.computeExpiry(memory, place + timestampWord, memory, place + timeoutWord);
        state.cancelExpiry(prefetched.pendingRows[inBlock + index]!);
      } else if ((flags & pendingFlag) !== 0) {
        const expires = words[at + timeoutWord] !== 0;
        if (expires) {
          request.copyEventTime(event + index, state.eventTime);
          state.computeExpiry(state.eventTime, 0, words, at + timeoutWord);
        }
        state.beginPending(row + index, expires);
      }
    }
  }
}
