// @module-tag quick
/** `define`, `update` and `lock` change what they are told to, and nothing else. */
import { expect, test, vi } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { ada, all, bob, chart, codeOf, line, openShop } from "./shop.ts";

const wallets = (rule: object, more = {}) => ({ accounts: { "wallets:*": rule }, ...more });
const overdraw = (books: Books, amount = "5.00 USD") =>
  codeOf(books.post("overdraw", { lines: [line(bob, "bank", amount)] }, { dryRun: true }));

test("an older program that omits a limit does not remove it, and null does", async () => {
  const { books } = await openShop();
  const records = await all(books.records());
  const older = { ...chart, ...wallets({ type: "liability" }) };
  expect(await books.define(older)).toEqual({ changes: [], unlimited: [] });
  expect(await all(books.records())).toEqual(records);
  expect(await overdraw(books)).toBe("below_minimum");

  expect((await books.define(wallets({ min: null }))).changes).toEqual([
    { field: "min", of: "wallets:*", from: "0", to: null },
  ]);
  expect(await overdraw(books)).toBe("ok");
});

test("a limit by currency leaves the other currencies as they are", async () => {
  const { books } = await openShop();
  await books.define(wallets({ min: { USD: "-10.00" } }));
  expect([await overdraw(books), await overdraw(books, "5 JPY")]).toEqual(["ok", "below_minimum"]);
  await books.define(wallets({ min: { JPY: null } }));
  await books.define({ currencies: { CHF: 2 } });
  const min = { "*": "0", USD: "-10.00", CHF: "0" };
  expect((await books.chart())!.accounts["wallets:*"]!.min).toEqual(min);
  expect(await overdraw(books, "5.00 CHF")).toBe("below_minimum");
  expect((await books.define((await books.chart())!)).changes).toEqual([]);
});

test("a limit for all currencies is kept by an equal one, and fits itself to each currency", async () => {
  const { books } = await openShop();
  expect((await books.define(wallets({ min: { USD: "0.00" } }))).changes).toEqual([]);
  await books.define(wallets({ min: "-1.50", max: "9.50" }));
  await books.define(wallets({ min: { USD: "-10" }, max: { USD: "10" } }, { revision: 4 }));
  expect(await books.chart()).toMatchObject({
    revision: 4,
    accounts: { "wallets:*": { min: { JPY: "-1" }, max: { JPY: "9", "*": "9.50" } } },
  });
});

test("a chart with a lower revision changes nothing", async () => {
  const { books, ledger } = await openShop();
  await books.define(wallets({ min: "0" }, { revision: 2 }));
  const older = wallets({ min: "-50" }, { revision: 1, zone: "UTC" });
  expect(await (await openBooks(ledger)).define(older)).toEqual({
    changes: [],
    unlimited: [],
    newerRevision: 2,
  });
  // A change without a revision keeps the book's.
  await books.define({ currencies: { EUR: 2 } });
  expect(await books.chart()).toMatchObject({ revision: 2, zone: chart.zone });
  expect(await overdraw(books)).toBe("below_minimum");
  for (const revision of [-1, 1.5, "3"] as number[])
    expect(await codeOf(books.define({ revision })), `${revision}`).toBe("malformed");
});

test("a dry run shows the changes and the names that lose a limit, and stores nothing", async () => {
  const { books } = await openShop();
  const guests = ["wallets:guests:1", "wallets:guests:2"];
  await books.post("guests", { lines: guests.map((guest) => line("bank", guest, 1)) });
  await books.update(guests[1]!, { min: "0" });
  const part = {
    zone: "Asia/Tokyo",
    accounts: { "wallets:guests:*": { type: "liability" as const } },
  };
  const lost = { pattern: "wallets:guests:*", field: "min", wider: "wallets:*" };
  const changes = [
    { field: "zone", from: "Europe/Berlin", to: "Asia/Tokyo" },
    { field: "type", of: "wallets:guests:*", from: null, to: "liability" },
  ];
  expect(await books.define(part, { dryRun: true })).toEqual({
    changes,
    unlimited: [{ ...lost, names: [guests[0]] }],
  });
  expect(await books.chart()).toEqual(chart);
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  expect(await books.define(part)).toEqual({ changes, unlimited: [lost] });
  expect(String(warn.mock.lastCall)).toContain("wallets:guests:* does not get the min");
  warn.mockRestore();
});

