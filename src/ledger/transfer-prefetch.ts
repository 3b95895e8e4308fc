/**
 * The lookups that create_transfers makes ahead of the events that need them.
 *
 * Before the commit, it looks up the events' ids and the pending ids of posts and voids: `gather` searches memory, and
 * `step` asks the storage for the rest. It then loads the stored transfers that events may be compared with. Last, it
 * loads the accounts, unless all are in memory. Ids and rows that do not exist yet need nothing: if this request
 * creates them, the active generation of ids and the table find them.
 *
 * During the commit, it looks up the rows of the events' accounts, one block of events at a time. (The number of
 * accounts does not change while transfers are created.) A lookup-only pass lets the processor overlap the cache misses
 * of many events, and leaves the accounts in its cache.
 */

import { assert } from "../core/assert.ts";
import { kernelEventsMax, noHint } from "../core/transfer-kernels.ts";
import { u64CompareAt } from "../core/u128.ts";
import { eventsMax } from "../protocol/operations.ts";
import { TransferFlag } from "../protocol/records.ts";
import { IdSearch } from "./id-search.ts";
import type { KernelCalls, Prefetched } from "./kernel-calls.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import type { LedgerStore } from "./store.ts";
import { TimeSearch } from "./time-search.ts";

const {
  recordWords,
  ledgerWord,
  codeFlagsWord,
  timestampWord,
  debitWord,
  creditWord,
  pendingIdWord,
  resolveFlags,
} = recordConstants;

const noSearch = -1;

/** Events per block. Their accounts stay in the processor's cache between the lookups and the commit. */
export const blockEvents = kernelEventsMax;

export class TransferPrefetch implements Prefetched {
  readonly hashes = new Int32Array(eventsMax);
  /** Per event: see `TransferKernels.probeIds`. */
  private readonly hints = new Int32Array(eventsMax);
  /** Searches number 2e and 2e + 1 are for the id and for the pending id of event e. */
  private readonly search: IdSearch;
  /** Checks whether an account has an imported event's timestamp. Per event: its search, or `noSearch`. */
  private readonly timeSearch: TimeSearch;
  private readonly times = new Int16Array(eventsMax);
  private words: Uint32Array = new Uint32Array(0);
  private wordAt = 0;
  private events = 0;
  private accountsWanted = false;
  blockFirst = 0;
  private readonly accountHashes = new Int32Array(blockEvents);
  readonly accountRows = new Float64Array(2 * blockEvents);
  readonly accountLedgers = new Uint32Array(2 * blockEvents);
  readonly pendingRows = new Float64Array(blockEvents);
  readonly pendingPlaces = new Int32Array(blockEvents);
  /** The flags of all events, or-ed. */
  flagsUnion = 0;

  constructor(
    private readonly state: LedgerState,
    store: LedgerStore,
    private readonly onFetched: () => void,
    readonly kernel: KernelCalls | null,
  ) {
    this.search = new IdSearch(state, blockEvents);
    this.timeSearch = new TimeSearch(store, eventsMax, onFetched);
  }

  get references(): Float64Array {
    return this.search.references;
  }

  /** Hash of the event's id. */
  hash(event: number): number {
    return this.hashes[event]!;
  }

  /**
   * The reference of the event's id from before the request: row + 1, or below 0 when it is used up.
   * 0: only this request may have created it or used it up.
   */
  idReference(event: number): number {
    return this.search.references[2 * event]!;
  }

  /** The row of the transfer that the post or void names, whose pending id is at words[at]; −1: none. */
  pendingRow(event: number, words: Uint32Array, at: number): number {
    let reference = this.search.references[2 * event + 1]!;
    if (reference === 0) {
      const ids = this.state.transferIds;
      reference = ids.findActive(ids.hash(words, at), words, at);
    }
    return reference > 0 ? reference - 1 : -1;
  }

  /** Row of the account that the event debits, or −1. Not for posts and voids. */
  debitRow(event: number): number {
    return this.accountRows[2 * (event - this.blockFirst)]!;
  }

  creditRow(event: number): number {
    return this.accountRows[2 * (event - this.blockFirst) + 1]!;
  }

  /** Ledgers of the accounts; 0 where there is none. */
  debitLedger(event: number): number {
    return this.accountLedgers[2 * (event - this.blockFirst)]!;
  }

  creditLedger(event: number): number {
    return this.accountLedgers[2 * (event - this.blockFirst) + 1]!;
  }

