/**
 * `pacioli/books`: named accounts, journal entries and reports. See docs/books.md.
 *
 * Only this file knows the embedded ledger, whose engine loads when a book is in a file or in memory. The rest of the
 * library needs nothing but a client.
 */
import { openLedger } from "../embedded/open-ledger.ts";
import { bookOf, openBook } from "./book.ts";
import type { Books, BooksOptions } from "./types.ts";

export { HistoryChanged, RequestError } from "../core/request-error.ts";
export type { AccountType } from "../protocol/books/account-types.ts";
export type { Chart, Limit, Rule, Settings } from "../protocol/books/chart.ts";
export { type RefusalCode, Refused } from "../protocol/books/refused.ts";
export * from "../protocol/books/values.ts";
export { split } from "./money.ts";
export * from "./types.ts";

/**
 * Opens a book of a ledger. A new book begins with `define`.
 * @param where - The path of a data file, which is created if needed; `":memory:"`; or what `createClient` or
 *   `openLedger` of this package returned.
 */
export async function openBooks(
  where: string | URL | object,
  options: BooksOptions = {},
): Promise<Books> {
  const book = bookOf(options);
  const isPath =
    typeof where === "string" || (typeof where === "object" && where !== null && "href" in where);
  if (!isPath) return openBook(where, book);
  const ledger = await openLedger(where as string | URL);
  return openBook(ledger, book, ledger.close);
}
