// @module-tag quick
/** The feed as applications use it. */
import { expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import type { FeedOptions } from "../../src/client/index.ts";
import { ada, all, bob, chart, codeOf, line, openShop } from "../books/shop.ts";
import { transfersOf } from "./transfers.ts";

test("a book's events are its records, then the new ones, until it is closed", async () => {
  const { ledger, books } = await openShop();
  const events = books.events();
  for (const data of await all(books.records()))
    expect((await events.next()).value).toMatchObject({
      type: data.type,
      timestamp: data.recorded,
      data,
    });
  const waiting = [events.next(), books.events({ after: "now" }).next()];
  await (await openBooks(ledger, { book: "other" })).define(chart);
  await books.define({ currencies: { BTC: 8 } });
  const lines = [line("bank", bob, "0.00000001 BTC")];
  await books.post("coin", { lines });
  const [first, same] = await Promise.all(waiting);
  expect(first!.value.data.chart.currencies).toHaveProperty("BTC");
  expect(same).toEqual(first);
  const later: unknown[] = [];
  for await (const event of books.events({ after: first!.value.cursor })) {
    later.push(JSON.parse(JSON.stringify(event)).data.lines ?? event.type);
    if (event.type === "entry") setImmediate(books.close);
  }
  expect(later).toEqual(["account", "settings", "account", lines]);
  await expect(books.events().next()).rejects.toMatchObject({ code: "ERR_CLIENT_CLOSED" });
});

test("full pages and large records follow each other, and a signal ends the feed", async () => {
  const { ledger, books } = await openShop();
  await ledger.createAccounts([1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })));
  const { cursor: after } = await ledger.readEvents({ after: "now" });
  const transfers = transfersOf(1, 8100);
  await ledger.createTransfers(transfers);
  const keys = Array.from({ length: 70 }, (_, key) => `large-${key}`);
  for (const key of keys)
    await books.post(key, { lines: [line(ada, "bank", 1)], data: "x".repeat(16_000) });
  const stop = new AbortController();
  const seen: unknown[] = [];
  for await (const { type, data } of ledger.events({ after, signal: stop.signal })) {
    if (type === "transfer" && data.ledger === 1) seen.push(data.id);
    if (type === "record" && data.type === "entry") seen.push(data.key);
    if (seen.length === 8169) stop.abort();
  }
  expect(seen).toEqual([...transfers.map(({ id }) => id), ...keys.slice(0, -1)]);
});

test("wrong options and the cursors of other feeds are refused", async () => {
  const { ledger, books } = await openShop();
  const whole = (await ledger.readEvents()).cursor;
  const ofBook = (await ledger.readEvents({ book: "main" })).cursor;
  const cursors = ["", null, 1, `${whole}-1`, ofBook].map((after) => ({ after }));
  for (const options of [
    ...cursors,
    { after: ofBook, book: "other" },
    { book: "" },
    { limit: 0 },
    { limit: 8001 },
  ])
    await expect(ledger.events(options as FeedOptions).next()).rejects.toThrow(RangeError);
  for (const options of [whole, { cursor: whole }])
    await expect(ledger.readEvents(options as FeedOptions)).rejects.toThrow(TypeError);
  expect(await codeOf(books.events({ after: whole }).next())).toBe("malformed");
  expect(await codeOf(ledger.readEvents({ book: "other" }))).toBe("unknown_book");
  const twin = await openShop();
  for (const events of [twin.ledger.events({ after: whole }), twin.books.events({ after: ofBook })])
    await expect(events.next()).rejects.toMatchObject({
      code: "ERR_HISTORY_CHANGED",
      resume: undefined,
    });
});
