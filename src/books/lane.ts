/**
 * Turns items into requests (protocol/books/envelope.ts). A lane has one request in flight, and the items that arrive
 * meanwhile share the next. Those that the ledger left unexecuted go first, so items execute in the order of their calls.
 *
 * Invariant: an item fails with the outcome "unknown" only if it is a write and its request was sent. With "none", it
 * never changes the book.
 *
 * Thousands of calls wait here together, so a call is one object, and the lane makes no promise or function for it.
 */

import type { Request } from "../client/forms.ts";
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
import { SharedTimeout } from "./timeouts.ts";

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

/** Calls that must not execute after one of them has failed, because that would change their order. */
export interface Series {
  /** What the calls fail with that are not sent yet. */
  readonly stoppedBy: Error | null;
}

/** An item, and what becomes of its result. The lane ends it once, with `answer` or `fail`. Neither may throw. */
export abstract class Call {
  abstract readonly item: Item;
  timeout: SharedTimeout<Call> | null = null;
  ended = false;
  /** Of the last request that it was in. */
  ticket: Ticket | null = null;

  constructor(readonly series: Series | null = null) {}

  abstract answer(result: Result): void;
  abstract fail(error: unknown): void;
}

class AwaitedCall extends Call {
  constructor(
    readonly item: Item,
    readonly answer: (result: Result) => void,
    readonly fail: (error: unknown) => void,
  ) {
    super();
  }
}

/** The request that the client has. */
interface Flight {
  readonly ticket: Ticket;
  readonly calls: readonly Call[];
  abandoned: boolean;
}

const wordsOf = ({ padding, content }: Item): number =>
  (padding?.length ?? 0) + content.end - content.at;
const isOpen = ({ ended }: Call): boolean => !ended;
const isWanted = ({ ended, series }: Call): boolean => !ended && !series?.stoppedBy;
const writes = ({ item }: Call): boolean => item.operation !== Operation.readBook;

/** Returns false if the call had ended already. */
function end(call: Call): boolean {
  if (call.ended) return false;
  call.ended = true;
  call.timeout?.remove(call);
  return true;
}

function fail(call: Call, error: unknown): void {
  if (end(call)) call.fail(writes(call) ? error : withOutcome(error, "none"));
}

/** A call may take several requests, and its outcome says whether any of them may have changed the book. */
export function withOutcome(error: unknown, outcome: Outcome): unknown {
  // No `instanceof`: the client may come from another copy of this package.
  const failed = error as RequestError | undefined;
  if (failed?.name !== "RequestError" || failed.outcome === outcome) return error;
  return Object.assign(new RequestError(failed.code, outcome), { message: failed.message });
}

export interface LaneOwner {
  readonly send: SendRequest;
  /** @param dated - The request depends on today's date. */
  headFor(dated: boolean): Omit<EnvelopeHead, "rows" | "items">;
  readChart(): Promise<unknown>;
  knowsPoster: boolean;
  /** Whether a request that begins with this write can be sent. If not, `prepare` does what is missing. */
  isReadyFor(item: Item): boolean;
  prepare(): Promise<void>;
  /** Fits an item to the chart that its request will name. @throws {Refused} */
  adapt(item: Item): void;
}

/** Requests in a row that execute nothing. The first lacked room; for the others an id was taken. */
const idleRequestsMax = 100;
/** Results that are decoded before their callers run. They then are still in the processor's cache, and die young. */
const answersAtOnce = 32;

export class Lane {
  private calls: Call[] = [];
  /** The calls before it are done. Removing them at once would move a long queue for every request. */
  private first = 0;
  private running = false;
  private idleRequests = 0;
  private timeout: SharedTimeout<Call> | null = null;
  private flight: Flight | null = null;
  private readonly head = allocateWords(envelopeHeadWordsMax);

  constructor(private readonly owner: LaneOwner) {}

  add(item: Item): Promise<Result> {
    return new Promise((resolve, reject) => this.enter(new AwaitedCall(item, resolve, reject)));
  }

  enter(call: Call): void {
    this.calls.push(call);
    this.limit(call);
    // Calls of the same turn share the first request too.
    if (!this.running) void Promise.resolve().then(() => this.run());
    this.running = true;
  }

  private limit(call: Call): void {
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.owner.send;
    if (timeoutMs === Number.POSITIVE_INFINITY) return;
    if (!this.timeout?.takesMore)
      this.timeout = new SharedTimeout(timeoutMs, (calls) => this.expire(calls));
    call.timeout = this.timeout;
    this.timeout.add(call);
  }

