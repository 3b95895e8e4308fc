/** How options and messages name events. A record's type has a prefix, because `account` and `expiry` exist twice. */
import type { FeedEvent } from "../../client/feed/types.ts";
import { UserError } from "../../core/user-error.ts";

const plainTypes = ["account", "transfer", "expiry"];
const recordTypes = ["entry", "expiry", "account", "settings", "chart", "lock"].map(
  (type) => `record.${type}`,
);

export const eventIdPattern = /^[ater]\d+-\d+(-\d+)?$/;

function typeOf(event: FeedEvent): string {
  return event.type === "record" ? `record.${event.data.type}` : event.type;
}

/** A type that cannot occur is refused, because the cursor would pass the events that were meant. */
export function parseTypes(list: string, book: string | undefined): (event: FeedEvent) => boolean {
  const known = [...(book === undefined ? plainTypes : []), "record", ...recordTypes];
  const wanted = new Set(list.split(",").map((type) => type.trim()));
  for (const type of wanted) {
    if (known.includes(type)) continue;
    const option = book === undefined ? "--types" : "with --book, --types";
    throw new UserError(`${option} takes a list of ${known.join(", ")}, not '${type}'.`);
  }
  return (event) => wanted.has(event.type) || wanted.has(typeOf(event));
}

/** Enough for an operator to look it up, without amounts or memos. */
export function eventText(event: FeedEvent): string {
  if (event.type !== "record") return `event ${event.id} (${event.type} ${event.data.id})`;
  const { data } = event;
  const name = "key" in data ? data.key : "account" in data ? data.account : undefined;
  const shown =
    name === undefined ? "" : ` ${JSON.stringify(name).replace(/[\p{C}\u2028\u2029]/gu, "?")}`;
  return `event ${event.id} (${typeOf(event)}${shown} in the book ${event.book})`;
}
