/** The feed has the balances that `post` has returned, whether the ledger adds them or the library looks them up. */
import { expect, onTestFinished, test, vi } from "vitest";
import { channelOf } from "../../src/books/book.ts";
import { type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { withBalances } from "../../src/books/reads/event-balances.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import type { ReadEvents } from "../../src/client/feed/events.ts";
import type { FeedEvent, FeedOptions } from "../../src/client/feed/types.ts";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { eventJson } from "../../src/edges/feeds/event-json.ts";
import { ItemKind } from "../../src/protocol/books/format.ts";
import { ada, bob, chart, fees, line, openShop } from "../books/shop.ts";

const levels = [levelServed.number, levelLatest.number];

/** Two books with the same names and keys. `posted` has the balances of each entry, in order. */
async function openBoth(levelMax: number) {
  const { ledger, books } = await openShop(":memory:", { levelMax });
  const other = await openBooks(ledger, { book: "other", chart });
  const { cursor } = await ledger.readEvents({ after: "now" });
  const posted: [string, string, unknown][] = [];
  const post = async (to: Books, key: string, entry: NewEntry): Promise<void> => {
    posted.push([channelOf(to).book, key, (await to.post(key, entry)).balances]);
  };
  const read = withBalances(ledger.readEvents, (book) =>
    channelOf(book === "main" ? books : other),
  );
  return { ledger, books, other, cursor, posted, post, read };
}

async function eventsOf(read: ReadEvents, options: FeedOptions): Promise<FeedEvent[]> {
  const events: FeedEvent[] = [];
  for (let { after } = options; ;) {
    const page = await read({ ...options, after });
    events.push(...page.events);
    if (page.remaining === 0) return events;
    after = page.cursor;
  }
}

const balancesOf = (events: FeedEvent[]) =>
  events.flatMap((event) =>
    event.type === "record" && event.data.type === "entry"
      ? [[event.book, event.data.key, event.balances]]
      : [],
  );

test.each(levels)("at level %i, every page and restart has the balances of post", async (level) => {
  const { ledger, books, other, cursor, posted, post, read } = await openBoth(level);
  await post(other, "fill", { lines: [line("bank", ada, 500), line("bank", fees, "7 JPY")] });
  for (const to of [books, other]) {
    await post(to, "hold", { hold: {}, lines: [line(ada, bob, 30)] });
    await post(to, "late", { date: "2024-01-05", lines: [line("bank", ada, 3)] });
    await post(to, "part", { settles: "hold", action: "capture-part", lines: [line(ada, bob, 5)] });
    await to.update(ada, { title: "Ada" });
    await post(to, "guarded", {
      lines: [line(ada, fees, 1)],
      expect: [{ account: bob, min: "0.00 USD" }],
    });
    await post(to, "release", { settles: "hold", action: "release" });
    await post(to, "back", { date: "2024-01-11", reverses: "part" });
    await post(to, "empty", { lines: [] });
  }
  const list = ["a", "b", "c"].map((key) => ({
    key,
    entry: { lines: [line("bank", `wallets:${key}`, 2), line("bank", ada, 1)] },
  }));
  await books.postMany(list, { atomic: true });
  for (const { key, entry } of list) await post(books, key, entry);

  const spy = vi.spyOn(Channel.prototype, "read");
  onTestFinished(() => spy.mockRestore());
  const events = await eventsOf(read, { after: cursor });
  expect(balancesOf(events)).toEqual(posted);
  const lookups = spy.mock.calls.filter(([{ kind }]) => kind === ItemKind.readEntry);
  expect(lookups).toHaveLength(level === levelLatest.number ? 0 : posted.length);

  const plain = await eventsOf(ledger.readEvents, { after: cursor });
  expect(events.map((event) => ({ ...event, balances: undefined }))).toEqual(plain);
  expect(plain.filter((event) => "balances" in event)).toEqual([]);
  for (const limit of [1, 2, 7])
    expect(await eventsOf(read, { after: cursor, limit })).toEqual(events);
  for (const [at, { cursor: after }] of events.entries())
    expect(await eventsOf(read, { after })).toEqual(events.slice(at + 1));
  expect(balancesOf(await eventsOf(read, { book: "other", limit: 3 }))).toEqual(
    posted.filter(([book]) => book === "other"),
  );

  const inList = events.find((event) => event.listContinues && "balances" in event)!;
  expect(Object.keys(JSON.parse(eventJson(inList))).join()).toBe(
    "type,id,cursor,timestamp,data,book,listContinues,balances",
  );
});

test.each(levels)("at level %i, the largest entries fill several replies", async (level) => {
  const { books, posted, post, read } = await openBoth(level);
  const lines = Array.from({ length: 1000 }, (_, at) =>
    line(`wallets:from${at}`, `wallets:to${at}`, 0),
  );
  for (let key = 0; key < 7; key += 1) {
    await post(books, `large${key}`, { lines });
    await post(books, `small${key}`, { lines: [line("bank", "wallets:to999", key)] });
  }
  expect(posted[0]![2]).toHaveLength(2000);
  expect(balancesOf(await eventsOf(read, { book: "main" })).slice(1)).toEqual(posted);
});
