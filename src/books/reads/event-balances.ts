/**
 * Adds to the entries of the feed the balances that they left. From level 9 on, the ledger puts them into the page.
 * Below it, each entry is read by its key, and those reads share requests.
 *
 * Invariant: a page and its balances are of one history. After a restore or an undo, the same key may have other balances.
 */
import type { ExtendedClient } from "../../client/client.ts";
import { parseCursor } from "../../client/feed/cursor.ts";
import { asksBalances, type ReadEvents } from "../../client/feed/events.ts";
import type { FeedEvent } from "../../client/feed/types.ts";
import { senderOf } from "../../client/raw-requests.ts";
import { checkReply } from "../../protocol/books/content.ts";
import { readPosted } from "../../protocol/books/decode.ts";
import { ItemKind } from "../../protocol/books/format.ts";
import { CallLimits } from "../transport/call-limits.ts";
import { Channel, lookUpAll } from "../transport/channel.ts";
import { StoppableChannel } from "../transport/stoppable-channel.ts";
import type { CallOptions } from "../types.ts";

/** A limit for pages with balances, which are many times as large as their records. */
export const balancesPageEvents = 1000;

type EntryEvent = Extract<FeedEvent, { type: "record" }> & { data: { type: "entry" } };

const lacksBalances = (event: FeedEvent): event is EntryEvent =>
  event.type === "record" && event.data.type === "entry" && event.balances === undefined;

export function withBalances(read: ReadEvents, channelOf: (book: string) => Channel): ReadEvents {
  const addTo = (event: EntryEvent, limits: CallOptions): Promise<void> => {
    const shared = channelOf(event.book);
    const channel = new StoppableChannel(shared, new CallLimits(shared, [limits]));
    return channel.calls.during(async () => {
      const page = await channel.read({ kind: ItemKind.readEntry, text: event.data.key });
      checkReply(page.count === 1);
      event.balances = readPosted(page.items(), channel.chart!).balances;
    });
  };
  return async (options = {}) => {
    const historyOf = (cursor: string): string => parseCursor(cursor, options.book ?? "").history;
    for (;;) {
      const page = await read({ ...options, ...{ [asksBalances]: true } });
      const entries = page.events.filter(lacksBalances);
      if (entries.length === 0) return page;
      const adding = lookUpAll(entries, (event) => addTo(event, options));
      const [added] = await Promise.allSettled([adding]);
      // From the page's beginning, so that `HistoryChanged` offers a cursor that skips nothing.
      const again = await read({ ...options, limit: 0 });
      if (historyOf(again.cursor) !== historyOf(page.cursor)) continue;
      if (added.status === "rejected") throw added.reason;
      return page;
    }
  };
}

const readers = new WeakMap<ExtendedClient, ReadEvents>();

/** For a feed of any books. It keeps their charts as long as the client lives. */
export function readWithBalances(client: ExtendedClient): ReadEvents {
  const channels = new Map<string, Channel>();
  const channelOf = (book: string): Channel => {
    if (!channels.has(book)) channels.set(book, new Channel(senderOf(client)!, book, ""));
    return channels.get(book)!;
  };
  if (!readers.has(client)) readers.set(client, withBalances(client.readEvents, channelOf));
  return readers.get(client)!;
}
