/**
 * The way to one book. It owns all that the calls to this book share: the chart by which amounts and days are understood,
 * the poster, and a lane each for writes and reads. It never decides when a request is sent.
 *
 * A client can stay connected through a restore, after which the same version may be another chart. Invariants:
 * - A read is understood with a chart of its own epoch or a later one. A call that spans a restore or an eviction starts again.
 * - An entry is sent only with a lasting chart: one that is older than the session's last op. So even a request that is
 *   repeated after a restore meets the same chart, or an eviction.
 * - With `reconnect`, a chart or poster of an evicted session counts for nothing. The client hands back the writes that it
 *   has not sent, and they are sent once both are learned again. A change that expects a version from that session is
 *   `outdated` without being sent. An entry that was sent is sent again, but never to a restored ledger.
 */

import { readEvents } from "../../client/feed/events.ts";
import { type LastReply, offer, type SendRequest } from "../../client/raw-requests.ts";
import { ErrorCodes, RequestError } from "../../core/request-error.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import type { StoredSettings } from "../../protocol/books/chart.ts";
import { checkReply, readerOf } from "../../protocol/books/content.ts";
import { skipRecord } from "../../protocol/books/decode.ts";
import { noPoster, type Poster, roomMax } from "../../protocol/books/envelope.ts";
import {
  BookStatus,
  bookLimits,
  dayMax,
  ItemKind,
  pageLayout,
  recordLayout,
} from "../../protocol/books/format.ts";
import { wideAt } from "../../protocol/books/integers.ts";
import {
  type Position,
  type Query,
  withReaderFlags,
  writeQuery,
} from "../../protocol/books/items.ts";
import { chartAt, settingsAt, statedChartAt } from "../../protocol/books/records.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { noWords, type WordReader } from "../../protocol/books/words.ts";
import { Operation } from "../../protocol/operations.ts";
import { KnownChart } from "../charts/known-chart.ts";
import type { Strictness } from "../missing.ts";
import type { CallLimits } from "./call-limits.ts";
import { askVerifiedName, postNothing } from "./empty-requests.ts";
import { contentOf, type Item, type RequestHead, type Result } from "./item.ts";
import { Lane, type LaneOwner } from "./lane.ts";
import { type Calls, OpenCalls } from "./open-calls.ts";
import { withOutcome } from "./outcome.ts";
import { timedOut } from "./timeouts.ts";
import { PromiseWaiter, type Waiter } from "./waiter.ts";

export interface Page {
  readonly next: Position;
  readonly more: boolean;
  readonly count: number;
  readonly reply: LastReply | undefined;
  /** A new reader of the items. */
  items(): WordReader;
}

/** @param read - Reads one item. */
export function itemsOf<T>(page: Page, read: (reader: WordReader) => T): T[] {
  const reader = page.items();
  const items: T[] = [];
  while (items.length < page.count) items.push(read(reader));
  checkReply(reader.sound);
  return items;
}

/** Maps the items with so many lookups at once as share a request. More would only take memory. */
export async function lookUpAll<T, R>(
  items: readonly T[],
  lookUp: (item: T) => Promise<R>,
  size = readsMax,
) {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += size)
    results.push(...(await Promise.all(items.slice(at, at + size).map(lookUp))));
  return results;
}

/** Reads in one request. The ledger answers only so many at a time, and the rest would be sent again. */
const readsMax = 256;

export const hasCode = (error: unknown, code: string): boolean =>
  error instanceof Refused && error.code === code;

const outdated: Result = {
  status: BookStatus.outdated,
  reply: undefined,
  memory: noWords,
  at: 0,
  end: 0,
};

export const restoredDetail =
  "the ledger was restored or replaced, so check your earlier writes before you repeat this one";

const clientsWithBooks = new WeakSet<SendRequest>();

const ignore = (): void => {};

/** All of a channel that a call needs if it only reads. */
export type ReadChannel = Readonly<
  Pick<
    Channel,
    | "book"
    | "strictness"
    | "chart"
    | "read"
    | "readChart"
    | "findChart"
    | "withChart"
    | "inOneHistory"
    | "historyName"
  > & { calls: Calls }
