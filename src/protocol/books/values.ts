/** Entries and records as programs see them. They are plain data that survives `JSON.stringify`. */
import type { Chart, StoredSettings } from "./chart.ts";

/**
 * The types of a book's names and amounts, which other types take as `N`. By default all are strings. `NamesOf` narrows
 * them to a chart.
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
/** `"12.50 USD"`. Results have exactly the currency's decimals. Arguments may have fewer, or extra zeros. */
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
 * A line as you give it to `post`. With `upTo`, the ledger works out the amount from a balance as it books the entry.
 * Results show that amount, which may be zero. Reversals and partial hold actions need fixed amounts.
 */
export interface NewLine<N extends Names = Names> extends Line<N> {
  /** `"rest"`: what the line before asked for and did not get. `"all USD"`: as much as `upTo` allows. */
  amount: Money<N> | "rest" | `all ${CurrencyCode<N>}`;
  /**
   * The account that pays: the line's debit or credit account, or a group above it. The line takes no more than is
   * available, both in that account alone and in this name with all accounts below it.
   */
  upTo?: GroupName<N> | undefined;
  /** The balance that `upTo` must keep. Default zero, even if the account's `min` allows an overdraft. */
  floor?: Money<N> | undefined;
  /**
   * The side of `upTo` that counts as positive. It must be the one that the line lowers. Default: as in `Expectation`.
   */
  side?: Side | undefined;
  /** `upTo` counts only the line's own account, and none below it. */
  exact?: boolean | undefined;
}

/**
 * What an entry does to the hold that it `settles`. With the last three, the hold stays open, with its key and
 * deadline. Each of their lines needs the same debit and credit as a held line.
 *
 * - `"capture"` posts the lines, or without `lines` all that is left, and ends the hold. Empty `lines` are refused.
 * - `"release"` ends the hold.
 * - `"capture-part"` posts the lines, and holds that much less.
 * - `"release-part"` holds that much less.
 * - `"increase"` holds that much more.
 */
export type HoldAction = "capture" | "release" | "capture-part" | "release-part" | "increase";

/** Lets an entry ignore the limits or the freeze of one account, and of the names above it. */
export interface Force<N extends Names = Names> {
  account: AccountName<N>;
  /** What to ignore. `"limits"` means `min` and `max`. */
  past: ("limits" | "frozen")[];
}

/**
 * A condition on the balance of a name and all accounts below it. Those may be at most 48, unless the chart's `shared`
 * matches the name.
 */
export interface Expectation<N extends Names = Names> {
  account: GroupName<N>;
  /** The least balance after the entry, less what open holds may take. */
  min?: Money<N> | undefined;
  /** The greatest balance after the entry, plus what open holds may add. */
  max?: Money<N> | undefined;
  /**
   * The side that `min` and `max` count as positive. State it for a group with both debit and credit accounts. Default:
   * the chart's `shared` side, or as in `balance`.
   */
  side?: Side | undefined;
  /** The `version` that `balance` returned. The entry is refused if it has changed since. */
  version?: Moment | undefined;
  /**
   * The currency to check. Default: that of `min` or `max`, or else of the lines on this account, or else of all lines.
   */
  currency?: CurrencyCode<N> | undefined;
  /** Only this account, without those below it. */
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
   * The key of the hold to settle. Without `action`, the entry captures it, or releases it if `lines` is `[]`. With
   * `hold`, it replaces the old hold.
   */
  settles?: string | undefined;
  /** What happens to the hold in `settles`. */
  action?: HoldAction | undefined;
  /**
   * The key of the entry to take back. For a part, give `lines` with debit and credit exchanged. Without `lines`, all
   * that is left is reversed.
   */
  reverses?: string | undefined;
  /** Conditions on balances. If one does not hold, the entry is refused. */
  expect?: Expectation<N>[] | undefined;
  /** Ignores limits or freezes, for example for a chargeback. Needs the access right `force`. */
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
  /** For an open hold: its lines, each with the amount that is still held. */
  remaining?: Line<N>[];
  /**
   * For a posted or partly reversed entry: its lines, each with the amount that can still be reversed. Reversing a
   * reversal raises that amount again. A line has no `memo` here if it is unknown which of several lines a reversal
   * took from.
   */
  reversible?: Line<N>[];
}

/** Debits count as positive for assets and expenses, and credits for the other types, unless you state a `side`. */
export interface Balance<N extends Names = Names> {
  /** The balance without regard to holds. */
  posted: Money<N>;
  /** What open holds may still take. */
  held: Money<N>;
  /** `posted` less `held`. */
  available: Money<N>;
  /**
   * What open holds may still add to `posted`. Only `balance()` and `balances()` return it, and for the past only with
   * a stated `side`.
   */
  incoming?: Money<N>;
  /** When an entry or an expiry last touched the account. */
  version: Moment;
  /** The side that counts as positive. Only `balance()` and `balances()` return it. An empty group may have none. */
  side?: Side;
}

/** The result of `post`. */
export interface Posted<N extends Names = Names> extends Entry<N> {
  /** The key had this entry already, and nothing was booked now. */
  replayed: boolean;
  /** The balances of the entry's accounts, right after it was first booked. */
  balances: (Balance<N> & { account: AccountName<N> })[];
}

/** The place of an entry among the `size` entries that one atomic `postMany` has booked. */
export interface ListPlace {
  /** From 0. */
  position: number;
  size: number;
}

/** How much of an earlier entry can still be reversed, after the reversal whose record has this. */
export interface Left<N extends Names = Names> {
  /** The key of that entry. */
  key: string;
  /** The amount for each of that entry's lines. */
  amounts: Money<N>[];
}

/**
 * One change of a book. An `account` record is an account's first use in a currency. An `expiry` ends the hold `key`.
 * Entries of an atomic `postMany` have `list`, and so do the `account` records that they cause.
 *
 * In the record of an entry:
 *
 * - `entry` is what the caller sent, without defaults.
 * - `lines` are what the ledger booked, or only reserved if `entry.hold` is set. They are empty for the actions
 *   `"increase"` and `"release-part"`, which move no money.
 * - `undone` means that `pacioli undo` has removed the entry. `lines` is then empty, and `entry` has nothing but empty
 *   `lines` and its `date`, if it had one.
 * - `left` says how much can still be reversed after a reversal: first of the entry in `entry.reverses`, then of the
 *   entry which that one reverses, and so on. Simple refunds lack it. It appears after a reversal has itself been
 *   reversed, or if the original has lines with the same accounts and different memos.
 */
export type BookRecord<N extends Names = Names> = Recorded & { list?: ListPlace } & (
    | { type: "chart"; chart: Chart }
    | { type: "lock"; through: Day }
    | { type: "settings"; account: GroupName<N>; settings: StoredSettings }
    | { type: "account"; account: AccountName<N>; currency: CurrencyCode<N> }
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
