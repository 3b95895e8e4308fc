/**
 * Reads the feed by pages, and follows it. The server keeps nothing for a reader: every request carries its position, so
 * any replica can answer it. A follower holds one page, and asks for the next only when that is consumed.
 */
import { ErrorCodes, type RequestError } from "../../core/request-error.ts";
import { bookNamePattern } from "../../protocol/books/chart.ts";
import { feedEventsMax } from "../../protocol/feed.ts";
import { onAbort } from "../abort.ts";
import type { CallOptions } from "../call.ts";
import { type Memory, shown } from "../fields.ts";
import type { Request } from "../forms.ts";
import { refuseUnknown } from "../options.ts";
import { realClearTimeout, realSetTimeout } from "../real-timers.ts";
import { parseCursor } from "./cursor.ts";
import { decodePage, type FeedQuery, feedRequestOf } from "./page.ts";
import type { FeedEvent, FeedOptions, FeedPage } from "./types.ts";
import { readWholeLists } from "./whole-lists.ts";

export type ReadEvents = (options?: FeedOptions) => Promise<FeedPage>;
type Send = (make: () => Request<Memory>, options: CallOptions) => Promise<Memory>;

/** The pause at the end of the feed doubles while nothing happens. */
const pauseMsMin = 5;
const pauseMsMax = 200;

/** An option that only the library sets, because it must itself add what the ledger leaves out. */
export const asksBalances = Symbol("asksBalances");

const optionNames = ["after", "book", "limit", "signal", "timeoutMs"];

/** A misspelt `after` would deliver everything again, so an unknown option is an error. */
function queryOf(options: FeedOptions, limitMin: number): FeedQuery {
  if (typeof options !== "object" || options === null)
    throw new TypeError(`the feed takes options such as { after: cursor }, got ${shown(options)}`);
  refuseUnknown("the feed", options, optionNames);
  const { after, book, limit = feedEventsMax } = options;
  // A tenant without a book must not get the whole feed.
  if ("book" in options && !(typeof book === "string" && bookNamePattern.test(book)))
    throw new RangeError(
      `book must be the name of a book, got ${shown(book)}; leave it out for the whole feed`,
    );
  if (!Number.isInteger(limit) || limit < limitMin || limit > feedEventsMax)
    throw new RangeError(
      `limit must be a whole number from ${limitMin} to ${feedEventsMax}, got ${shown(limit)}`,
    );
  const atEnd = after === "now";
  const cursor = atEnd || after === undefined ? null : parseCursor(after, book ?? "");
  return { book: book ?? "", after: cursor, atEnd, limit, balances: asksBalances in options };
}

export async function readEvents(send: Send, options: FeedOptions = {}): Promise<FeedPage> {
  const query = queryOf(options, 0);
  const { signal, timeoutMs } = options;
  const read = async (asked: FeedQuery): Promise<FeedPage> =>
    decodePage(await send(() => feedRequestOf(asked), { signal, timeoutMs }), asked);
  return readWholeLists(read, query);
}

/** Yields every page, also the empty ones, until the signal is aborted. */
export async function* followPages(
  read: ReadEvents,
  options: FeedOptions = {},
): AsyncGenerator<FeedPage, void> {
  queryOf(options, 1);
  const { signal } = options;
  let { after } = options;
  for (let pauseMs = pauseMsMin; !signal?.aborted;) {
    const page = await read({ ...options, after }).catch((error: unknown) => {
      if (!signal?.aborted) throw error;
    });
    if (page === undefined) return;
    after = page.cursor;
    pauseMs = page.events.length > 0 ? pauseMsMin : Math.min(2 * pauseMs, pauseMsMax);
    yield page;
    if (page.remaining === 0 && !signal?.aborted) await pause(pauseMs, signal);
  }
}

/** Reads without the client's time limits, so that a follower outlasts any outage. */
function patiently(read: ReadEvents): ReadEvents {
  let hasWarned = false;
  return async (options) => {
    for (;;) {
      try {
        return await read({ ...options, timeoutMs: Number.POSITIVE_INFINITY });
      } catch (error) {
        // No `instanceof`: the client may come from another copy of this package.
        const failed = error as RequestError | undefined;
        // A page with balances takes further reads, which have the client's timeout.
        const isLate = failed?.code === ErrorCodes.ERR_TIMEOUT;
        if (!isLate && failed?.code !== ErrorCodes.ERR_UNREACHABLE) throw error;
        // The addresses may be wrong, and nothing else would say so.
        if (!hasWarned) process.emitWarning(`events() waits. ${failed.message}`, "PacioliWarning");
        hasWarned = true;
        await pause(pauseMsMax, options?.signal);
      }
    }
  };
}

/** Only a `timeoutMs` among these options makes an outage end it. */
export async function* followEvents(
  read: ReadEvents,
  options?: FeedOptions,
): AsyncGenerator<FeedEvent, void> {
  const hasLimit = (options?.timeoutMs ?? null) !== null;
  for await (const { events } of followPages(hasLimit ? read : patiently(read), options)) {
    for (const event of events) {
      if (options?.signal?.aborted) return;
      yield event;
    }
  }
}

function pause(ms: number, signal: CallOptions["signal"]): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      realClearTimeout(timer);
      stopListening?.();
      resolve();
    };
    const timer = realSetTimeout(end, ms);
    const stopListening = signal && onAbort(signal, end);
  });
}
