/** Reports, statements and the general ledger, as callers see them. docs/reports.md explains them with examples. */
import type { AccountType } from "../../protocol/books/account-types.ts";
import type {
  AccountName,
  CurrencyCode,
  Day,
  Entry,
  GroupName,
  Moment,
  Money,
  NamePattern,
  Names,
  Side,
  Tags,
} from "../../protocol/books/values.ts";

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

export interface ReportOptions<N extends Names = Names> extends Period {
  /** Only this name and those below it. */
  under?: GroupName<N>;
  /** Only the accounts of this name or pattern, such as `"loans:*:principal"`, and those below them. */
  match?: NamePattern<N>;
  /** Only accounts with all of these tags, their own or inherited from a name above. */
  accountTags?: Tags | undefined;
  /** Only entries with all of these tags. Reversals and settlements inherit their original's tags. */
  tags?: Tags | undefined;
  /** Splits each row by the values of this tag of entries or of accounts. */
  by?: { tag: string; accountTag?: never } | { accountTag: string; tag?: never } | undefined;
  /** Cuts names to this many parts, and adds up equal ones. */
  depth?: number | undefined;
  /** Divides the period into up to 120 columns. Quarters and years are fiscal. Default period: the fiscal year so far. */
  columns?: "month" | "quarter" | "year" | undefined;
  /** Follows each column, or the whole period, with the same days a year earlier. */
  previousYear?: boolean | undefined;
  /** Leaves out entries with any of these tags, and their reversals: `{ closing: ["2023", "2024"] }`. Up to 100 values. */
  excludeTags?: Record<string, string | readonly string[]> | undefined;
  /** Leaves out the rows whose amounts are all zero. A trial balance keeps those with debits or credits. */
  hideZeros?: boolean | undefined;
  /** Adds each row's `title`, at one lookup per row. Default: true for up to 10,000 rows. */
  titles?: boolean | undefined;
  /** `false` omits `otherCurrencies` from the result, and saves a read per currency. */
  otherCurrencies?: boolean | undefined;
  /** Stops the work. The call then rejects with the signal's reason. */
  signal?: AbortSignal | undefined;
  /** Called after every few thousand accounts or entries, with their number so far, and the date of the last entry. */
  onProgress?: ((progress: { scanned: number; reached?: Day }) => void) | undefined;
  /** 1 to 10,000 rows. Default: all. Totals always cover all rows, so each page reads all accounts. */
  limit?: number | undefined;
  /** The `next` of the page before, with the same other arguments. */
  after?: string | undefined;
}

/** `opening` is the balance before the period, and `closing` the one at its end. */
export interface Total<N extends Names = Names> {
  type: AccountType;
  opening: Money<N>;
  /** The sum of the period's debits. */
  debits: Money<N>;
  /** The sum of the period's credits. */
  credits: Money<N>;
  closing: Money<N>;
  /** The figure to show. In an income statement it is the period's, `closing` less `opening`. Otherwise it is `closing`. */
  amount: Money<N>;
  /** The `amount` for each of the report's `columns`. */
  amounts?: Money<N>[];
}

export interface Row<N extends Names = Names> extends Total<N> {
  account: AccountName<N>;
  /** The account's present title, even with an earlier `knownAt`. */
  title?: string;
  /** Only with `by`: the tag's value, or `null` for what has no such tag. */
  dimension?: string | null;
}

export interface Earnings<N extends Names = Names> {
  /** Income less expenses: within the period, or for a balance sheet up to its end. */
  netIncome: Money<N>;
  /** Only in a balance sheet: the first day of the fiscal year in which it ends. */
  yearFrom?: Day;
  /** Only in a balance sheet: the part of `netIncome` before `yearFrom`. */
  retainedEarnings?: Money<N>;
  /** Only in a balance sheet: the rest of `netIncome`, which is this year's profit. */
  currentEarnings?: Money<N>;
}

export interface ReportColumn<N extends Names = Names> extends Earnings<N> {
  /** `"2026-11"`, `"2026-Q4"` or `"2026"` for these parts of the calendar, and otherwise `"FROM..THROUGH"`. */
  label: string;
  from: Day;
  through: Day;
  /** This column shows the days of the previous column, a year earlier. */
  previousYear?: boolean;
}

