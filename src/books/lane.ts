/**
 * The items of a book that wait for a request. The client's queue decides when they become one (`Source` in
 * client/queue.ts). The lane then packs them (sections.ts), and gives each its result. It knows nothing about the book,
 * and asks its owner.
 *
 *     enter ─▶ offer ─▶ the queue calls `supply` ─▶ exchange ─▶ settle ─▶ what is left returns ─▶ offer …
 *
 * Invariants:
 * - Items execute in the order of their calls. Those that a request has left return to the front, together with what
 *   later requests have left. Until then, the lane supplies nothing. The exception is an entry whose refusal was lost
 *   in an eviction: it is judged again, after those that were booked behind it.
 * - Writes that the ledger has skipped keep the turn of their request, so no later call of the client passes them. No
 *   other item joins them there. They give it up if they need a read first.
 * - An item fails with the outcome "unknown" only if it is a write and its request was sent. With "none", it never
 *   changes the book.
 * - An item with `parts` is one item until its request is written. So its parts are sent, and fail, together.
 * - A server rejects whole requests. If one had items that need different rights, they are sent again apart, so that only
 *   those fail which are not allowed.
 *
 * Thousands of items wait here together, so each has one object, and the lane makes no promise or function for it.
 */

import type { Request } from "../client/forms.ts";
import type { KeptTurn, Source } from "../client/queue.ts";
import { type LastReply, offer, type SendRequest, type Ticket } from "../client/raw-requests.ts";
import { ErrorCodes, type Outcome, RequestError } from "../core/request-error.ts";
import { sectionsMax, tableCells } from "../protocol/books/bundle.ts";
import { type Content, checkReply } from "../protocol/books/content.ts";
import {
  type EnvelopeHead,
  envelopeHeadWordsMax,
  itemHeadWords,
  itemsMax,
  roomMax,
} from "../protocol/books/envelope.ts";
import { BookStatus, cellWords, ItemKind } from "../protocol/books/format.ts";
import { allocateWords, type Words, WordWriter } from "../protocol/books/words.ts";
import { Operation } from "../protocol/operations.ts";
import type { CallLimits } from "./call-limits.ts";
import { ItemScope } from "./item-scope.ts";
import type { KnownChart } from "./known-chart.ts";
import type { KnownLevel } from "./known-level.ts";
import { resultsOf, sectionsOf, shareSection, skipsSection, wordsOf } from "./sections.ts";
import { isTimeout, type Timeout, Timeouts, timedOut } from "./timeouts.ts";
import { isRequestError } from "./writes/refusals.ts";

export interface Result extends Content {
  readonly status: number;
  /** Undefined if the sender is no real client. */
  readonly reply: LastReply | undefined;
  /** For an item with `parts`. The other fields are then those of the first. */
  readonly parts?: readonly Result[];
}

export interface Item {
  readonly operation: number;
  readonly kind: number;
  /** Precedes the content. */
  readonly padding?: Uint32Array | undefined;
  readonly content: Content;
  /** The rows that it will probably add, which fill a request, and those that it may need. */
  readonly rows: number;
  readonly rowsMax: number;
  /** It depends on today's date, and so on the chart's zone. */
  readonly dated: boolean;
  /** It needs the right `force`. */
  readonly forces?: boolean;
  /** Of an entry: the chart in which its content finds its currencies. */
  chart?: KnownChart;
  /** Of the reply that showed the version which it expects. */
  readonly epoch?: number | undefined;
  /** Of a read whose caller learns nothing but the balances at and below this name. */
  readonly balanceOf?: string | undefined;
  /** The entries of a list, which are sent in its place. The ledger executes all or none of them. */
  readonly parts?: readonly Item[];
}

/** Items that must not execute after one of them has failed, because that would change their order. */
export interface Series {
  /** What the items fail with that are not sent yet. */
  readonly stoppedBy: Error | null;
}

/** The start of a request, apart from what the lane counts itself. */
export type RequestHead = Omit<EnvelopeHead, "rows" | "items">;

