/**
 * Adds to the entries of the feed the balances that they left. The feed has only records, so each entry is read by its
 * key, and those reads share requests.
 *
 * Invariant: a page and its balances are of one history. After a restore or an undo, the same key may have other balances.
 */
import { onAbort } from "../client/abort.ts";
import { parseCursor } from "../client/feed/cursor.ts";
import type { ReadEvents } from "../client/feed/events.ts";
import type { FeedEvent, FeedOptions } from "../client/feed/types.ts";
import { checkReply } from "../protocol/books/content.ts";
import { readPosted } from "../protocol/books/decode.ts";
import { ItemKind } from "../protocol/books/format.ts";
import type { ReadChannel } from "./channel.ts";

/** A limit for pages with balances, which are many times as large as their records. */
export const balancesPageEvents = 1000;
/** Entries that wait for their balances together. */
const lookupsMax = 256;

const outages = ["ERR_TIMEOUT", "ERR_UNREACHABLE", "ERR_CLIENT_EVICTED"];

type EntryEvent = Extract<FeedEvent, { type: "record" }> & { data: { type: "entry" } };

const isEntry = (event: FeedEvent): event is EntryEvent =>
  event.type === "record" && event.data.type === "entry";

/** Undefined as soon as the signal is aborted, because the reads of a channel cannot be called back. */
function settled(
  work: Promise<void>,
  signal: FeedOptions["signal"],
): Promise<PromiseSettledResult<void> | undefined> {
  return new Promise((resolve) => {
    const stopListening = signal && onAbort(signal, () => resolve(undefined));
    void Promise.allSettled([work]).then(([result]) => {
      stopListening?.();
      resolve(result);
    });
  });
}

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
  const addAll = async (entries: readonly EntryEvent[], signal: FeedOptions["signal"]) => {
    for (let at = 0; at < entries.length && !signal?.aborted; at += lookupsMax)
      await Promise.all(entries.slice(at, at + lookupsMax).map(addTo));
  };
  return async (options = {}) => {
    const historyOf = (cursor: string): string => parseCursor(cursor, options.book ?? "").history;
    for (;;) {
      const page = await read(options);
      const entries = page.events.filter(isEntry);
      if (entries.length === 0) return page;
      const added = await settled(addAll(entries, options.signal), options.signal);
      // From the page's beginning, so that `HistoryChanged` offers a cursor that skips nothing.
      const again = await read({ ...options, limit: 0 });
      if (historyOf(again.cursor) !== historyOf(page.cursor)) continue;
      if (added?.status === "fulfilled") return page;
      // The ledger answers again, so an outage is over.
      if (!outages.includes(added?.reason?.code)) throw added?.reason;
    }
  };
}
