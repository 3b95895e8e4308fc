/**
 * The numbers and layouts of books, on the wire and in the data file (docs/protocol/books.md). All of them belong to the
 * format level. Everything is made of 32-bit words. A *text* is its length in bytes, then UTF-8 padded with zeros.
 */
import { defineLayout } from "../../core/layout.ts";

/** Requests, replies and stored records are whole cells. */
export const cellWords = 32;

/** `FormatLevel` has the limits on all books together. */
export const bookLimits = {
  currencies: 1000,
  decimals: 18,
  rules: 5000,
  /** Of those rules, the ones with a `*`. The patterns in `shared` have the same limit. */
  patterns: 250,
  /** The different numbers of parts that the patterns in `shared` have, and so the sums of one account. */
  sharedDepths: 4,
  /** The older accounts that one item joins to their sums. */
  countedAccounts: 256,
  /** The accounts below a name, in all currencies, when `update` gives its branch a first limit. */
  limitedAccounts: 4000,
  bookNameBytes: 64,
  posterBytes: 256,
  nameBytes: 200,
  nameDepth: 10,
  keyBytes: 256,
  memoBytes: 4096,
  dataBytes: 16_384,
  tags: 32,
  /** A tag's name and value together. */
  tagBytes: 512,
  lines: 1000,
  expectations: 48,
  accounts: 2048,
  entryBytes: 131_072,
  settingsBytes: 32_768,
  chartBytes: 524_288,
  /** Reversals of one entry, after which only its whole rest can be reversed. */
  reversals: 1000,
  /** With those of the whole rest, which can be repeated after each bounce. A read must have room for all their keys. */
  reversalsInAll: 1100,
  /** The entries whose amounts one reversal changes, and their lines together. See remainders.ts. */
  changedEntries: 100,
  changedLines: 4000,
  /** The later reversals in which a reversal without lines looks for a bounce that has given nothing back. */
  searchedReversals: 2000,
  /** Of the earlier parts or reversals that one entry reads to tell items apart. They keep it from stalling the ledger. */
  replayedLines: 10_000,
  replayedBytes: 8 * 2 ** 20,
  /** Entries that change one hold and leave it open. It can always be ended. */
  parts: 1000,
  /** Accounts in an entry's `force`. */
  forces: 48,
  /** Entries that are booked all or none. */
  listEntries: 250,
  /** Expectations and lines of one entry that are limited by a branch. */
  branches: 48,
  /** The accounts of such a branch, in one currency. */
  branchAccounts: 48,
  /** The accounts below the names in one entry's `upTo`, if those are its lines' own accounts. */
  accountsBelowLines: 4000,
  /** An amount is below two to this power, so that no sum within an entry overflows. */
  amountBits: 112,
} as const;

/** The levels of JSON that the library writes, and reads as `data`. The ledger does not check them. */
export const jsonDepthMax = 64;

/**
 * A primary leaves at least so many nanoseconds between two ops, so that a whole microsecond separates their records.
 * Replicas do not check it, so it is no part of the level.
 */
export const opGapNs = 1000;

/** Days count from 1500-01-01, which is day 1. Day 0 is no day. */
export const dayBits = 18;
export const dayMax = 2 ** dayBits - 1;
export const dayOfEpoch = 171_665;

export { type AccountType, accountTypes } from "./account-types.ts";

/** Whether debits increase an account with this code. */
export function growsByDebit(code: number): boolean {
  return code <= 2;
}

/** What an item of a request asks for. Each kind belongs to one operation. */
export const ItemKind = {
  entry: 1,
  dryRun: 2,
  /** An entry after padding: see `entryAt`. It can take the size and time of a longer item in a log. */
  paddedEntry: 3,
  /** From level 5: a padded entry whose padding has its own poster, after the first word. Imports mix posters so. */
  entryBy: 4,

  chart: 16,
  lock: 17,
  settings: 18,
  /** From level 8: joins older accounts to the sums that the chart is `counting`. */
  count: 19,

  readBook: 32,
  readEntry: 33,
  readSettings: 34,
  listEntries: 35,
  listNames: 36,
  listRecords: 37,
  listTotals: 38,
  listPostings: 39,
  /** Only in a request that names no book. */
  listBooks: 40,
  /** From level 8: the sums of a branch in `shared`. */
  readSums: 41,
} as const;

/** The status of an item. Wire values: never reuse one. The library's codes are these names in snake case. */
export const BookStatus = {
  ok: 1,
  exists: 2,
  /** The item rests on a chart or on settings that have changed since. */
  outdated: 3,
  malformed: 4,
  unknownBook: 5,
  keyReused: 6,
  clockSkew: 7,
  futureDate: 8,
  periodLocked: 9,
  entryNotFound: 10,
  notAHold: 11,
  holdEnded: 12,
  holdExpired: 13,
  notPosted: 14,
  alreadyReversed: 15,
  tooManyReversals: 16,
  exceedsOriginal: 17,
  unknownAccount: 18,
  accountFrozen: 19,
  versionChanged: 20,
  overflow: 21,
  belowMinimum: 22,
  aboveMaximum: 23,
  expectationFailed: 24,
  tooLarge: 25,
  chartConflict: 26,
  tooManyBooks: 27,
  exceedsHold: 28,
  tooManyParts: 29,
  /** A line is to stop at the floor of an account that it raises. */
  notLowered: 30,
  /** Another entry of its list was not booked. */
  otherRefused: 31,
  /** A branch has too many accounts to limit an entry, or for settings to count them. */
  accountsBelow: 32,
} as const;

