/** The way to one book: a lane for writes, one for reads, and the chart by which amounts and days are understood. */

import type { SendRequest } from "../client/raw-requests.ts";
import { u64ReadNumber } from "../core/u128.ts";
import { checkReply, readerOf } from "../protocol/books/content.ts";
import { noPoster, type Poster, roomMax } from "../protocol/books/envelope.ts";
import { BookStatus, bookLimits, dayMax, ItemKind, pageLayout } from "../protocol/books/format.ts";
import { wideAt } from "../protocol/books/integers.ts";
import { type Position, type Query, writeQuery } from "../protocol/books/items.ts";
import { chartAt } from "../protocol/books/records.ts";
import { Refused } from "../protocol/books/refused.ts";
import type { WordReader } from "../protocol/books/words.ts";
import { Operation } from "../protocol/operations.ts";
import { KnownChart } from "./known-chart.ts";
import { contentOf, Lane, type LaneOwner } from "./lane.ts";
import { askVerifiedName } from "./poster.ts";

export interface Page {
  readonly next: Position;
  readonly more: boolean;
  readonly count: number;
  /** A new reader of the items. */
  items(): WordReader;
}

/** Reads in one request. The ledger answers only so many at a time, and the rest would be sent again. */
const readsMax = 256;

export const hasCode = (error: unknown, code: string): boolean =>
  error instanceof Refused && error.code === code;

export class Channel implements LaneOwner {
  readonly writes = new Lane(this);
  private readonly reads = new Lane(this);
  /** Null until the book was found. */
  chart: KnownChart | null = null;
  /** As of the last `readChart`. */
  lockedThrough = 0;
  /** A read of the chart that has not begun yet, so it is fresh enough for everybody who asks. */
  private nextChart: Promise<KnownChart> | null = null;
  /** The last of the writes that wait for a chart, or behind one that does. */
  private waiting: Promise<unknown> | null = null;
  /** Of writes. */
  poster: Poster = noPoster;
  knowsPoster = false;

  /** @param by - The poster, unless the server verifies another. */
  constructor(
    readonly send: SendRequest,
    readonly book: string,
    private readonly by: string,
  ) {}

  async askPoster(): Promise<void> {
    const name = await askVerifiedName(this.send, this.book);
    this.poster = { by: name ?? this.by, verified: name !== null };
    this.knowsPoster = true;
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
      const reader = (await this.read({ kind: ItemKind.readBook })).items();
      this.lockedThrough = reader.word();
      this.chart = new KnownChart(chartAt(reader.memory, reader.at));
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

  /** A write awaits this just before it enters its lane, so that it overtakes none that waits for a newer chart. */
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
    const { memory, at, end } = result;
    const itemsAt = at + pageLayout.size / 4;
    checkReply(result.status === BookStatus.ok && itemsAt <= end);
    const { words } = memory;
    const field = pageLayout.word;
    checkReply(words[at + field.count]! <= limit);
    const isNewer = words[at + field.chartVersion]! > (this.chart?.version ?? 0);
    if (isNewer && kind !== ItemKind.readBook) await this.readChart();
    return {
      next: {
        knownAt: wideAt(words, at + field.knownAt),
        from: words[at + field.from]!,
        row: u64ReadNumber(words, at + field.row),
      },
      more: words[at + field.more] === 1,
      count: words[at + field.count]!,
      items: () => readerOf({ memory, at: itemsAt, end }),
    };
  }
}
