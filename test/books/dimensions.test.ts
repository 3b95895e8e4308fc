// @module-tag quick
/** Reports by dimension by example. dimension-law.test.ts compares them with a model. */
import { expect, onTestFinished, test } from "vitest";
import { openBooks, type Report, type ReportOptions } from "../../src/books/index.ts";
import { times } from "./items.ts";
import { fillLender, march } from "./lender.ts";
import { all, codeOf, line } from "./shop.ts";

async function openLender() {
  const books = await openBooks(":memory:");
  onTestFinished(() => books.close());
  await fillLender(books);
  return books;
}

const linesOf = ({ rows }: Report) =>
  rows.map(({ account, dimension, amount }) => [account, dimension, amount]);

test("one call each tells what a product has earned, and how its principal has moved", async () => {
  const books = await openLender();
  const car = { ...march, accountTags: { product: "car" } };
  expect((await books.report("income", "USD", car)).netIncome).toBe("8.00 USD");
  const { totals } = await books.report("trial-balance", "USD", {
    ...car,
    match: "loans:*:principal",
  });
  expect(totals[0]).toMatchObject({
    opening: "1000.00 USD",
    debits: "0.00 USD",
    credits: "100.00 USD",
    closing: "900.00 USD",
  });
});

test("the nearest name decides, as it was at knownAt", async () => {
  const books = await openLender();
  const ask = (options?: ReportOptions) =>
    books.report("income", "USD", { by: { accountTag: "product" }, depth: 1, ...options });
  const loans = async (product: string, knownAt?: string) =>
    (await all(books.balances("USD", { accountTags: { product }, knownAt }))).map(
      ({ account }) => account,
    );
  const before = await ask({ under: "loans:2:interest" });
  expect(linesOf(await ask())).toEqual([
    ["fees", null, "3.00 USD"],
    ["loans", "car", "8.00 USD"],
    ["loans", "home", "20.00 USD"],
  ]);
  await books.update("loans", { tags: { product: "boat" } });
  await books.update("loans:1:interest", { tags: { product: "boat" } });
  expect(linesOf(await ask()).slice(1)).toEqual([["loans", "boat", "28.00 USD"]]);
  const { knownAt } = before;
  expect(linesOf(before)).toEqual([["loans", "home", "20.00 USD"]]);
  expect(await ask({ under: "loans:2:interest", knownAt })).toEqual(before);
  expect(await loans("car")).toEqual(["loans:1:principal"]);
  expect(await loans("car", knownAt)).toEqual(["loans:1:principal", "loans:1:interest"]);
  expect(await loans("home", knownAt)).toEqual(["loans:2:principal", "loans:2:interest"]);
});

test("a follower takes each tag that it lacks, also through other followers", async () => {
  const books = await openLender();
  const fee = (amount: number) => [line("bank", "fees", amount)];
  await books.post("hold", { hold: {}, tags: { branch: "east", team: "a" }, lines: fee(50) });
  await books.post("capture", { settles: "hold", tags: { team: "b" }, lines: fee(40) });
  const back = { reverses: "capture", date: "2020-01-01" };
  await books.post("refund", { ...back, lines: [line("fees", "bank", 5)] });
  await books.post("moved", {
    ...back,
    tags: { branch: "west" },
    lines: [line("fees", "bank", 1)],
  });
  const ask = (options: ReportOptions) =>
    books.report("income", "USD", { under: "fees", ...options });
  expect(linesOf(await ask({ tags: { team: "b" }, by: { tag: "branch" } }))).toEqual([
    ["fees", "east", "35.00 USD"],
    ["fees", "west", "-1.00 USD"],
  ]);
  expect((await ask({ tags: { team: "a" } })).rows).toEqual([]);
  expect((await ask({ tags: { branch: "east" }, through: back.date })).netIncome).toBe("-5.00 USD");
});