  /** A request that was not sent yet is taken back, and its other calls go into a new one. */
  private expire(calls: readonly Call[]): void {
    const { flight } = this;
    const isSent = flight?.ticket.isSent() === true;
    const inFlight = (call: Call): boolean => call.ticket === flight?.ticket;
    const unsent = new RequestError(ErrorCodes.ERR_TIMEOUT, "none");
    const sent = new RequestError(ErrorCodes.ERR_TIMEOUT, "unknown");
    for (const call of calls) fail(call, isSent && inFlight(call) ? sent : unsent);
    if (flight === null || (isSent ? flight.calls.some(isOpen) : !calls.some(inFlight))) return;
    flight.abandoned = true;
    flight.ticket.abandon();
  }

  private async run(): Promise<void> {
    while (this.first < this.calls.length) {
      let open = this.take();
      try {
        while (writes(open[0]!) && open.some(isWanted) && !this.owner.isReadyFor(open[0]!.item))
          await this.owner.prepare();
        open = open.filter((call) => this.admits(call));
        const results = open.length === 0 ? [] : await this.exchange(open);
        const unexecuted = open.length - results.length;
        open = this.settle(open, results);
        if (open.length > unexecuted) await this.owner.readChart();
        this.first -= open.length;
        for (const [index, call] of open.entries()) this.calls[this.first + index] = call;
      } catch (error) {
        this.idleRequests = 0;
        // The client may have another identity by now.
        this.owner.knowsPoster = false;
        for (const call of open) fail(call, error);
      }
      if (2 * this.first >= this.calls.length)
        [this.calls, this.first] = [this.calls.slice(this.first), 0];
    }
    this.running = false;
  }

  private admits(call: Call): boolean {
    if (call.ended) return false;
    try {
      if (call.series?.stoppedBy) throw call.series.stoppedBy;
      this.owner.adapt(call.item);
      return true;
    } catch (error) {
      fail(call, error);
      return false;
    }
  }

  private take(): Call[] {
    const { calls, first } = this;
    const { operation, dated, forces } = calls[first]!.item;
    let words = envelopeHeadWordsMax;
    let rows = 0;
    for (; this.first < Math.min(calls.length, first + itemsMax); this.first += 1) {
      const { item } = calls[this.first]!;
      words += itemHeadWords + wordsOf(item);
      rows += item.rows;
      const fits = words <= roomMax * cellWords && rows <= roomMax;
      const isAlike =
        item.operation === operation && item.dated === dated && item.forces === forces;
      if (this.first > first && !(isAlike && fits)) break;
    }
    return calls.slice(first, this.first);
  }

  /** Null if the request was abandoned. */
  private async send(
    calls: readonly Call[],
    request: Request<Uint32Array>,
  ): Promise<Uint32Array | null> {
    try {
      return await this.owner.send(request, (ticket) => {
        this.flight = { ticket, calls, abandoned: false };
        for (const call of calls) call.ticket = ticket;
      });
    } catch (error) {
      if (this.flight?.abandoned) return null;
      throw error;
    } finally {
      this.flight = null;
    }
  }

  private async exchange(calls: readonly Call[]): Promise<Result[]> {
    const items = calls.map(({ item }) => item);
    const wanted = items.reduce((sum, { rowsMax }) => sum + rowsMax, 0);
    const rows = this.idleRequests > 0 ? roomMax : Math.min(roomMax, wanted);
    const head = new WordWriter().open(this.head);
    writeEnvelopeHead(head, { rows, items: items.length, ...this.owner.headFor(items[0]!.dated) });
    const words = items.reduce((sum, item) => sum + itemHeadWords + wordsOf(item), head.at);
    const cells = Math.ceil(words / cellWords);
    let lastReply: LastReply | undefined;
    const reply = await this.send(calls, {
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
        lastReply = this.owner.send.lastReply?.();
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

  /** Ends the calls that have their answer, and returns those that must be sent again. */
  private settle(calls: readonly Call[], results: readonly Result[]): Call[] {
    const again: Call[] = [];
    const answered: number[] = [];
    for (let index = 0; index < calls.length; index += 1) {
      const call = calls[index]!;
      if (
        index >= results.length ||
        (results[index]!.status === BookStatus.outdated && call.item.dated)
      )
        again.push(call);
      else if (end(call)) answered.push(index);
    }
    void this.answer(calls, results, answered);
    return again;
  }

  private async answer(
    calls: readonly Call[],
    results: readonly Result[],
    indexes: readonly number[],
  ): Promise<void> {
    // The next request leaves first, so that the ledger works while these results are decoded.
    await null;
    for (let done = 0; done < indexes.length; done += 1) {
      // In an idle lane, the first callers' next calls would leave in a request of their own.
      if (done > 0 && done % answersAtOnce === 0 && this.flight !== null) await null;
      calls[indexes[done]!]!.answer(results[indexes[done]!]!);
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

/** A class, because it lives until the reply: see entry-call.ts. */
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
