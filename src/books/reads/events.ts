/** The feed of one book, as plain data. Closing the books ends it, as its signal does. */
import { onAbort } from "../../client/abort.ts";
import { parseCursor } from "../../client/feed/cursor.ts";
import { followEvents, type ReadEvents } from "../../client/feed/events.ts";
import type { FeedEvent } from "../../client/feed/types.ts";
import { ErrorCodes, RequestError } from "../../core/request-error.ts";
import { checkFields, flagOf, malformed } from "../input.ts";
import type { Channel } from "../transport/channel.ts";
import type { BookEvent, EventOptions } from "../types.ts";
import { balancesPageEvents, withBalances } from "./event-balances.ts";

export const eventFields = ["after", "signal", "timeoutMs", "balances"];

export function bookEventOf(event: FeedEvent & { type: "record" }): BookEvent {
  const { id, cursor, data, listContinues, balances } = event;
  const more = { ...(listContinues && { listContinues }), ...(balances && { balances }) };
  return { type: data.type, id, cursor, timestamp: data.recorded, data, ...more } as BookEvent;
}

export async function* bookEvents(
  readRecords: ReadEvents,
  channel: Channel,
  closing: AbortSignal,
  options: EventOptions = {},
): AsyncGenerator<BookEvent, void> {
  checkFields("the options", options, eventFields);
  const { book } = channel;
  const { after, timeoutMs, signal = closing } = options;
  const addsBalances = flagOf("balances", options.balances);
  const read = addsBalances ? withBalances(readRecords, () => channel) : readRecords;
  // The first event of a page waits for the balances of all.
  const limit = addsBalances ? balancesPageEvents : undefined;
  if (typeof signal?.addEventListener !== "function")
    throw malformed("signal", "an AbortSignal", signal);
  try {
    if (after !== undefined && after !== "now") parseCursor(after, book);
  } catch {
    throw malformed("after", `"now" or the cursor of an event of the book "${book}"`, after);
  }
  if (closing.aborted) throw new RequestError(ErrorCodes.ERR_CLIENT_CLOSED);
  if (signal.aborted) return;
  const either = new AbortController();
  const stops = [signal, closing].map((one) => onAbort(one, () => either.abort()));
  try {
    const feed = { book, after, limit, timeoutMs, signal: either.signal };
    for await (const event of followEvents(read, feed))
      if (event.type === "record") yield bookEventOf(event);
  } finally {
    for (const stop of stops) stop();
  }
}
