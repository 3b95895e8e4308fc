/**
 * A channel as one call sees it, which can be stopped (call-limits.ts). Code that takes a `ReadChannel` or `WriteChannel`
 * needs to know nothing about that. The channel's own reads, such as that of the chart, serve other calls too. So this
 * call only stops waiting for them, and they are withdrawn with the last call.
 */
import type { Query } from "../../protocol/books/items.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import type { Strictness } from "../missing.ts";
import type { CallLimits } from "./call-limits.ts";
import type { Channel, Page, WriteChannel } from "./channel.ts";
import type { Item, Result } from "./item.ts";
import type { Calls } from "./open-calls.ts";
import type { Waiter } from "./waiter.ts";

export class StoppableChannel implements WriteChannel {
  readonly book: string;
  readonly calls: Calls;

  /** @param check - Runs before each page, and ends the call by throwing. */
  constructor(
    readonly shared: Channel,
    private readonly limits: CallLimits | null,
    private readonly check?: () => void,
    readonly strictness: Strictness = shared.strictness,
  ) {
    this.book = shared.book;
    this.calls = limits ?? shared.calls;
  }

  private share<T>(step: () => T | Promise<T>): T | Promise<T> {
    return this.limits === null ? step() : this.limits.share(step);
  }

  async read(query: Query): Promise<Page> {
    this.check?.();
    return this.share(() => this.shared.read(query, this.limits));
  }

  get chart(): KnownChart | null {
    return this.shared.chart;
  }

  async readChart(): Promise<KnownChart> {
    return this.share(() => this.shared.readChart());
  }

  async findChart(): Promise<KnownChart | null> {
    return this.share(() => this.shared.findChart());
  }

  withChart<T>(use: (chart: KnownChart) => T): T | Promise<T> {
    return this.share(() => this.shared.withChart(use));
  }

  inOneHistory<T>(call: () => Promise<T>): Promise<T> {
    return this.shared.inOneHistory(call);
  }

  async historyName(): Promise<string> {
    return this.share(() => this.shared.historyName());
  }

  inTurn<T>(ready: T | Promise<T>): T | Promise<T> {
    const turn = this.shared.inTurn(ready);
    return this.limits !== null && turn instanceof Promise ? this.limits.race(turn) : turn;
  }

  write(item: Item): Promise<Result> {
    return this.shared.write(item, this.limits);
  }

  startWrite(waiter: Waiter): void {
    this.limits?.add(waiter);
    this.shared.startWrite(waiter);
  }
}
