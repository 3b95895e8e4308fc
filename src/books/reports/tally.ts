/**
 * One pass of a report over the ledger. Its period, each column, and the earlier years of a balance sheet are a *span*
 * each: one list of the ledger's totals, which add up to the span's own totals and to the rows of a window. Totals know
 * nothing of the tags of entries, so a report that asks about those adds up the entries instead, once for all spans.
 *
 * Invariants:
 * - All spans are read at one moment.
 * - Each amount goes to exactly one dimension, so the rows of all dimensions add up to those of the undivided report.
 * - An excluded entry is taken out of every span in the same way, so all figures are as if it had never been posted. Its
 *   reversals go with it: alone, that of a closing entry would double the year's profit.
 */
import type { BareEntry } from "../../protocol/books/decode.ts";
import {
  type AccountType,
  accountTypes,
  dayMax,
  dayOfEpoch,
  ItemKind,
} from "../../protocol/books/format.ts";
import { type Currency, dayMs, moneyText } from "../../protocol/books/texts.ts";
import type { Day, Money } from "../../protocol/books/values.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import type { Dimension } from "../reads/asked-tags.ts";
import type { Branch } from "../reads/branches.ts";
import { addSum, type Sum, signOf, sumAt, type Visit, zeroSum } from "../reads/totals.ts";
import { lookUpAll } from "../transport/channel.ts";
import type { Earnings, ReportSummary, Row, Total } from "../types.ts";
import { yearStartOf } from "./fiscal-year.ts";
import { type Layout, lastDayOf } from "./layout.ts";
import { NameTypes } from "./name-types.ts";
import { type Question, reportTypes } from "./question.ts";
import { partsOfKey, rowKey } from "./row-key.ts";
import { type Amounts, type KeyedAmounts, RowWindow } from "./row-window.ts";
import type { Scope } from "./scope.ts";
import type { Snapshot } from "./snapshot.ts";
import { TaggedEntries } from "./tagged-entries.ts";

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
  private excludedEntries = 0;
  private nameTypes: NameTypes | undefined;

  /** @param fromKey - Of the window's first row. */
  constructor(
    private readonly snapshot: Snapshot,
    private readonly chart: KnownChart,
    private readonly question: Question,
    private readonly scope: Scope,
    private readonly layout: Layout,
    fromKey: string,
  ) {
    const { kind, code } = question;
    this.window = new RowWindow(fromKey);
    this.currency = chart.currency(code);
    this.types = reportTypes[kind];
    this.period = new Span(layout.from, layout.through, Slot.opening);
    this.earning = this.period;
    this.columns = layout.columns.map(({ from, through }, at) => {
      const start = kind === "balance-sheet" ? this.yearStartOf(through) : from;
      return new Span(start, through, Slot.columns + at);
    });
  }

  /** For the rows beyond this one's window, if there are any. */
  following(): Tally | undefined {
    const { snapshot, chart, question, scope, layout, window } = this;
    if (window.end === undefined) return undefined;
    return new Tally(snapshot, chart, question, scope, layout, window.end);
  }

  async read(): Promise<void> {
    const { snapshot, scope, currency } = this;
    const { kind, depth, excluded, entryTags } = this.question;
    const entries = new TaggedEntries(snapshot, currency.number, entryTags);
    if (entryTags === undefined) {
      await Promise.all([
        this.inBatches([this.period, ...this.columns], (span) =>
          this.readSpan(span, scope.branches, depth),
        ),
        kind === "balance-sheet" &&
          this.withFiscalYear((span) => this.readSpan(span, scope.earningBranches(), 1)),
      ]);
    } else {
      if (kind === "balance-sheet") await this.withFiscalYear(() => {});
      // Lists of several branches would read an entry once for each.
      const text = scope.branches.length === 1 ? scope.branches[0]!.name : scope.root;
      await this.addEntries(entries, entries.candidates(text, this.period.days.through), 1n);
    }
    if (excluded.length === 0) return;
    const leftOut = entries.excluded(scope.root, excluded);
    this.excludedEntries = await this.addEntries(entries, leftOut, -1n);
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
    const { account, rank, dimension } = partsOfKey(key);
    const row: Row = { account, ...this.totalOf(this.types[rank]!, sumIn(amounts), nets) };
    if (this.question.by !== undefined) row.dimension = dimension;
    return row;
  }

  private yearStartOf(day: Day): Day {
    return yearStartOf(day, this.chart.rules.chart.fiscalYearStart);
  }

  /** @param read - Takes a list for each branch. */
  private inBatches<T, R>(items: readonly T[], read: (item: T) => Promise<R>): Promise<R[]> {
    return lookUpAll(items, read, Math.ceil(listsMax / Math.max(1, this.scope.branches.length)));
  }

  private readSpan(span: Span, branches: readonly Branch[], depth?: number): Promise<void> {
    const query = { ...span.days, currency: this.currency.number, tags: this.scope.sumsTo(depth) };
    return this.scope.forEachIn(branches, query, (name, type, words, at) => {
      if (this.question.kind === "income" && !this.types.includes(type)) return;
      const dimension = this.scope.dimensionOf(name);
      if (dimension !== undefined)
        this.add(span, this.keyOf(name, type, dimension), type, sumAt(words, at));
    });
  }

  /** Makes the fiscal year the span of the earnings. */
  private async withFiscalYear(read: (span: Span) => Promise<void> | void): Promise<void> {
    const { through } = this.layout;
    const last = lastDayOf(through, this.snapshot);
    // Any `await` would make the read miss the first request.
    const start = this.yearStartOf(last instanceof Promise ? await last : last);
    this.earning = new Span(start, through);
    await read(this.earning);
  }

  /** Undefined if the report has no rows of this type. */
  private keyOf(name: string, type: AccountType, dimension: Dimension): string | undefined {
    const rank = this.types.indexOf(type);
    if (rank < 0) return undefined;
    const { depth, by } = this.question;
    const account = depth === undefined ? name : firstParts(name, depth);
    return rowKey(account, rank, by && dimension);
  }

  private add({ totals, slot }: Span, key: string | undefined, type: AccountType, sum: Sum): void {
    addSum(totals.get(type)!, sum);
    if (slot === undefined || key === undefined) return;
    if (slot >= Slot.columns) {
      this.window.add(key, slot, this.netOf(sum));
    } else {
      this.window.add(key, Slot.opening, sum.opening);
      this.window.add(key, Slot.debits, sum.debits);
      this.window.add(key, Slot.credits, sum.credits);
    }
  }

  /** Returns how many of them count: those that pass the filters, and post up to the period's end. */
  private async addEntries(
    tagged: TaggedEntries,
    lists: AsyncIterable<BareEntry[]>,
    sign: bigint,
  ): Promise<number> {
    const spans = [...new Set([this.period, this.earning, ...this.columns])];
    let count = 0;
    for await (const entries of lists) {
      const dimensions = await tagged.dimensionsOf(entries);
      const accounts = () => entries.flatMap(({ posted }) => posted.map(({ account }) => account));
      await this.scope.knowing(accounts, () => {
        for (const [at, entry] of entries.entries()) {
          const dimension = dimensions[at];
          if (dimension === undefined || entry.day > this.period.days.through) continue;
          if (this.addEntry(spans, entry, dimension, sign)) count += 1;
        }
      });
      await this.window.compact();
    }
    return count;
  }

  /** Returns whether it has posted to an account that the report covers. */
  private addEntry(spans: Span[], entry: BareEntry, ofEntry: Dimension, sign: bigint): boolean {
    const { rules } = this.snapshot.channel.chart!;
    if (this.nameTypes?.rules !== rules) this.nameTypes = new NameTypes(rules);
    const isIncome = this.question.kind === "income";
    const { day } = entry;
    let isCovered = false;
    for (const move of entry.posted) {
      const ofAccount = this.scope.dimensionOf(move.account);
      if (ofAccount === undefined) continue;
      isCovered = true;
      const type = this.nameTypes.of(move.account);
      const key = this.keyOf(move.account, type, ofEntry ?? ofAccount);
      if (isIncome && key === undefined) continue;
      const [debits, credits] = [sign * move.debits, sign * move.credits];
      for (const span of spans) {
        const { from, through } = span.days;
        if (day > through) continue;
        if (day >= from) this.add(span, key, type, { opening: 0n, debits, credits });
        // The columns of an income statement show nothing from before their days.
        else if (!isIncome || span === this.period)
          this.add(span, key, type, { opening: debits - credits, debits: 0n, credits: 0n });
      }
    }
    return isCovered;
  }

  /** One short page nearly always decides. Only a large book without totals of groups needs more. */
  private async hasPostingsIn({ number }: Currency): Promise<boolean> {
    const { scope } = this;
    const { days } = this.period;
    const from = this.question.kind === "income" ? days.from : 0;
    const query = { ...days, from, currency: number, tags: scope.sumsTo(1) };
    let found = false;
    const visit: Visit = (name, type, words, at) => {
      const { debits, credits } = sumAt(words, at);
      const hasPostings = this.types.includes(type) && debits + credits > 0n;
      found ||= hasPostings && scope.dimensionOf(name) !== undefined;
    };
    const probe = { ...query, kind: ItemKind.listTotals, text: scope.root, limit: probeItems };
    const page = await this.snapshot.read(probe);
    await scope.visitPage(page, scope.root, visit);
    if (page.more && !found) await scope.forEachIn(scope.branches, query, visit, () => found);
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

/** It is several times as fast as `split` and `join`. */
function firstParts(name: string, depth: number): string {
  let end = -1;
  for (let parts = 0; parts < depth; parts += 1) {
    end = name.indexOf(":", end + 1);
    if (end < 0) return name;
  }
  return name.slice(0, end);
}

function sumIn(amounts: Amounts): Sum {
  return {
    opening: amounts.get(Slot.opening) ?? 0n,
    debits: amounts.get(Slot.debits) ?? 0n,
    credits: amounts.get(Slot.credits) ?? 0n,
  };
}
