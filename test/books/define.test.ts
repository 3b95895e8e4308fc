// @module-tag quick
/** `define`, `update` and `lock` change what they are told to, and nothing else. */
import { expect, test } from "vitest";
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

  expect((await books.define(wallets({ min: null }, { revision: 1 }))).changes).toEqual([
    { field: "revision", from: null, to: 1 },
    { field: "min", of: "wallets:*", from: "0", to: null },
  ]);
  expect(await overdraw(books)).toBe("ok");
});

test("a limit by currency leaves the other currencies as they are", async () => {
  const { books } = await openShop();
  await books.define(wallets({ min: { USD: "-10.00" } }, { revision: 1 }));
  expect([await overdraw(books), await overdraw(books, "5 JPY")]).toEqual(["ok", "below_minimum"]);
  await books.define(wallets({ min: { JPY: null } }, { revision: 2 }));
  await books.define({ currencies: { CHF: 2 } });
  const min = { "*": "0", USD: "-10.00", JPY: null, CHF: "0" };
  expect((await books.chart())!.accounts["wallets:*"]!.min).toEqual(min);
  expect(await overdraw(books, "5.00 CHF")).toBe("below_minimum");
  expect((await books.define((await books.chart())!)).changes).toEqual([]);
});

test("a limit for all currencies is kept by an equal one, and fits itself to each currency", async () => {
  const { books } = await openShop();
  expect((await books.define(wallets({ min: { USD: "0.00" } }))).changes).toEqual([]);
  await books.define(wallets({ min: "-1.50", max: "9.50" }, { revision: 1 }));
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
    accounts: { "wallets:guests:*": { type: "liability" as const, min: null } },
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
  expect(await books.chart()).toEqual({ ...chart, inherit: true });
  expect(await books.define(part)).toEqual({ changes, unlimited: [lost] });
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
  await books.define(wallets({ min: "-10" }, { revision: 1 }));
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

test("only a higher revision changes or removes a stored limit", async () => {
  const { books } = await openShop();
  const shared = (max: string | null) => ({
    shared: { wallets: { side: "credit" as const, max } },
  });
  await books.define({ ...wallets({ max: "500" }), ...shared("900") });
  const guests = (min?: string) => ({
    accounts: { "wallets:guests:*": { type: "liability" as const, min } },
  });
  await books.define({ ...guests(), revision: 2 });
  const parts = [
    wallets({ min: "-5" }),
    wallets({ min: null }),
    wallets({ max: { JPY: "499" } }),
    wallets({ max: { "*": null } }),
    guests("-5"),
    shared("901"),
    shared(null),
  ];
  for (const part of parts) {
    for (const same of [{}, { revision: 2 }])
      await expect(books.define({ ...part, ...same })).rejects.toMatchObject({
        code: "chart_conflict",
        message: expect.stringContaining("revision: 3"),
      });
    expect(await codeOf(books.define({ ...part, revision: 3 }, { dryRun: true }))).toBe("ok");
  }
  expect(await codeOf(books.define(wallets({ min: "0.00", max: { USD: "500.0" } })))).toBe("ok");
  expect(await overdraw(books)).toBe("below_minimum");
});

test.each([true, false])(
  "with inherit %s, each limit decides on each currency",
  async (inherit) => {
    const { ledger } = await openShop();
    const books = await openBooks(ledger, { book: "other", chart: { ...chart, inherit } });
    const capped = (max: Record<string, string | null>) => ({ accounts: { bank: { max } } });
    await expect(books.define(capped({ USD: "9" }))).rejects.toThrow(
      "bank needs an amount for JPY",
    );
    await books.define(capped({ USD: "9", JPY: null }));
    await books.define(capped({ USD: "9" }));
    await books.define({
      ...wallets({ max: "50" }),
      shared: { wallets: { side: "credit", max: "70" } },
    });
    const euros = { currencies: { EUR: 2 } };
    await expect(books.define(euros)).rejects.toThrow("max of bank needs an amount for EUR");
    const accounts = (max: string | object) => ({
      ...capped({ EUR: null }).accounts,
      ...wallets({ max }).accounts,
    });
    await expect(books.define({ ...euros, accounts: accounts("50") })).rejects.toThrow(
      "max of wallets:* needs",
    );
    const part = { ...euros, accounts: accounts({ EUR: "40" }) };
    await expect(books.define(part)).rejects.toThrow("max of wallets in shared needs");
    await books.define({ ...part, shared: { wallets: { max: { EUR: "60" } } } });
    expect(await books.account(ada)).toMatchObject({ min: "0", max: { USD: "50", EUR: "40" } });
    expect((await books.define((await books.chart())!)).changes).toEqual([]);
  },
);

test.each([
  ["credit:acme", "credit:acme:*", true],
  ["credit:acme", "credit:acme:ada", true],
  ["credit:acme", "credit:*:cards", true],
  ["*:acme", "credit:acme:ada", true],
  ["credit:acme", "credit:*", false],
  ["credit:*", "credit:acme:*", false],
])("a new limit on %s beside %s needs exact: %s", async (name, other, needs) => {
  const { ledger } = await openShop();
  const accounts = (limits: object) => ({
    [name]: { type: "asset" as const, ...limits },
    [other]: { type: "asset" as const },
  });
  const books: Books = await openBooks(ledger, {
    book: "other",
    chart: { ...chart, accounts: accounts({}) },
  });
  const limited = books.define({ accounts: accounts({ max: "9" }) }, { dryRun: true });
  expect(await codeOf(limited)).toBe(needs ? "chart_conflict" : "ok");
  await books.define({ accounts: accounts({ max: "9", exact: true }) });
  expect((await books.define((await books.chart())!)).changes).toEqual([]);
});