/** Waits in a lane for the result of one item. It gets `answer` or `fail`, once. Neither may throw. */
export abstract class Waiter {
  abstract readonly item: Item;
  /** By the client's default. */
  timeout: Timeout<Waiter> | null = null;
  lane: Lane | null = null;
  limits: CallLimits | null = null;
  ended = false;
  /** The request that it is in, until that is settled. */
  flight: Flight | null = null;
  /** What it fails with, unless that request has executed it. */
  withdrawn: { readonly error: unknown } | null = null;
  /** Of an entry that an evicted session has sent. It may be booked, so only a result says more than "unknown". */
  eviction: { readonly error: unknown; readonly lineage: number } | null = null;
  /** Of an entry that could do without them. Once `refused`, it keeps its place, but needs `prepareAgain` to be sent. */
  marks: "none" | "set" | "refused" = "none";

  constructor(readonly series: Series | null = null) {}

  /** Replaces the item, or ends the waiter. It needs no write of this lane, and does not throw. */
  prepareAgain?(): Promise<void>;

  abstract answer(result: Result): void;
  abstract fail(error: unknown): void;

  /** Returns false if it had ended already. */
  end(): boolean {
    if (this.ended) return false;
    this.ended = true;
    this.flight = this.withdrawn = null;
    this.timeout?.remove(this);
    this.limits?.remove(this);
    return true;
  }

  /** Fails it, unless it has ended. */
  abort(error: unknown): void {
    if (!this.end()) return;
    const { operation, kind } = this.item;
    const onlyAsks = operation === Operation.readBook || kind === ItemKind.dryRun;
    if (onlyAsks) this.fail(withOutcome(error, "none"));
    else if (this.eviction === null) this.fail(error);
    else this.fail(withOutcome(isRequestError(error) ? error : this.eviction.error, "unknown"));
  }
}

export class PromiseWaiter extends Waiter {
  constructor(
    readonly item: Item,
    readonly answer: (result: Result) => void,
    readonly fail: (error: unknown) => void,
  ) {
    super();
  }
}

/** A call may take several requests, and its outcome says whether any of them may have changed the book. */
export function withOutcome(error: unknown, outcome: Outcome): unknown {
  // No `instanceof`: the client may come from another copy of this package.
  const failed = error as RequestError | undefined;
  if (failed?.name !== "RequestError" || failed.outcome === outcome) return error;
  const { code, message, reason } = failed;
  const options = "cause" in failed ? { cause: failed.cause, reason } : { reason };
  return Object.assign(new RequestError(code, outcome, "", options), { message });
}

/** Waiters that have left the lane together, for a request or for a step before it. */
interface Flight {
  /** After the reply, only those that must be sent again. */
  waiters: readonly Waiter[];
  /** Set while the client has the request. */
  ticket: Ticket | null;
  abandoned: boolean;
  /** Its reply has a result for each. */
  isComplete: boolean;
  hasEnded: boolean;
}

/** What a lane must know about its book. */
export interface LaneOwner {
  readonly send: SendRequest;
  readonly book: string;
  readonly level: KnownLevel;
  /** Changes with each eviction. */
  readonly session: number;
  /** Whether a request with these writes can be sent. Otherwise `prepare` brings it one step closer. */
  isReadyFor(waiters: readonly Waiter[]): boolean;
  prepare(): Promise<void>;
  /** Fits the waiter's item to the chart that its request will name, or ends the waiter. */
  admits(waiter: Waiter): boolean;
  readonly headFor: (item: Item) => RequestHead;
  readChart(): Promise<unknown>;
  onFailure(error: unknown): void;
}

/** What a request has for its items and their heads. */
export const itemWordsMax = roomMax * cellWords - envelopeHeadWordsMax;
const sizeOf = (item: Item): number =>
  item.parts?.reduce((sum, part) => sum + sizeOf(part), 0) ?? itemHeadWords + wordsOf(item);
const needSameRight = (a: Item, b: Item): boolean =>
  a.operation === b.operation && a.forces === b.forces;
/** A chart uses up the work of its request, so the rest of a bundle would be sent in vain. */
const isChart = ({ kind }: Item): boolean => kind === ItemKind.chart;
/** For the sections of one request. An item's `rowsMax` exceeds its cells and a head, so this bounds the size too. */
const sectionRowsMax = roomMax - tableCells(sectionsMax);
const isOpen = ({ ended }: Waiter): boolean => !ended;
const isWanted = ({ ended, series }: Waiter): boolean => !ended && !series?.stoppedBy;

