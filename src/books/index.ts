/** `pacioli/books`: named accounts, journal entries and reports. See docs/books.md. */
export { HistoryChanged, RequestError } from "../client/errors.ts";
export type { AccountType } from "../protocol/books/account-types.ts";
export type { Chart, Limit, Rule, Settings } from "../protocol/books/chart.ts";
export { split } from "./money.ts";
export { openBooks } from "./open-books.ts";
export { type RefusalCode, Refused } from "./refused.ts";
export * from "./types.ts";
