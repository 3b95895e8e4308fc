/**
 * The contents of items and of their results, other than entries (entry.ts) and records (records.ts). The ledger and
 * the library both take their offsets from here. See docs/protocol/books.md.
 */
import { bookLimits, dayMax, ItemKind, QueryFlag, queryLayout } from "./format.ts";
import { wordsOf } from "./integers.ts";
import type { WordWriter } from "./words.ts";

/** Gives each field its offset, from its number of words. Unlike `defineLayout`, it aligns nothing beyond a word. */
export function defineWords<Name extends string>(
  fields: Record<Name, number>,
): Readonly<Record<Name | "words", number>> {
  const offsets: Record<string, number> = {};
  let words = 0;
  for (const [name, count] of Object.entries<number>(fields)) {
    offsets[name] = words;
    words += count;
  }
  return { ...offsets, words } as Record<Name | "words", number>;
}

/** The answer to a booked entry. Its movements follow if the ledger has a say in them, and then a `movedAccount` for each account. */
export const bookedHead = defineWords({ time: 2, day: 1 });

/** An account's totals after an entry. `kind` has its type, and from `placeShift` on its position in the entry. */
export const movedAccount = defineWords({ kind: 1, held: 4, debits: 4, credits: 4 });
export const placeShift = 8;

/** `line` counts from 1, and is 0 if no line is to blame. */
export const refusalHead = defineWords({ day: 1, lockedThrough: 1, line: 1 });
/** Follows the head of a refusal that concerns an account, and is followed by its name. */
export const refusedAccount = defineWords({ amount: 4, bound: 4, currency: 1 });

/** An item of `listTotals`, after the account's name. `before` and `through` are debits, then credits. */
export const accountTotals = defineWords({
  type: 1,
  id: 4,
  version: 2,
  held: 4,
  before: 8,
  through: 8,
});

/** `listTotals` with this tag also asks what holds may still add. The answer is a bit in each item's `type`. */
export const incomingTag = "incoming";
/**
 * With this tag, followed by a depth, the caller needs names only down to that depth, or to that of the query's name. The
 * ledger may then answer with sums of accounts.
 */
export const sumsTag = "sums:";
export const TotalsFlag = {
  /** The amount follows the item. */
  hasIncoming: 256,
  /** The account has changed since the page's moment, and postings do not keep the amount. */
  lacksIncoming: 512,
  /** The item is the sum of all accounts of its type whose names begin so. It has no `id`. */
  isSum: 1024,
} as const;

/** A signed number that no sum of transfers can exceed. */
export const sumFigureWords = 5;

/** An item of `readSums`. `net` is the posted debits less the posted credits. */
export const branchSum = defineWords({
  currency: 1,
  version: 2,
  net: sumFigureWords,
  debitsHeld: sumFigureWords,
  creditsHeld: sumFigureWords,
});

/** An item of `listPostings`, before the entry's key and memo. `change` is the debit, then the credit. */
export const statementRow = defineWords({ day: 1, change: 8 });

/** Where a list goes on. */
export interface Position {
  /** 0: now. */
  readonly knownAt: bigint;
  readonly from: number;
  readonly row: number;
}

/** See `queryLayout`. */
export interface Query extends Partial<Position> {
  readonly kind: number;
  readonly through?: number;
  readonly limit?: number;
  readonly currency?: number;
  readonly flags?: number;
  readonly changedThrough?: number;
  readonly text?: string;
  readonly tags?: readonly string[];
  /** Not sent. The caller learns nothing but the balances at and below `text`, not even the moment. */
  readonly isBalance?: boolean;
}

const mergedKinds: readonly number[] = [
  ItemKind.readBook,
  ItemKind.readSettings,
  ItemKind.listNames,
];

/** For a reader that knows the fields `shared` and `branch`, and what reversals have left among the followers. */
export function withReaderFlags(query: Query): Query {
  const { kind, flags = 0, changedThrough = 0 } = query;
  if (mergedKinds.includes(kind))
    return { ...query, flags: flags | QueryFlag.shared | QueryFlag.branch };
  const hasFollowers = kind === ItemKind.readEntry || kind === ItemKind.listEntries;
  return hasFollowers && changedThrough === 0 ? { ...query, flags: flags | QueryFlag.left } : query;
}

export function writeQuery(writer: WordWriter, query: Query): void {
  const { knownAt = 0n, row = 0, from = 0, through = dayMax, limit = 1 } = query;
  const { currency = 0, flags = 0, text = "", tags = [] } = query;
  const field = queryLayout.word;
  const at = writer.reserve(queryLayout.size / 4);
  writer.put(at + field.knownAt, wordsOf(knownAt), 0, 2);
  writer.put(at + field.row, wordsOf(BigInt(row)), 0, 2);
  writer.set(at + field.from, from);
  writer.set(at + field.through, through);
  writer.set(at + field.limit, limit);
  writer.set(at + field.currency, currency);
  writer.set(at + field.flags, flags);
  writer.set(at + field.changedThrough, query.changedThrough ?? 0);
  writer.text(text);
  writer.word(tags.length);
  for (const tag of tags) writer.text(tag);
}

/** A chart or settings begin with the version that they replace. */
export const changeHead = defineWords({ version: 1 });

export function writeChart(writer: WordWriter, version: number, json: string): void {
  writer.word(version);
  writer.text(json);
}

export function writeSettings(
  writer: WordWriter,
  version: number,
  name: string,
  json: string,
): void {
  writer.word(version);
  writer.text(name);
  writer.text(json);
}

export function writeLock(writer: WordWriter, day: number, reopens: boolean): void {
  writer.word(day);
  writer.word(reopens ? 1 : 0);
}

/** The rows that a count of so many accounts needs as its room: one for each sum that it may add, and one for itself. */
export const countRows = (accounts: number): number => bookLimits.sharedDepths * accounts + 1;

/** The result is one word: 1 if the count is complete, or else 0. */
export function writeCount(writer: WordWriter, accounts: number): void {
  writer.word(accounts);
}
