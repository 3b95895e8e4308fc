/**
 * Finds entries and accounts by what no index knows: words and amounts. It scans the list that the other conditions
 * select, in the client, so the ledger does only what any reader of that list could ask of it.
 *
 * Invariants: the work for a page is bounded, however few items match. All pages show one moment, and together they
 * have each match once. A cursor continues only its own search.
 */
import type { Position } from "../protocol/books/items.ts";
import { dayText } from "../protocol/books/texts.ts";
import type { Entry } from "../protocol/books/values.ts";
import type { ReadChannel } from "./channel.ts";
import { checkCursor, cursorText, listChanged, parseCursor } from "./cursor.ts";
import { checkFields, copyOf, integerOf, malformed, textOf } from "./input.ts";
import {
  accountFilterFields,
  accountSource,
  entryFilterFields,
  entrySource,
  type OpenSource,
} from "./lists.ts";
import { amountMatcher, wordMatcher } from "./matchers.ts";
import type {
  AccountSearch,
  EntrySearch,
  NamedAccount,
  PageOptions,
  Scan,
  ScanPage,
} from "./types.ts";

const textBytesMax = 256;
const requestItems = 500;
const pageRequests = 10;
/** Entries differ in size a thousandfold, so a page also ends once its matches take so many words of the replies. */
const pageWords = 64 * 1024;

interface Search<T> {
  readonly source: Awaited<ReturnType<OpenSource<T>>>;
  /** What it looks for, for the check of its cursors. */
  readonly terms: readonly string[];
  matches(item: T): boolean;
}

export function findEntries(channel: ReadChannel, given: EntrySearch = {}): Scan<Entry> {
  const fields = [...entryFilterFields, "text", "amount", "signal"];
  return scanOf(channel, given, fields, async ({ text = "", amount, ...filter }) => {
    const hasWords = wordMatcher(textOf("text", text, textBytesMax));
    const hasAmount = amount === undefined ? () => true : await checkedAmount(channel, amount);
    return {
      source: await entrySource(channel, filter),
      terms: [text, amount ?? ""],
      matches: ({ key, memo, lines, tags = {} }) =>
        hasWords([memo, ...lines.map((line) => line.memo)], [key, ...Object.values(tags)]) &&
        hasAmount(lines),
    };
  });
}

export function findAccounts(channel: ReadChannel, given: AccountSearch = {}): Scan<NamedAccount> {
  const fields = [...accountFilterFields, "text", "signal"];
  return scanOf(channel, given, fields, async ({ text = "", ...filter }) => {
    const hasWords = wordMatcher(textOf("text", text, textBytesMax));
    return {
      source: await accountSource(channel, filter),
      terms: [text],
      matches: ({ name, title }) => hasWords([name, title]),
    };
  });
}

const amountPattern = /^[-+]?(\d{1,40})(?:\.(\d{1,40}))?(?: ([A-Za-z][\w.-]{0,23}))?$/;

async function checkedAmount(channel: ReadChannel, amount: unknown) {
  const [, whole, fraction = "", code] =
    (typeof amount === "string" && amountPattern.exec(amount)) || [];
  if (whole === undefined)
    throw malformed("amount", 'a string such as "1250.50" or "1250.50 USD"', amount);
  // A misspelt currency must not pass for "nothing found".
  if (code !== undefined) await channel.withChart((chart) => chart.currency(code));
  return amountMatcher(whole, fraction, code);
}

function scanOf<T, Given extends { signal?: AbortSignal | undefined }>(
  channel: ReadChannel,
  given: Given,
  fields: readonly string[],
  open: (conditions: Omit<Given, "signal">) => Promise<Search<T>>,
): Scan<T> {
  const copy = copyOf(given, fields);
  const page = (options: PageOptions = {}) =>
    channel.calls.during(async () => {
      checkFields("the search", copy, fields);
      checkFields("the options", options, ["after", "limit"]);
      const { signal, ...conditions } = copy;
      if (signal !== undefined && typeof signal?.throwIfAborted !== "function")
        throw malformed("signal", "an AbortSignal", signal);
      const { after } = options;
      const limit = integerOf("limit", options.limit ?? 100, 10_000);
      return channel.inOneHistory(async () =>
        scanPage(channel, await open(conditions), after, limit, signal),
      );
    });
  return {
    page,
    async *[Symbol.asyncIterator]() {
      let after: string | undefined;
      do {
        const { items, next } = await page({ after, limit: 1000 });
        yield* items;
        after = next;
      } while (after !== undefined);
    },
  };
}

async function scanPage<T>(
  channel: ReadChannel,
  { source, terms, matches }: Search<T>,
  after: string | undefined,
  limit: number,
  signal: AbortSignal | undefined,
): Promise<ScanPage<T>> {
  const { query } = source;
  const origin = {
    book: channel.book,
    query: { ...query, tags: [...(query.tags ?? []), ...terms] },
    history: await channel.historyName(),
  };
  const cursor = after === undefined ? null : parseCursor(after);
  if (cursor !== null) checkCursor(cursor, origin);

  /** Scans up to `count` items, and no further than `room` matches reach. */
  async function step(position: Partial<Position>, count: number, room: number) {
    signal?.throwIfAborted();
    const page = await channel.read({ ...query, ...position, limit: count });
    const { knownAt } = page.next;
    if (knownAt < (cursor?.knownAt ?? 0n)) throw listChanged();
    const reader = page.items();
    const part = { page, found: [] as T[], scanned: 0, words: 0 };
    for (let index = 0; index < page.count; index += 1) {
      const start = reader.at;
      const item = source.read(reader, channel.chart!, knownAt);
      if (item === null) continue;
      part.scanned += 1;
      if (!matches(item)) continue;
      // Only the ledger knows the position of this item, so it is asked for a reply that ends there.
      if (part.found.length === room) return step({ ...position, knownAt }, index, room);
      part.found.push(item);
      part.words += reader.at - start;
    }
    return part;
  }

  const items: T[] = [];
  let position: Partial<Position> = cursor ?? {};
  for (let requests = 1, scanned = 0, words = 0; ; requests += 1) {
    const part = await step(position, requestItems, limit - items.length);
    const { more, next } = part.page;
    items.push(...part.found);
    scanned += part.scanned;
    words += part.words;
    position = next;
    if (more && items.length < limit && requests < pageRequests && words < pageWords) continue;
    await source.finish?.(items);
    if (!more) return { items, scanned };
    const page = { items, scanned, next: cursorText({ ...next, balance: 0n }, origin) };
    // A list of names has no days.
    return query.from === undefined ? page : { ...page, reached: dayText(next.from) };
  }
}
