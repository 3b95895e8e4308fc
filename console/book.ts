/** The chosen book and currency, and the reads that several pages share. */
import { Rules } from "../src/protocol/books/rules.ts";
import { currencyOf, figure } from "./amounts.ts";
import type {
  AccountType,
  Chart,
  Day,
  Entry,
  Get,
  NamedAccount,
  Page,
  Query,
  Report,
  ReportKind,
} from "./api.ts";
import { monthEnd, monthStart, today } from "./days.ts";
import { period } from "./place.ts";

type LockedChart = Chart & { lockedThrough?: Day };

/** Each page has its own `Book`, and looks up so many titles. */
const titlesMax = 60;

export const typeTitles: Readonly<Record<AccountType, string>> = {
  asset: "Assets",
  liability: "Liabilities",
  equity: "Equity",
  income: "Income",
  expense: "Expenses",
};

export const isUnder = (name: string, branch: string): boolean =>
  branch === "" || name === branch || name.startsWith(`${branch}:`);

export const depthOf = (name: string): number => (name === "" ? 0 : name.split(":").length);

const bookPath = (...parts: string[]): string =>
  `v1/books/${parts.map(encodeURIComponent).join("/")}`;

export class Book {
  readonly rules: Rules;
  readonly currency: string;
  readonly decimals: number;
  private readonly titles = new Map<string, Promise<NamedAccount>>();

  constructor(
    readonly name: string,
    readonly chart: LockedChart,
    currency: string | undefined,
    /** The dates of its first and last entry. */
    readonly days: readonly [Day, Day] | undefined,
  ) {
    this.rules = new Rules(chart);
    this.currency = currency ?? this.rules.currencies[0] ?? "";
    this.decimals = chart.currencies[this.currency] ?? 0;
  }

  /** The default currency is that of the oldest entry, since the chart's first may be unused. */
  static async open(get: Get, name: string, currency: string | undefined): Promise<Book> {
    const end = async (order: string) =>
      (await get<Page<Entry>>(bookPath(name, "entries"), { order, limit: 1 })).items[0];
    const [chart, oldest, newest] = await Promise.all([
      get<LockedChart>(bookPath(name, "chart")),
      end("oldest"),
      end("newest"),
    ]);
    const amount = oldest?.lines[0]?.amount;
    return new Book(
      name,
      chart,
      currency ?? (amount && currencyOf(amount)),
      oldest && newest && [oldest.date, newest.date],
    );
  }

  path(...parts: string[]): string {
    return bookPath(this.name, ...parts);
  }

  figure(units: bigint): string {
    return figure(units, this.decimals);
  }

  /** The chosen period, without the months before the first entry and after the last. It has at least one day. */
  activePeriod(): { from: Day; through: Day } {
    const now = today(this.chart.zone);
    const [first, last] = this.days ?? [now, now];
    const { from, through } = period();
    const within = (day: Day) =>
      from && day < from ? from : through && day > through ? through : day;
    const end = monthEnd(last);
    return {
      from: within(monthStart(first)),
      through: within(last <= now && now < end ? now : end),
    };
  }

  async titleOf(get: Get, name: string): Promise<string | undefined> {
    if (!this.titles.has(name) && this.titles.size < titlesMax && this.rules.of(name) !== null)
      this.titles.set(name, get(this.path("accounts", name)));
    return (await this.titles.get(name))?.title ?? undefined;
  }

  entries(get: Get, query: Query): Promise<Page<Entry>> {
    return get(this.path("entries"), { order: "newest", ...query });
  }

  async entry(get: Get, key: string): Promise<Entry | undefined> {
    return (await this.entries(get, { key, knownAt: period().knownAt })).items[0];
  }

  report(get: Get, kind: ReportKind, query: Query): Promise<Report> {
    return get(this.path("reports", kind), { currency: this.currency, ...query });
  }
}
