/** `pacioli/books`: named accounts, journal entries and reports. See docs/books.md. */

export { split } from "../client/books/money.ts";
export { type RefusalCode, Refused } from "../client/books/refused.ts";
export * from "../client/books/types.ts";
export { HistoryChanged, RequestError } from "../client/errors.ts";
export type { AccountType } from "../protocol/books/account-types.ts";
export type { Chart, Limit, Rule, Settings } from "../protocol/books/chart.ts";
export { openBooks } from "./open-books.ts";
