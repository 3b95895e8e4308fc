/** Entries and records as programs see them. They are plain data that survives `JSON.stringify`. */
import type { Chart, StoredSettings } from "./chart.ts";

/**
 * What the compiler knows about the names and amounts of a book. This is the default, in which all are plain strings.
 * `NamesOf` gives those of a chart. Every type with the parameter `N` takes either.
 */
export interface Names {
  account: string;
  group: string;
  pattern: string;
  currency: string;
  money: string;
}

/** A name that a line may debit or credit, such as `"wallets:ada"`. */
export type AccountName<N extends Names = Names> = N["account"];
/** An account's name or one above it, such as `"wallets"`. */
export type GroupName<N extends Names = Names> = N["group"];
/** The name of an account or group, in which a part may be `*`. */
export type NamePattern<N extends Names = Names> = N["pattern"];
/** `"USD"`. */
export type CurrencyCode<N extends Names = Names> = N["currency"];
/** `"12.50 USD"`. Answers have exactly the currency's decimals. Requests may have fewer, or more that are all zeros. */
export type Money<N extends Names = Names> = N["money"];
/** `"2026-11-30"`, in the chart's zone. */
export type Day = string;
/** An ISO time with up to nine decimals, such as `"2026-11-30T12:00:00.000000001Z"`. */
export type Moment = string;
/** Names and values by which entries and accounts can be listed, such as `{ order: "1042" }`. */
export type Tags = Record<string, string>;

/** The side that counts as positive: `"debit"` for what you have or are owed, `"credit"` for what you owe. */
export type Side = "debit" | "credit";

/** Debits one account and credits another by the same amount. */
export interface Line<N extends Names = Names> {
  /** An account's name. A debit raises an asset or expense, and lowers the other types. */
  debit: AccountName<N>;
  /** An account's name. A credit raises a liability, equity or income, and lowers the other types. */
  credit: AccountName<N>;
  amount: Money<N>;
  /** A text for this line alone. */
  memo?: string | undefined;
}

/**
 * A line whose amount may depend on a balance. The ledger works it out, line by line, so callers
 * never conflict. Results show the plain amount that it got, which may be zero. Not in a reversal or a part of a hold.
 */
