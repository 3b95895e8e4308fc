/**
 * A *lane* has a book's reads or writes that have no result yet, in the order of their calls. When the client's queue asks
 * for a request (client/source.ts), the lane packs the next items (sections.ts), and later gives each its result. Only the
 * queue knows turns, and what is in flight. The lane knows nothing about the book, and asks its owner.
 *
 *     oldest ─▶ … items in the queue's requests … ─▶ unpacked ─▶ … ─▶ newest
 *
 * Invariants:
 * - An item stays in its place until it ends, so items execute in the order of their calls. The exception is an entry
 *   whose refusal was lost in an eviction: it is judged again, after those that were booked behind it.
 * - An item with `parts` is one item until its request is written. So its parts are sent, and fail, together.
 * - A server rejects whole requests. If one had items that need different rights, they are sent again apart, so that only
 *   those fail which are not allowed.
 * - The lane makes no promise or function for an item (waiter.ts).
 */

import { offer, type SendRequest } from "../../client/raw-requests.ts";
import type { Packed, Rest, Source } from "../../client/source.ts";
import { ErrorCodes, RequestError } from "../../core/request-error.ts";
import { sectionsMax, tableCells } from "../../protocol/books/bundle.ts";
import { checkReply } from "../../protocol/books/content.ts";
import { itemHeadWords, itemsMax, roomMax } from "../../protocol/books/envelope.ts";
import { BookStatus, ItemKind } from "../../protocol/books/format.ts";
import { Operation } from "../../protocol/operations.ts";
import { type Item, itemWordsMax, type RequestHead, type Result } from "./item.ts";
import { accountsOf } from "./item-scope.ts";
import { isRequestError } from "./outcome.ts";
import { requestOf, resultsOf, sectionsOf, shareSection, wordsOf } from "./sections.ts";
import { isTimeout, Timeout, timedOut } from "./timeouts.ts";
import { isOpen, type PackedItems, type Waiter } from "./waiter.ts";

/** What a lane must know about its book. */
export interface LaneOwner {
  readonly send: SendRequest;
  /** The book that its requests concern, as the queue is told (client/order.ts). */
  readonly book: string;
  /** Changes with each eviction. */
  readonly session: number;
  /** Whether a request with these writes can be sent. Otherwise `prepare` brings it one step closer. */
  isReadyFor(waiters: readonly Waiter[]): boolean;
  prepare(): Promise<void>;
  /** Fits the waiter's item to the chart that its request will name, or ends the waiter. */
  admits(waiter: Waiter): boolean;
  readonly headFor: (item: Item) => RequestHead;
  readChart(): Promise<unknown>;
  onFailure(): void;
}

const sizeOf = (item: Item): number =>
  item.parts?.reduce((sum, part) => sum + sizeOf(part), 0) ?? itemHeadWords + wordsOf(item);
const needSameRight = (a: Item, b: Item): boolean =>
  a.operation === b.operation && a.forces === b.forces;
/** A chart uses up the work of its request, so the rest of a bundle would be sent in vain. */
const isChart = ({ kind }: Item): boolean => kind === ItemKind.chart;
/** For the sections of one request. An item's `rowsMax` exceeds its cells and a head, so this bounds the size too. */
const sectionRowsMax = roomMax - tableCells(sectionsMax);
const isWanted = ({ series }: Waiter): boolean => !series?.stoppedBy;

const isEviction = (error: unknown): error is RequestError =>
  isRequestError(error) && error.code === ErrorCodes.ERR_CLIENT_EVICTED;

/** So many requests in a row may execute nothing. The first lacked room, and for the others an id was taken. */
const idleRequestsMax = 100;
/** Results that are decoded before their callers run. They then are still in the processor's cache, and die young. */
const answersAtOnce = 32;

export class Lane implements Source {
  private oldest: Waiter | null = null;
  private newest: Waiter | null = null;
  /** The first waiter behind those of the last request. */
  private unpacked: Waiter | null = null;
  /** How many steps or failures the lane is waiting for. It packs nothing meanwhile. */
  private pauses = 0;
  private entered = 0;
  /** How many requests in a row have executed nothing. The next one then gets all the room, and no other follows it. */
  private idleRequests = 0;
  /** The ledger has refused an item because its request named an outdated chart. */
  private needsChart = false;
  /** The caller's synchronous code is still running, so more calls may come and share a request. */
  private gathers = false;
  /** False for good once the client has lacked one of the rights that a request needed. */
  private mixesRights = true;
  /** The last request was rejected, so the next must not get those of other lanes rejected with it. */
  private wasRejected = false;

  private readonly send: SendRequest;
  readonly writes: boolean;

  constructor(
    private readonly owner: LaneOwner,
    kind: "reads" | "writes",
  ) {
    this.send = owner.send;
    this.writes = kind === "writes";
  }

  get hasCalls(): boolean {
    return this.unpacked !== null;
  }

