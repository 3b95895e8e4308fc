/**
 * Scans a list for what no index knows. That happens in the client, so the ledger does only what any reader of the list
 * could ask of it.
 *
 * Invariants: the work for a page is bounded, however few items match. All pages show one moment, and together they
 * have each match once. A cursor continues only its own search.
 */
import type { Position } from "../../protocol/books/items.ts";
import { dayText } from "../../protocol/books/texts.ts";
import { itemsOf, type ReadChannel } from "../transport/channel.ts";
import type { PageOptions, ScanPage } from "../types.ts";
import { type Cursor, checkCursor, cursorText, listChanged } from "./cursor.ts";
import { pageAsked, type Source } from "./lists.ts";

const requestItems = 500;
const pageRequests = 10;
/** Entries differ in size a thousandfold, so a page also ends once its matches take so many words of the replies. */
const pageWords = 64 * 1024;

export interface Search<Item, T> {
  readonly source: Source<Item>;
  /** What it looks for, for the check of its cursors. */
  readonly terms: readonly string[];
  /** For each item of a reply with that moment: the result, or null if it does not match. */
  select(items: Item[], moment: bigint): (T | null)[] | Promise<(T | null)[]>;
  /** Completes the results of a page. */
  finish?: ((results: T[], knownAt: bigint) => Promise<void>) | undefined;
}

export async function scanPage<Item, T>(
  channel: ReadChannel,
  open: () => Promise<Search<Item, T>>,
  options?: PageOptions,
): Promise<ScanPage<T>> {
  const { cursor, limit } = pageAsked(options);
  return channel.inOneHistory(async () => scanFrom(channel, await open(), cursor, limit));
}

async function scanFrom<Item, T>(
  channel: ReadChannel,
  { source, terms, select, finish }: Search<Item, T>,
  cursor: Cursor | null,
  limit: number,
): Promise<ScanPage<T>> {
  const { query } = source;
  const origin = {
    book: channel.book,
    query: { ...query, tags: [...(query.tags ?? []), ...terms] },
    history: await channel.historyName(),
  };
  if (cursor !== null) checkCursor(cursor, origin);

  /** Scans one reply, and no further than `room` matches reach. */
  async function step(position: Partial<Position>, room: number) {
    let page = await channel.read({ ...query, ...position, limit: requestItems });
    const { knownAt } = page.next;
    if (knownAt < (cursor?.knownAt ?? 0n)) throw listChanged();
    const seen = itemsOf(page, (reader) => {
      const start = reader.at;
      return { item: source.read(reader, channel.chart!, knownAt), words: reader.at - start };
    }).flatMap(({ item, words }, index) => (item === null ? [] : [{ item, index, words }]));
    const results = await select(
      seen.map(({ item }) => item),
      knownAt,
    );
    const surplus = seen.filter((_, at) => results[at] !== null)[room];
    // Only the ledger knows the position of this item, so it is asked for a reply that ends there.
    if (surplus)
      page = await channel.read({ ...query, ...position, knownAt, limit: surplus.index });
    const part = { page, found: [] as T[], scanned: 0, words: 0 };
    for (const [at, { index, words }] of seen.entries()) {
      if (index >= page.count) break;
      part.scanned += 1;
      if (results[at] === null) continue;
      part.found.push(results[at]!);
      part.words += words;
    }
    return part;
  }

  const items: T[] = [];
  let position: Partial<Position> = cursor ?? {};
  for (let requests = 1, scanned = 0, words = 0; ; requests += 1) {
    const part = await step(position, limit - items.length);
    const { more, next } = part.page;
    items.push(...part.found);
    scanned += part.scanned;
    words += part.words;
    position = next;
    if (more && items.length < limit && requests < pageRequests && words < pageWords) continue;
    await finish?.(items, next.knownAt);
    if (!more) return { items, scanned };
    const page = { items, scanned, next: cursorText({ ...next, balance: 0n }, origin) };
    // Lists of accounts have no days.
    return query.from === undefined ? page : { ...page, reached: dayText(next.from) };
  }
}
