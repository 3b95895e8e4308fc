/**
 * One pass of a report over the ledger. Its period, each column, and the earlier years of a balance sheet are a *span*
 * each: one list of the ledger's totals, which add up to the span's own totals and to the rows of a window.
 *
 * Invariants:
 * - All spans are read at one moment.
 * - An excluded entry is taken out of every span in the same way, so all figures are as if it had never been posted. Its
 *   reversals go with it: alone, that of a closing entry would double the year's profit.
 */
import { readEntry } from "../../protocol/books/decode.ts";
import {
  type AccountType,
  accountTypes,
  dayMax,
  dayOfEpoch,
  ItemKind,
} from "../../protocol/books/format.ts";
import { sumsTag } from "../../protocol/books/items.ts";
import { type Currency, dayMs, moneyText, pairOf } from "../../protocol/books/texts.ts";
import type { Day, Entry, Money } from "../../protocol/books/values.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import { type Branch, branchesOf } from "../reads/branches.ts";
import {
  addSum,
  forEachIn,
  type Sum,
  signOf,
  sumAt,
  type Visit,
  visitPage,
  zeroSum,
} from "../reads/totals.ts";
import { itemsOf, lookUpAll, type Page } from "../transport/channel.ts";
import type { Earnings, ReportSummary, Row, Total } from "../types.ts";
import { yearStartOf } from "./fiscal-year.ts";
import { type Layout, lastDayOf } from "./layout.ts";
import { postingsOf, unitsOf } from "./postings.ts";
import { type Question, reportTypes } from "./question.ts";
import { type Amounts, type KeyedAmounts, RowWindow } from "./row-window.ts";
import type { Snapshot } from "./snapshot.ts";

/** The amounts of a row. That of a column is debits less credits, as is `opening`. */
const Slot = { opening: 0, debits: 1, credits: 2, columns: 3 } as const;
/** About so many lists are read at once. */
const listsMax = 1024;
/** The first look at another currency covers so many accounts or groups. */
const probeItems = 256;

/** The year before a period may begin before the ledger's first day. */
const dayNumber = (day: Day): number =>
  Math.max(0, Math.min(dayMax, dayOfEpoch + Date.parse(day) / dayMs));

class Span {
  readonly days: { readonly from: number; readonly through: number };
  readonly totals = new Map<AccountType, Sum>(accountTypes.map((type) => [type, zeroSum()]));

  /** @param slot - Its first one in a row. Without it, the span has only totals. */
  constructor(
    readonly from: Day | undefined,
    through: Day | undefined,
    readonly slot?: number,
  ) {
    this.days = {
      from: from ? dayNumber(from) : 0,
      through: through ? dayNumber(through) : dayMax,
    };
  }
}

export class Tally {
  readonly window: RowWindow;
  private readonly currency: Currency;
  private readonly types: readonly AccountType[];
  private readonly period: Span;
  /** In a balance sheet, each begins with its fiscal year, so that its opening has the retained earnings. */
  private readonly columns: readonly Span[];
  /** The span of the report's earnings: its period, or the fiscal year of a balance sheet. */
  private earning: Span;
  private readonly branches: readonly Branch[];
  private excludedEntries = 0;

  /** @param fromKey - Of the window's first row. */
  constructor(
    private readonly snapshot: Snapshot,
    private readonly chart: KnownChart,
    private readonly question: Question,
    private readonly layout: Layout,
    fromKey: string,
  ) {
    const { kind, code, under } = question;
    this.window = new RowWindow(fromKey);
    this.currency = chart.currency(code);
    this.types = reportTypes[kind];
    this.period = new Span(layout.from, layout.through, Slot.opening);
    this.earning = this.period;
    this.columns = layout.columns.map(({ from, through }, at) => {
      const start = kind === "balance-sheet" ? this.yearStartOf(through) : from;
      return new Span(start, through, Slot.columns + at);
    });
    // The other kinds need all types, because they show the net income.
    this.branches = kind === "income" ? this.earningBranches() : [{ name: under, exact: false }];
  }

  /** For the rows beyond this one's window, if there are any. */
  following(): Tally | undefined {
    const { snapshot, chart, question, layout, window } = this;
    if (window.end === undefined) return undefined;
    return new Tally(snapshot, chart, question, layout, window.end);
  }

