/**
 * Passes the ledger's memory to the addon's kernels (core/transfer-kernels.ts), and brings the tables' own counts up to
 * date afterwards.
 *
 * Invariant: after each call, the state is what the kernel's TypeScript twin would have left.
 */
import { assert } from "../core/assert.ts";
import type { TransferKernels } from "../core/transfer-kernels.ts";
import { unsureAccount } from "../core/transfer-kernels.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import type { Request } from "./request.ts";

const { recordWords, idWords, ledgerWord, codeFlagsWord, timeoutWord, resultWords } =
  recordConstants;

/** What the prefetch knows of a request's events. The rows are those of the block that starts at `blockFirst`. */
export interface Prefetched {
  readonly hashes: Int32Array;
  readonly references: Float64Array;
  readonly flagsUnion: number;
  readonly blockFirst: number;
  readonly debitRows: Float64Array;
  readonly creditRows: Float64Array;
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
    marks: Uint8Array,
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
      marks,
      0,
    );
  }

  /** Looks up one account per event: the one whose id is at idAt, relative to the event. */
  findAccounts(
    words: Uint32Array,
    idAt: number,
    events: number,
    rows: Float64Array,
    ledgers: Uint32Array,
  ): void {
    const { state } = this;
    const { slabWords, slabShift, firstRow } = state.accounts;
    const { seed, slots } = state.accountIds;
    const unsure = this.kernels.findAccounts(
      slabWords,
      slabShift,
      firstRow,
      events,
      words,
      idAt,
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
    for (let event = 0; unsure > 0 && event < events; event += 1) {
      if (rows[event] !== unsureAccount) continue;
      const row = state.accountIds.findRow(words, idAt + event * recordWords);
      rows[event] = row;
      ledgers[event] = row < 0 ? 0 : state.accountWords(row)[state.accountAt(row) + ledgerWord]!;
    }
  }

  /**
   * Creates transfers from event `first` on, below `end`, and writes their results. Returns the first event that it
   * did not create.
   */
  createPlain(request: Request, prefetched: Prefetched, first: number, end: number): number {
    const { state } = this;
    const { transfers, balances, transferIds } = state;
    assert(!state.chainOpen, "plain events belong to no chain");
    let event = first;
    // Each round ends where the memory of a table does.
    for (let complete = true; complete && event < end; ) {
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
    const { accounts, transfers, balances, transferIds, eventTime } = this.state;
    const { activeSlots: slots, activeIds: ids } = transferIds;
    const local = transferIds.localRow(row);
    const inBlock = event - prefetched.blockFirst;
    request.copyEventTime(event, eventTime);
    return this.kernels.createPlain(
      accounts.slabWords,
      accounts.slabShift,
      accounts.firstRow,
      count,
      accounts.pageStates,
      accounts.pageShift,
      accounts.touchedState,
      prefetched.debitRows,
      inBlock,
      prefetched.creditRows,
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
    const { debitRows, creditRows } = prefetched;
    const from = event - prefetched.blockFirst;
    const to = row - state.requestFirstRow;
    for (let index = 0; index < count; index += 1) {
      state.debitRows[to + index] = debitRows[from + index]!;
      state.creditRows[to + index] = creditRows[from + index]!;
    }
    request.copyEventTime(event + count - 1, state.lastTransferTime);
    if (prefetched.flagsUnion !== 0) this.recordTwoPhase(request, event, row, count);
  }

  /** Gives new pending transfers their status and their expiry. */
  private recordTwoPhase(request: Request, event: number, row: number, count: number): void {
    const { state } = this;
    const { words } = request;
    let at = request.wordAt + event * recordWords;
    for (let index = 0; index < count; index += 1, at += recordWords) {
      if (words[at + codeFlagsWord]! >>> 16 === 0) continue;
      const expires = words[at + timeoutWord] !== 0;
      if (expires) {
        request.copyEventTime(event + index, state.eventTime);
        state.computeExpiry(state.eventTime, 0, words, at + timeoutWord);
      }
      state.beginPending(row + index, expires);
    }
  }
}
