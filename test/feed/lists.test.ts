/** Readers of the feed, and reads at a past moment, see atomic lists whole. */
import { expect, test } from "vitest";
import { channelOf } from "../../src/books/book.ts";
import { type Books, HistoryChanged, type KeyedEntry } from "../../src/books/index.ts";
import { withBalances } from "../../src/books/reads/event-balances.ts";
import type { ReadEvents } from "../../src/client/feed/events.ts";
import type { FeedQuery } from "../../src/client/feed/page.ts";
import type { FeedEvent, FeedOptions } from "../../src/client/feed/types.ts";
import { readWholeLists } from "../../src/client/feed/whole-lists.ts";
import { ada, all, bob, fees, line, openShop } from "../books/shop.ts";

/** Each entry opens an account, and has several transfers. */
const listOf = (name: string, size: number, lines = 3): KeyedEntry[] =>
  Array.from({ length: size }, (_, at) => ({
    key: `${name}${at}`,
    entry: { lines: Array.from({ length: lines }, () => line("bank", `wallets:${name}${at}`, 1)) },
  }));

async function postList(books: Books, entries: KeyedEntry[]): Promise<void> {
  const results = await books.postMany(entries, { atomic: true });
  expect(results.map(({ status }) => status)).toEqual(entries.map(() => "booked"));
}

async function openLists() {
  const shop = await openShop();
  await postList(shop.books, listOf("a", 3));
  await postList(shop.books, listOf("b", 2, 60));
  await shop.books.postMany(listOf("single", 2));
  await postList(shop.books, listOf("c", 2));
  return shop;
}

async function pagesOf(read: ReadEvents, options: FeedOptions): Promise<FeedEvent[][]> {
  const pages: FeedEvent[][] = [];
  for (let { after } = options; ;) {
    const { events, cursor, remaining, nextTimestamp } = await read({ ...options, after });
    pages.push(events);
    expect(cursor).toBe(events.at(-1)!.cursor);
    if (remaining === 0) return pages;
    after = cursor;
    expect((await read({ ...options, after, limit: 1 })).events[0]!.timestamp).toBe(nextTimestamp);
  }
}

test.each([undefined, "main"])("a page of the feed of %s ends only between lists", async (book) => {
  const { ledger, books } = await openLists();
  const feed = book === undefined ? {} : { book };
  const { events } = await ledger.readEvents(feed);
  const at = (key: string) => events.findIndex(({ data }) => "key" in data && data.key === key);
  // A list begins behind the entry before it.
  const spans = [
    ["top-up", "a2"],
    ["a2", "b1"],
    ["single1", "c1"],
  ].map((keys) => keys.map(at));
  expect(events.map(({ listContinues }) => listContinues === true)).toEqual(
    events.map((_, index) => spans.some(([before, last]) => index > before! && index < last!)),
  );
  for (const limit of [1, 2, 5, 13, 40]) {
    const pages = await pagesOf(ledger.readEvents, { ...feed, limit });
    expect(pages.flat()).toEqual(events);
    for (const page of pages) {
      expect(page.at(-1)).not.toHaveProperty("listContinues");
      if (page.length > limit) expect(page.filter((one) => !one.listContinues)).toHaveLength(1);
    }
  }
  for (let index = at("top-up"); index < at("a2"); index += 1) {
    const page = await ledger.readEvents({ ...feed, after: events[index]!.cursor, limit: 1 });
    expect(page.events).toEqual(events.slice(index + 1, at("a2") + 1));
  }
  const records = await all(books.records());
  expect(records).toEqual(events.flatMap(({ type, data }) => (type === "record" ? [data] : [])));
  expect(
    records.flatMap(({ type, list }) => (list?.size === 3 ? `${type} ${list.position}` : [])),
  ).toEqual(
    [0, 1, 2].flatMap((position) =>
      ["settings", "account", "entry"].map((type) => `${type} ${position}`),
    ),
  );
});

test("a list that fills several replies is one page, while others write", async () => {
  const { ledger, books } = await openShop();
  const { cursor } = await ledger.readEvents({ after: "now" });
  await postList(books, listOf("a", 250, 30));
  const others = books.postMany(listOf("single", 50));
  const { events } = await ledger.readEvents({ after: cursor });
  expect(events).toHaveLength(250 * 34);
  expect(events.at(-1)!.data).toMatchObject({ key: "a249", list: { position: 249, size: 250 } });
  await others;
});

