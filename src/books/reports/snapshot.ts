/**
 * Lets many reads see one moment, without a round trip to agree on it. The first read fixes the moment. Those that begin
 * before its answer usually share its request, and so its moment. One that saw another moment is repeated.
 */
import { setImmediate } from "node:timers/promises";
import { ItemKind, QueryFlag } from "../../protocol/books/format.ts";
import type { Query } from "../../protocol/books/items.ts";
import { dayText } from "../../protocol/books/texts.ts";
import type { Day } from "../../protocol/books/values.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import { momentOfFirst } from "../reads/totals.ts";
import type { Page, ReadChannel } from "../transport/channel.ts";
import type { ReportOptions } from "../types.ts";

/** After so many items, the caller hears of the progress, and other work gets its turn. */
const turnItems = 4096;

export class Snapshot {
  /** The moment to tell callers, and a chart that has every rule up to it. */
  readonly fixed: Promise<{ moment: bigint; chart: KnownChart }>;
  private scanned = 0;
  private nextTurn = turnItems;

  /** @param knownAt - 0: now. */
  constructor(
    readonly channel: ReadChannel,
    private knownAt: bigint,
    private readonly onProgress?: ReportOptions["onProgress"],
  ) {
    // No account has the empty name.
    const first = channel.read({ kind: ItemKind.listTotals, flags: QueryFlag.exact, knownAt });
    this.fixed = first.then((page) => {
      this.knownAt = page.next.knownAt;
      return { moment: momentOfFirst(page, knownAt), chart: channel.chart! };
    });
    // The caller may fail before it waits for this.
    this.fixed.catch(() => {});
  }

  async read(query: Query): Promise<Page> {
    const { channel, knownAt } = this;
    let page = await channel.read({ ...query, knownAt });
    await this.fixed;
    if (page.next.knownAt !== this.knownAt)
      page = await channel.read({ ...query, knownAt: this.knownAt });
    this.scanned += page.count;
    if (this.scanned < this.nextTurn) return page;
    this.nextTurn = this.scanned + turnItems;
    const hasDay = query.kind === ItemKind.listEntries && page.more;
    this.onProgress?.({
      scanned: this.scanned,
      ...(hasDay && { reached: dayText(page.next.from) }),
    });
    // Signals and timers arrive through the event loop, which a ledger in this process may not need.
    await setImmediate();
    return page;
  }

  /** Where an open period ends. Unlike today, it is the same when the report is repeated with its `knownAt`. */
  async day(): Promise<Day> {
    const { moment, chart } = await this.fixed;
    return dayText(chart.zone.dayAt(Number(moment / 1_000_000n)));
  }
}
