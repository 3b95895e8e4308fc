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
import { period } from "./place.ts";

type LockedChart = Chart & { lockedThrough?: Day };
export type CutReport = Report & { omitted?: number };

/** A branch with more names is large, and is shown level by level. */
const smallNames = 200;

export const typeTitles: Readonly<Record<AccountType, string>> = {
  asset: "Assets",
  liability: "Liabilities",
  equity: "Equity",
  income: "Income",
  expense: "Expenses",
};

export const isUnder = (name: string, branch: string): boolean =>
  branch === "" || name === branch || name.startsWith(`${branch}:`);

const bookPath = (...parts: string[]): string =>
  `v1/books/${parts.map(encodeURIComponent).join("/")}`;

export class Book {
  readonly rules: Rules;
  readonly currency: string;
  readonly decimals: number;

  constructor(
    readonly name: string,
    readonly chart: LockedChart,
    currency: string | undefined,
  ) {
    this.rules = new Rules(chart);
    this.currency = currency ?? this.rules.currencies[0] ?? "";
    this.decimals = chart.currencies[this.currency] ?? 0;
  }

  /** The default currency is that of the oldest entry, since the chart's first may be unused. */
  static async open(get: Get, name: string, currency: string | undefined): Promise<Book> {
    const [chart, oldest] = await Promise.all([
      get<LockedChart>(bookPath(name, "chart")),
      currency ? undefined : get<Page<Entry>>(bookPath(name, "entries"), { limit: 1 }),
    ]);
    const amount = oldest?.items[0]?.lines[0]?.amount;
    return new Book(name, chart, amount ? currencyOf(amount) : currency);
  }

  path(...parts: string[]): string {
    return bookPath(this.name, ...parts);
  }

  figure(units: bigint): string {
    return figure(units, this.decimals);
  }

  /** All names of a small branch. That of a large one has a `next`. */
  names(get: Get, under = ""): Promise<Page<NamedAccount>> {
    return get(this.path("accounts"), { under, limit: smallNames });
  }

  entries(get: Get, query: Query): Promise<Page<Entry>> {
    return get(this.path("entries"), { order: "newest", ...query });
  }

  async entry(get: Get, key: string): Promise<Entry | undefined> {
    return (await this.entries(get, { key, knownAt: period().knownAt })).items[0];
  }

  report(get: Get, kind: ReportKind, query: Query): Promise<CutReport> {
    return get(this.path("reports", kind), { currency: this.currency, ...query });
  }
}
