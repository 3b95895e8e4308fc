/** An event as one line of JSON. Fields of 64 and 128 bits are strings, and its own timestamp is an ISO time. */
import type { FeedEvent } from "../../client/feed/types.ts";
import { formatTimestamp } from "../../formats/timestamps.ts";

export function eventJson(event: FeedEvent): string {
  const data: Record<string, unknown> = { ...event.data };
  for (const name in data) if (typeof data[name] === "bigint") data[name] = String(data[name]);
  const json = JSON.stringify({ ...event, timestamp: formatTimestamp(event.timestamp), data });
  if (event.type !== "record") return json;
  // Some readers end a line at these characters, and terminals obey them.
  return json.replace(
    /[\x7f-\x9f\u2028\u2029]/g,
    (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