  /** True if the timestamp at words[at] is not allowed for this imported event. */
  timeRegresses(event: number, words: Uint32Array, at: number): boolean {
    if (u64CompareAt(words, at, this.state.lastTransferTime, 0) <= 0) return true;
    const time = this.times[event]!;
    return time !== noSearch && this.timeSearch.isTime(time);
  }

  /** Looks in memory for what the events need; `step` loads the rest. */
  gather(words: Uint32Array, at: number, events: number, copies: boolean): void {
    assert(events <= eventsMax, "a request has a bounded number of events");
    this.words = words;
    this.wordAt = at;
    this.events = events;
    this.accountsWanted = false;
    this.search.begin(words, 2 * events);
    const { kernel } = this;
    this.flagsUnion =
      kernel !== null && events >= kernel.eventsMin
        ? this.probeTransfers(kernel, words, at, events)
        : this.gatherTransfers(words, at, events);
    this.timeSearch.begin(this.state.accountTimes);
    if (copies || (this.flagsUnion & TransferFlag.imported) !== 0)
      this.gatherTimes(words, at, events);
  }

  /** The number of accounts does not change while transfers are created. */
  private gatherTimes(words: Uint32Array, at: number, events: number): void {
    const { lastAccountTime, lastTransferTime } = this.state;
    for (let event = 0; event < events; event += 1) {
      const timeAt = at + event * recordWords + timestampWord;
      const sought =
        u64CompareAt(words, timeAt, lastAccountTime, 0) <= 0 &&
        u64CompareAt(words, timeAt, lastTransferTime, 0) > 0;
      this.times[event] = sought ? this.timeSearch.add(words, timeAt) : noSearch;
    }
  }

  /**
   * Loads what is not in memory, which puts the wanted rows in the row cache. Returns false if it must wait. Call it
   * again after the callback.
   */
  step(): boolean {
    const { search, onFetched } = this;
    const { rowCache } = this.state;
    if (!search.done) {
      if (!search.step(onFetched)) return false;
      for (let index = 0; index < search.askedCount; index += 1) {
        const reference = search.references[search.asked[index]!]!;
        if (reference > 0) rowCache.want(reference - 1);
      }
    }
    if (!this.timeSearch.step()) return false;
    if (!rowCache.fetch(onFetched)) return false;
    const resolves = (this.flagsUnion & resolveFlags) !== 0;
    if (this.state.complete && (!resolves || this.state.pendingStatus.complete)) return true;
    if (!this.accountsWanted) this.wantAccounts();
    return this.state.bring(onFetched);
  }

  /** Requests the accounts that events name, and the rows that posts and voids change. */
  private wantAccounts(): void {
    this.accountsWanted = true;
    const { state, words, events } = this;
    const { references } = this.search;
    const { complete } = state;
    let at = this.wordAt;
    for (let event = 0; event < events; event += 1) {
      if (!complete) state.wantAccounts(words, at);
      if (((words[at + codeFlagsWord]! >>> 16) & resolveFlags) !== 0) {
        const pending = references[2 * event + 1]!;
        if (pending > 0) state.wantPending(pending - 1);
      }
      at += recordWords;
    }
  }

  /**
   * Looks up the accounts of a block of events, and prefetches the slots of their ids again: a large batch may have
   * evicted what `gather` read from the processor's cache.
   * @param at - The offset of event number `first`.
   */
  gatherBlock(words: Uint32Array, at: number, first: number, events: number): void {
    assert(events <= blockEvents, "a block is bounded");
    this.blockFirst = first;
    const { kernel } = this;
    if (kernel !== null && events >= kernel.eventsMin) {
      this.gatherPending(words, at, first, events);
      kernel.findAccounts(words, at, events, this);
      return;
    }
    const ids = this.state.transferIds;
    let read = 0;
    for (let event = 0; event < events; event += 1)
      read ^= ids.warmActive(this.hashes[first + event]!);
    this.state.warmed = read;
    this.gatherAccounts(words, at + debitWord, events, 0);
    this.gatherAccounts(words, at + creditWord, events, 1);
  }

  /** Finds the pending transfers of a block's posts and voids for the kernel, if they exist before the block. */
  private gatherPending(
    words: Uint32Array,
    first: number,
    firstEvent: number,
    events: number,
  ): void {
    const { state, pendingRows, pendingPlaces } = this;
    pendingRows.fill(-1, 0, events);
    pendingPlaces.fill(-1, 0, events);
    if ((this.flagsUnion & resolveFlags) === 0) return;
    // An open chain may yet be undone.
    const rowEnd = state.chainOpen ? state.requestFirstRow : state.transfers.count;
    for (let index = 0, at = first; index < events; index += 1, at += recordWords) {
      if (((words[at + codeFlagsWord]! >>> 16) & resolveFlags) === 0) continue;
      const row = this.pendingRow(firstEvent + index, words, at + pendingIdWord);
      if (row < 0 || row >= rowEnd) continue;
      pendingRows[index] = row;
      pendingPlaces[index] = state.rowCache.place(row, index);
    }
  }