>;

/** All that a call needs if it writes. */
export type WriteChannel = ReadChannel &
  Readonly<Pick<Channel, "write" | "startWrite" | "inTurn" | "shared">>;

export class Channel implements LaneOwner {
  /** A call that can be stopped has its own view of the channel. It finds here what takes no waiting. */
  readonly shared: Channel = this;
  readonly calls = new OpenCalls();
  private readonly writes: Lane;
  private readonly reads: Lane;
  /** Withdraws the requests that are in no lane. */
  private unlaned = new AbortController();
  private readonly sendUnlaned: SendRequest = (request) =>
    this.send({ ...request, scope: { book: this.book } }, undefined, this.unlaned.signal);
  /** Null until the book was found. */
  chart: KnownChart | null = null;
  /** A read of the chart that has not begun yet, so it is fresh enough for everybody who asks. */
  private nextChart: Promise<KnownChart> | null = null;
  /** The last of the writes that wait for a chart, or behind one that does. */
  private waiting: Promise<unknown> | null = null;
  /** By subject, the end of all its calls to `update` or `define` (change-order.ts). */
  readonly lastChanges = new Map<string, Promise<void>>();
  /** The error of the last change that may still be waiting in the ledger. */
  unansweredChange: RequestError | null = null;
  private history: { readonly epoch: number; readonly name: Promise<string> } | null = null;
  /** Of writes. */
  poster: Poster = noPoster;
  /** The session in which the server was asked whether it verifies this client. Null once a request has failed. */
  private posterSession: number | null = null;

  /** @param by - The poster, unless the server verifies another. */
  constructor(
    readonly send: SendRequest,
    readonly book: string,
    private readonly by: string,
    readonly strictness: Strictness = "copying",
  ) {
    this.writes = new Lane(this, "writes");
    this.reads = new Lane(this, "reads");
  }

  /**
   * Reads the chart. A client's first book also learns its poster, if that can overlap, so that the first write need not.
   * That question shares no request, so it would slow down a program that opens many books.
   */
  async open(): Promise<void> {
    let poster: Promise<void> | undefined;
    const question = {
      writes: false,
      onlyOverlaps: true,
      hasCalls: !clientsWithBooks.has(this.send),
      pack: (): null => {
        if (question.hasCalls) poster = this.learnPoster().catch(ignore);
        question.hasCalls = false;
        return null;
      },
    };
    clientsWithBooks.add(this.send);
    offer(this.send, question);
    try {
      await this.findChart();
    } finally {
      question.hasCalls = false;
      offer(this.send, question);
    }
    await poster;
  }

  /** The first write does this by itself. */
  async learnPoster(): Promise<void> {
    const { session } = this;
    const name = await askVerifiedName(this.sendUnlaned, this.book);
    this.poster = { by: name ?? this.by, verified: name !== null };
    this.posterSession = session;
  }

  private get knowsPoster(): boolean {
    return this.posterSession === this.session;
  }

  /** Names the client's session by its first epoch. */
  get session(): number {
    return this.send.firstEpoch?.() ?? 0;
  }

  /** After `learnPoster`: the next writes have this poster, unless the server verifies another. */
  postAs(by: string): void {
    if (!this.poster.verified) this.poster = { by, verified: false };
  }

  /** In the chart's zone. */
  today(): number {
    const { nowMs = Date.now } = this.send;
    return Math.min(dayMax, this.chart!.zone.dayAt(nowMs()));
  }

  write(item: Item, limits: CallLimits | null = null): Promise<Result> {
    return this.resultOf(this.writes, item, limits);
  }

  /** As `write`, without a promise. */
  startWrite(waiter: Waiter): void {
    this.writes.enter(waiter);
  }

