/** No read shows a figure that the books never had. */

import { expect, onTestFinished, test } from "vitest";
import { momentOf } from "../../src/books/calendar.ts";
import { HistoryChanged, openBooks } from "../../src/books/index.ts";
import { senderOf, withSender } from "../../src/client/raw-requests.ts";
import { ada, all, bob, chart, codeOf, fees, line, openShop } from "./shop.ts";

async function withDeposits() {
  const { books, ledger } = await openShop();
  for (const day of [11, 12, 13, 14])
    await books.post(`${day}`, { date: `2024-01-${day}`, lines: [line("bank", ada, 100)] });
  return { books, ledger };
}

/** The clock stands still, so entries are as close together as they can be. */
async function withClock() {
  const clock = { ms: Date.parse("2025-03-01T10:00:00Z") };
  const books = await openBooks(":memory:", { now: () => clock.ms });
  onTestFinished(() => books.close());
  await books.define(chart);
  return { books, clock };
}

test("a cursor is refused by every list but its own", async () => {
  const { books, ledger } = await withDeposits();
  const other = await openBooks(ledger, { book: "other" });
  await other.define(chart);
  const newest = { order: "newest" } as const;
  const { next: after } = await books.statement(ada, "USD", newest).page({ limit: 2 });
  const lists = [
    books.statement(ada, "USD"),
    books.statement("bank", "USD", newest),
    books.statement(ada, "JPY", newest),
    books.statement(ada, "USD", { ...newest, from: "2024-01-11" }),
    books.statement(ada, "USD", { ...newest, knownAt: "2024-01-01T00:00:00Z" }),
    other.statement(ada, "USD", newest),
    books.entries(newest),
    books.accounts(),
    books.records(),
  ];
  for (const [index, list] of lists.entries())
    expect(await codeOf(list.page({ after })), `${index}`).toBe("malformed");
  const own = books.statement(ada, "USD", newest);
  expect(await codeOf(own.page({ after: after!.replace("_30000_", "_90000_") }))).toBe("malformed");
  expect((await own.page({ after })).items[0]).toMatchObject({ key: "12", balance: "300.00 USD" });
});

test("a cursor of another ledger is of another history", async () => {
  const [first, second] = [await withDeposits(), await withDeposits()];
  const { next: after } = await first.books.entries().page({ limit: 1 });
  await expect(second.books.entries().page({ after })).rejects.toThrow(HistoryChanged);
});

test("a cursor of 0.2.0 continues its list, and shows true balances in any other", async () => {
  const { books } = await withDeposits();
  const rows = await all(books.statement(ada, "USD"));
  const { next } = await books.statement(ada, "USD", { order: "newest" }).page({ limit: 2 });
  const after = next!.replace(/_[\da-f]{24}$/, "");
  const rest = async (order: "oldest" | "newest") =>
    (await books.statement(ada, "USD", { order }).page({ after })).items;
  expect(await rest("newest")).toEqual(rows.slice(0, 3).reverse());
  expect(await rest("oldest")).toEqual(rows.slice(2));
});

test.each([
  ["captured", {}, "0.00 USD"],
  ["captured for less", { lines: [line(ada, bob, 30)] }, "70.00 USD"],
  ["released", { lines: [] }, "100.00 USD"],
])("a hold that is extended and then %s with its own date counts once", async (_, end, left) => {
  const { books, clock } = await withClock();
  await books.post("top-up", { lines: [line("bank", ada, 100)] });
  const { date } = await books.post("cart", { hold: {}, lines: [line(ada, bob, 100)] });
  clock.ms += 86_400_000;
  const { recorded } = await books.post("longer", { settles: "cart", hold: {} });
  await books.post("order", { settles: "longer", date, ...end });
  expect(await books.balance(ada, "USD", { through: date })).toMatchObject({
    posted: left,
    held: "0.00 USD",
    available: left,
  });
  expect(await books.balance(ada, "USD", { through: date, knownAt: recorded })).toMatchObject({
    posted: "100.00 USD",
    held: "100.00 USD",
  });
});

test("a hold that is replaced by a smaller one with its own date holds that much less", async () => {
  const { books, clock } = await withClock();
  await books.post("top-up", { lines: [line("bank", ada, 100)] });
  const { date } = await books.post("cart", { hold: {}, lines: [line(ada, bob, 100)] });
  clock.ms += 86_400_000;
  await books.post("smaller", { settles: "cart", hold: {}, date, lines: [line(ada, bob, 30)] });
  await books.post("pay", { date, lines: [line(ada, bob, 70)] });
  expect(await books.balance(ada, "USD", { through: date })).toMatchObject({
    held: "30.00 USD",
    available: "0.00 USD",
  });
});

test("a report can be repeated from its knownAt in microseconds", async () => {
  const { books } = await withClock();
  const reports = [];
  for (let count = 0; count < 20; count += 1) {
    await books.post(`${count}`, { lines: [line("bank", fees, 1)] });
    reports.push(await books.report("income", "USD"));
  }
  for (const { knownAt, rows } of reports) {
    const stored = knownAt.replace(/\d{3}Z$/, "+00").replace("T", " ");
    expect((await books.report("income", "USD", { knownAt: stored })).rows).toEqual(rows);
  }
});

test("a server that leaves no gap between ops gets its exact moment back", async () => {
  const { books, ledger } = await openShop();
  const { recorded } = await books.post("fee", { lines: [line(ada, fees, 1)] });
  const send = senderOf(ledger)!;
  const lastReply = () => ({ ...send.lastReply!(), time: momentOf("recorded", recorded) });
  const older = Object.assign(send.bind(null), send, { lastReply });
  const report = await (await openBooks(withSender(older, ledger))).report("income", "USD");
  expect(report.knownAt).toBe(recorded);
});

test("a cursor of 0.2.0 from a later moment than the ledger has is of another history", async () => {
  const { books } = await withDeposits();
  const { next } = await books.entries().page({ limit: 1 });
  const after = next!.replace(/_[\da-f]{24}$/, "").replace(/^\d/, "8");
  await expect(books.entries().page({ after })).rejects.toThrow(HistoryChanged);
});

test("a refund of zero reverses nothing", async () => {
  const { books } = await openShop();
  const fee = { lines: [line(ada, fees, 1)] };
  const states = async () => [
    (await books.entry("fee"))!.state,
    (await books.post("fee", fee)).state,
    (await all(books.entries({ account: fees })))[0]!.state,
  ];
  await books.post("fee", fee);
  await books.post("nothing", { reverses: "fee", lines: [line(fees, ada, 0)] });
  expect(await states()).toEqual(Array(3).fill("posted"));
  await books.post("a cent", { reverses: "fee", lines: [line(fees, ada, 0.01)] });
  expect(await states()).toEqual(Array(3).fill("partly_reversed"));
});
