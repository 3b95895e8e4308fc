/**
 * A queue of items, which it packs into requests (protocol/books/envelope.ts). A lane has one request in flight, and the
 * items that arrive meanwhile share the next. Those that the ledger left unexecuted go first, so items execute in the
 * order of their calls.
 *
 * A lane knows nothing about a book. Its channel drives it:
 *
 *     enter … ─▶ take ─▶ exchange ─▶ settle ─▶ putBack, or after an error failAll ─▶ take …
 *
 * Invariant: an item fails with the outcome "unknown" only if it is a write and its request was sent. With "none", it
 * never changes the book.
 *
 * Thousands of items wait here together, so each has one object, and the lane makes no promise or function for it.
 */

import { Deadline } from "../client/deadline.ts";
import type { Request } from "../client/forms.ts";
import { nodePlatform } from "../client/platform.ts";
import type { LastReply, SendRequest, Ticket } from "../client/raw-requests.ts";
import { ErrorCodes, type Outcome, RequestError } from "../core/request-error.ts";
import { type Content, checkReply } from "../protocol/books/content.ts";
import {
  type EnvelopeHead,
  envelopeHeadWordsMax,
  itemHeadWords,
  itemsMax,
  roomMax,
  writeEnvelopeHead,
} from "../protocol/books/envelope.ts";
import { BookStatus, cellWords } from "../protocol/books/format.ts";
import { allocateWords, WordReader, type Words, WordWriter } from "../protocol/books/words.ts";
import { Operation } from "../protocol/operations.ts";
import type { KnownChart } from "./known-chart.ts";

export interface Result extends Content {
  readonly status: number;
  /** Undefined if the sender is no real client. */
  readonly reply: LastReply | undefined;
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
  /** It needs the right `force`. A server refuses whole requests, so it shares none with other items. */
  readonly forces?: boolean;
  /** Of an entry: the chart in which its content finds its currencies. */
  chart?: KnownChart;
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
  timeout: SharedTimeout | null = null;
  ended = false;
  /** Of the last request that it was in. */
  ticket: Ticket | null = null;

  constructor(readonly series: Series | null = null) {}

  abstract answer(result: Result): void;
  abstract fail(error: unknown): void;

  /** Returns false if it had ended already. */
  end(): boolean {
    if (this.ended) return false;
    this.ended = true;
    this.timeout?.remove(this);
    return true;
  }

  /** Fails it, unless it has ended. */
  abort(error: unknown): void {
    if (!this.end()) return;
    this.fail(this.item.operation === Operation.readBook ? withOutcome(error, "none") : error);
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
  return Object.assign(new RequestError(failed.code, outcome), { message: failed.message });
}

/** A waiter may get this much more time than the client's `timeoutMs`. Milliseconds. */
const sharedMs = 10;

/** Waiters of about the same moment end together, so that a request is not rebuilt once for each of them. */
class SharedTimeout {
  private readonly waiters = new Set<Waiter>();
  private readonly closesAtMs = nodePlatform.nowMs() + sharedMs;
  private readonly deadline: Deadline;

  constructor(timeoutMs: number, onPassed: (waiters: Waiter[]) => void) {
    const waitMs = Math.min(timeoutMs + sharedMs, 2 ** 31 - 1);
    this.deadline = new Deadline(waitMs, () => onPassed([...this.waiters]), nodePlatform);
  }

  get takesMore(): boolean {
    return this.waiters.size > 0 && nodePlatform.nowMs() < this.closesAtMs;
  }

  add(waiter: Waiter): void {
    this.waiters.add(waiter);
  }

  remove(waiter: Waiter): void {
    this.waiters.delete(waiter);
    if (this.waiters.size === 0) this.deadline.cancel();
  }
}

/** The request that the client has. */
interface Flight {
  readonly ticket: Ticket;
  readonly waiters: readonly Waiter[];
  abandoned: boolean;
}

const wordsOf = ({ padding, content }: Item): number =>
  (padding?.length ?? 0) + content.end - content.at;
const isOpen = ({ ended }: Waiter): boolean => !ended;

/** Requests in a row that execute nothing. The first lacked room; for the others an id was taken. */
const idleRequestsMax = 100;
/** Results that are decoded before their callers run. They then are still in the processor's cache, and die young. */
const answersAtOnce = 32;

export class Lane {
  private waiters: Waiter[] = [];
  /** The waiters before it were taken. Removing them at once would move a long queue for every request. */
  private first = 0;
  private idleRequests = 0;
  private timeout: SharedTimeout | null = null;
  private flight: Flight | null = null;
  private readonly head = allocateWords(envelopeHeadWordsMax);

  constructor(private readonly send: SendRequest) {}

  /** Returns true if the lane was idle. The caller must then `take` until it gets nothing. */
  enter(waiter: Waiter): boolean {
    this.limit(waiter);
    return this.waiters.push(waiter) === 1;
  }

  private limit(waiter: Waiter): void {
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.send;
    if (timeoutMs === Number.POSITIVE_INFINITY) return;
    if (!this.timeout?.takesMore)
      this.timeout = new SharedTimeout(timeoutMs, (waiters) => this.expire(waiters));
    waiter.timeout = this.timeout;
    this.timeout.add(waiter);
  }

