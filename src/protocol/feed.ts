/**
 * The numbers and layouts of `read_feed` (docs/protocol/operations.md §17). Its request and reply have the framing of books.
 *
 * A *position* has one number for each of four tables that only grow. Its *check* sums up the times of the rows just
 * before it, so a ledger with other rows refuses the position.
 */
import { defineLayout } from "../core/layout.ts";
import { AccountFlag, TransferFlag, transferRecord } from "./records.ts";

/** The kinds of a request's first item. */
export const FeedStart = { atPosition: 48, atEnd: 49 } as const;
/** The kind of a second item, which asks for balances. A ledger that cannot add them ignores it. */
export const feedWantsBalances = 50;

/** The first four are the tables. Among events of the same time, the lower kind comes first. */
export const FeedKind = {
  account: 0,
  transfer: 1,
  expiry: 2,
  record: 3,
  /** No event: what a client needs to decode the page's records of one book. */
  book: 4,
  /** No event: the accounts of the entry before it, with their totals afterwards. */
  balances: 5,
} as const;
export const feedTables = 4;

export const feedEventsMax = 8000;

/**
 * These bits of a history's high word are its *edition*. An undo draws a new one, and other restores of level 4 keep
 * it. A check covers only the last rows before a position, so it cannot show that an undo has changed an earlier one.
 */
export const editionMask = 0xff_ffff;

export const feedQueryLayout = defineLayout("FeedQuery", 40, [
  ["position", 32],
  ["check", 4],
  ["limit", 4],
]);

/** A page is the number of its events, this, and items of an even number of words: kind, words, content. */
export const feedPageLayout = defineLayout("FeedPage", 72, [
  /** Where the page begins, and the marks of the rows before that. */
  ["position", 32],
  ["marks", 16],
  ["history", 8],
  ["remaining", 8],
  ["nextTime", 8],
]);

/** Accounts have these at the same places. */
const { timestamp: timeWord, code: codeFlagsWord } = transferRecord.word;
/** By kind. */
const importedBits = [AccountFlag.imported << 16, TransferFlag.imported << 16];

/**
 * 30 bits for the row whose time is at words[at]. A check is the exclusive or of four marks. After a restore, another
 * row can be imported with the same time. So the mark of an imported row covers all its fields, and is odd.
 */
export function markOf(kind: number, words: Uint32Array, at: number): number {
  const rowAt = at - timeWord;
  const imported =
    kind <= FeedKind.transfer && (words[rowAt + codeFlagsWord]! & importedBits[kind]!) !== 0;
  let mixed = Math.imul(kind, 0x9e37_79b1);
  for (let word = imported ? rowAt : at; word < at + 2; word += 1) {
    mixed = Math.imul(mixed ^ words[word]!, 0x85eb_ca6b);
    mixed ^= mixed >>> 15;
  }
  return 2 * (Math.imul(mixed, 0xc2b2_ae35) >>> 3) + Number(imported);
}

export const isImportedMark = (mark: number): boolean => mark % 2 === 1;
