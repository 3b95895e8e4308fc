/**
 * The chosen book and currency, and the reads that several pages share.
 *
 * Invariant: a visit fixes one moment, which its reports, lists, searches and downloads all show.
 */
import { Rules } from "../src/protocol/books/rules.ts";
import { currencyOf, figure } from "./amounts.ts";
import type {
  AccountType,
  Chart,
  Day,
  Entry,
  Get,
  Moment,
  NamedAccount,
  Page,
  Query,
  Report,
  ReportKind,
  StatementPage,
} from "./api.ts";
import { monthEnd, monthStart, today } from "./days.ts";
import { here, period } from "./place.ts";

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

/** The oldest or newest entry. */
const endOf = async (get: Get, book: string, order: string, account?: string) =>
  (await get<Page<Entry>>(bookPath(book, "entries"), { order, account, limit: 1 })).items[0];

/** The time of the ledger's last change. The statement of any one account is the cheapest read that tells it. */
async function presentOf(get: Get, book: string, chart: Chart): Promise<Moment | undefined> {
  const pattern = Object.keys(chart.accounts).find((each) => !/^\.+$/.test(each));
  const [currency] = Object.keys(chart.currencies);
  if (pattern === undefined || currency === undefined) return undefined;
  const path = bookPath(book, "accounts", pattern.replaceAll("*", "x"), "statement");
  return (await get<StatementPage>(path, { currency, exact: true, limit: 1 })).summary?.knownAt;
}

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
    /** Undefined only while the chart allows no entry. */
    readonly knownAt: Moment | undefined,
  ) {
    this.rules = new Rules(chart);
    this.currency = currency ?? this.rules.currencies[0] ?? "";
    this.decimals = chart.currencies[this.currency] ?? 0;
  }

  /** The default currency is that of the oldest entry, since the chart's first may be unused. */
  static async open(get: Get, name: string): Promise<Book> {
    const { page, fields } = here();
    const [chart, oldest, newest] = await Promise.all([
      get<LockedChart>(bookPath(name, "chart")),
      endOf(get, name, "oldest"),
      endOf(get, name, "newest"),
    ]);
    // It is read last, so that it includes those entries.
    const knownAt = fields["knownAt"] ?? fields["at"] ?? (await presentOf(get, name, chart));
    const bookIn = (code: string | undefined) =>
      new Book(name, chart, code, oldest && newest && [oldest.date, newest.date], knownAt);
    if (fields["currency"]) return bookIn(fields["currency"]);
    const amount = oldest?.lines[0]?.amount;
    const book = bookIn(amount && currencyOf(amount));
    const own = page === "account" && (await book.otherCurrencyOf(get, fields["name"] ?? ""));
    return own ? bookIn(own) : book;
  }

  /** For a name that has no postings in this currency: the first that it has used. */
  private async otherCurrencyOf(get: Get, name: string): Promise<string | undefined> {
    if (this.rules.currencies.length < 2 || !this.rules.hasBranch(name)) return undefined;
    const line = (await endOf(get, this.name, "oldest", name))?.lines.find(
      ({ debit, credit }) => isUnder(debit, name) || isUnder(credit, name),
    );
    if (line === undefined || currencyOf(line.amount) === this.currency) return undefined;
    return (await this.totalsOf(get, name)).rows.length > 0 ? undefined : currencyOf(line.amount);
  }

  /** Whether another visit may show more. All books share one clock, so the change may be another book's. */
  async isOutdated(get: Get): Promise<boolean> {
    if (this.days === undefined) return (await endOf(get, this.name, "newest")) !== undefined;
    return ((await presentOf(get, this.name, this.chart)) ?? "") > (this.knownAt ?? "");
  }

  path(...parts: string[]): string {
    return bookPath(this.name, ...parts);
  }

  figure(units: bigint): string {
    return figure(units, this.decimals);
  }

  /** The chosen period, at the moment of this visit. */
  period() {
    return { ...period(), knownAt: this.knownAt };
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
    if (!this.titles.has(name) && this.titles.size < titlesMax && this.rules.of(name) !== null) {
      const account = get<NamedAccount>(this.path("accounts", name));
      this.titles.set(name, account);
      account.catch(() => this.titles.delete(name));
    }
    return (await this.titles.get(name))?.title ?? undefined;
  }

  /** Also tells in which other currencies the name has postings. */
  totalsOf(get: Get, name: string): Promise<Report> {
    const query = { under: name, depth: depthOf(name), limit: 1, titles: false };
    return this.report(get, "trial-balance", { ...query, knownAt: this.knownAt });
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