  /** A request that was not sent yet is taken back, and its other items go into a new one. */
  private expire(waiters: readonly Waiter[]): void {
    const { flight } = this;
    const isSent = flight?.ticket.isSent() === true;
    const inFlight = (waiter: Waiter): boolean => waiter.ticket === flight?.ticket;
    const unsent = new RequestError(ErrorCodes.ERR_TIMEOUT, "none");
    const sent = new RequestError(ErrorCodes.ERR_TIMEOUT, "unknown");
    for (const waiter of waiters) waiter.abort(isSent && inFlight(waiter) ? sent : unsent);
    if (flight === null || (isSent ? flight.waiters.some(isOpen) : !waiters.some(inFlight))) return;
    flight.abandoned = true;
    flight.ticket.abandon();
  }

  /** The waiters of the next request. With none, the lane is idle again. */
  take(): Waiter[] {
    if (2 * this.first >= this.waiters.length)
      [this.waiters, this.first] = [this.waiters.slice(this.first), 0];
    const { waiters, first } = this;
    if (waiters.length === 0) return [];
    const { operation, dated, forces } = waiters[first]!.item;
    let words = envelopeHeadWordsMax;
    let rows = 0;
    for (; this.first < Math.min(waiters.length, first + itemsMax); this.first += 1) {
      const { item } = waiters[this.first]!;
      words += itemHeadWords + wordsOf(item);
      rows += item.rows;
      const fits = words <= roomMax * cellWords && rows <= roomMax;
      const isAlike =
        item.operation === operation && item.dated === dated && item.forces === forces;
      if (this.first > first && !(isAlike && fits)) break;
    }
    return waiters.slice(first, this.first);
  }

  /** Returns some of the last `take` to the front of the queue. */
  putBack(waiters: readonly Waiter[]): void {
    this.first -= waiters.length;
    for (const [index, waiter] of waiters.entries()) this.waiters[this.first + index] = waiter;
  }

  failAll(waiters: readonly Waiter[], error: unknown): void {
    this.idleRequests = 0;
    for (const waiter of waiters) waiter.abort(error);
  }

  /** Null if the request was abandoned. */
  private async fly(
    waiters: readonly Waiter[],
    request: Request<Uint32Array>,
  ): Promise<Uint32Array | null> {
    try {
      return await this.send(request, (ticket) => {
        this.flight = { ticket, waiters, abandoned: false };
        for (const waiter of waiters) waiter.ticket = ticket;
      });
    } catch (error) {
      if (this.flight?.abandoned) return null;
      throw error;
    } finally {
      this.flight = null;
    }
  }

  /** Sends one request. Returns the results of its first items, which the ledger has executed. */
  async exchange(waiters: readonly Waiter[], given: RequestHead): Promise<Result[]> {
    const items = waiters.map(({ item }) => item);
    const wanted = items.reduce((sum, { rowsMax }) => sum + rowsMax, 0);
    const rows = this.idleRequests > 0 ? roomMax : Math.min(roomMax, wanted);
    const head = new WordWriter().open(this.head);
    writeEnvelopeHead(head, { rows, items: items.length, ...given });
    const words = items.reduce((sum, item) => sum + itemHeadWords + wordsOf(item), head.at);
    const cells = Math.ceil(words / cellWords);
    let lastReply: LastReply | undefined;
    const reply = await this.fly(waiters, {
      operation: items[0]!.operation,
      events: cells,
      results: rows,
      write: (memory, at) => {
        const writer = new WordWriter().open(memory, at);
        writer.copy(this.head.words, 0, head.at);
        for (const item of items) {
          const { kind, padding, content } = item;
          writer.word(kind);
          writer.word(wordsOf(item));
          if (padding !== undefined) writer.copy(padding, 0, padding.length);
          writer.copy(content.memory.words, content.at, content.end - content.at);
        }
        writer.zeros(cells * cellWords - words);
      },
      read: (memory, at, count) => {
        lastReply = this.send.lastReply?.();
        return memory.words.slice(at, at + count * cellWords);
      },
    });
    if (reply === null) return [];
    const results = resultsOf(
      { words: reply, bytes: new Uint8Array(reply.buffer) },
      items.length,
      lastReply,
    );
    this.idleRequests = results.length === 0 ? this.idleRequests + 1 : 0;
    if (this.idleRequests < idleRequestsMax) return results;
    throw new RequestError(ErrorCodes.ERR_INVALID_REPLY, "none", "it executes none of the request");
  }

  /** Ends the waiters that have their answer, and returns those that must be sent again. */
  settle(waiters: readonly Waiter[], results: readonly Result[]): Waiter[] {
    const again: Waiter[] = [];
    const answered: number[] = [];
    for (let index = 0; index < waiters.length; index += 1) {
      const waiter = waiters[index]!;
      if (
        index >= results.length ||
        (results[index]!.status === BookStatus.outdated && waiter.item.dated)
      )
        again.push(waiter);
      else if (waiter.end()) answered.push(index);
    }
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
      if (done > 0 && done % answersAtOnce === 0 && this.flight !== null) await null;
      waiters[indexes[done]!]!.answer(results[indexes[done]!]!);
    }
  }
}

function resultsOf(memory: Words, countMax: number, reply: Result["reply"]): Result[] {
  const reader = new WordReader().open(memory, 0, memory.words.length);
  const results: Result[] = [];
  for (let left = reader.word(countMax); left > 0; left -= 1) {
    const status = reader.word();
    const at = reader.skip(reader.word());
    results.push({ status, reply, memory, at, end: reader.at });
  }
  checkReply(reader.sound);
  return results;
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
