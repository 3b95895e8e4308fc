/**
 * Makes a page end only between the lists of entries that were booked all or none. The ledger ends a page anywhere.
 *
 * Only records say that they belong to a list, and in the whole feed an entry's plain rows precede its records. So a page
 * that ends with such rows needs a look at what follows.
 *
 * Invariants: the page that is returned has the events of one history, without a gap. It has more than were asked for
 * only if they all belong to one list.
 */
import { HistoryChanged } from "../../core/request-error.ts";
import { idMark, ledgerFirst } from "../../protocol/books/plain-ids.ts";
import { feedEventsMax } from "../../protocol/feed.ts";
import { parseCursor } from "./cursor.ts";
import type { FeedQuery } from "./page.ts";
import type { FeedEvent, FeedPage } from "./types.ts";

/** An entry's plain rows have the nanoseconds before its own, and fit the room of a request. Imported look-alikes end here. */
const rowsSpanNs = 2n ** 14n;
/** Enough to reach the record of an everyday entry. */
const firstLook = 32;

function isBookRow(event: FeedEvent): boolean {
  if (event.type !== "account" && event.type !== "transfer") return false;
  const { id, ledger } = event.data;
  return ledger >= ledgerFirst && id >> 32n === (event.timestamp << 32n) + BigInt(idMark);
}

/** Follows events, and marks each that its list goes on behind. */
class Lists {
  readonly events: FeedEvent[] = [];
  /** Where the events begin that belong to an unfinished list, or may. -1 if there are none. */
  openAt = -1;
  /** A record has shown that they do. */
  private isList = false;

  add(event: FeedEvent): void {
    const { events } = this;
    const at = events.push(event) - 1;
    if (event.type !== "record") {
      if (this.isList) return;
      if (this.openAt >= 0 && event.timestamp > events[this.openAt]!.timestamp + rowsSpanNs)
        this.openAt = -1;
      if (this.openAt < 0 && isBookRow(event)) this.openAt = at;
      return;
    }
    const { list, type } = event.data;
    this.isList = list !== undefined && (type !== "entry" || list.position < list.size - 1);
    if (this.openAt < 0) this.openAt = at;
    if (this.isList) return;
    for (let index = this.openAt; list !== undefined && index < at; index += 1)
      events[index]!.listContinues = true;
    this.openAt = -1;
  }
}

type Read = (query: FeedQuery) => Promise<FeedPage>;

export async function readWholeLists(read: Read, query: FeedQuery): Promise<FeedPage> {
  for (;;) {
    const page = await read(query);
    try {
      return await completed(page, read, query);
    } catch (error) {
      // Its `resume` would skip this page.
      if (!(error instanceof HistoryChanged)) throw error;
    }
  }
}

async function completed(page: FeedPage, read: Read, query: FeedQuery): Promise<FeedPage> {
  const lists = new Lists();
  for (const event of page.events) lists.add(event);
  const { events, openAt } = lists;
  if (openAt < 0 || page.remaining === 0) return page;
  let last = page;
  let taken = page.events.length;
  for (let limit = firstLook; lists.openAt === openAt && last.remaining > 0; limit *= 16) {
    const after = parseCursor(last.cursor, query.book);
    last = await read({ ...query, after, atEnd: false, limit: Math.min(limit, feedEventsMax) });
    for (taken = 0; taken < last.events.length && lists.openAt === openAt; taken += 1)
      lists.add(last.events[taken]!);
  }
  if (!events[openAt]!.listContinues) return page;
  const end = openAt > 0 ? openAt : events.length;
  const rest = [...events.slice(end), ...last.events.slice(taken)];
  return {
    events: events.slice(0, end),
    cursor: events[end - 1]!.cursor,
    remaining: rest.length + last.remaining,
    nextTimestamp: rest[0]?.timestamp ?? last.nextTimestamp,
  };
}
