/**
 * Adds to the entries of the feed the balances that they left. The feed has only records, so each entry is read by its
 * key, and those reads share requests.
 *
 * Invariant: a page and its balances are of one history. After a restore or an undo, the same key may have other balances.
 */
import { parseCursor } from "../client/feed/cursor.ts";
import type { ReadEvents } from "../client/feed/events.ts";
import type { FeedEvent } from "../client/feed/types.ts";
import { checkReply } from "../protocol/books/content.ts";
import { readPosted } from "../protocol/books/decode.ts";
import { ItemKind } from "../protocol/books/format.ts";
import type { ReadChannel } from "./channel.ts";

/** Entries that wait for their balances together. */
const lookupsMax = 256;

type EntryEvent = Extract<FeedEvent, { type: "record" }> & { data: { type: "entry" } };

const isEntry = (event: FeedEvent): event is EntryEvent =>
  event.type === "record" && event.data.type === "entry";

export function withBalances(
  read: ReadEvents,
  channelOf: (book: string) => ReadChannel,
): ReadEvents {
  const addTo = async (event: EntryEvent): Promise<void> => {
    const channel = channelOf(event.book);
    const page = await channel.read({ kind: ItemKind.readEntry, text: event.data.key });
    checkReply(page.count === 1);
    event.balances = readPosted(page.items(), channel.chart!).balances;
  };
  const addAll = async (entries: readonly EntryEvent[], signal?: { aborted: boolean }) => {
    for (let at = 0; at < entries.length && !signal?.aborted; at += lookupsMax)
      await Promise.all(entries.slice(at, at + lookupsMax).map(addTo));
  };
  return async (options = {}) => {
    const historyOf = (cursor: string): string => parseCursor(cursor, options.book ?? "").history;
    for (;;) {
      const page = await read(options);
      const entries = page.events.filter(isEntry);
      if (entries.length === 0) return page;
      const [added] = await Promise.allSettled([addAll(entries, options.signal)]);
      // From the page's beginning, so that `HistoryChanged` offers a cursor that skips nothing.
      const again = await read({ ...options, limit: 0 });
      if (historyOf(again.cursor) !== historyOf(page.cursor)) continue;
      if (added.status === "rejected") throw added.reason;
      return page;
    }
  };
}