const isEviction = (error: unknown): error is RequestError =>
  isRequestError(error) && error.code === ErrorCodes.ERR_CLIENT_EVICTED;

/** @param onlyAsks - The request may be repeated even if it was sent. */
function wasHandedBack(error: unknown, onlyAsks: boolean): boolean {
  return isEviction(error) && (onlyAsks || error.outcome === "none");
}

/** Their request has ended without executing them. */
function land(waiters: readonly Waiter[]): void {
  for (const waiter of waiters) {
    waiter.flight = null;
    if (waiter.withdrawn !== null) waiter.abort(waiter.withdrawn.error);
  }
}

/** Requests in a row that execute nothing. The first lacked room; for the others an id was taken. */
const idleRequestsMax = 100;
/** Results that are decoded before their callers run. They then are still in the processor's cache, and die young. */
const answersAtOnce = 32;
/** During an outage, calls that have ended would pile up behind one that still waits. */
const withdrawnMax = 1024;

export class Lane implements Source {
  /** Of all lanes. One with a single call at a time would otherwise set and clear a timer for each. */
  private static readonly timeouts = new Timeouts<Waiter>((passed) => {
    const errors = new Map<Lane, RequestError>();
    for (const waiter of passed) {
      const lane = waiter.lane!;
      if (!errors.has(lane)) errors.set(lane, timedOut(lane.send));
      lane.withdraw(waiter, errors.get(lane));
    }
  });

  private waiters: Waiter[] = [];
  /** The waiters before it were taken. Removing them at once would move a long queue for every request. */
  private first = 0;
  private idleRequests = 0;
  /** Since ended waiters were last removed. */
  private withdrawn = 0;
  /** Oldest first. */
  private readonly flights: Flight[] = [];
  /** From the reply that skipped these waiters, until the last of them is in the queue again. */
  private skipped: { readonly kept: KeptTurn; readonly waiters: Set<Waiter> } | null = null;
  /** More calls of this turn may come, and share a request. */
  private gathers = false;
  /** False for good once the client has lacked one of the rights that a request needed. */
  private mixesRights = true;
  /** The last request was rejected, so the next must not get those of other lanes rejected with it. */
  private wasRejected = false;

  private readonly send: SendRequest;
  readonly writes: boolean;

  /** @param kind - Probes are writes that change nothing. */
  constructor(
    private readonly owner: LaneOwner,
    private readonly kind: "reads" | "writes" | "probes",
  ) {
    this.send = owner.send;
    this.writes = kind !== "reads";
  }

  get isBusy(): boolean {
    return this.flights.length > 0;
  }

  get hasCalls(): boolean {
    return this.first < this.waiters.length;
  }

  enter(waiter: Waiter): void {
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.send;
    waiter.lane = this;
    if (timeoutMs !== Number.POSITIVE_INFINITY && waiter.limits?.timeoutMs === undefined)
      waiter.timeout = Lane.timeouts.add(waiter, timeoutMs);
    this.waiters.push(waiter);
    if (this.gathers) return;
    this.gathers = true;
    void Promise.resolve().then(() => {
      this.gathers = false;
      offer(this.send, this);
    });
  }

  /**
   * Ends a waiter early. A request that was not sent yet is taken back, and its other items go into a new one.
   * @param error - With the outcome "none".
   */
  withdraw(waiter: Waiter, error: unknown): void {
    const { flight } = waiter;
    if (flight === null) {
      waiter.abort(error);
      this.dropEnded();
      return;
    }
    const isSent = flight.ticket?.isSent() === true;
    // A request that has just ended is no longer sent either. So only its end tells what became of this waiter.
    if (isSent) waiter.abort(withOutcome(error, "unknown"));
    else waiter.withdrawn = { error };
    if (flight.ticket === null || flight.abandoned || (isSent && flight.waiters.some(isOpen)))
      return;
    flight.abandoned = true;
    flight.ticket.abandon();
  }

