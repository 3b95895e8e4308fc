/** Lists of entries, names, records and statement rows. Each page is a call of its own: see cursor.ts. */

import { isObject, type Limit, limitIn, type Settings } from "../protocol/books/chart.ts";
import { checkReply } from "../protocol/books/content.ts";
import { readEntry, recordAt, skipRecord } from "../protocol/books/decode.ts";
import { bookLimits, dayMax, ItemKind, QueryFlag, queryRowMax } from "../protocol/books/format.ts";
import { accountTotals, type Position, type Query, statementRow } from "../protocol/books/items.ts";
import { accountNameAt, settingsAt } from "../protocol/books/records.ts";
import type { Rules } from "../protocol/books/rules.ts";
import { dayText, moneyText, tagsFrom } from "../protocol/books/texts.ts";
import type { BookRecord, Entry, Tags } from "../protocol/books/values.ts";
import { textAt, type WordReader } from "../protocol/books/words.ts";
import type { Channel, Page } from "./channel.ts";
import { type Cursor, checkCursor, cursorText, listChanged, parseCursor } from "./cursor.ts";
import { correctStates } from "./entries.ts";
import { checkFields, integerOf, isUnder, malformed, nameOf, tagTexts } from "./input.ts";
import type { KnownChart } from "./known-chart.ts";
import {
  checkBranch,
  forEachAccount,
  netAt,
  periodFields,
  periodOf,
  ruleOf,
  signOf,
} from "./totals.ts";
import type {
  AccountFilter,
  EntryFilter,
  List,
  NamedAccount,
  OrderedPeriod,
  PageOptions,
  Period,
  StatementRow,
} from "./types.ts";

interface Source<T> {
  readonly query: Query;
  /** Reads one item. Null if the filter does not want it. */
  read(reader: WordReader, chart: KnownChart): T | null;
  /** The moment of the first page, if the source has read something already. */
  readonly knownAt?: bigint | undefined;
  /** Completes the items of a page. */
  finish?(items: T[]): Promise<void>;
  /** After the items that were read. */
  balance?: bigint;
}

/** Checks the filter, and prepares a page that begins at the cursor, or else the first. */
export type OpenSource<T> = (cursor: Cursor | null) => Promise<Source<T>>;

export async function readPage<T>(
  channel: Channel,
  open: OpenSource<T>,
  options: PageOptions = {},
): ReturnType<List<T>["page"]> {
  checkFields("the options", options, ["after", "limit"]);
  const limit = integerOf("limit", options.limit ?? 100, 10_000);
  const cursor = options.after === undefined ? null : parseCursor(options.after);
  return channel.inOneHistory(async () => {
    const source = await open(cursor);
    const { query } = source;
    const origin = { book: channel.book, query, history: await channel.historyName() };
    if (cursor !== null) checkCursor(cursor, origin);
    const items: T[] = [];
    let position: Partial<Position> = cursor ?? { knownAt: source.knownAt ?? query.knownAt ?? 0n };
    let page: Page;
    do {
      page = await channel.read({ ...query, ...position, limit: limit - items.length });
      // The ledger's records end before the cursor's moment.
      if (page.next.knownAt < (cursor?.knownAt ?? 0n)) throw listChanged();
      const reader = page.items();
      for (let index = 0; index < page.count; index += 1) {
        const item = source.read(reader, channel.chart!);
        if (item !== null) items.push(item);
      }
      position = page.next;
    } while (page.more && items.length < limit);
    await source.finish?.(items);
    if (!page.more) return { items };
    return { items, next: cursorText({ ...page.next, balance: source.balance ?? 0n }, origin) };
  });
}

export function pagesOf<T>(channel: Channel, open: OpenSource<T>): List<T> {
  return listOf((options) => readPage(channel, open, options));
}

export function listOf<T>(page: List<T>["page"]): List<T> {
  return {
    page,
    async *[Symbol.asyncIterator]() {
      let after: string | undefined;
      // A loop that ends early should not pay for a large page.
      for (let limit = 100; ; limit = 1000) {
        const { items, next } = await page({ after, limit });
        yield* items;
        if (next === undefined) return;
        after = next;
      }
    },
  };
}

function isNewestFirst({ order = "oldest" }: OrderedPeriod): boolean {
  if (order !== "oldest" && order !== "newest")
    throw malformed("order", '"oldest" or "newest"', order);
  return order === "newest";
}

function backwards({ from = 0, through = dayMax, flags = 0, ...query }: Query): Query {
  return {
    ...query,
    from: through,
    through: from,
    row: queryRowMax,
    flags: flags | QueryFlag.newest,
  };
}

function hasTags(tags: Tags | undefined, wanted: Tags): boolean {
  return Object.entries(wanted).every(([name, value]) => tags?.[name] === value);
}

export const entryFilterFields = [...periodFields, "account", "tags", "state", "order"];
export const accountFilterFields = ["under", "tags"];
export const statementFields = [...periodFields, "order"];

export async function entrySource(
  channel: Channel,
  filter: EntryFilter = {},
): Promise<Source<Entry>> {
  checkFields("the filter", filter, entryFilterFields);
  const { state } = filter;
  if (state !== undefined && state !== "held") throw malformed("state", '"held"', state);
  const text = filter.account === undefined ? "" : nameOf("account", filter.account);
  const tags = tagTexts(filter.tags);
  const wanted = tagsFrom(tags);
  const flags = state === undefined ? 0 : QueryFlag.held;
  await checkBranch(channel, text);
  const query = { kind: ItemKind.listEntries, ...periodOf(filter), text, tags, flags };
  return {
    query: isNewestFirst(filter) ? backwards(query) : query,
    finish: (entries) => correctStates(channel, entries),
    read(reader, chart) {
      const entry = readEntry(reader, chart);
      const named =
        text === "" ||
        entry.lines.some(({ debit, credit }) => isUnder(debit, text) || isUnder(credit, text));
      return named && hasTags(entry.tags, wanted) && (state ?? entry.state) === entry.state
        ? entry
        : null;
    },
  };
}