  /**
   * After a call was stopped. If it was the last, nobody waits for what calls share, such as a read of the chart. During
   * an outage, that would keep the process alive.
   */
  withdrawShared(): void {
    if (!this.calls.isIdle) return;
    this.history = null;
    this.reads.withdrawAll(timedOut(this.send));
    this.unlaned.abort();
    this.unlaned = new AbortController();
  }

  private resultOf(lane: Lane, item: Item, limits: CallLimits | null = null): Promise<Result> {
    return new Promise((resolve, reject) => {
      const waiter = new PromiseWaiter(item, resolve, reject);
      limits?.add(waiter);
      lane.enter(waiter);
    });
  }

  onFailure(): void {
    // The client may have another identity by now, or another session.
    this.posterSession = null;
  }

  isReadyFor(waiters: readonly Waiter[]): boolean {
    if (!this.knowsPoster) return false;
    if (waiters.every(({ item }) => item.chart === undefined)) return true;
    return this.chart!.isLasting && this.chart!.epoch >= this.session;
  }

  prepare(): Promise<void> {
    return this.knowsPoster ? this.makeChartLasting() : this.learnPoster();
  }

  private async makeChartLasting(): Promise<void> {
    await postNothing(this.sendUnlaned, this.book, this.poster);
    await this.readChart();
  }

  admits(waiter: Waiter): boolean {
    if (waiter.ended) return false;
    const { item, series, eviction } = waiter;
    if (item.epoch !== undefined && item.epoch < this.session) {
      waiter.end();
      waiter.answer(outdated);
      return false;
    }
    try {
      if (eviction !== null && eviction.lineage !== this.send.lineage!())
        throw new RequestError(ErrorCodes.ERR_CLIENT_EVICTED, "unknown", restoredDetail);
      if (series?.stoppedBy) throw series.stoppedBy;
      if (item.parts === undefined) this.adopt(item);
      else for (const part of item.parts) this.adopt(part);
      return true;
    } catch (error) {
      waiter.abort(error);
      return false;
    }
  }

  private adopt(item: Item): void {
    if (item.chart === undefined || item.chart === this.chart) return;
    this.chart!.adopt(item.content, item.chart);
    item.chart = this.chart!;
  }

  readonly headFor = ({ dated }: Item): RequestHead => {
    const { book, poster, chart } = this;
    if (!dated) return { book, poster };
    return { book, poster, chartVersion: chart!.version, today: this.today() };
  };

  readChart(): Promise<KnownChart> {
    this.nextChart ??= Promise.resolve().then(async () => {
      this.nextChart = null;
      const { items, reply } = await this.read({ kind: ItemKind.readBook });
      const reader = items();
      const lockedThrough = reader.word();
      const { memory } = reader;
      const at = skipRecord(reader);
      const time = wideAt(memory.words, at + recordLayout.word.time);
      const isLasting = time <= (reply?.sessionTime ?? time);
      const record = chartAt(memory, at);
      const stated = statedChartAt(memory, at, record);
      const { epoch, restores } = reply ?? {};
      this.chart = new KnownChart({ ...record, stated }, lockedThrough, epoch, isLasting, restores);
      return this.chart;
    });
    return this.nextChart;
  }

  /** Null if the book does not exist. */
  async findChart(): Promise<KnownChart | null> {
    try {
      return await this.readChart();
    } catch (error) {
      if (hasCode(error, "unknown_book")) return null;
      throw error;
    }
  }

  /** Calls `use` at once if the chart is known, and again with a fresh one if that lacked a currency. */
  withChart<T>(use: (chart: KnownChart) => T): T | Promise<T> {
    try {
      if (this.chart !== null) return use(this.chart);
    } catch (error) {
      if (!hasCode(error, "unknown_currency")) throw error;
    }
    return this.readChart().then(use);
  }

