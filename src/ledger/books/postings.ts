/**
 * A *posting* is what one entry did to one account, with the account's totals afterwards. Statements and past balances
 * are made of postings, so they never show a part of an entry.
 */
import { defineLayout } from "../../core/layout.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { movedAccount } from "../../protocol/books/items.ts";
import type { WordWriter } from "../../protocol/books/words.ts";
import type { SortedIndex } from "../store.ts";
import { keyHigh, keyLow, PostingList, postingTerm } from "./keys.ts";

/** `previous` and `tree` are a row plus one, or 0. */
export const postingLayout = defineLayout("Posting", 128, [
  ["day", 4],
  /** `PostingFlag`, the account's type from bit 8, and its position in the entry from bit 16. */
  ["flags", 4],
  ["account", 8],
  ["entry", 8],
  ["time", 8],
  ["previous", 8],
  ["tree", 8],
  /** What the entry posted. */
  ["debit", 16],
  ["credit", 16],
  /** The totals afterwards. */
  ["held", 16],
  ["debits", 16],
  ["credits", 16],
]);
export const postingWords = postingLayout.size / 4;
const field = postingLayout.word;

export const PostingFlag = {
  /** It does more than hold or release, so a statement shows it. */
  posts: 1,
  /** It posts on a later day than any before it. */
  opensDay: 2,
} as const;

/** Answers with the account of the posting at words[at], as `post_entries` has done. */
export function writeMovedAccount(reply: WordWriter, words: Uint32Array, at: number): void {
  const to = reply.reserve(movedAccount.words);
  reply.set(to + movedAccount.kind, words[at + field.flags]! >>> 8);
  reply.put(to + movedAccount.held, words, at + field.held, 4);
  reply.put(to + movedAccount.debits, words, at + field.debits, 4);
  reply.put(to + movedAccount.credits, words, at + field.credits, 4);
}

export function indexPosting(
  index: SortedIndex,
  words: Uint32Array,
  at: number,
  row: number,
): void {
  const account = u64ReadNumber(words, at + field.account);
  const flags = words[at + field.flags]!;
  const day = words[at + field.day]!;
  add(index, row, PostingList.asRecorded, account, 0);
  if ((flags & PostingFlag.posts) !== 0) add(index, row, PostingList.byDay, account, day);
  if ((flags & PostingFlag.opensDay) !== 0) add(index, row, PostingList.dayOpeners, account, day);
}

function add(index: SortedIndex, row: number, list: number, account: number, day: number): void {
  const term = postingTerm(list, account);
  index.addShort(row, keyLow(term, day), keyHigh(term));
}
