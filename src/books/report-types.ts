/** Reports, statements and the general ledger, as callers see them. docs/reports.md describes every field. */
import type { AccountType } from "../protocol/books/account-types.ts";
import type { Day, Entry, Moment, Money } from "../protocol/books/values.ts";

export interface Period {
  /** The first effective date to include. */
  from?: Day | undefined;
  /** The last effective date to include. */
  through?: Day | undefined;
  /** Ignores everything that was recorded later. */
  knownAt?: Moment | undefined;
}

export interface OrderedPeriod extends Period {
  /** Which end of the list comes first. Default `"oldest"`. */
  order?: "oldest" | "newest" | undefined;
}

export type ReportKind = "trial-balance" | "balance-sheet" | "income";

export interface ReportOptions extends Period {
  /** Only this name and those below it. */
  under?: string | undefined;
  /** Sums all names with the same first so many parts. */
  depth?: number | undefined;
  /** Divides the period into up to 120 columns. Quarters and years are fiscal. Default period: the fiscal year so far. */
  columns?: "month" | "quarter" | "year" | undefined;
  /** Puts the same days of the year before beside each column, or beside the whole period. */
  previousYear?: boolean | undefined;
  /** Leaves out entries with any of these tags, and their reversals: `{ closing: ["2023", "2024"] }`. Up to 100 values. */
  excludeTags?: Record<string, string | readonly string[]> | undefined;
  /** Leaves out the rows whose amounts are all zero. A trial balance keeps those with debits or credits. */
  hideZeros?: boolean | undefined;
  /** Each title takes a lookup. Default: true for up to 10,000 rows. */
  titles?: boolean | undefined;
  /** False saves a read for each other currency of the chart. */
  otherCurrencies?: boolean | undefined;
  /** Stops the work. The call then rejects with the signal's reason. */
  signal?: AbortSignal | undefined;
  /** 1 to 10,000 rows. Default: all. Totals always cover all rows, so each page reads all accounts. */
  limit?: number | undefined;
  /** The `next` of the page before, with the same other arguments. */
  after?: string | undefined;
}

/** `opening` is the balance before the period, and `closing` the one at its end. */
export interface Total {
  type: AccountType;
  opening: Money;
  /** The sum of the period's debits. */
  debits: Money;
  /** The sum of the period's credits. */
  credits: Money;
  closing: Money;
  /** The figure to show. In an income statement it is the period's, `closing` less `opening`. Otherwise it is `closing`. */
  amount: Money;
  /** The `amount` for each of the report's `columns`. */
  amounts?: Money[];
}

export interface Row extends Total {
  account: string;
  /** The present one, whatever `knownAt` is. */
  title?: string;
}

export interface Earnings {
  /** Income less expenses: within the period, or for a balance sheet up to its end. */
  netIncome: Money;
  /** Only in a balance sheet: the first day of the fiscal year in which it ends. */
  yearFrom?: Day;
  /** Only in a balance sheet: the part of `netIncome` before `yearFrom`. */
  retainedEarnings?: Money;
  /** Only in a balance sheet: the rest of `netIncome`, which is this year's profit. */
  currentEarnings?: Money;
}

export interface ReportColumn extends Earnings {
  /** `"2026-11"`, `"2026-Q4"` or `"2026"` for these parts of the calendar, and otherwise `"FROM..THROUGH"`. */
  label: string;
  from: Day;
  through: Day;
  /** It is the year before the column to its left. */
  previousYear?: boolean;
}

/** What a report says besides its rows. */
export interface ReportSummary extends Earnings {
  kind: ReportKind;
  currency: string;
  /** Absent where the period is open. */
  from?: Day;
  through?: Day;
  /**
   * Pass it as `knownAt` to get the same report again, whatever is backdated meanwhile. Unless you chose it, it is a
   * whole microsecond. A `Date` is too coarse for it.
   */
  knownAt: Moment;
  /** With `columns` or `previousYear`. */
  columns?: ReportColumn[];
  /** One for each type that the report covers. */
  totals: Total[];
  /** Those in which its accounts have postings too: within the period of an income statement, else up to its end. */
  otherCurrencies?: string[];
  /** With `excludeTags`: the entries up to the period's end that were left out. */
  excludedEntries?: number;
}

/** The number of rows beyond `limit`, and the `after` that continues with them. Both are absent if there are none. */
export interface ReportRest {
  omitted?: number;
  next?: string;
}

export interface Report extends ReportSummary, ReportRest {
  /** By name. An account without a balance or a movement has no row. */
  rows: Row[];
}

export interface ReportStream extends ReportSummary {
  /** The rows by name, some at a time. It can be read once. No page is empty. */
  pages: AsyncIterableIterator<Row[]>;
  /** Call it after the last page. */
  rest(): ReportRest;
}

export interface StatementOptions extends OrderedPeriod {
  /**
   * True: only this account. False: the group of this name and all below it. Default: the group, as in `balance`,
   * unless its only account in the currency is this one.
   */
  exact?: boolean | undefined;
  /** For a single account, they take a lookup for each row. Default: only for a group. */
  counterAccounts?: boolean | undefined;
}

export interface StatementRow {
  key: string;
  date: Day;
  memo?: string;
  /** By how much the entry raised the balance. Negative if it lowered it. */
  change: Money;
  /** The posted balance after this entry. */
  balance: Money;
  /** Only for a group: its accounts that the entry posted to. */
  accounts?: string[];
  /** The other sides of the lines, without the group's own accounts. */
  counterAccounts?: string[];
}

/** Of the statement's whole period. */
export interface StatementSummary {
  /** False for a group. */
  exact: boolean;
  /** The side that counts as positive, as in `balance`. Absent for a group that has no account yet. */
  side?: "debit" | "credit";
  knownAt: Moment;
  /** The balance before the period. */
  opening: Money;
  debits: Money;
  credits: Money;
  /** The balance at the period's end. */
  closing: Money;
}

export interface StatementPage {
  items: StatementRow[];
  /** Pass it as `after` to continue. Absent on the last page. */
  next?: string;
  /** Only on the first page. */
  summary?: StatementSummary;
}

export interface GeneralLedgerFilter extends Period {
  /** Only postings to this name and those below it. */
  account?: string | undefined;
  currency?: string | undefined;
}

/** One side of a line. */
export interface Posting {
  /** The position in the entry's lines, from 0. */
  line: number;
  account: string;
  title?: string;
  type: AccountType;
  side: "debit" | "credit";
  amount: Money;
  /** The account on the line's other side. */
  counterAccount: string;
  /** Of the line. */
  memo?: string;
}

/** An entry that posted money, with postings in place of its lines. */
export interface GeneralLedgerEntry
  extends Omit<Entry, "lines" | "hold" | "remaining" | "reversible"> {
  postings: Posting[];
}