test("a restore in the middle of a list offers no cursor behind undelivered events", async () => {
  const { ledger } = await openLists();
  const { events } = await ledger.readEvents({ book: "main" });
  const part = events.filter(({ listContinues }) => listContinues).slice(0, 1);
  let reads = 0;
  const read = async ({ after }: FeedQuery) => {
    reads += 1;
    if (reads > 1) throw new HistoryChanged(after === null ? "at the page" : "behind the part");
    return { events: part, cursor: part[0]!.cursor, remaining: 9, nextTimestamp: 1n };
  };
  const reading = readWholeLists(read, { book: "main", after: null, atEnd: false, limit: 1 });
  await expect(reading).rejects.toMatchObject({ resume: "at the page" });
});

test("balances that are looked up are those of the page's history", async () => {
  // A later level puts the balances into the page itself.
  const open = () => openShop(":memory:", { levelMax: 8 });
  const [before, after] = [await open(), await open()];
  await before.books.post("pay", { lines: [line(ada, bob, 1)] });
  await after.books.post("early", { lines: [line(ada, fees, 50)] });
  const paid = await after.books.post("pay", { lines: [line(ada, bob, 1)] });
  // The first page comes from another history than all later answers.
  let reads = 0;
  const read: ReadEvents = async (options) => {
    reads += 1;
    if (reads > 1) return after.ledger.readEvents(options);
    const page = await before.ledger.readEvents(options);
    return { ...page, cursor: page.cursor.replace(/-\w+-/, "-abc-") };
  };
  const { events } = await withBalances(read, () => channelOf(after.books))({ book: "main" });
  expect(events.flatMap(({ data }) => ("key" in data ? data.key : []))).toEqual([
    "top-up",
    "early",
    "pay",
  ]);
  expect(events.at(-1)).toMatchObject({ balances: paid.balances });
});

test("a moment inside a list shows the books at the list's end", async () => {
  const { books } = await openShop();
  await books.post("card", { hold: {}, lines: [line(ada, bob, 30)] });
  await books.post("sale", { lines: [line(ada, fees, 10)] });
  await postList(books, [
    { key: "first", entry: { lines: [line("bank", ada, 5)] } },
    { key: "capture", entry: { settles: "card", lines: [line(ada, bob, 20)] } },
    { key: "hold", entry: { hold: { seconds: 600 }, lines: [line(ada, "wallets:new", 7)] } },
    { key: "refund", entry: { date: "2024-02-01", reverses: "sale", lines: [line(fees, ada, 4)] } },
  ]);
  await books.post("later", { settles: "hold" });
  const { date } = (await books.entry("first"))!;
  const view = async (key: string) => {
    const { recorded: knownAt } = (await books.entry(key))!;
    const { rows, totals } = await books.report("trial-balance", "USD", { knownAt });
    return {
      rows,
      totals,
      ada: await books.balance(ada, "USD", { knownAt }),
      pattern: await books.balance("wallets:*", "USD", { knownAt, through: date }),
      past: await books.balance("wallets", "USD", { knownAt, through: "2024-02-01" }),
      balances: await all(books.balances("USD", { knownAt })),
      statement: await all(books.statement(ada, "USD", { knownAt })),
      group: await all(books.statement("wallets", "USD", { knownAt })),
      entries: await all(books.entries({ knownAt })),
      open: await all(books.entries({ knownAt, state: "held" })),
      sale: await books.entry("sale", { knownAt }),
      records: await all(books.records({ knownAt })),
    };
  };
  const end = await view("refund");
  expect(end.ada).toMatchObject({ posted: "79.00 USD", held: "7.00 USD" });
  expect(end.sale!.reversible).toEqual([line(ada, fees, 6)]);
  for (const key of ["first", "capture", "hold"]) expect(await view(key), key).toEqual(end);
  expect((await view("sale")).ada).toMatchObject({ posted: "90.00 USD", held: "30.00 USD" });
});
