/**
 * Judges replies to `read_feed` (docs/protocol/operations.md §17). Where a page ends depends on the caches. So a page is right if
 * it has the beginning of what follows its position, makes progress, and says truly whether more follows.
 */
import { anyWord, knownAt } from "./books/book.ts";
import type { ReferenceBooks } from "./books/books.ts";
import {
  decode,
  decodeBookRequest,
  decodeResults,
  type Item,
  type Reader,
  text,
  wide,
  wordsOf,
} from "./books/wire.ts";
import { accountCodec, transferCodec } from "./codec.ts";
import type { ReferenceLedger } from "./ledger.ts";
import { type Account, AccountFlag, ChangeEventType, TransferFlag } from "./records.ts";

export const readFeed = 243;
export const FeedStart = { atPosition: 48, atEnd: 49 } as const;
export const feedLimitMax = 8000;

/** Of a reply before its first item: the number of results, a status, a length, and the head of a page. */
const headWords = 3 + 19;

export interface FeedRow {
  readonly kind: number;
  readonly time: bigint;
  /** The position of its table right after it. */
  readonly position: number;
  readonly isImported: boolean;
  content(): number[];
  /** Of a record: the content of the item that must precede its book's first record in a page. */
  readonly introduction?: number[];
}

/** The rows of each kind. */
export type Tables = readonly (readonly FeedRow[])[];

const even = (words: number[]): number[] => (words.length % 2 === 0 ? words : [...words, 0]);

function asCreated(account: Account): Account {
  const balances = {
    debits_pending: 0n,
    debits_posted: 0n,
    credits_pending: 0n,
    credits_posted: 0n,
  };
  return { ...account, ...balances, flags: account.flags & ~AccountFlag.closed };
}

/**
 * Null for an unknown book.
 * @param moment - The time of the newest record while `ledger` was the present state.
 * @param name - "" for the whole feed.
 */
export function tablesOf(
  ledger: ReferenceLedger,
  books: ReferenceBooks,
  moment: bigint,
  name: string,
): Tables | null {
  const records = [...books.byName].flatMap(([other, book]) => {
    const chart = knownAt(moment, book.charts).at(-1)?.chart;
    if (chart === undefined || (name !== "" && other !== name)) return [];
    const introduction = even([
      book.number,
      ...text(other),
      ...text(JSON.stringify(chart.currencies)),
    ]);
    return knownAt(moment, book.records).map(({ time, row, words }) => ({
      kind: 3,
      time,
      position: row + 1,
      isImported: false,
      content: () => even(wide(row + 1).concat(words)),
      introduction,
    }));
  });
  records.sort((a, b) => a.position - b.position);
  if (name !== "") return records.length === 0 ? null : [[], [], [], records];
  const expiries = ledger.changes.filter(({ type }) => type === ChangeEventType.expired);
  return [
    [...ledger.accounts.values()].map((account, index) => ({
      kind: 0,
      time: account.timestamp,
      position: index + 1,
      isImported: (account.flags & AccountFlag.imported) !== 0,
      content: () => wordsOf(accountCodec.encode(asCreated(account))),
    })),
    [...ledger.transfers.values()].map((transfer, index) => ({
      kind: 1,
      time: transfer.timestamp,
      position: index + 1,
      isImported: (transfer.flags & TransferFlag.imported) !== 0,
      content: () => wordsOf(transferCodec.encode(transfer)),
    })),
    expiries.map(({ timestamp, transfer }, index) => ({
      kind: 2,
      time: timestamp,
      position: index + 1,
      isImported: false,
      content: () => wide(timestamp).concat(wordsOf(transferCodec.encode(transfer))),
    })),
    records,
  ];
}

function markOf(row: FeedRow | undefined): number {
  if (row === undefined) return 0;
  const times = (a: bigint, b: bigint): bigint => BigInt.asUintN(32, a * b);
  let mixed = times(BigInt(row.kind), 0x9e37_79b1n);
  for (const word of row.isImported ? row.content() : wide(row.time)) {
    mixed = times(mixed ^ BigInt(word), 0x85eb_ca6bn);
    mixed ^= mixed >> 15n;
  }
  return 2 * Number(times(mixed, 0xc2b2_ae35n) >> 3n) + Number(row.isImported);
}

/** The last row that was read of each table, if any. */
type Place = readonly (FeedRow | undefined)[];

const positionOf = (place: Place): number[] => place.flatMap((row) => wide(row?.position ?? 0));
const checkOf = (place: Place): number => place.reduce((check, row) => check ^ markOf(row), 0);