test("what chart() returns can be passed back, but locks nothing", async () => {
  const { books, ledger } = await openShop();
  await books.lock({ through: "2024-01-31" });
  const read = (await books.chart())!;
  const { changes } = await books.define({
    ...read,
    accounts: { ...read.accounts, rent: { type: "expense" } },
  });
  expect(changes).toEqual([{ field: "type", of: "rent", from: null, to: "expense" }]);
  expect((await books.chart())!.lockedThrough).toBe("2024-01-31");
  expect(await codeOf((await openBooks(ledger, { book: "copy" })).define(read))).toBe("malformed");
});

test("what account() returns can be passed back, and the chart's limit stays the chart's", async () => {
  const { books } = await openShop();
  await books.update(bob, { ...(await books.account(bob)), title: "Bob" });
  await books.define(wallets({ min: "-10" }));
  expect(await books.account(bob)).toEqual({
    name: bob,
    version: expect.any(String),
    type: "liability",
    title: "Bob",
    min: "-10",
  });
  expect(await codeOf(books.update(ada, (await books.account(bob))!))).toBe("malformed");
  expect(await codeOf(books.update(bob, { name: bob, type: "asset" }))).toBe("chart_conflict");
});

test("null removes one setting, and returns a limit to the chart's", async () => {
  const { books } = await openShop();
  await books.update(bob, { title: "Bob", min: "-10", max: "50", frozen: false });
  expect(await overdraw(books)).toBe("ok");
  await books.update(bob, { title: null, min: null });
  expect(await books.account(bob)).toEqual({
    name: bob,
    version: expect.any(String),
    type: "liability",
    min: "0",
    max: "50",
    frozen: false,
  });
  expect(await overdraw(books)).toBe("below_minimum");
});

test("an earlier lock opens a period only with reopen", async () => {
  const { books } = await openShop();
  const late = () =>
    codeOf(books.post("late", { date: "2024-02-15", lines: [line("bank", ada, 1)] }));
  await books.lock({ through: "2024-02-29" });
  await books.lock({ through: "2024-01-31" });
  await books.lock({ through: "2024-01-31", reopen: false });
  expect(await late()).toBe("period_locked");
  await books.lock({ through: "2024-01-31", reopen: true });
  expect(await late()).toBe("ok");
});

test("update changes only the currencies that it names", async () => {
  const { books } = await openShop();
  const maxAfter = async (max: string | Record<string, string | null>) => {
    await books.update(bob, { max });
    return (await books.account(bob))!.max;
  };
  await maxAfter({ USD: "100" });
  expect(await maxAfter({ JPY: "90" })).toEqual({ USD: "100", JPY: "90" });
  expect(await codeOf(books.post("much", { lines: [line("bank", bob, 101)] }))).toBe(
    "above_maximum",
  );
  expect(await maxAfter({})).toEqual({ USD: "100", JPY: "90" });
  expect(await maxAfter({ USD: null })).toEqual({ JPY: "90" });
  expect(await maxAfter({ JPY: null })).toBeUndefined();
  await maxAfter("50.50");
  expect(await maxAfter({ USD: "70" })).toEqual({ USD: "70", JPY: "50" });
  for (const max of [{ UDS: null }, { "*": "1" }])
    expect(await codeOf(maxAfter(max))).toBe("malformed");
});

test("settings that were read before another change cannot undo it", async () => {
  const { books } = await openShop();
  await books.update(ada, { frozen: false });
  const [read, listed] = [await books.account(ada), await all(books.accounts({ under: ada }))];
  await books.update(ada, { frozen: true });
  for (const stale of [read, listed[0]])
    for (const dryRun of [true, false])
      expect(await codeOf(books.update(ada, { ...stale, title: "Ada" }, { dryRun }))).toBe(
        "version_changed",
      );
  expect(await books.account(ada)).toMatchObject({ frozen: true });
});

test("a version follows the chart's limit, but neither an entry nor a retry makes it stale", async () => {
  const { books } = await openShop();
  const edited = { ...(await books.account(bob)), title: "Bob" };
  await books.post("first", { lines: [line("bank", bob, 1)] });
  await books.update(bob, edited);
  await books.update(bob, edited);
  const read = await books.account(bob);
  await books.define(wallets({ min: "1" }, { revision: 1 }));
  expect(await codeOf(books.update(bob, { ...read, title: "Rob" }))).toBe("version_changed");
  expect(await books.account(bob)).toMatchObject({ title: "Bob", min: "1" });
});
