/**
 * The empty entry that an undo leaves under the key of one that it drops. The ledger stores it like any other, so it
 * needs no format level. It has one of two forms, neither of which the library writes for a caller:
 *
 *   without a date   the flag `copied`, which an import gives only to entries with a date
 *   with a date      the `data` below, which is no JSON
 *
 * The ledger takes `{ lines: [] }` for a repetition of the first form. So earlier libraries still learn that the key
 * has booked nothing.
 */
import { type EntryView, writeEmptyEntry } from "./entry.ts";
import { EntryFlag, linkFlags } from "./format.ts";
import { textAt, type WordWriter } from "./words.ts";

/** One word, which every entry but an empty one has to spare. */
export const undoneData = "undo";

/** The lengths of memo, link, data, tags, accounts, lines and expectations. */
const wordsAfterKey = 7;

/** It has nothing but a key, and perhaps a date. */
export const isBare = ({ memoAt, end }: EntryView): boolean => end === memoAt + wordsAfterKey;

export function isUndone(entry: EntryView): boolean {
  if (entry.moves.lines > 0 || entry.has(linkFlags)) return false;
  if (isBare(entry)) return entry.date === 0 && entry.has(EntryFlag.copied);
  return textAt(entry.memory, entry.dataAt) === undoneData;
}

/** The key is at source[keyAt]. */
export function writeUndone(
  writer: WordWriter,
  date: number,
  source: Uint32Array,
  keyAt: number,
): void {
  if (date === 0) writeEmptyEntry(writer, EntryFlag.copied, date, source, keyAt, -1);
  else writeEmptyEntry(writer, 0, date, source, keyAt, -1, undoneData);
}