/** The content of an item that continues after `place`. */
export function feedQuery(place: Place, limit: number): number[] {
  return [...positionOf(place), checkOf(place), limit];
}

/** Null if the tables have no such place. */
function placeOf({ kind, content }: Item, tables: Tables, isWhole: boolean): Place | null {
  if (kind === FeedStart.atEnd) return tables.map((rows) => rows.at(-1));
  const place = [];
  for (const [table, rows] of tables.entries()) {
    const position =
      isWhole || table === 3 ? content[2 * table]! + 2 ** 32 * content[2 * table + 1]! : 0;
    place.push(rows.find((row) => row.position === position));
    if (position > 0 && place[table] === undefined) return null;
  }
  return checkOf(place) === content[8] ? place : null;
}

/** Each table ascends in time, so this is the order in which a reader takes the earliest next row. */
function rowsAfter(place: Place, tables: Tables): FeedRow[] {
  return tables
    .flatMap((rows, table) => rows.filter((row) => row.position > (place[table]?.position ?? 0)))
    .sort((a, b) => Number(a.time - b.time) || a.kind - b.kind);
}

function itemsOf(rows: readonly FeedRow[]): number[] {
  const introduced = new Set<number[]>();
  const item = (kind: number, content: number[]): number[] => [kind, content.length, ...content];
  return rows.flatMap(({ kind, content, introduction }) => {
    if (introduction === undefined || introduced.has(introduction)) return item(kind, content());
    introduced.add(introduction);
    return item(4, introduction).concat(item(kind, content()));
  });
}

function readPage(reader: Reader) {
  return {
    count: reader.word(),
    start: reader.take(12),
    history: reader.integer(2),
    remaining: reader.integer(2),
    nextTime: reader.integer(2),
    items: reader.take(reader.left),
  };
}

function pageFault(
  content: number[],
  start: number[],
  rows: FeedRow[],
  limit: number,
): string | null {
  const page = decode(content, readPage);
  if (page === null) return "no page";
  const { count, remaining, nextTime, items } = page;
  if (`${page.start}` !== `${start}`) return `the position and marks ${page.start}, not ${start}`;
  const most = Math.min(limit, rows.length);
  if (count > most || count < Math.min(1, most)) {
    return `${count} of ${rows.length} events, at a limit of ${limit}`;
  }
  const left = rows.length - count;
  if (left === 0 ? remaining > 0 : remaining < left) return `${remaining} remaining, not ${left}`;
  const next = rows[count]?.time ?? 0n;
  if (nextTime !== next) return `the next time ${nextTime}, not ${next}`;
  const expected = itemsOf(rows.slice(0, count));
  const wrong = expected.findIndex((word, at) => word !== anyWord && word !== items[at]);
  if (wrong >= 0) return `${items[wrong]} as word ${wrong} of its items, not ${expected[wrong]}`;
  return items.length === expected.length ? null : "words after its last item";
}

/** Why the reply to a request with one item is wrong, or null. See `tablesOf` for the other parameters. */
export function feedFault(
  ledger: ReferenceLedger,
  books: ReferenceBooks,
  moment: bigint,
  body: Uint8Array,
  reply: Uint8Array,
): string | null {
  const { book, items, rows: room } = decodeBookRequest(body)!;
  const results = decodeResults(reply);
  if (results === null || results.length > 1 || reply.length > 128 * room)
    return "a malformed reply";
  const [item, result] = [items[0]!, results[0]];
  const expect = (status: string): string | null =>
    result?.status === status ? null : `the status ${result?.status}, not ${status}`;
  const limit = item.content[9] ?? 0;
  const isKnown = item.kind === FeedStart.atPosition || item.kind === FeedStart.atEnd;
  if (!isKnown || item.content.length !== 10 || limit > feedLimitMax) return expect("malformed");
  const tables = tablesOf(ledger, books, moment, book);
  if (tables === null) return expect("unknown_book");
  // The end is behind the newest record of any book.
  const all = item.kind === FeedStart.atEnd ? tablesOf(ledger, books, moment, "")! : tables;
  const place = placeOf(item, tables.with(3, all[3]!), book === "");
  if (place === null) return expect("outdated");
  const rows = rowsAfter(place, tables);
  const fits = headWords + itemsOf(rows.slice(0, Math.min(1, limit))).length <= 32 * room;
  if (!fits) return result === undefined ? null : "a result, though its first event does not fit";
  const start = [...positionOf(place), ...place.map(markOf)];
  return expect("ok") ?? pageFault(result!.content, start, rows, limit);
}