  enter(waiter: Waiter): void {
    waiter.lane = this;
    waiter.number = ++this.entered;
    if (waiter.limits?.timeoutMs === undefined)
      waiter.timeout = Timeout.add(this, this.send.timeoutMs);
    waiter.earlier = this.newest;
    if (this.newest === null) this.oldest = waiter;
    else this.newest.later = waiter;
    this.newest = waiter;
    this.unpacked ??= waiter;
    if (this.gathers) return;
    this.gathers = true;
    void Promise.resolve().then(() => {
      this.gathers = false;
      offer(this.send, this);
    });
  }

  /** The waiter has ended. */
  remove(waiter: Waiter): void {
    const { earlier, later } = waiter;
    if (earlier === null) this.oldest = later;
    else earlier.later = later;
    if (later === null) this.newest = earlier;
    else later.earlier = earlier;
    if (this.unpacked === waiter) this.unpacked = later;
    waiter.earlier = waiter.later = null;
    waiter.timeout?.remove(this);
  }

  expire(timeout: Timeout, count: number): void {
    const passed: Waiter[] = [];
    for (let waiter = this.oldest!; passed.length < count; waiter = waiter.later!)
      if (waiter.timeout === timeout) passed.push(waiter);
    const error = timedOut(this.send);
    for (const waiter of passed) waiter.withdraw(error);
  }

  withdrawAll(error: unknown): void {
    while (this.oldest !== null) this.oldest.withdraw(error);
  }

  pack(follows: boolean, cut: number): Packed | null {
    const { owner } = this;
    const waitsForReply = this.idleRequests > 0 || this.wasRejected;
    if (this.pauses > 0 || (follows && (waitsForReply || this.gathers))) return null;
    if (!follows) this.unpacked = this.oldest;
    while (this.unpacked !== null) {
      const next = this.companyOf(this.unpacked, cut);
      const step = this.stepBefore(next);
      if (step !== null) {
        if (!follows) void this.pauseFor(step, next);
        return null;
      }
      const open = next.filter((waiter) => owner.admits(waiter));
      if (open.length === 0) continue;
      try {
        return this.packItems(open, follows);
      } catch (error) {
        for (const waiter of open) waiter.abort(error);
      }
    }
    return null;
  }

  private stepBefore(waiters: readonly Waiter[]): (() => Promise<unknown>) | null {
    if (this.needsChart) return () => this.owner.readChart();
    const isReady = !this.writes || !waiters.some(isWanted) || this.owner.isReadyFor(waiters);
    return isReady ? null : () => this.owner.prepare();
  }

  /** If the step fails, so do the waiters, unless they can be sent in a new session. */
  private async pauseFor(
    step: () => Promise<unknown>,
    waiters: readonly Waiter[],
    session = this.owner.session,
    lineage = this.send.lineage?.(),
  ): Promise<void> {
    this.pauses += 1;
    try {
      await step();
    } catch (error) {
      this.failAll(waiters, error, session !== this.owner.session && isEviction(error), lineage);
    }
    this.needsChart = false;
    this.pauses -= 1;
    offer(this.send, this);
  }

  /**
   * @param reconnects - The error is an eviction, and the client goes on in a new session.
   * @param lineage - From before the request was sent, because a read may show a restore while it is in flight.
   */
  private failAll(
    waiters: readonly Waiter[],
    error: unknown,
    reconnects: boolean,
    lineage: number | undefined,
  ): void {
    for (const waiter of waiters) waiter.packed = null;
    this.owner.onFailure();
    this.idleRequests = 0;
    if (reconnects && (error as RequestError).outcome === "none") return;
    for (const waiter of waiters) {
      // Its key makes an entry safe to repeat. The owner admits it only to a ledger that was not restored.
      if (reconnects && lineage !== undefined && waiter.item.operation === Operation.postEntries)
        waiter.eviction ??= { error, lineage };
      // Only a step before the request times out here, and by the client's default.
      else if (!isTimeout(error) || waiter.limits?.timeoutMs === undefined) waiter.abort(error);
    }
  }

  /** Returns the waiter, and those behind it that can share its request now. @param cut - See `Source.pack`. */
  private companyOf(first: Waiter, cut: number): Waiter[] {
    const waiters: Waiter[] = [];
    let [words, rows, rowsMax, items, sections, hasChart] = [0, 0, 0, 0, 1, false];
    for (let waiter: Waiter | null = first; waiter !== null; waiter = waiter.later) {
      const { item } = waiter;
      words += sizeOf(item);
      rows += item.rows;
      rowsMax += item.rowsMax;
      items += item.parts?.length ?? 1;
      hasChart ||= isChart(item);
      if (waiter !== first && !shareSection(waiter.earlier!.item, item)) sections += 1;
      const fits = words <= itemWordsMax && rows <= roomMax && items <= itemsMax;
      const fitsBundle = sections <= sectionsMax && rowsMax <= sectionRowsMax && !hasChart;
      const mayJoin =
        (waiter.number <= cut || first.number > cut) &&
        (this.mixesRights || needSameRight(item, first.item)) &&
        (sections === 1 || (fitsBundle && this.idleRequests === 0 && this.send.takesBundles?.()));
      if (waiter !== first && !(mayJoin && fits)) break;
      waiters.push(waiter);
    }
    return waiters;
  }