  async read(): Promise<void> {
    const { kind, depth, excluded } = this.question;
    await Promise.all([
      this.inBatches([this.period, ...this.columns], (span) =>
        this.readSpan(span, this.branches, depth),
      ),
      kind === "balance-sheet" && this.readFiscalYear(),
    ]);
    for (const tag of excluded) await this.exclude(tag);
  }

  async otherCurrencies(): Promise<string[]> {
    const others = this.chart.currencies.filter((other) => other !== this.currency);
    const used = await this.inBatches(others, (other) => this.hasPostingsIn(other));
    return others.filter((_, at) => used[at]).map(({ code }) => code);
  }

  summary(): Omit<ReportSummary, "knownAt"> {
    const { kind, code, excluded } = this.question;
    const { from, through } = this.layout;
    const columns = this.layout.columns.map((column, at) => ({
      ...column,
      ...this.earningsOf(this.columns[at]!),
    }));
    const totals = this.types.map((type) => {
      const nets = this.columns.map(({ totals }) => this.netOf(totals.get(type)!));
      return this.totalOf(type, this.period.totals.get(type)!, nets);
    });
    return {
      kind,
      currency: code,
      ...(from && { from }),
      ...(through && { through }),
      ...(columns.length > 0 && { columns }),
      totals,
      ...this.earningsOf(this.earning),
      ...(excluded.length > 0 && { excludedEntries: this.excludedEntries }),
    };
  }

  shows(amounts: Amounts): boolean {
    const { hideZeros, kind } = this.question;
    const first = hideZeros && kind !== "trial-balance" ? Slot.columns : 0;
    for (const [slot, units] of amounts) if (slot >= first && units !== 0n) return true;
    return this.netOf(sumIn(amounts)) !== 0n;
  }

  rowOf([key, amounts]: KeyedAmounts): Row {
    const nets = this.columns.map(({ slot }) => amounts.get(slot!) ?? 0n);
    const type = this.types[Number(key.at(-1))]!;
    return { account: key.slice(0, -2), ...this.totalOf(type, sumIn(amounts), nets) };
  }

  private yearStartOf(day: Day): Day {
    return yearStartOf(day, this.chart.rules.chart.fiscalYearStart);
  }

  private earningBranches(): Branch[] {
    return branchesOf(this.chart.rules.chart, reportTypes.income, this.question.under);
  }

  /** @param read - Takes a list for each branch. */
  private inBatches<T, R>(items: readonly T[], read: (item: T) => Promise<R>): Promise<R[]> {
    return lookUpAll(items, read, Math.ceil(listsMax / Math.max(1, this.branches.length)));
  }

  private readSpan(span: Span, branches: readonly Branch[], depth?: number): Promise<void> {
    const tags = depth === undefined ? [] : [sumsTag + depth];
    const query = { ...span.days, currency: this.currency.number, tags };
    return forEachIn(this.snapshot, branches, query, (name, type, words, at) =>
      this.add(span, name, type, sumAt(words, at)),
    );
  }

  private async readFiscalYear(): Promise<void> {
    const { through } = this.layout;
    const last = lastDayOf(through, this.snapshot);
    // Any `await` would make the read miss the first request.
    const start = this.yearStartOf(last instanceof Promise ? await last : last);
    this.earning = new Span(start, through);
    await this.readSpan(this.earning, this.earningBranches(), 1);
  }

  private add({ totals, slot }: Span, name: string, type: AccountType, sum: Sum): void {
    addSum(totals.get(type)!, sum);
    const rank = this.types.indexOf(type);
    if (slot === undefined || rank < 0) return;
    const { depth } = this.question;
    // No name has a control character, so these keys sort by name and then by type.
    const key = `${depth === undefined ? name : name.split(":", depth).join(":")}\0${rank}`;
    if (slot >= Slot.columns) {
      this.window.add(key, slot, this.netOf(sum));
    } else {
      this.window.add(key, Slot.opening, sum.opening);
      this.window.add(key, Slot.debits, sum.debits);
      this.window.add(key, Slot.credits, sum.credits);
    }
  }

