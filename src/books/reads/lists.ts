/** Lists of entries, names and records. Each page is a call of its own: see cursor.ts. */

import type { Settings } from "../../protocol/books/chart.ts";
import { readEntry, recordAt, skipRecord } from "../../protocol/books/decode.ts";
import { dayMax, ItemKind, QueryFlag, queryRowMax } from "../../protocol/books/format.ts";
import type { Position, Query } from "../../protocol/books/items.ts";
import { accountNameAt, settingsAt } from "../../protocol/books/records.ts";
import type { Rules } from "../../protocol/books/rules.ts";
import { tagsFrom } from "../../protocol/books/texts.ts";
import type { BookRecord, Entry, Tags } from "../../protocol/books/values.ts";
import type { WordReader } from "../../protocol/books/words.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import { checkOptions, copyOf, integerOf, isUnder, malformed, nameOf, tagTexts } from "../input.ts";
import { itemsOf, type Page, type ReadChannel } from "../transport/channel.ts";
import type { Calls } from "../transport/open-calls.ts";
import type {
  AccountFilter,
  EntryFilter,
  List,
  NamedAccount,
  Nullable,
  OrderedPeriod,
  PageOptions,
  Period,
} from "../types.ts";
import { type Cursor, checkCursor, cursorText, listChanged, parseCursor } from "./cursor.ts";
import { completeEntries, endIfDue } from "./entries.ts";
import { namedAccount } from "./named-account.ts";
import { checkBranch, periodOf } from "./totals.ts";

/** Consecutive items of a list. */
export interface Stretch<T> extends Pick<Page, "next" | "more"> {
  readonly items: T[];
}

export interface Source<T> {
  readonly query: Query;
  /** Tells apart the cursors of lists that share a query. */
  readonly variant?: string | undefined;
  /** Reads one item of a page with that moment. Null if the filter does not want it. */
  read(reader: WordReader, chart: KnownChart, moment: bigint): T | null;
  /** For a list that the ledger does not have: reads from the query's position on, in place of one request. */
  readonly fetch?: ((query: Query, limit: number) => Promise<Stretch<T>>) | undefined;
  /** The moment of the first page, if the source has read something already. */
  readonly knownAt?: bigint | undefined;
  /** Completes the items of a page. */
  finish?(items: T[], knownAt: bigint): Promise<void>;
  /** After the items that were read. */
  balance?: bigint;
}

/** Checks the filter, and prepares a page that begins at the cursor, or else the first. */
export type OpenSource<T> = (cursor: Cursor | null) => Promise<Source<T>>;

export function pageAsked(options: PageOptions = {}): { cursor: Cursor | null; limit: number } {
  checkOptions("the options", options, ["after", "limit"]);
  const limit = integerOf("limit", options.limit ?? 100, 10_000);
  return { cursor: options.after === undefined ? null : parseCursor(options.after), limit };
}

export async function readPage<T>(
  channel: ReadChannel,
  open: OpenSource<T>,
  options?: PageOptions,
): ReturnType<List<T>["page"]> {
  const { cursor, limit } = pageAsked(options);
  return channel.inOneHistory(async () => {
    const source = await open(cursor);
    const { query, variant } = source;
    const origin = { book: channel.book, query, variant, history: await channel.historyName() };
    if (cursor !== null) checkCursor(cursor, origin);
    const items: T[] = [];
    let position: Partial<Position> = cursor ?? { knownAt: source.knownAt ?? query.knownAt ?? 0n };
    const readStretch = async (asked: Query, count: number): Promise<Stretch<T>> => {
      const page = await channel.read({ ...asked, limit: count });
      const all = itemsOf(page, (reader) => source.read(reader, channel.chart!, page.next.knownAt));
      return { items: all.filter((item) => item !== null), next: page.next, more: page.more };
    };
    let page: Stretch<T>;
    do {
      page = await (source.fetch ?? readStretch)({ ...query, ...position }, limit - items.length);
      // The ledger's records end before the cursor's moment.
      if (page.next.knownAt < (cursor?.knownAt ?? 0n)) throw listChanged();
      items.push(...page.items);
      position = page.next;
    } while (page.more && items.length < limit);
    await source.finish?.(items, page.next.knownAt);
    if (!page.more) return { items };
    return { items, next: cursorText({ ...page.next, balance: source.balance ?? 0n }, origin) };
  });
}

/** All replies to a query. Each next request goes out first, so that the ledger works on it meanwhile. */
export async function* pagesAhead(
  channel: Pick<ReadChannel, "read">,
  query: Query,
): AsyncGenerator<Page> {
  let page = await channel.read(query);
  while (page.more) {
    const next = channel.read({ ...query, ...page.next });
    // The caller may stop before it waits for this.
    next.catch(() => {});
    yield page;
    page = await next;
  }
  yield page;
}

export function pagesOf<T>(channel: ReadChannel, open: OpenSource<T>): List<T> {
  return listOf((options) => readPage(channel, open, options));
}

/** @param calls - A slow loop must not get the rest of a page after their signal was aborted. */
export function listOf<Page extends { items: unknown[]; next?: string }>(
  page: (options?: PageOptions) => Promise<Page>,
  calls?: Calls,
): AsyncIterable<Page["items"][number]> & { page(options?: Nullable<PageOptions>): Promise<Page> } {
  return {
    page: (options) => page(copyOf(options, ["after", "limit", "signal", "timeoutMs"])),
    async *[Symbol.asyncIterator]() {
      let after: string | undefined;
      // A loop that ends early should not pay for a large page.
      for (let limit = 100; ; limit = 1000) {
        const { items, next } = await page({ after, limit });
        for (const item of items) {
          calls?.throwIfAborted();
          yield item;
        }
        if (next === undefined) return;
        after = next;
      }
    },
  };
}

export function isNewestFirst({ order = "oldest" }: OrderedPeriod): boolean {
  if (order !== "oldest" && order !== "newest")
    throw malformed("order", '"oldest" or "newest"', order);
  return order === "newest";
}

export function backwards({ from = 0, through = dayMax, flags = 0, ...query }: Query): Query {
  const start = { from: through, row: queryRowMax };
  return { ...query, ...start, through: from, flags: flags | QueryFlag.newest };
}

function hasTags(tags: Tags | undefined, wanted: Tags): boolean {
  return Object.entries(wanted).every(([name, value]) => tags?.[name] === value);
}

export async function entrySource(
  channel: ReadChannel,
  filter: EntryFilter,
): Promise<Source<Entry>> {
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
    finish: (entries, knownAt) => completeEntries(channel, entries, knownAt),
    read(reader, chart, moment) {
      const entry = endIfDue(readEntry(reader, chart), moment);
      const named =
        text === "" ||
        entry.lines.some(({ debit, credit }) => isUnder(debit, text) || isUnder(credit, text));
      const hasState = (state ?? entry.state) === entry.state;
      return named && hasState && hasTags(entry.tags, wanted) ? entry : null;
    },
  };
}

/** A listed record that is no entry has an empty list of followers. */
export function skipListed(reader: WordReader): number {
  const at = skipRecord(reader);
  reader.word(0);
  return at;
}

export async function accountSource(
  channel: ReadChannel,
  filter: AccountFilter,
): Promise<Source<NamedAccount>> {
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

export async function recordSource(
  at: Period = {},
  decode = recordAt,
): Promise<Source<BookRecord>> {
  return {
    query: { kind: ItemKind.listRecords, ...periodOf(at), through: 0 },
    read: (reader, chart) => decode(reader.memory, skipListed(reader), chart),
  };
}
