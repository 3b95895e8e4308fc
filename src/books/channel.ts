/**
 * The way to one book: a lane for writes, one for reads, and the chart by which amounts and days are understood.
 *
 * A client can stay connected through a restore, after which the same version may be another chart. Invariants:
 * - A read is understood with a chart of its own epoch or a later one. A call that spans two epochs starts again.
 * - An entry is sent only with a lasting chart: one that is older than the session's last op. So even a request that is
 *   repeated after a restore meets the same chart, or an eviction.
 */

import { readEvents } from "../client/feed/events.ts";
import type { LastReply, SendRequest } from "../client/raw-requests.ts";
import { u64ReadNumber } from "../core/u128.ts";
import type { Settings } from "../protocol/books/chart.ts";
import { checkReply, readerOf } from "../protocol/books/content.ts";
import { skipRecord } from "../protocol/books/decode.ts";
import { noPoster, type Poster, roomMax } from "../protocol/books/envelope.ts";
import {
  BookStatus,
  bookLimits,
  dayMax,
  ItemKind,
  pageLayout,
  recordLayout,
} from "../protocol/books/format.ts";
import { wideAt } from "../protocol/books/integers.ts";
import { type Position, type Query, writeQuery } from "../protocol/books/items.ts";
import { chartAt, settingsAt } from "../protocol/books/records.ts";
import { Refused } from "../protocol/books/refused.ts";
import type { WordReader } from "../protocol/books/words.ts";
import { Operation } from "../protocol/operations.ts";
import { askVerifiedName, postNothing } from "./empty-requests.ts";
import { KnownChart } from "./known-chart.ts";
import { contentOf, type Item, Lane, type LaneOwner, withOutcome } from "./lane.ts";
import { OpenCalls } from "./open-calls.ts";

export interface Page {
  readonly next: Position;
  readonly more: boolean;
  readonly count: number;
  readonly reply: LastReply | undefined;
  /** A new reader of the items. */
  items(): WordReader;
}

/** Reads in one request. The ledger answers only so many at a time, and the rest would be sent again. */
const readsMax = 256;

export const hasCode = (error: unknown, code: string): boolean =>
  error instanceof Refused && error.code === code;

export class Channel implements LaneOwner {
  readonly calls = new OpenCalls();
  readonly writes = new Lane(this);
  private readonly reads = new Lane(this);
  /** Null until the book was found. */
  chart: KnownChart | null = null;
  /** A read of the chart that has not begun yet, so it is fresh enough for everybody who asks. */
  private nextChart: Promise<KnownChart> | null = null;
  /** The last of the writes that wait for a chart, or behind one that does. */
  private waiting: Promise<unknown> | null = null;
  private history: { readonly epoch: number; readonly name: Promise<string> } | null = null;
  /** Of writes. */
  poster: Poster = noPoster;
  knowsPoster = false;

  /** @param by - The poster, unless the server verifies another. */
  constructor(
    readonly send: SendRequest,
    readonly book: string,
    private readonly by: string,
  ) {}

  isReadyFor(item: Item): boolean {
    return this.knowsPoster && (item.chart === undefined || this.chart!.isLasting);
  }

  async prepare(): Promise<void> {
    if (this.knowsPoster) {
      await postNothing(this.send, this.book, this.poster);
      await this.readChart();
      return;
    }
    const name = await askVerifiedName(this.send, this.book);
    this.poster = { by: name ?? this.by, verified: name !== null };
    this.knowsPoster = true;
  }

  adapt(item: Item): void {
    if (item.chart === undefined || item.chart === this.chart) return;
    this.chart!.adopt(item.content, item.chart);
    item.chart = this.chart!;
  }

  headFor(dated: boolean): ReturnType<LaneOwner["headFor"]> {
    const { book, poster, chart } = this;
    if (!dated) return { book, poster };
    const { nowMs = Date.now } = this.send;
    const today = Math.min(dayMax, chart!.zone.dayAt(nowMs()));
    return { book, poster, chartVersion: chart!.version, today };
  }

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
      this.chart = new KnownChart(chartAt(memory, at), lockedThrough, reply?.epoch, isLasting);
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

  /** Repeats a call that only reads, until its chart and all its pages are of one epoch. */
  async inOneHistory<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      const epoch = this.chart?.epoch;
      try {
        const result = await call();
        if (this.chart?.epoch === epoch) return result;
      } catch (error) {
        if (this.chart?.epoch === epoch) throw error;
      }
    }
  }

  /**
   * A text that differs after a restore, and in any other ledger: the feed's cursor behind the book's first record. It is
   * that of the chart's epoch only if a later read finds the same epoch.
   */
  async historyName(): Promise<string> {
    const { epoch } = this.chart ?? (await this.readChart());
    if (this.history?.epoch !== epoch) {
      const name = readEvents((make) => this.send(make()), { book: this.book, limit: 1 }).then(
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
   * Keeps a write from overtaking one that waits for a read. It must enter its lane as soon as it has the result: at
   * once, unless that is a promise.
   */
  inTurn<T>(ready: T | Promise<T>): T | Promise<T> {
    if (this.waiting === null && !(ready instanceof Promise)) return ready;
    const turn: Promise<T> = Promise.allSettled([this.waiting, ready]).then(() => ready);
    const end = (): void => {
      if (this.waiting === turn) this.waiting = null;
    };
    this.waiting = turn;
    turn.then(end, end);
    return turn;
  }

  unknownBook(): Refused {
    return new Refused(
      "unknown_book",
      `the ledger has no book "${this.book}"; create it with define()`,
    );
  }

  /** Afterwards, `chart` is at least as new as the page. */
  async read(query: Query): Promise<Page> {
    const { kind, limit = 1 } = query;
    const content = contentOf(bookLimits.entryBytes, (writer) => writeQuery(writer, query))!;
    const operation = Operation.readBook;
    const result = await this.reads.add({
      operation,
      kind,
      content,
      rows: roomMax / readsMax,
      rowsMax: roomMax,
      dated: false,
    });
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
  channel: Channel,
  name: string,
): Promise<{ version: number; settings: Settings }> {
  const page = await channel.read({ kind: ItemKind.readSettings, text: name });
  if (page.count === 0) return { version: 0, settings: {} };
  const reader = page.items();
  const at = skipRecord(reader);
  const settings = settingsAt(reader.memory, at);
  return { version: 1 + reader.memory.words[at + recordLayout.word.sequence]!, settings };
}