/** What a report says besides its rows. */
export interface ReportSummary<N extends Names = Names> extends Earnings<N> {
  kind: ReportKind;
  currency: CurrencyCode<N>;
  /** Absent if the period has no first day. */
  from?: Day;
  through?: Day;
  /**
   * The moment that the report shows. Pass it as `knownAt` to get the same report again. Store it as text, because a
   * `Date` loses its microseconds.
   */
  knownAt: Moment;
  /** With `columns` or `previousYear`. */
  columns?: ReportColumn<N>[];
  /** One for each type that the report covers. */
  totals: Total<N>[];
  /**
   * Further currencies in which these accounts have postings. An income statement counts only those within its period.
   */
  otherCurrencies?: CurrencyCode<N>[];
  /** With `excludeTags`: the number of entries left out, up to the period's end. */
  excludedEntries?: number;
}

/** The number of rows beyond `limit`, and the `after` that continues with them. Both are absent if there are none. */
export interface ReportRest {
  omitted?: number;
  next?: string;
}

export interface Report<N extends Names = Names> extends ReportSummary<N>, ReportRest {
  /** Sorted by name. An account without a balance or a movement has no row. */
  rows: Row<N>[];
}

export interface ReportStream<N extends Names = Names> extends ReportSummary<N> {
  /** The rows by name, some at a time. It can be read once. No page is empty. */
  pages: AsyncIterableIterator<Row<N>[]>;
  /** Call it after the last page. */
  rest(): ReportRest;
}

export interface StatementOptions extends OrderedPeriod {
  /**
   * `true` lists only this account, and `false` also those below it. By default they are included, if there are any in
   * this currency.
   */
  exact?: boolean | undefined;
  /** The side that counts as positive, with the same default as in `BalanceOptions`. */
  side?: Side | undefined;
  /**
   * Adds `counterAccounts` to each row. For a single account, that costs a lookup per row. Default: true only for a
   * group.
   */
  counterAccounts?: boolean | undefined;
}

export interface StatementRow<N extends Names = Names> {
  key: string;
  date: Day;
  memo?: string;
  /** By how much the entry raised the balance. Negative if it lowered it. */
  change: Money<N>;
  /** The posted balance after this entry. */
  balance: Money<N>;
  /** Only for a group: its accounts that the entry posted to. */
  accounts?: AccountName<N>[];
  /** The accounts on the other side of the lines, except the group's own. */
  counterAccounts?: AccountName<N>[];
}

/** The totals of the statement's whole period. */
export interface StatementSummary<N extends Names = Names> {
  /** True for a single account, false for a group. */
  exact: boolean;
  /** The side that counts as positive. An empty group may have none. */
  side?: Side;
  knownAt: Moment;
  /** The balance before the period. */
  opening: Money<N>;
  debits: Money<N>;
  credits: Money<N>;
  /** The balance at the period's end. */
  closing: Money<N>;
}

export interface StatementPage<N extends Names = Names> {
  items: StatementRow<N>[];
  /** Pass it as `after` to continue. Absent on the last page. */
  next?: string;
  /** Only on the first page. */
  summary?: StatementSummary<N>;
}

export interface GeneralLedgerFilter<N extends Names = Names> extends Period {
  /** Only postings to this name and those below it. */
  account?: GroupName<N>;
  currency?: CurrencyCode<N> | undefined;
}

/** One side of a line. */
export interface Posting<N extends Names = Names> {
  /** The position in the entry's lines, from 0. */
  line: number;
  account: AccountName<N>;
  title?: string;
  type: AccountType;
  side: Side;
  amount: Money<N>;
  /** The account on the line's other side. */
  counterAccount: AccountName<N>;
  /** The line's memo. */
  memo?: string;
}

/** An entry that posted money, with postings in place of its lines. */
export interface GeneralLedgerEntry<N extends Names = Names>
  extends Omit<Entry<N>, "lines" | "hold" | "remaining" | "reversible"> {
  postings: Posting<N>[];
}
