/**
 * `pacioli/books`: named accounts, journal entries and reports. See docs/books.md.
 *
 * Only this file knows the embedded ledger, whose engine loads when a book is in a file or in memory. The rest of the
 * library needs nothing but a client.
 */
import type { LedgerOptions } from "../embedded/ledger.ts";
import { shareLedger } from "../embedded/open-ledger.ts";
import { ledgerOptionNames } from "../embedded/option-names.ts";
import { Refused } from "../protocol/books/refused.ts";
import { bookOf, openBook } from "./book.ts";
import { checkFields } from "./input.ts";
import type { Books, BooksOptions } from "./types.ts";

export { HistoryChanged, RequestError } from "../core/request-error.ts";
export type { AccountType } from "../protocol/books/account-types.ts";
export type { Chart, Limit, LimitPart, Rule, Settings } from "../protocol/books/chart.ts";
export { type RefusalCode, Refused } from "../protocol/books/refused.ts";
export * from "../protocol/books/values.ts";
export * from "./arithmetic.ts";
export * from "./types.ts";

/** The options of `openLedger` apply where `openBooks` opens the ledger itself. */
export interface OpenBooksOptions extends BooksOptions, LedgerOptions {}

/**
 * Opens a book of a ledger. A new book begins with `define`. Books of the same file share one ledger.
 * @param where - The path of a data file, which is created if needed; `":memory:"`, which is a new ledger each time; or
 *   what `createClient` or `openLedger` of this package returned.
 */
export async function openBooks(
  where: string | URL | object,
  options: OpenBooksOptions = {},
): Promise<Books> {
  checkFields("the options", options, ["book", "by", ...ledgerOptionNames]);
  const book = bookOf({ book: options.book, by: options.by });
  const isPath =
    typeof where === "string" || (typeof where === "object" && where !== null && "href" in where);
  if (isPath) {
    const { book: _book, by: _by, ...ofLedger } = options;
    const { ledger, release } = await shareLedger(where as string | URL, ofLedger);
    return openBook(ledger, book, release);
  }
  const stray = ledgerOptionNames.find((name) => options[name] !== undefined);
  if (stray === undefined) return openBook(where, book);
  throw new Refused(
    "malformed",
    `${stray} is only for a path or ":memory:"; a client or ledger keeps the options that it was created with`,
  );
}
