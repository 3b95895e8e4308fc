/**
 * Sends the orders of a large soak, at a fixed rate or as fast as the cluster takes them, and measures the answers.
 *
 * Invariants:
 * - Calls have no timeout, and the soak never repeats one that is unanswered. So every order must be `booked`.
 * - Each call also repeats one old order, which must be `replayed`.
 * - At a fixed rate, calls do not wait for earlier ones until `window` orders are open, so latency includes queueing.
 */
import type { Books } from "../../../src/books/index.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { Anomaly } from "../checker.ts";
import type { Watch } from "../watch.ts";
import { Balances, type Orders, window } from "./orders.ts";

export const fullRate = Number.POSITIVE_INFINITY;
const beatMs = 10;
const callOrdersMax = 2000;

export interface Measurement {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The longest time in which one client got no answer. */
  readonly pauseMs: number;
}

export class Load {
  readonly balances = new Balances();
  /** Orders per second. */
  rate = 0;
  /** No order from this number on is sent. */
  limit = 0;
  sent = 0;
  /** The order that was acknowledged last. */
  newest = 0;
  /** Of the whole run. */
  longestPauseMs = 0;
  private acknowledged = 0;
  private calls = 0;
  /** The first order of each open call, ascending. */
  private readonly open = new Set<number>();
  private latenciesMs: number[] = [];
  private readonly answeredMs = new Map<Books, number>();
  private pauseMs = 0;

  constructor(
    private readonly clients: readonly Books[],
    private readonly orders: Orders,
    private readonly watch: Watch,
    private readonly random: Prng,
  ) {
    let [lastMs, owed] = [performance.now(), 0];
    setInterval(() => {
      const nowMs = performance.now();
      owed = Math.min(callOrdersMax, owed + (this.rate * (nowMs - lastMs)) / 1000);
      lastMs = nowMs;
      if (this.rate === 0 || this.sent === this.limit) owed = 0;
      const count = Math.min(Math.floor(owed), this.limit - this.sent);
      if (count <= 0 || this.sent + count > this.settled + window) return;
      owed -= count;
      this.send(count).catch((error) => watch.fail(error));
    }, beatMs).unref();
  }

  /** All orders below this number are acknowledged. */
  get settled(): number {
    return this.open.values().next().value ?? this.sent;
  }

  /** Waits for the answers to all that was sent so far. */
  async untilAnswered(): Promise<void> {
    const { sent } = this;
    while (this.settled < sent) await this.watch.pause(beatMs);
  }

  async measure(work: () => Promise<unknown>): Promise<Measurement> {
    const [beganMs, before] = [performance.now(), this.acknowledged];
    this.latenciesMs = [];
    this.pauseMs = 0;
    await work();
    // Otherwise a pause that has not ended yet would not count.
    await this.untilAnswered();
    const sorted = Float64Array.from(this.latenciesMs).sort();
    return {
      perSecond: (1000 * (this.acknowledged - before)) / (performance.now() - beganMs),
      p50Ms: sorted[Math.floor(0.5 * sorted.length)]!,
      p99Ms: sorted[Math.floor(0.99 * sorted.length)]!,
      pauseMs: this.pauseMs,
    };
  }

  private async send(count: number): Promise<void> {
    const first = this.sent;
    const orders = Array.from({ length: count }, (_, index) => this.orders.at(first + index));
    if (this.settled > 0) orders.push(this.orders.at(this.random.below(this.settled)));
    this.open.add(first);
    this.sent += count;
    this.calls += 1;
    const client = this.clients[this.calls % this.clients.length]!;
    const sentMs = performance.now();
    const call = client.postMany(orders.map(({ key, entry }) => ({ key, entry })));
    const results = await this.watch.within(`the answer to order ${first}`, call);

    const nowMs = performance.now();
    this.latenciesMs.push(nowMs - sentMs);
    const waitedMs = nowMs - Math.max(sentMs, this.answeredMs.get(client) ?? 0);
    this.pauseMs = Math.max(this.pauseMs, waitedMs);
    this.longestPauseMs = Math.max(this.longestPauseMs, waitedMs);
    this.answeredMs.set(client, nowMs);
    for (const [index, order] of orders.entries()) {
      const status = index < count ? "booked" : "replayed";
      if (results[index]?.status !== status) {
        throw new Anomaly(
          `${order.key} must be ${status}, but got ${JSON.stringify(results[index])}`,
        );
      }
      if (index < count) this.balances.add(order);
    }
    this.acknowledged += count;
    this.newest = first + count - 1;
    this.open.delete(first);
  }
}