/** A listed record that is no entry has an empty list of followers. */
function skipListed(reader: WordReader): number {
  const at = skipRecord(reader);
  reader.word(0);
  return at;
}

function limitInForce(own: Limit | undefined, ofRule: Limit | undefined, rules: Rules): Limit {
  if (!isObject(own ?? ofRule)) return own ?? ofRule ?? null;
  const limits = rules.currencies.map((code) => [
    code,
    limitIn(own, code) ?? limitIn(ofRule, code),
  ]);
  return Object.fromEntries(limits.filter(([, limit]) => limit !== null));
}

export function namedAccount(name: string, settings: Settings, rules: Rules): NamedAccount | null {
  const rule = rules.of(name);
  if (rule === null) return null;
  const account: NamedAccount = { name, type: rule.type, ...settings };
  for (const side of ["min", "max"] as const) {
    const limit = limitInForce(settings[side], rule[side], rules);
    if (limit !== null) account[side] = limit;
  }
  return account;
}

export async function accountSource(
  channel: Channel,
  filter: AccountFilter = {},
): Promise<Source<NamedAccount>> {
  checkFields("the filter", filter, accountFilterFields);
  const text = filter.under === undefined ? "" : nameOf("under", filter.under);
  const tags = tagTexts(filter.tags);
  await checkBranch(channel, text);
  return namesSource(text, tags, namedAccount);
}

export function namesSource<T>(
  text: string,
  tags: readonly string[],
  itemOf: (name: string, settings: Settings, rules: Rules) => T | null,
): Source<T> {
  const wanted = tagsFrom(tags);
  return {
    query: { kind: ItemKind.listNames, text, tags },
    read(reader, { rules }) {
      const at = skipListed(reader);
      const name = accountNameAt(reader.memory, at);
      const settings = settingsAt(reader.memory, at);
      const isWanted = isUnder(name, text) && hasTags(settings.tags, wanted);
      return isWanted ? itemOf(name, settings, rules) : null;
    },
  };
}

export async function recordSource(at: Period = {}): Promise<Source<BookRecord>> {
  checkFields("the options", at, ["knownAt"]);
  return {
    query: { kind: ItemKind.listRecords, ...periodOf(at), through: 0 },
    read: (reader, chart) => recordAt(reader.memory, skipListed(reader), chart),
  };
}

export async function statementSource(
  channel: Channel,
  cursor: Cursor | null,
  account: string,
  code: string,
  period: OrderedPeriod = {},
): Promise<Source<StatementRow>> {
  checkFields("the period", period, statementFields);
  const newest = isNewestFirst(period);
  const text = nameOf("the account", account);
  const currency = await channel.withChart((chart) => chart.currency(code));
  const sign = signOf((await ruleOf(channel, text)).type);
  const query = {
    kind: ItemKind.listPostings,
    ...periodOf(period),
    text,
    currency: currency.number,
  };
  // Debits less credits.
  let net = sign * (cursor?.balance ?? 0n);
  let knownAt: bigint | undefined;
  if (cursor === null && (newest || query.from > 0)) {
    const through = newest ? query.through : query.from - 1;
    [net, knownAt] = await netThrough(channel, { ...query, through });
  } else if (cursor !== null && cursor.checks === undefined) {
    const row = Math.min(queryRowMax, cursor.row + (newest ? 1 : 0));
    net = await netBefore(channel, query, { ...cursor, row });
  }
  let balance = sign * net;
  return {
    query: newest ? backwards(query) : query,
    knownAt,
    get balance() {
      return balance;
    },
    read(reader) {
      const { day, net, key, memo } = readPosting(reader);
      const change = sign * net;
      const after = newest ? balance : balance + change;
      balance = newest ? after - change : after;
      const row: StatementRow = {
        key,
        date: dayText(day),
        change: moneyText(change, currency),
        balance: moneyText(after, currency),
      };
      if (memo !== "") row.memo = memo;
      return row;
    },
  };
}

/** Debits less credits of one account, and the moment at which they were read. */
async function netThrough(channel: Channel, query: Query): Promise<[bigint, bigint]> {
  let net = 0n;
  const exact = { ...query, from: 0, flags: QueryFlag.exact };
  const knownAt = await forEachAccount(channel, exact, (_name, _type, words, at) => {
    net = netAt(words, at + accountTotals.through);
  });
  return [net, knownAt];
}

/** The same before a position of its statement: the total of that day, less its postings from there on. */
async function netBefore(channel: Channel, query: Query, position: Position): Promise<bigint> {
  const day = { ...query, knownAt: position.knownAt, through: position.from };
  let [net] = await netThrough(channel, day);
  for (let page = { next: position, more: true }; page.more; ) {
    const rows = await channel.read({ ...day, ...page.next, limit: 1000 });
    const reader = rows.items();
    for (let index = 0; index < rows.count; index += 1) net -= readPosting(reader).net;
    page = rows;
  }
  return net;
}

function readPosting(reader: WordReader): { day: number; net: bigint; key: string; memo: string } {
  const { memory } = reader;
  const at = reader.skip(statementRow.words);
  const day = memory.words[at + statementRow.day]!;
  const key = textAt(memory, reader.text(bookLimits.keyBytes));
  const memo = textAt(memory, reader.text(bookLimits.memoBytes));
  checkReply(reader.sound && day <= dayMax);
  return { day, net: netAt(memory.words, at + statementRow.change), key, memo };
}