  withdrawAll(error: unknown): void {
    const taken = this.flights.flatMap(({ waiters }) => waiters);
    for (const waiter of [...taken, ...this.waiters.slice(this.first)])
      this.withdraw(waiter, error);
  }

  private dropEnded(): void {
    this.withdrawn += 1;
    if (this.withdrawn < Math.max(withdrawnMax, this.waiters.length / 2)) return;
    this.withdrawn = 0;
    [this.waiters, this.first] = [this.waiters.slice(this.first).filter(isOpen), 0];
  }

  supply(): void {
    const { owner, isBusy } = this;
    if (isBusy && !this.mayFollow) return;
    for (let open = this.take(); open.length > 0; open = this.take()) {
      const step = this.stepBefore(open);
      if (step === null) {
        open = open.filter((waiter) => owner.admits(waiter));
        this.putBack(open.splice(Math.min(owner.level.sendable(open), this.sendable(open))));
        if (open.length === 0) continue;
      }
      if (step !== null && isBusy) this.putBack(open);
      else void this.carry(open, step);
      break;
    }
    if (this.turnOf(this.waiters[this.first]) === undefined) this.releaseTurn();
  }

  private keepTurn(flight: Flight): void {
    if (this.skipped !== null || flight !== this.flights[0]) return;
    const kept = flight.ticket?.keepTurn?.();
    if (kept !== undefined) this.skipped = { kept, waiters: new Set(flight.waiters) };
  }

  private turnOf(waiter: Waiter | undefined): number | undefined {
    return waiter && this.skipped?.waiters.has(waiter) ? this.skipped.kept.turn : undefined;
  }

  private releaseTurn(): void {
    const { skipped } = this;
    this.skipped = null;
    skipped?.kept.release();
  }

  /** The ledger keeps a request behind others only while those are in flight. After a reply, that is up to the lane. */
  private get mayFollow(): boolean {
    if (this.gathers || this.idleRequests > 0 || this.wasRejected || this.skipped !== null)
      return false;
    return this.flights.every(({ ticket }) => ticket?.isSent());
  }

  private stepBefore(waiters: readonly Waiter[]): (() => Promise<void>) | null {
    if (waiters[0]!.marks === "refused") return () => waiters[0]!.prepareAgain!();
    const isReady = !this.writes || !waiters.some(isWanted) || this.owner.isReadyFor(waiters);
    return isReady ? null : () => this.owner.prepare();
  }

  /** Takes waiters through the step that they need, or else through a request. */
  private async carry(
    waiters: readonly Waiter[],
    step: (() => Promise<void>) | null,
  ): Promise<void> {
    const { owner } = this;
    const { session } = owner;
    const flight: Flight = {
      waiters,
      ticket: null,
      abandoned: false,
      isComplete: false,
      hasEnded: false,
    };
    this.flights.push(flight);
    try {
      if (step !== null) {
        this.releaseTurn();
        await step();
      } else {
        const results = await this.exchange(flight);
        owner.level.observe(waiters, results);
        flight.waiters = this.settle(waiters, results);
        // Some had an outdated chart, or a restore has lowered the level.
        if (flight.waiters.length > waiters.length - results.length) {
          this.releaseTurn();
          await owner.readChart();
        }
      }
    } catch (error) {
      owner.onFailure(error);
      this.idleRequests = 0;
      const isBack = session !== owner.session && wasHandedBack(error, this.kind === "probes");
      // Its key makes an entry safe to repeat. The owner admits it only to a ledger that was not restored.
      const lineage =
        session !== owner.session && isEviction(error) ? this.send.lineage?.() : undefined;
      for (const waiter of flight.waiters) {
        if (!isBack && lineage !== undefined && waiter.item.operation === Operation.postEntries) {
          waiter.eviction ??= { error, lineage };
          continue;
        }
        // Only a step before the request times out here, and by the client's default.
        const waitsOn = isBack || (isTimeout(error) && waiter.limits?.timeoutMs !== undefined);
        if (!waitsOn) waiter.abort(error);
      }
    }
    this.end(flight);
  }