test("other currencies are those of the chosen accounts", async () => {
  const books = await openLender();
  await books.post("euros", { lines: [line("loans:2:principal", "bank", "5 EUR")] });
  const others = async (options: ReportOptions) =>
    (await books.report("trial-balance", "USD", options)).otherCurrencies;
  expect(await others({ accountTags: { product: "home" } })).toEqual(["EUR"]);
  expect(await others({ accountTags: { product: "car" } })).toEqual([]);
  expect(await others({ match: "loans:*:principal" })).toEqual(["EUR"]);
  expect(await others({ match: "loans:*:interest" })).toEqual([]);
});

test("any value is a dimension, pages continue at it, and a cursor fits only its tags", async () => {
  const books = await openLender();
  const values = ["", "\0", "\t", "\t".repeat(500), "\n", "\v", "\v9", "null", "~", "é"];
  for (const [at, __proto__] of values.entries())
    await books.post(`k${at}`, { tags: { __proto__ }, lines: [line("bank", "fees", 1)] });
  const ask = (options?: ReportOptions) =>
    books.report("income", "USD", {
      under: "fees",
      by: { tag: "__proto__" },
      limit: 1,
      ...options,
    });
  const found: unknown[] = [];
  let after: string | undefined;
  do {
    const page = await ask({ after });
    found.push(...page.rows.map(({ dimension }) => dimension));
    after = page.next;
  } while (after !== undefined);
  expect(found).toEqual([...values, null]);
  expect(linesOf(await ask({ by: { accountTag: "constructor" } }))).toEqual([
    ["fees", null, "13.00 USD"],
  ]);
  const { next } = await ask();
  for (const other of [{ by: { tag: "a" } }, { tags: { a: "b" } }, { match: "fees" }])
    expect(await codeOf(ask({ ...other, after: next }))).toBe("malformed");
  const scan = (product: string) => books.balances("USD", { accountTags: { product } });
  const first = await scan("car").page({ limit: 1 });
  expect(await codeOf(scan("home").page({ after: first.next }))).toBe("malformed");
});

test("a long report tells its progress, and ends soon after it is stopped", async () => {
  const books = await openLender();
  const entry = { date: "2024-05-01", lines: [line("bank", "fees", 1)] };
  await books.postMany(times(9000, (at) => ({ key: `k${at}`, entry })));
  const told: unknown[] = [];
  const stop = new AbortController();
  const report = books.report("income", "USD", {
    by: { tag: "branch" },
    signal: stop.signal,
    onProgress(progress) {
      told.push(progress);
      setImmediate(() => stop.abort(new Error("unwanted")));
    },
  });
  await expect(report).rejects.toThrow("unwanted");
  expect(told).toEqual([{ scanned: expect.any(Number), reached: "2024-05-01" }]);
});

test("a wrong dimension is refused", async () => {
  const books = await openLender();
  const outcome = (options: object) => codeOf(books.report("income", "USD", options));
  for (const options of [
    ...["product", {}, { tag: 1 }, { tag: "" }, { tags: "a" }].map((by) => ({ by })),
    ...[{ by: { tag: "a", accountTag: "b" } }, { match: "loans:1*" }, { onProgress: true }],
    ...[{ accountTags: "car" }, { accountTags: { a: null } }, { tags: { a: ["b"] } }],
  ])
    expect(await outcome(options), JSON.stringify(options)).toBe("malformed");
  expect(await outcome({ match: "loans:*:principle" })).toBe("unknown_account");
});

test.each([
  ["principal", "try loans:*:principal"],
  ["loans:*:principle", "try loans:*:principal"],
  ["Loans:Interest", "try loans:*:interest"],
  ["bnak", "try bank"],
  ["счёт", "write the name from its first part, with * for any one part"],
])("the match %s fits nothing, and its refusal says: %s", async (match, remedy) => {
  const books = await openLender();
  const message = `no account of the chart matches ${match}; ${remedy}`;
  const refusal = { code: "unknown_account", account: match, message };
  await expect(books.report("income", "USD", { match })).rejects.toMatchObject(refusal);
  await expect(books.balances("USD", { match }).page()).rejects.toMatchObject(refusal);
});