  private packItems(waiters: readonly Waiter[], follows: boolean): Packed {
    const { book, session, headFor } = this.owner;
    const lineage = this.send.lineage?.();
    const hasLists = waiters.some(({ item }) => item.parts !== undefined);
    const items = hasLists
      ? waiters.flatMap(({ item }) => item.parts ?? item)
      : waiters.map(({ item }) => item);
    const sections = sectionsOf(items, headFor, this.idleRequests > 0 ? roomMax : 0);
    const travelsAlone =
      sections.length === 1 &&
      (this.wasRejected || items.some(isChart) || sections[0]!.head.book === "");
    this.unpacked = waiters.at(-1)!.later;
    const scope = { book, follows, accounts: accountsOf(items) };
    const packed: PackedItems = {
      waiters,
      lastCall: waiters.at(-1)!.number,
      ticket: null,
      failure: null,
      request: requestOf(this.send, sections, travelsAlone, scope),
      answer: (reply) => {
        this.wasRejected = false;
        try {
          const isDropped = follows && reply.words.length === 0;
          const results = isDropped ? [] : resultsOf(reply, sections);
          if (!isDropped) this.checkProgress(results);
          return this.settle(waiters, hasLists ? byWaiter(waiters, results) : results);
        } catch (error) {
          packed.fail(error);
          return waiters.some(isOpen) ? "some" : "none";
        }
      },
      // The queue is in the middle of its work, so the callers hear of the error later.
      fail: (error) => {
        // With a ticket, the client applies no timeout, so the lane itself has abandoned the request.
        packed.failure = packed.ticket !== null && isTimeout(error) ? null : error;
        void this.pauseFor(async () => this.judge(packed), waiters, session, lineage);
      },
    };
    for (const waiter of waiters) waiter.packed = packed;
    return packed;
  }

  /** Throws the error of a request, unless its items go into new ones. */
  private judge({ waiters, failure }: PackedItems): void {
    if (failure === null) return;
    const failed = failure as RequestError | undefined;
    this.wasRejected = failed?.code === ErrorCodes.ERR_FORBIDDEN;
    const isMixed = !waiters.every(({ item }) => needSameRight(item, waiters[0]!.item));
    if (!this.wasRejected || !isMixed || failed!.outcome !== "none") throw failure;
    this.mixesRights = false;
  }

  private checkProgress(results: readonly Result[]): void {
    this.idleRequests = results.length === 0 ? this.idleRequests + 1 : 0;
    if (this.idleRequests < idleRequestsMax) return;
    throw new RequestError(ErrorCodes.ERR_INVALID_REPLY, "none", "it executes none of the request");
  }

  /** Ends the waiters that have their answer. The ledger has executed only the first ones, which have a result. */
  private settle(waiters: readonly Waiter[], results: readonly Result[]): Rest {
    const [last, next] = [waiters[results.length - 1], waiters[results.length]];
    const skipsSection = next !== undefined && !(last && shareSection(last.item, next.item));
    const skipsOldest = this.writes && skipsSection && waiters.find(isOpen) === this.oldest;
    const answered: number[] = [];
    let resends = false;
    for (let index = 0; index < waiters.length; index += 1) {
      const waiter = waiters[index]!;
      const status = results[index]?.status;
      waiter.packed = null;
      if (status === BookStatus.outdated && waiter.item.dated) resends = true;
      // A lock that changes nothing is never outdated, but it may change something after the item that is sent again.
      else if (resends && waiter.item.kind === ItemKind.lock) continue;
      else if (status !== undefined && waiter.end()) answered.push(index);
    }
    this.needsChart ||= resends;
    void this.answer(waiters, results, answered);
    if (!waiters.some(isOpen)) return "none";
    return skipsOldest ? "skipped" : "some";
  }

  private async answer(
    waiters: readonly Waiter[],
    results: readonly Result[],
    indexes: readonly number[],
  ): Promise<void> {
    // The next request leaves first, so that the ledger works while these results are decoded.
    await null;
    const isBusy = this.oldest !== null;
    for (let done = 0; done < indexes.length; done += 1) {
      // In an idle lane, the first callers' next calls would leave in a request of their own.
      if (done > 0 && done % answersAtOnce === 0 && isBusy) await null;
      waiters[indexes[done]!]!.answer(results[indexes[done]!]!);
    }
  }
}

function byWaiter(waiters: readonly Waiter[], results: readonly Result[]): Result[] {
  const grouped: Result[] = [];
  for (let at = 0; at < results.length;) {
    const { parts } = waiters[grouped.length]!.item;
    const end = at + (parts?.length ?? 1);
    checkReply(end <= results.length);
    grouped.push(parts ? { ...results[at]!, parts: results.slice(at, end) } : results[at]!);
    at = end;
  }
  return grouped;
}