  private end(flight: Flight): void {
    const { flights } = this;
    land(flight.waiters);
    flight.waiters = flight.waiters.filter(isOpen);
    flight.hasEnded = true;
    if (flight.waiters.length === 0) flights.splice(flights.indexOf(flight), 1);
    while (flights.at(-1)?.hasEnded) this.putBack(flights.pop()!.waiters);
    flights[0]?.ticket?.onOldest?.();
    offer(this.send, this);
  }

  /** The waiters of the next request. */
  private take(): Waiter[] {
    if (2 * this.first >= this.waiters.length)
      [this.waiters, this.first] = [this.waiters.slice(this.first), 0];
    const { waiters, first } = this;
    if (waiters.length === 0) return [];
    const firstItem = waiters[first]!.item;
    const turn = this.turnOf(waiters[first]);
    let words = 0;
    let rows = 0;
    for (let items = 0; this.first < waiters.length; this.first += 1) {
      const { item } = waiters[this.first]!;
      words += sizeOf(item);
      items += item.parts?.length ?? 1;
      rows += item.rows;
      const fits = words <= itemWordsMax && rows <= roomMax && items <= itemsMax;
      const mayJoin =
        this.turnOf(waiters[this.first]) === turn &&
        (this.mixesRights || needSameRight(item, firstItem)) &&
        (shareSection(item, firstItem) || this.send.takesBundles?.());
      if (this.first > first && !(mayJoin && fits)) break;
    }
    return waiters.slice(first, this.first);
  }

  /** How many of these, which were taken together, can share a request now. */
  private sendable(waiters: readonly Waiter[]): number {
    let [sections, rowsMax, hasChart] = [1, 0, false];
    for (let index = 0; index < waiters.length; index += 1) {
      const { item } = waiters[index]!;
      rowsMax += item.rowsMax;
      hasChart ||= isChart(item);
      if (index > 0 && !shareSection(waiters[index - 1]!.item, item)) sections += 1;
      if (sections === 1) continue;
      const fits = sections <= sectionsMax && rowsMax <= sectionRowsMax;
      if (!fits || hasChart || this.idleRequests > 0 || !this.send.takesBundles?.()) return index;
    }
    return waiters.length;
  }

  /** Returns waiters to the front. */
  private putBack(waiters: readonly Waiter[]): void {
    if (waiters.length > this.first) {
      [this.waiters, this.first] = [waiters.concat(this.waiters.slice(this.first)), 0];
      return;
    }
    this.first -= waiters.length;
    for (const [index, waiter] of waiters.entries()) this.waiters[this.first + index] = waiter;
  }

  /** Null if the request was abandoned, or must be divided. */
  private async fly(flight: Flight, request: Request<Uint32Array>): Promise<Uint32Array | null> {
    const { waiters } = flight;
    try {
      const reply = await this.send(request, (ticket) => {
        flight.ticket = ticket;
        for (const waiter of waiters) waiter.flight = flight;
      });
      this.wasRejected = false;
      return reply;
    } catch (error) {
      if (flight.abandoned && isTimeout(error)) return null;
      const failed = error as RequestError | undefined;
      this.wasRejected = failed?.code === ErrorCodes.ERR_FORBIDDEN;
      const isMixed = !waiters.every(({ item }) => needSameRight(item, waiters[0]!.item));
      if (!this.wasRejected || !isMixed || failed!.outcome !== "none") throw error;
      this.mixesRights = false;
      return null;
    } finally {
      flight.ticket = null;
    }
  }

