/** How the plain accounts and transfers of books are told from others (docs/protocol/books.md §3). */
import { u64CompareAt } from "../../core/u128.ts";
import { transferRecord } from "../records.ts";

/** Books claim ledger numbers from here on, and pass those that plain accounts have. */
export const ledgerFirst = 1_000_000_001;

/**
 * Word 1 of each id: "book" in ASCII. The upper half is the row's timestamp, and word 0 repeats its low word. V8 hashes
 * a bigint by its lower 64 bits, so with a constant there, a `Map` of these ids would take quadratic time.
 */
export const idMark = 0x626f_6f6b;

/** For a stored account or transfer. Both have these fields in the same places. */
export function isBookRowAt(words: Uint32Array, at: number): boolean {
  const { ledger, timestamp } = transferRecord.word;
  return (
    words[at] === words[at + 2] &&
    words[at + 1] === idMark &&
    words[at + ledger]! >= ledgerFirst &&
    u64CompareAt(words, at + 2, words, at + timestamp) === 0
  );
}
