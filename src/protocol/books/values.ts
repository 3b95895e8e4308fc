/** Entries and records as programs see them. They are plain data that survives `JSON.stringify`. */
import type { Chart, Settings } from "./chart.ts";

/** `"12.50 USD"`. Answers have exactly the currency's decimals, and requests at most as many. */
export type Money = string;
/** `"2026-11-30"`, in the chart's zone. */
export type Day = string;
/** An ISO time with up to nine decimals, such as `"2026-11-30T12:00:00.000000001Z"`. */
export type Moment = string;
export type Tags = Record<string, string>;

export interface Line {
  debit: string;
  credit: string;
  amount: Money;
}

/** A condition on what `balance` shows for a name. An entry stores it for each account that it concerns. */
export interface Expectation {
  account: string;
  /** Bounds of the available balance after the entry. Refused for a name with accounts below it, unless `exact`. */
  min?: Money | undefined;
  max?: Money | undefined;
  /** The `version` of its balance before the entry. */
  version?: Moment | undefined;
  /** Default: that of its bounds, else of the account's lines, else the one currency of all lines. */
  currency?: string | undefined;
  /** Only this account, without those below it, as with the same option of `balance`. It also saves a read. */
  exact?: boolean | undefined;
}

export interface NewEntry {
  lines?: Line[] | undefined;
  /** The effective date. Default: today. */
  date?: Day | undefined;
  memo?: string | undefined;
  tags?: Tags | undefined;
  /** Stored as `JSON.stringify` gives it. A `Date`, `Map`, `bigint` or `NaN` is refused. It cannot be searched. */
  data?: unknown;
  /** The lines only reserve their amounts, until they are settled or the seconds have passed. */
  hold?: { seconds?: number | undefined } | undefined;
  /** Ends the hold with this key. Without `lines` it captures all, with `[]` it releases, with `hold` it holds anew. */
  settles?: string | undefined;
  /** Takes back lines of the entry with this key, with debit and credit exchanged. Without `lines`: all that is left. */
  reverses?: string | undefined;
  expect?: Expectation[] | undefined;
}

export type EntryState =
  | "posted"
  | "held"
  | "settled"
  | "released"
  | "expired"
  | "partly_reversed"
  | "reversed";

/** Who wrote a record, and when. */
export interface Recorded {
  recorded: Moment;
  by: string;
  /** The server has checked `by` against the caller's certificate or token. */
  verified: boolean;
}

export interface Entry extends NewEntry, Recorded {
  key: string;
  date: Day;
  lines: Line[];
  /** The keys of the entries that settle or reverse it. */
  followers: string[];
  state: EntryState;
}

/** In the natural direction of the account's type. */
export interface Balance {
  posted: Money;
  /** What open holds may still take. */
  held: Money;
  available: Money;
  /** When an entry or an expiry last touched the account. */
  version: Moment;
}

export interface Posted extends Entry {
  /** The key had this entry already, and nothing was booked now. */
  replayed: boolean;
  /** Of the accounts that it moved, right after it was first booked. */
  balances: (Balance & { account: string })[];
}

/** One change of a book. */
export type BookRecord = Recorded &
  (
    | { type: "chart"; chart: Chart }
    | { type: "lock"; through: Day }
    | { type: "settings"; account: string; settings: Settings }
    | { type: "account"; account: string; currency: string }
    /** `entry` is as it was posted, without defaults. `date` and `lines` are what was booked. */
    | { type: "entry"; key: string; entry: NewEntry; date: Day; lines: Line[] }
    | { type: "expiry"; key: string }
  );
