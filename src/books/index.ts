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
import type { ChartNames } from "./charts/chart-names.ts";
import { checkFields, copyOf, flagOf } from "./input.ts";
import { requireValues } from "./missing.ts";
import type { Books, BooksOptions, Nullable, NullableChart } from "./types.ts";

export { HistoryChanged, RequestError } from "../core/request-error.ts";
export type { AccountType } from "../protocol/books/account-types.ts";
export type {
  BranchField,
  Chart,
  Limit,
  LimitPart,
  NewSettings,
  Rule,
  Settings,
  SharedLimits,
  SharedRule,
  StoredSettings,
} from "../protocol/books/chart.ts";
export { type RefusalCode, Refused } from "../protocol/books/refused.ts";
export * from "../protocol/books/values.ts";
export * from "./arithmetic.ts";
export type { ChartNames, NamesAtDepth, NamesOf } from "./charts/chart-names.ts";
export * from "./types.ts";

/** The `LedgerOptions` are only for a path or `":memory:"`. */
export interface OpenBooksOptions<
  Pattern extends string | number = string,
  Code extends string = string,
> extends BooksOptions,
    LedgerOptions {
  /** `openBooks` calls `define` with it. TypeScript then checks names and currencies against it. */
  chart?: NullableChart<Pattern, Code> | undefined;
  /**
   * By default, calls refuse a risky `null` as `malformed`: ignoring `hold: null` would move money instead of holding it.
   * With `false`, `null` means unset, except in `lines`, `book`, `account`, `under` and `match`.
   */
  strict?: boolean | undefined;
}

/**
 * Opens a book of a ledger. For a new book, pass a `chart` or call `define`.
 * @param where - The path of a data file, which is created if needed; `":memory:"`, which is a new ledger each time; or
 *   what `createClient` or `openLedger` of this package returned.
 */
export async function openBooks<
  Pattern extends string | number = string,
  Code extends string = string,
>(
  where: string | URL | object,
  options: Nullable<OpenBooksOptions<Pattern, Code>> = {},
): Promise<Books<ChartNames<Pattern, Code>>> {
  const fields = ["book", "by", "chart", "strict"];
  checkFields("the options", options, [...fields, ...ledgerOptionNames]);
  const given = copyOf(options, fields) as OpenBooksOptions;
  const { book = "main", by, chart, strict, ...ofLedger } = given;
  const strictness = flagOf("strict", strict ?? true) ? "strict" : "lenient";
  requireValues(strictness, "openBooks", options);
  // Before a file is created.
  requireValues(strictness, "a chart", chart);
  const checked = bookOf({ book, by });
  const { ledger, release } = await ledgerAt(where, ofLedger);
  const books = await openBook(ledger, checked, release, strictness);
  try {
    if (chart !== undefined) await books.define(chart);
  } catch (error) {
    await books.close();
    throw error;
  }
  return books as Books<ChartNames<Pattern, Code>>;
}

async function ledgerAt(where: string | URL | object, options: LedgerOptions) {
  const isPath =
    typeof where === "string" || (typeof where === "object" && where !== null && "href" in where);
  if (isPath) return shareLedger(where as string | URL, options);
  const stray = ledgerOptionNames.find((name) => options[name] !== undefined);
  if (stray === undefined) return { ledger: where, release: undefined };
  throw new Refused(
    "malformed",
    `${stray} is only for a path or ":memory:"; a client or ledger keeps the options that it was created with`,
  );
}
