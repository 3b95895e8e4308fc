/**
 * The `next` of a page: `KNOWN-AT_DAY_ROW_BALANCE_CHECKS`. It holds the list's moment and position, and for a statement
 * its running balance. So nothing is kept between two pages, here or in the ledger.
 *
 * These numbers mean something only for one query and one history, so a cursor ends with a check of each. Those of
 * release 0.2.0 have none, and are still read.
 */
import { createHash } from "node:crypto";
import { HistoryChanged } from "../../core/request-error.ts";
import { dayMax, queryRowMax } from "../../protocol/books/format.ts";
import type { Position, Query } from "../../protocol/books/items.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { malformed } from "../input.ts";

export interface Cursor extends Position {
  readonly balance: bigint;
  /** Of the query, then of the history. Absent in a cursor of 0.2.0, whose balance may be of any list. */
  readonly checks?: string | undefined;
}

/** What a cursor belongs to. */
export interface Origin {
  readonly book: string;
  readonly query: Query;
  readonly variant?: string | undefined;
  readonly history: string;
}

const pattern = /^(\d{1,19})_(\d{1,6})_(\d{1,15})_(-?\d{1,45})(?:_([\da-f]{24}))?$/;
const checkSize = 12;

export function parseCursor(after: unknown): Cursor {
  const [, knownAt, from, row, balance, checks] =
    (typeof after === "string" && pattern.exec(after)) || [];
  if (!(Number(from) <= dayMax && Number(row) <= queryRowMax))
    throw malformed("after", "the `next` of a page", after);
  return {
    knownAt: BigInt(knownAt!),
    from: Number(from),
    row: Number(row),
    balance: BigInt(balance!),
    checks,
  };
}

const numbersOf = ({ knownAt, from, row, balance }: Cursor): string =>
  [knownAt, from, row, balance].join("_");

export const checkOf = (value: unknown): string =>
  createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, checkSize);

/** The query's `knownAt` is left out: the first page has fixed the moment, so later ones need not repeat it. */
function queryCheck(cursor: Cursor, { book, query, variant }: Omit<Origin, "history">): string {
  const { kind, text, tags, currency, flags, from, through } = query;
  const parts = [numbersOf(cursor), book, kind, text, tags, currency, flags, from, through];
  return checkOf(variant === undefined ? parts : [...parts, variant]);
}

/** False for a cursor of 0.2.0, which does not say. */
export function belongsTo(cursor: Cursor, origin: Omit<Origin, "history">): boolean {
  return cursor.checks?.startsWith(queryCheck(cursor, origin)) ?? false;
}

export const otherList = (): Refused =>
  new Refused(
    "malformed",
    "after belongs to another list; repeat the account, filter, period, order and side of the first page",
  );

export function cursorText(cursor: Cursor, origin: Origin): string {
  return `${numbersOf(cursor)}_${queryCheck(cursor, origin)}${checkOf(origin.history)}`;
}

export const listChanged = (): HistoryChanged =>
  new HistoryChanged(undefined, "read the list from its first page");

export function checkCursor(cursor: Cursor, origin: Origin): void {
  const { checks } = cursor;
  const { knownAt = 0n } = origin.query;
  const isLater = knownAt !== 0n && cursor.knownAt > knownAt;
  if (isLater || (checks !== undefined && !belongsTo(cursor, origin))) throw otherList();
  if (checks !== undefined && !checks.endsWith(checkOf(origin.history))) throw listChanged();
}