  /** Sends one request. Returns the results of its first items, which the ledger has executed. */
  private async exchange(flight: Flight): Promise<Result[]> {
    const { waiters } = flight;
    const hasLists = waiters.some(({ item }) => item.parts !== undefined);
    const items = hasLists
      ? waiters.flatMap(({ item }) => item.parts ?? item)
      : waiters.map(({ item }) => item);
    const sections = sectionsOf(items, this.owner.headFor, this.idleRequests > 0);
    const travelsAlone =
      sections.length === 1 &&
      (this.wasRejected || items.some(isChart) || sections[0]!.head.book === "");
    const scope = new ItemScope(
      this.owner.book,
      this.flights.length > 1,
      items,
      this.turnOf(waiters[0]),
    );
    let lastReply: LastReply | undefined;
    const reply = await this.fly(flight, {
      operation: items[0]!.operation,
      events: sections.reduce((sum, { cells }) => sum + cells, 0),
      results: sections.reduce((sum, { room }) => sum + room, 0),
      sections: travelsAlone ? undefined : sections,
      scope,
      write: (memory, at) => {
        const writer = new WordWriter().open(memory, at);
        for (const section of sections) section.write(writer);
      },
      read: (memory, at, count) => {
        lastReply = this.send.lastReply?.();
        const words = memory.words.slice(at, at + count * cellWords);
        if (this.writes && skipsSection(words, sections)) this.keepTurn(flight);
        return words;
      },
    });
    if (reply === null || (scope.follows && reply.length === 0)) return [];
    // An earlier read is still to come, and would see a later state.
    if (!this.writes && this.flights.find(({ isComplete }) => !isComplete) !== flight) return [];
    const results = resultsOf(
      { words: reply, bytes: new Uint8Array(reply.buffer) },
      sections,
      lastReply,
    );
    flight.isComplete = results.length === items.length;
    this.idleRequests = results.length === 0 ? this.idleRequests + 1 : 0;
    if (this.idleRequests < idleRequestsMax) return hasLists ? byWaiter(waiters, results) : results;
    throw new RequestError(ErrorCodes.ERR_INVALID_REPLY, "none", "it executes none of the request");
  }

  /** Ends the waiters that have their answer, and returns those that must be sent again. */
  private settle(waiters: readonly Waiter[], results: readonly Result[]): Waiter[] {
    const again: Waiter[] = [];
    const answered: number[] = [];
    for (let index = 0; index < waiters.length; index += 1) {
      const waiter = waiters[index]!;
      const status = results[index]?.status;
      if (status === undefined || (status === BookStatus.outdated && waiter.item.dated)) {
        again.push(waiter);
      } else if (status === BookStatus.malformed && waiter.marks === "set") {
        waiter.marks = "refused";
        again.push(waiter);
      } else if (waiter.end()) {
        answered.push(index);
      }
    }
    land(again);
    void this.answer(waiters, results, answered);
    return again;
  }

  private async answer(
    waiters: readonly Waiter[],
    results: readonly Result[],
    indexes: readonly number[],
  ): Promise<void> {
    // The next request leaves first, so that the ledger works while these results are decoded.
    await null;
    for (let done = 0; done < indexes.length; done += 1) {
      // In an idle lane, the first callers' next calls would leave in a request of their own.
      if (done > 0 && done % answersAtOnce === 0 && this.isBusy) await null;
      waiters[indexes[done]!]!.answer(results[indexes[done]!]!);
    }
  }
}

function byWaiter(waiters: readonly Waiter[], results: readonly Result[]): Result[] {
  const grouped: Result[] = [];
  for (let at = 0; at < results.length; ) {
    const { parts } = waiters[grouped.length]!.item;
    const end = at + (parts?.length ?? 1);
    checkReply(end <= results.length);
    grouped.push(parts ? { ...results[at]!, parts: results.slice(at, end) } : results[at]!);
    at = end;
  }
  return grouped;
}

/** A class, because it lives until the reply: see writes/entry-waiter.ts. */
class Span implements Content {
  constructor(
    readonly memory: Words,
    readonly at: number,
    readonly end: number,
  ) {}
}

/** Contents share their memory, because an array for each would cost more than the rest of a call. */
const slabWords = 2 ** 14;
const slab = new WordWriter();

/**
 * Null if the content has more than `bytesMax`.
 * @param write - May be called again with more room. It runs no code of the application.
 */
export function contentOf(bytesMax: number, write: (writer: WordWriter) => void): Content | null {
  for (let attempt = 0; attempt < 3; attempt += 1) {
    if (attempt > 0) slab.open(allocateWords(attempt === 1 ? slabWords : bytesMax / 4));
    const { memory, at } = slab;
    write(slab);
    if (!slab.full) return 4 * (slab.at - at) > bytesMax ? null : new Span(memory, at, slab.at);
  }
  return null;
}
