/**
 * A feed reader has every event once, or was told that history changed. Its copy must equal that of a new reader, and
 * have each of the model's transfers and entries once.
 */
import { isDeepStrictEqual } from "node:util";
import type { FeedEvent } from "../../../src/client/feed/types.ts";
import type { Life } from "../life.ts";
import { plainLedger } from "../model/calls.ts";
import { FeedReader } from "../world/feed-reader.ts";
import { isExpiryKey } from "../world/observe.ts";

export async function checkFeeds(life: Life): Promise<void> {
  const { auditor, model } = life;
  for (const reader of await life.readFeeds()) {
    const { book } = reader;
    const fresh = new FeedReader(book);
    await fresh.catchUp(auditor.client);
    const [kept, wanted] = [contentOf(reader), contentOf(fresh)];
    const wrong = [...new Set([...kept.keys(), ...wanted.keys()])].filter(
      (id) => !isDeepStrictEqual(kept.get(id), wanted.get(id)),
    );
    life.check(wrong.length === 0, "a feed reader has the ledger's events", ...wrong);
    life.checkEqual(reader.events.length, wanted.size, "a feed reader has each event once");

    const names = [...model.books]
      .filter(([name]) => name === (book ?? name))
      .flatMap(([name, { entries }]) => [...entries.keys()].map((key) => `${name} ${key}`));
    if (book === undefined) names.push(...[...model.plain.transfers.keys()].map(String));
    const read = reader.events.flatMap(nameOf);
    life.checkEqual(read.sort(), names.sort(), "the feed has the model's transfers and entries");
  }
}

function contentOf({ events }: FeedReader): Map<string, unknown> {
  return new Map(events.map(({ id, timestamp, data }) => [id, { timestamp, data }]));
}

function nameOf(event: FeedEvent): string[] {
  if (event.type === "transfer")
    return event.data.ledger === plainLedger ? [`${event.data.id}`] : [];
  if (event.type !== "record" || event.data.type !== "entry") return [];
  return isExpiryKey(event.data.key) ? [] : [`${event.book} ${event.data.key}`];
}
