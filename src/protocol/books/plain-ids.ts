/** How the plain accounts and transfers of books are told from others (docs/protocol/books.md §3). */
import { u64CompareAt } from "../../core/u128.ts";
import { transferRecord } from "../records.ts";

/** Books claim ledger numbers from here on, and pass those that plain accounts have. */
export const ledgerFirst = 1_000_000_001;

/** The lower half of each id: "books" in ASCII. The upper half is the row's timestamp. */
export const idMarkLow = 0x6f6f_6b73;
export const idMarkHigh = 0x62;

/** For a stored account or transfer. Both have these fields in the same places. */
export function isBookRowAt(words: Uint32Array, at: number): boolean {
  const { ledger, timestamp } = transferRecord.word;
  return (
    words[at] === idMarkLow &&
    words[at + 1] === idMarkHigh &&
    words[at + ledger]! >= ledgerFirst &&
    u64CompareAt(words, at + 2, words, at + timestamp) === 0
  );
}