export const EntryFlag = {
  hasLines: 1,
  hold: 2,
  settles: 4,
  reverses: 8,
  /** It was first booked in another ledger or history, whose versions mean nothing here. See `EntryView.repeats`. */
  copied: 16,
  /** It ends with extensions.ts. */
  extended: 32,
  /** One of them is `force`. So access control need not read further. */
  forces: 64,
} as const;
export const linkFlags = EntryFlag.settles | EntryFlag.reverses;

/**
 * The last four are marks (marks.ts). With `branch`, the expectation is about the name and all below it. From level 7,
 * `debit` or `credit` is the side that its bounds count as positive. With `guessed`, nobody has stated that side: it is the
 * one that the branch had in another ledger or history.
 */
export const ExpectFlag = {
  min: 1,
  max: 2,
  version: 4,
  branch: 8,
  debit: 16,
  credit: 32,
  guessed: 64,
} as const;

/** `account` is a position among the entry's accounts. Bounds are signed. */
export const expectLayout = defineLayout("Expectation", 48, [
  ["account", 4],
  ["flags", 4],
  ["version", 8],
  ["min", 16],
  ["max", 16],
]);

export const RecordKind = {
  entry: 1,
  /** The end of a hold at its deadline. It has the form of an entry that releases the hold, without a key. */
  expiry: 2,
  chart: 3,
  lock: 4,
  /** A name with its settings. */
  settings: 5,
  /** A name was first used with a currency. */
  account: 6,
  /** Internal: see ledger/books/day-tree.ts. It shares only `kind` and `words` with the other records. */
  dayNode: 7,
} as const;

/** What an entry has made of the one that it settles or reverses. */
export const Outcome = {
  none: 0,
  settled: 1,
  released: 2,
  expired: 3,
  partlyReversed: 4,
  reversed: 5,
  /** It is a part, and the hold stays open. */
  adjusted: 6,
} as const;

/** In a list of followers, after a hold's last part or with `QueryFlag.left` after the last reversal: what is left of each line follows in place of a key. */
export const leftMark = 7;

/** The start of a stored record. Its content follows as the client sent it, then the poster, then what was derived. */
export const recordLayout = defineLayout("Record", 64, [
  ["kind", 4],
  ["words", 4],
  ["book", 4],
  /** The effective day of an entry, or the last day of a lock. */
  ["day", 4],
  ["time", 8],
  /** The row of the record that this one follows, and its number among those that do, from 1. */
  ["target", 8],
  ["sequence", 4],
  /** An entry's `Outcome`, or an account's currency. See also remainders.ts and ledger/books/frozen-branches.ts. */
  ["detail", 4],
  /** The row of an entry's first line among the transfers, or of a part's first pending one. An account's own row. */
  ["row", 8],
  /** The postings before this record, and its own. The upper half of `postings` has its place in a list (marks.ts). */
  ["postingsBefore", 8],
  ["postings", 4],
  ["contentWords", 4],
]);
export const recordHeadWords = recordLayout.size / 4;

/** In the length of a poster's text: the server has verified the name. */
export const posterVerified = 0x4000_0000;

export const QueryFlag = {
  /** `listEntries`: only open holds. */
  held: 1,
  /** `readBook`, `readSettings` and `listNames`: the reader knows the field `shared`. Others get the JSON without it. */
  shared: 1,
  /** `readSettings` and `listNames`: the same for the field `branch`. */
  branch: 2,
  /** `listTotals`: without the names below. `listBooks`: only those that the caller may read. */
  exact: 2,
  /** `listEntries` with `changedThrough`: also the holds whose deadline the moment has reached. */
  overdue: 2,
  /** `readEntry`, and any other `listEntries`: the reader takes what reversals have left from the list of followers. */
  left: 2,
  /** All lists but `listTotals`: backwards. `from` is then the latest day, and `through` the earliest. */
  newest: 4,
} as const;

/** The greatest `row` of a query. No table reaches it. */
export const queryRowMax = 2 ** 48 - 1;

/** The content of every read. A text follows (key or name), then the number of tags and their texts. */
export const queryLayout = defineLayout("Query", 40, [
  /** 0: now. */
  ["knownAt", 8],
  /** Where a list goes on, within its first day. */
  ["row", 8],
  ["from", 4],
  ["through", 4],
  ["limit", 4],
  ["currency", 4],
  ["flags", 4],
  /** From level 5 on, for open holds: only those that an entry dated through this day may have changed. 0: all. */
  ["changedThrough", 4],
]);

/** The start of every answer to a read. A page may be short, or even empty, and still have `more`. */
export const pageLayout = defineLayout("Page", 32, [
  ["knownAt", 8],
  ["row", 8],
  ["from", 4],
  ["more", 4],
  ["count", 4],
  /** A client with an older chart reads the new one before it decodes the page. */
  ["chartVersion", 4],
]);