  /** An entry with several of the tags is taken out with the first. A later one may have a reversal in the period. */
  private async exclude(tag: string): Promise<void> {
    const { under: text, excluded } = this.question;
    const pairs = excluded.map(pairOf);
    const firstTagOf = ({ tags }: Entry): string | undefined =>
      excluded[pairs.findIndex(([name, value]) => tags?.[name] === value)];
    const query = { kind: ItemKind.listEntries, through: dayMax, text, tags: [tag], limit: 1000 };
    for (let position = {}, more = true; more;) {
      const page = await this.snapshot.read({ ...query, ...position });
      let entries = this.entriesIn(page).filter((entry) => firstTagOf(entry) === tag);
      while (entries.length > 0) {
        for (const entry of entries) this.takeOut(entry);
        entries = (await this.reversalsOf(entries)).filter((entry) => !firstTagOf(entry));
      }
      ({ next: position, more } = page);
    }
  }

  private entriesIn(page: Page): Entry[] {
    return itemsOf(page, (reader) => readEntry(reader, this.snapshot.channel.chart!));
  }

  private async reversalsOf(entries: readonly Entry[]): Promise<Entry[]> {
    const keys = entries.flatMap(({ hold, followers }) => (hold === undefined ? followers : []));
    const found = await this.inBatches(keys, async (text) =>
      this.entriesIn(await this.snapshot.read({ kind: ItemKind.readEntry, text })),
    );
    return found.flat();
  }

  private takeOut(entry: Entry): void {
    const day = dayNumber(entry.date);
    if (day > this.period.days.through) return;
    const postings = postingsOf(entry, this.question.under, this.currency.code);
    if (postings.length > 0) this.excludedEntries += 1;
    const spans = new Set([this.period, this.earning, ...this.columns]);
    for (const { account, side, amount } of postings) {
      const { type } = this.snapshot.channel.chart!.rules.of(account)!;
      const [debits, credits] = side === "debit" ? [-unitsOf(amount), 0n] : [0n, -unitsOf(amount)];
      const before = { opening: debits - credits, debits: 0n, credits: 0n };
      const within = { opening: 0n, debits, credits };
      for (const span of spans) {
        const { from, through } = span.days;
        if (day <= through) this.add(span, account, type, day < from ? before : within);
      }
    }
  }

  /** One short page nearly always decides. Only a large book without totals of groups needs more. */
  private async hasPostingsIn({ number }: Currency): Promise<boolean> {
    const { kind, under } = this.question;
    const { days } = this.period;
    const from = kind === "income" ? days.from : 0;
    const query = { ...days, from, currency: number, tags: [`${sumsTag}1`] };
    let found = false;
    const visit: Visit = (_name, type, words, at) => {
      const { debits, credits } = sumAt(words, at);
      found ||= this.types.includes(type) && debits + credits > 0n;
    };
    const probe = { ...query, kind: ItemKind.listTotals, text: under, limit: probeItems };
    const page = await this.snapshot.read(probe);
    visitPage(page, under, visit);
    if (page.more && !found)
      await forEachIn(this.snapshot, this.branches, query, visit, () => found);
    return found;
  }

  /** The `amount`, as debits less credits. */
  private netOf({ opening, debits, credits }: Sum): bigint {
    return (this.question.kind === "income" ? 0n : opening) + debits - credits;
  }

  private money(units: bigint): Money {
    return moneyText(units, this.currency);
  }

  private totalOf(type: AccountType, sum: Sum, nets: readonly bigint[]): Total {
    const { opening, debits, credits } = sum;
    const sign = signOf(type);
    const total: Total = {
      type,
      opening: this.money(sign * opening),
      debits: this.money(debits),
      credits: this.money(credits),
      closing: this.money(sign * (opening + debits - credits)),
      amount: this.money(sign * this.netOf(sum)),
    };
    if (nets.length > 0) total.amounts = nets.map((net) => this.money(sign * net));
    return total;
  }

  private earningsOf({ totals, from }: Span): Earnings {
    let before = 0n;
    let within = 0n;
    for (const type of reportTypes.income) {
      const { opening, debits, credits } = totals.get(type)!;
      before -= opening;
      within += credits - debits;
    }
    if (this.question.kind !== "balance-sheet") return { netIncome: this.money(within) };
    return {
      netIncome: this.money(before + within),
      yearFrom: from!,
      retainedEarnings: this.money(before),
      currentEarnings: this.money(within),
    };
  }
}

function sumIn(amounts: Amounts): Sum {
  return {
    opening: amounts.get(Slot.opening) ?? 0n,
    debits: amounts.get(Slot.debits) ?? 0n,
    credits: amounts.get(Slot.credits) ?? 0n,
  };
}
