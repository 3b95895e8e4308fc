/** The client's feed as a source for the runner. It crosses into another history only where the operator allows it. */

import type { ExtendedClient } from "../../client/client.ts";
import { parseCursor } from "../../client/feed/cursor.ts";
import type { ReadEvents } from "../../client/feed/events.ts";
import type { FeedEvent } from "../../client/feed/types.ts";
import { HistoryChanged } from "../../core/request-error.ts";
import { UserError } from "../../core/user-error.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { LedgerLink } from "./ledger-link.ts";
import type { Batch, Sink, Source } from "./runner.ts";

export interface EventBatch extends Batch<string> {
  readonly events: readonly FeedEvent[];
}

export type EventSink = Sink<string, EventBatch>;

export interface EventOptions {
  /** Where a new sink begins: a cursor or "now". */
  readonly after?: string | undefined;
  /** Names one position of one new history, so it does no harm if it stays in a service's options. */
  readonly resume?: string | undefined;
  readonly book?: string | undefined;
  readonly limit?: number | undefined;
  /** In place of the client's `readEvents`, to add to its events. */
  readonly readerOf?: ((client: ExtendedClient) => ReadEvents) | undefined;
  /** The cursor passes all other events. */
  readonly wants?: ((event: FeedEvent) => boolean) | undefined;
}

export function eventSource(link: LedgerLink, options: EventOptions): Source<string, EventBatch> {
  const { book, limit, resume, readerOf, wants } = options;
  let start = options.after;
  if (start !== undefined && start !== "now") checkCursor("--after", start, book);
  return (stored, signal) =>
    link.ask(async (client) => {
      if (stored !== undefined) checkCursor("the sink", stored, book);
      const readPage = readerOf?.(client) ?? client.readEvents;
      const read = (after: string | undefined) =>
        readPage({ after, ...(book !== undefined && { book }), limit, signal });
      const { events, cursor, remaining } = await read(stored ?? start).catch((error: unknown) => {
        if (error instanceof Refused)
          throw new UserError(`the ledger has no book '${book}'; check --book.`);
        if (!(error instanceof HistoryChanged)) throw error;
        if (resume !== undefined && resume === error.resume) return read(resume);
        throw new UserError(historyText(error.resume));
      });
      // A retry must not move "now".
      if (start === "now") start = cursor;
      return {
        events: wants ? only(events, wants) : events,
        cursor,
        firstTimestamp: events[0]?.timestamp,
        isLast: remaining === 0,
      };
    });
}

/** Filters whole lists. The last event that is left of each then ends it. */
export function only(
  events: readonly FeedEvent[],
  wants: (event: FeedEvent) => boolean,
): FeedEvent[] {
  const kept: FeedEvent[] = [];
  for (const event of events) {
    if (wants(event)) {
      kept.push(event);
    } else if (!event.listContinues && kept.at(-1)?.listContinues) {
      const { listContinues: _, ...last } = kept.pop()!;
      kept.push(last);
    }
  }
  return kept;
}

export function checkCursor(owner: string, text: string, book: string | undefined): void {
  try {
    parseCursor(text, book ?? "");
  } catch {
    const feed = book === undefined ? "the whole feed" : `the book '${book}'`;
    throw new UserError(`${owner} holds no cursor of ${feed}; check it, and --book.`);
  }
}

function historyText(resume: string | undefined): string {
  return resume === undefined
    ? `the sink may have events that this ledger lacks, because the ledger was restored or is another one; ` +
        "check --addresses, or start over with a new --schema or --cursor-file."
    : `the ledger was restored or resized since the sink's last event, and still has all its events; ` +
        `to continue, add --resume=${resume}.`;
}
