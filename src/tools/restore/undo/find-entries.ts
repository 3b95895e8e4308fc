/**
 * Finds the entries that a list of keys means. A list may lack the book, and CSV does not keep every key exactly.
 *
 * Invariant: nothing is guessed. A line means exactly one entry of the ledger at the restored moment, or the undo stops.
 */
import { BackupError } from "../../../backup/backup-error.ts";
import { entryId, entryText, type LooseKey } from "./id-set.ts";
import type { WatchedLedger } from "./watched-ledger.ts";

/** Returns the `entryId`. @param moment - As text. @throws {BackupError} */
export async function entryMeant(
  { books, hasBooks }: WatchedLedger,
  loose: LooseKey,
  moment: string,
): Promise<string> {
  const names = loose.book !== undefined ? [loose.book] : hasBooks ? await books.names() : [];
  const found: { book: string; key: string }[] = [];
  for (const book of hasBooks ? names : []) {
    for (const key of loose.spellings)
      if ((await books.timeOf(book, key)) !== null) found.push({ book, key });
  }
  const [first, second] = found;
  if (first === undefined) {
    const key = loose.spellings[0]!;
    const book = loose.book ?? (names.length === 1 ? names[0] : undefined);
    throw noEntry(moment, { book, key });
  }
  if (second === undefined) return entryId(first.book, first.key);
  const remedy =
    first.book === second.book
      ? "name it in a JSON file, which keeps keys exactly"
      : "say which with --book, or with a column named book";
  throw new BackupError(
    `the list may mean ${entryText(first)} or ${entryText(second)}; ${remedy}.`,
  );
}

export function noEntry(
  moment: string,
  { book, key }: { book: string | undefined; key: string },
): BackupError {
  const what =
    book === undefined ? `entry ${JSON.stringify(key)} in any book` : entryText({ book, key });
  // Our CSV and tables write this character in place of controls.
  const remedy = key.includes("\ufffd")
    ? "name it in a JSON file, which keeps keys exactly"
    : "correct the list of keys, or restore a later moment once the backup has reached it";
  return new BackupError(`the ledger up to ${moment} has no ${what}; ${remedy}.`);
}
