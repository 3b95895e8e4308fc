/**
 * A channel for one of a book's many readers. `check` runs before each page, and ends this reader's call by throwing. The
 * channel's own reads, such as that of the chart, serve other readers too, so they are never stopped.
 */
import type { Query } from "../protocol/books/items.ts";
import type { Page, ReadChannel } from "./channel.ts";
import type { KnownChart } from "./known-chart.ts";
import type { OpenCalls } from "./open-calls.ts";

export class StoppableChannel implements ReadChannel {
  readonly book: string;
  readonly calls: OpenCalls;

  constructor(
    private readonly shared: ReadChannel,
    private readonly check: () => void,
  ) {
    this.book = shared.book;
    this.calls = shared.calls;
  }

  async read(query: Query): Promise<Page> {
    this.check();
    return this.shared.read(query);
  }

  get chart(): KnownChart | null {
    return this.shared.chart;
  }

  readChart(): Promise<KnownChart> {
    return this.shared.readChart();
  }

  findChart(): Promise<KnownChart | null> {
    return this.shared.findChart();
  }

  withChart<T>(use: (chart: KnownChart) => T): T | Promise<T> {
    return this.shared.withChart(use);
  }

  inOneHistory<T>(call: () => Promise<T>): Promise<T> {
    return this.shared.inOneHistory(call);
  }

  historyName(): Promise<string> {
    return this.shared.historyName();
  }
}