  /** Returns the flags of all events, or-ed. */
  private gatherTransfers(words: Uint32Array, at: number, events: number): number {
    let union = 0;
    for (let event = 0; event < events; event += 1) {
      if (event % blockEvents === 0) {
        this.hashIds(words, at, event, Math.min(event + blockEvents, events));
      }
      union |= this.gatherTransfer(words, at + event * recordWords, event);
    }
    return union;
  }

  /** The same, but the kernel rules out most ids and guesses the rows of pending transfers. */
  private probeTransfers(
    kernel: KernelCalls,
    words: Uint32Array,
    at: number,
    events: number,
  ): number {
    const { search, hints } = this;
    const union = kernel.probeIds(words, at, events, this.hashes, hints);
    for (let event = 0; event < events; event += 1) {
      const eventAt = at + event * recordWords;
      const hint = hints[event]!;
      if (hint === 0 || this.followHint(hint, words, eventAt, event))
        search.addAbsent(2 * event, eventAt);
      else this.gatherTransfer(words, eventAt, event);
    }
    return union;
  }

  /** Requests the pending transfer that the hint names. Returns false if it is not the one that the event means. */
  private followHint(hint: number, words: Uint32Array, at: number, event: number): boolean {
    const { transferIds, rowCache } = this.state;
    const row = hint === noHint ? -1 : transferIds.confirm(hint, words, at + pendingIdWord);
    if (row < 0) return false;
    this.search.references[2 * event + 1] = row + 1;
    rowCache.want(row);
    return true;
  }

  /** Looks in memory for the ids that the event at words[at] names. Returns its flags. */
  private gatherTransfer(words: Uint32Array, at: number, event: number): number {
    const { search } = this;
    const { transferIds, rowCache } = this.state;
    const flags = words[at + codeFlagsWord]! >>> 16;
    const reference = search.add(2 * event, this.hashes[event]!, at);
    if (reference > 0) rowCache.want(reference - 1);
    if ((flags & resolveFlags) !== 0) {
      const pendingAt = at + pendingIdWord;
      const pending = search.add(2 * event + 1, transferIds.hash(words, pendingAt), pendingAt);
      if (pending > 0) rowCache.want(pending - 1);
    }
    return flags;
  }

  /** Hashes the ids of the events in [first, end), and prefetches their slots. */
  private hashIds(words: Uint32Array, at: number, first: number, end: number): void {
    const ids = this.state.transferIds;
    for (let event = first; event < end; event += 1) {
      this.hashes[event] = ids.hash(words, at + event * recordWords);
    }
    let read = 0;
    for (let event = first; event < end; event += 1) read ^= ids.warm(this.hashes[event]!);
    this.state.warmed = read;
  }

  /**
   * Looks up one account per event: the one whose id is at idAt, relative to the event.
   * @param side - 0 for the debit account, 1 for the credit account.
   */
  private gatherAccounts(words: Uint32Array, idAt: number, events: number, side: number): void {
    const { state, accountRows: rows, accountLedgers: ledgers } = this;
    const ids = state.accountIds;
    const hashes = this.accountHashes;
    for (let event = 0; event < events; event += 1) {
      hashes[event] = ids.hash(words, idAt + event * recordWords);
    }
    // These loops only read, so that as many cache misses as possible overlap.
    let read = 0;
    for (let event = 0; event < events; event += 1) read ^= ids.warm(hashes[event]!);
    for (let event = 0; event < events; event += 1) {
      const guess = ids.guess(hashes[event]!);
      rows[2 * event + side] = guess;
      if (guess <= 0) continue;
      const account = state.accountWords(guess - 1);
      const accountAt = state.accountAt(guess - 1);
      read ^= account[accountAt]! ^ account[accountAt + ledgerWord]!;
    }
    state.warmed = read;
    for (let event = 0; event < events; event += 1) {
      const eventAt = idAt + event * recordWords;
      const row = ids.confirm(rows[2 * event + side]!, hashes[event]!, words, eventAt);
      rows[2 * event + side] = row;
      ledgers[2 * event + side] =
        row < 0 ? 0 : state.accountWords(row)[state.accountAt(row) + ledgerWord]!;
    }
  }
}
