/** An event as one line of JSON. Fields of 64 and 128 bits are strings, and its own timestamp is an ISO time. */
import type { FeedEvent } from "../../client/feed/types.ts";
import { momentText } from "../../protocol/books/texts.ts";

export function eventJson(event: FeedEvent): string {
  if (event.type !== "record") {
    const data: Record<string, unknown> = { ...event.data };
    for (const name in data) if (typeof data[name] === "bigint") data[name] = String(data[name]);
    return JSON.stringify({ ...event, timestamp: momentText(event.timestamp), data });
  }
  // The fields keep this order, whether the ledger or the library has added the balances.
  const { type, id, cursor, data, book, listContinues, balances } = event;
  const timestamp = data.recorded;
  const json = JSON.stringify({ type, id, cursor, timestamp, data, book, listContinues, balances });
  // Some readers end a line at these characters, and terminals obey them.
  return json.replace(
    /[\x7f-\x9f\u2028\u2029]/g,
    (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
