/** The feed of one book, as plain data. Closing the books ends it, as its signal does. */
import { onAbort } from "../client/abort.ts";
import { parseCursor } from "../client/feed/cursor.ts";
import { followEvents, type ReadEvents } from "../client/feed/events.ts";
import type { FeedEvent } from "../client/feed/types.ts";
import { ErrorCodes, RequestError } from "../core/request-error.ts";
import { checkFields, malformed } from "./input.ts";
import type { BookEvent, EventOptions } from "./types.ts";

export function bookEventOf({ id, cursor, data }: FeedEvent & { type: "record" }): BookEvent {
  return { type: data.type, id, cursor, timestamp: data.recorded, data } as BookEvent;
}

export async function* bookEvents(
  read: ReadEvents,
  book: string,
  closing: AbortSignal,
  options: EventOptions = {},
): AsyncGenerator<BookEvent, void> {
  checkFields("the options", options, ["after", "signal"]);
  const { after, signal = closing } = options;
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
    for await (const event of followEvents(read, { book, after, signal: either.signal }))
      if (event.type === "record") yield bookEventOf(event);
  } finally {
    for (const stop of stops) stop();
  }
}