  /**
   * Repeats a call that only reads, until its chart and all its pages are of one history. A repeated read sees later
   * writes, so an eviction before the call is no reason for that.
   */
  async inOneHistory<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      const { chart, session } = this;
      try {
        const result = await call();
        if (this.isInHistoryOf(chart, session)) return result;
      } catch (error) {
        if (this.isInHistoryOf(chart, session)) throw error;
      }
    }
  }

  private isInHistoryOf(chart: KnownChart | null, session: number): boolean {
    if (this.chart?.epoch === chart?.epoch) return true;
    return chart !== null && session === this.session && this.chart!.continues(chart);
  }

  /**
   * A text that differs after a restore, and in any other ledger: the feed's cursor behind the book's first record. It is
   * that of the chart's epoch only if a later read finds the same epoch.
   */
  async historyName(): Promise<string> {
    const { chart } = this;
    const { epoch } =
      chart !== null && chart.epoch >= this.session ? chart : await this.readChart();
    if (this.history?.epoch !== epoch) {
      const name = readEvents((make) => this.sendUnlaned(make()), {
        book: this.book,
        limit: 1,
      }).then(
        ({ cursor }) => cursor,
        (error: unknown) => {
          this.history = null;
          throw withOutcome(error, "none");
        },
      );
      this.history = { epoch, name };
    }
    return this.history.name;
  }

  /**
   * Keeps a write from overtaking one that waits for a read, and so has no item for the lane yet. The caller must enter
   * the lane as soon as it has the result: at once, unless that is a promise.
   */
  inTurn<T>(ready: T | Promise<T>): T | Promise<T> {
    if (this.waiting === null && !(ready instanceof Promise)) return ready;
    const turn: Promise<T> = Promise.allSettled([this.waiting, ready]).then(() => ready);
    const end = (): void => {
      if (this.waiting === turn) this.waiting = null;
    };
    this.waiting = turn;
    // A call that can be stopped gets its turn one step later.
    void turn.then(ignore, ignore).then(end);
    return turn;
  }

  unknownBook(): Refused {
    return new Refused(
      "unknown_book",
      `the ledger has no book "${this.book}"; create it with define()`,
    );
  }

  /** Afterwards, `chart` is at least as new as the page. */
  async read(query: Query, limits: CallLimits | null = null): Promise<Page> {
    const { kind, limit = 1 } = query;
    const content = contentOf(bookLimits.entryBytes, (writer) =>
      writeQuery(writer, withReaderFlags(query)),
    )!;
    const operation = Operation.readBook;
    const rows = roomMax / readsMax;
    const balanceOf = query.isBalance ? query.text : undefined;
    const item = { operation, kind, content, rows, rowsMax: roomMax, dated: false, balanceOf };
    const result = await this.resultOf(this.reads, item, limits);
    if (result.status === BookStatus.unknownBook) throw this.unknownBook();
    const { memory, at, end, reply } = result;
    const itemsAt = at + pageLayout.size / 4;
    checkReply(result.status === BookStatus.ok && itemsAt <= end);
    const { words } = memory;
    const field = pageLayout.word;
    checkReply(words[at + field.count]! <= limit);
    const isNewer =
      words[at + field.chartVersion]! > (this.chart?.version ?? 0) ||
      (this.chart !== null && (reply?.epoch ?? 0) > this.chart.epoch);
    if (isNewer && kind !== ItemKind.readBook) await this.readChart();
    return {
      next: {
        knownAt: wideAt(words, at + field.knownAt),
        from: words[at + field.from]!,
        row: u64ReadNumber(words, at + field.row),
      },
      more: words[at + field.more] === 1,
      count: words[at + field.count]!,
      reply,
      items: () => readerOf({ memory, at: itemsAt, end }),
    };
  }
}

/** The newest settings of a name. `version` is 0 if it was never used or updated. */
export async function readSettings(
  channel: ReadChannel,
  name: string,
): Promise<{ version: number; settings: StoredSettings; epoch: number | undefined }> {
  const page = await channel.read({ kind: ItemKind.readSettings, text: name });
  const epoch = page.reply?.epoch;
  if (page.count === 0) return { version: 0, settings: {}, epoch };
  const reader = page.items();
  const at = skipRecord(reader);
  const settings = settingsAt(reader.memory, at);
  return { version: 1 + reader.memory.words[at + recordLayout.word.sequence]!, settings, epoch };
}
