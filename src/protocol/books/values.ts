/** Entries and records as programs see them. They are plain data that survives `JSON.stringify`. */
import type { Chart, Settings } from "./chart.ts";

/** `"12.50 USD"`. Answers have exactly the currency's decimals, and requests at most as many. */
export type Money = string;
/** `"2026-11-30"`, in the chart's zone. */
export type Day = string;
/** An ISO time with up to nine decimals, such as `"2026-11-30T12:00:00.000000001Z"`. */
export type Moment = string;
/** Names and values by which entries and accounts can be listed, such as `{ order: "1042" }`. */
export type Tags = Record<string, string>;

/** Debits one account and credits another by the same amount. */
export interface Line {
  /** An account's name. A debit raises an asset or expense, and lowers the other types. */
  debit: string;
  /** An account's name. A credit raises a liability, equity or income, and lowers the other types. */
  credit: string;
  amount: Money;
  /** Needs format level 5. */
  memo?: string | undefined;
}

/**
 * A line whose amount may depend on a balance, from format level 5 on. The ledger works it out, line by line, so callers
 * never conflict. Results show the plain amount that it got, which may be zero. Not in a reversal or a part of a hold.
 */
export interface NewLine extends Line {
  /** `"rest"`: what the line before asked for and did not get. `"all USD"`: as much as `upTo` allows. */
  amount: Money | "rest" | `all ${string}`;
  /**
   * The line's debit or credit account, which the line must lower. Its available balance stops at `floor`. From format
   * level 6 on, it may be a branch above that account: the line then takes no more than both have.
   */
  upTo?: string | undefined;
  /** Default zero, not the account's `min`, so that a payout pays out no overdraft. Limits still apply. */
  floor?: Money | undefined;
}

/**
 * What an entry does to the hold that it `settles`. The last three are *parts*: the hold keeps its key and deadline, and
 * their lines are differences, each between the same two accounts as a held line.
 *
 * - `"capture"` posts the lines, or without `lines` all that is left, and ends the hold. Empty `lines` are refused.
 * - `"release"` ends the hold.
 * - `"capture-part"` posts the lines, and holds that much less.
 * - `"release-part"` holds that much less.
 * - `"increase"` holds that much more.
 */
export type HoldAction = "capture" | "release" | "capture-part" | "release-part" | "increase";

/** Settings of one account that do not refuse this entry. `"frozen"` also passes a `frozenBelow` above it. */
export interface Force {
  account: string;
  /** `"limits"` passes the account's `min` and `max`, and `"frozen"` a freeze. */
  past: ("limits" | "frozen")[];
}

/** A condition on what `balance` shows for a name. It covers up to 48 accounts at and below the name. */
export interface Expectation {
  account: string;
  /** Bounds of the available balance after the entry. With accounts below the name, they need format level 6. */
  min?: Money | undefined;
  max?: Money | undefined;
  /** The `version` of its balance before the entry. */
  version?: Moment | undefined;
  /** Default: that of its bounds, else of the account's lines, else the one currency of all lines. */
  currency?: string | undefined;
  /** Only this account, without those below it, as with the same option of `balance`. */
  exact?: boolean | undefined;
}

/** An entry as you give it to `post`. */
export interface NewEntry {
  /** Up to 1,000. All are booked, or none. */
  lines?: NewLine[] | undefined;
  /** The effective date. Default: today. */
  date?: Day | undefined;
  /** A description of up to 4 KiB. */
  memo?: string | undefined;
  /** Up to 32. `entries({ tags })` finds the entry by them. */
  tags?: Tags | undefined;
  /** Stored as `JSON.stringify` gives it. A `Date`, `Map`, `bigint` or `NaN` is refused. It cannot be searched. */
  data?: unknown;
  /** The lines only reserve their amounts, until they are settled or the seconds have passed. */
  hold?: { seconds?: number | undefined } | undefined;
  /**
   * The key of a hold. `action` says what happens to it. Without `action` the hold ends: it is captured, or released if
   * `lines` is `[]`, or held anew with `hold`.
   */
  settles?: string | undefined;
  /** With `settles`. Needs format level 5. */
  action?: HoldAction | undefined;
  /** Takes back lines of the entry with this key, with debit and credit exchanged. Without `lines`: all that is left. */
  reverses?: string | undefined;
  /** Conditions on balances. If one does not hold, the entry is refused. */
  expect?: Expectation[] | undefined;
  /** For what has happened already, such as a chargeback. Needs format level 5, and the right `force`. */
  force?: Force[] | undefined;
}

/**
 * `"adjusted"` is an entry that only increased a hold or released a part of it. Its lines moved no money.
 * `"undone"` is an entry that `pacioli undo` has removed or dropped. It has booked nothing, and its key stays used.
 */
export type EntryState =
  | "posted"
  | "held"
  | "settled"
  | "released"
  | "expired"
  | "partly_reversed"
  | "reversed"
  | "adjusted"
  | "undone";

/** Who wrote a record, and when. */
export interface Recorded {
  /** When the ledger stored it. Reads compare their `knownAt` with this time. */
  recorded: Moment;
  /** The caller's identity, or else the option `by` of `openBooks`. */
  by: string;
  /** The server has checked `by` against the caller's certificate or token. */
  verified: boolean;
}

/** An entry as the ledger has booked it. */
export interface Entry extends NewEntry, Recorded {
  /** The key that was given to `post`. */
  key: string;
  /** The day on which it takes effect. */
  date: Day;
  lines: Line[];
  /** The keys of the entries that settle or reverse it. */
  followers: string[];
  state: EntryState;
  /** Of an open hold: what it still holds of each line. */
  remaining?: Line[];
  /** Of a posted or partly reversed entry: what can still be reversed of each line. Debit and credit are the line's. */
  reversible?: Line[];
}

/** Positive on the usual side of the name's type. A group without a type has the side of its first account. */
export interface Balance {
  /** The balance without regard to holds. */
  posted: Money;
  /** What open holds may still take. */
  held: Money;
  /** `posted` less `held`. */
  available: Money;
  /** What open holds may still add. No part of `available`. Only in a present `balance()` or `balances()`, from format level 5 on. */
  incoming?: Money;
  /** When an entry or an expiry last touched the account. */
  version: Moment;
  /** The side that counts as positive. Only from `balance()` and `balances()`, and absent for a group that has no account yet. */
  side?: "debit" | "credit";
}

/** The result of `post`. */
export interface Posted extends Entry {
  /** The key had this entry already, and nothing was booked now. */
  replayed: boolean;
  /** Of the accounts that it moved, right after it was first booked. */
  balances: (Balance & { account: string })[];
}

/** The place of an entry among those that `postMany` has booked all or none. */
export interface ListPlace {
  /** From 0. */
  position: number;
  size: number;
}

/** One change of a book. `list` is that of an entry, and of the first uses of accounts that precede it. */
export type BookRecord = Recorded & { list?: ListPlace } & (
    | { type: "chart"; chart: Chart }
    | { type: "lock"; through: Day }
    | { type: "settings"; account: string; settings: Settings }
    | { type: "account"; account: string; currency: string }
    /**
     * `entry` is as it was posted, without defaults. `lines` are what it posted or, with `hold`, holds. With `undone`,
     * an undo has left only its key and date.
     */
    | { type: "entry"; key: string; entry: NewEntry; date: Day; lines: Line[]; undone?: true }
    | { type: "expiry"; key: string }
  );