export interface NewLine<N extends Names = Names> extends Line<N> {
  /** `"rest"`: what the line before asked for and did not get. `"all USD"`: as much as `upTo` allows. */
  amount: Money<N> | "rest" | `all ${CurrencyCode<N>}`;
  /**
   * The line's debit or credit account, which the line must lower. Its available balance stops at `floor`, both alone and
   * with the accounts below it. It may also be a branch above that account: the line then takes no more than both have.
   */
  upTo?: GroupName<N> | undefined;
  /** Default zero, not the account's `min`, so that a payout pays out no overdraft. Limits still apply. */
  floor?: Money<N> | undefined;
  /** The side of `upTo` that counts as positive. It must be the one that the line lowers. Default: as in a guard. */
  side?: Side | undefined;
  /** `upTo` counts only the line's own account, and none below it. */
  exact?: boolean | undefined;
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

/** Settings of one account that do not refuse this entry. `"frozen"` also passes the freeze of a name above it. */
export interface Force<N extends Names = Names> {
  account: AccountName<N>;
  /** `"limits"` passes the account's `min` and `max`, and `"frozen"` a freeze. */
  past: ("limits" | "frozen")[];
}

/** A condition on what `balance` shows for a name. It covers up to 48 accounts, or a shared branch of any size. */
export interface Expectation<N extends Names = Names> {
  account: GroupName<N>;
  /** The least balance after the entry, less what open holds may take. */
  min?: Money<N> | undefined;
  /** The greatest balance after the entry, plus what open holds may add. */
  max?: Money<N> | undefined;
  /** The side that `min` and `max` count as positive. State it if the branch mixes types. Default: the chart's `shared` side, or as in `balance`. */
  side?: Side | undefined;
  /** The `version` of its balance before the entry. */
  version?: Moment | undefined;
  /** Default: that of its bounds, else of the account's lines, else the one currency of all lines. */
  currency?: CurrencyCode<N> | undefined;
  /** Only this account, without those below it, as with the same option of `balance`. */
  exact?: boolean | undefined;
}

/** An entry as you give it to `post`. */
export interface NewEntry<N extends Names = Names> {
  /** Up to 1,000. All are booked, or none. */
  lines?: NewLine<N>[];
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
  /** With `settles`. */
  action?: HoldAction | undefined;
  /** Takes back lines of the entry with this key, with debit and credit exchanged. Without `lines`: all that is left. */
  reverses?: string | undefined;
  /** Conditions on balances. If one does not hold, the entry is refused. */
  expect?: Expectation<N>[] | undefined;
  /** For what has happened already, such as a chargeback. Needs the right `force`. */
  force?: Force<N>[] | undefined;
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
export interface Entry<N extends Names = Names> extends NewEntry<N>, Recorded {
  /** The key that was given to `post`. */
  key: string;
  /** The day on which it takes effect. */
  date: Day;
  lines: Line<N>[];
  /** The keys of the entries that settle or reverse it. */
  followers: string[];
  state: EntryState;
  /** Of an open hold: what it still holds of each line. Its memos are as in `reversible`. */
  remaining?: Line<N>[];
  /**
   * Of a posted or partly reversed entry: what can still be reversed of each line, including what bounces have given
   * back. Debit and credit are the line's. A line has lost its memo if the reversals do not say how much of it came back.
   */
  reversible?: Line<N>[];
}

/** Positive on the usual side of the name's type. A group without a type has the side of its accounts, or a stated one. */
export interface Balance<N extends Names = Names> {
  /** The balance without regard to holds. */
  posted: Money<N>;
  /** What open holds may still take. */
  held: Money<N>;
  /** `posted` less `held`. */
  available: Money<N>;
  /** What open holds may still add. No part of `available`. Only in a present `balance()` or `balances()`, or with a stated `side`. */
  incoming?: Money<N>;
  /** When an entry or an expiry last touched the account. */
  version: Moment;
  /** The side that counts as positive. Only from `balance()` and `balances()`, and absent for a group without accounts, unless it was stated. */
  side?: Side;
}

/** The result of `post`. */
export interface Posted<N extends Names = Names> extends Entry<N> {
  /** The key had this entry already, and nothing was booked now. */
  replayed: boolean;
  /** Of the accounts that it moved, right after it was first booked. */
  balances: (Balance<N> & { account: AccountName<N> })[];
}

/** The place of an entry among those that `postMany` has booked all or none. */
export interface ListPlace {
  /** From 0. */
  position: number;
  size: number;
}

/** What a reversal has left to reverse of an entry that it changed. */
export interface Left<N extends Names = Names> {
  /** The key of that entry. */
  key: string;
  /** One for each of its lines. */
  amounts: Money<N>[];
}

/** One change of a book. `list` is that of an entry, and of the first uses of accounts that precede it. */
export type BookRecord<N extends Names = Names> = Recorded & { list?: ListPlace } & (
    | { type: "chart"; chart: Chart }
    | { type: "lock"; through: Day }
    | { type: "settings"; account: GroupName<N>; settings: StoredSettings }
    | { type: "account"; account: AccountName<N>; currency: CurrencyCode<N> }
    /**
     * `entry` is as it was posted, without defaults. `lines` are what it posted or, with `hold`, holds. With `undone`,
     * an undo has left only its key and date. A reversal has `left` if it is a bounce or deeper, or if its target has items or has had a
     * bounce: first for its target, then for the entry that the target reverses, and so on.
     */
    | {
        type: "entry";
        key: string;
        entry: NewEntry<N>;
        date: Day;
        lines: Line<N>[];
        undone?: true;
        left?: Left<N>[];
      }
    | { type: "expiry"; key: string }
  );
