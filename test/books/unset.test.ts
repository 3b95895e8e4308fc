// @module-tag quick
/** With `strict: false`, what databases return means the same as the plain spelling: `null` for an unset field, and zeros after an amount. */
import { expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { ada, all, bob, codeOf, line, openShop } from "./shop.ts";

const nulls = (fields: string) => Object.fromEntries(fields.split(" ").map((name) => [name, null]));
const unsetEntry = nulls("date memo tags hold settles action reverses expect force");
async function lenientShop() {
  const { ledger } = await openShop();
  return { ledger, books: await openBooks(ledger, { strict: false }) };
}
const row = (amount: string) => ({ ...line(ada, bob, amount), ...nulls("upTo floor memo") });

test("an entry from a database is the retry of its plain spelling", async () => {
  const { books } = await lenientShop();
  const guard = { account: ada, ...nulls("min max version currency exact") };
  const spellings = [
    [{ lines: [line(ada, bob, 12.5)] }, { lines: [row("12.5000 USD")], tags: { order: null } }],
    [{ lines: [line("bank", ada, "7 JPY")] }, { lines: [line("bank", ada, "7.0000 JPY")] }],
    [
      { lines: [line(ada, bob, 1)], hold: {}, tags: { a: "1" } },
      { lines: [row("1.000 USD")], hold: { seconds: null }, tags: { a: "1", b: null } },
    ],
    [{ settles: "2" }, { settles: "2" }],
    [{ reverses: "0" }, { reverses: "0" }],
    [
      { lines: [line(ada, bob, 1)], expect: [{ account: ada, min: "5 USD" }] },
      { lines: [row("1 USD")], expect: [{ ...guard, min: "5.0000 USD" }] },
    ],
    [
      { lines: [{ ...line(ada, bob, "all USD"), upTo: ada, floor: "90 USD" }] },
      { lines: [{ ...row("all USD"), upTo: ada, floor: "90.0000 USD" }] },
    ],
  ] as const;
  for (const [index, pair] of spellings.entries()) {
    const [plain, stored] = JSON.parse(JSON.stringify(pair));
    const [key, entry] = [`${index}`, { ...unsetEntry, ...stored }];
    const first = await books.post(key, entry, { dryRun: null });
    expect(first.replayed).toBe(false);
    expect(await books.post(key, plain)).toMatchObject({ replayed: true, lines: first.lines });
    expect(await books.postMany([{ key, entry }])).toEqual([{ key, status: "replayed" }]);
  }
  const list = [{ key: "a", entry: { ...unsetEntry, lines: [row("1.0000 USD")] } }];
  list.push({ ...list[0]!, key: "b" });
  expect(await books.postMany(list, { atomic: true })).toMatchObject(
    Array(2).fill({ status: "booked" }),
  );
});

test("nothing is rounded, guessed or lost", async () => {
  const { books } = await lenientShop();
  const lines = [line(ada, bob, 1)];
  for (const entry of [
    { lines: [row("1.0010 USD")] },
    { lines: [row("1.50 JPY")] },
    { lines: [{ ...row("1 USD"), amount: null }] },
    { lines, mmeo: null },
    unsetEntry,
  ])
    expect(await codeOf(books.post("k", entry as never))).toBe("malformed");
  expect((await books.post("k", { lines, data: null })).data).toBeNull();
  expect(await codeOf(books.post("k", { lines }))).toBe("key_reused");
  // Without its only tag, the filter would list everything.
  expect(await codeOf(all(books.entries({ tags: { order: null as never } })))).toBe("malformed");
});

test("null keeps its own meaning in settings and limits, and is unset elsewhere", async () => {
  const { books } = await lenientShop();
  await books.update(ada, { title: "Ada", frozen: true, tags: { tier: "gold", region: null } });
  await books.update(ada, { title: null, min: { USD: "-20.0000" }, frozen: null, tags: null });
  const settings = { frozen: true, tags: { tier: "gold" }, min: { USD: "-20.00" } };
  expect(await books.account(ada)).toMatchObject(settings);
  expect(await books.account(ada)).not.toHaveProperty("title");

  const unset = nulls("zone fiscalYearStart currencies inherit revision lockedThrough");
  expect((await books.define({ ...unset, accounts: null })).changes).toEqual([]);
  const accounts = { "wallets:*": { min: null }, bank: { max: { JPY: "5.00", "*": null } } };
  expect((await books.define({ ...unset, revision: 1, accounts })).changes).toMatchObject([
    { field: "revision" },
    { of: "bank", to: { JPY: "5" } },
    { of: "wallets:*", field: "min", to: null },
  ]);
  await books.lock({ through: "2024-01-01", reopen: null }, { dryRun: null });
});

test("reads take null for each option", async () => {
  const { books, ledger } = await lenientShop();
  const call = nulls("signal timeoutMs");
  const at = { ...call, ...nulls("through knownAt") };
  const period = { ...at, from: null };
  const reads = (of: <T>(options: T) => T | undefined) => {
    const page = of(nulls("after limit"));
    const entries = { ...period, ...nulls("order tags state") };
    const report = nulls("depth columns previousYear excludeTags titles limit after");
    return Promise.all([
      books.entry("top-up", of({ ...call, knownAt: null })),
      books.balance(ada, "USD", of({ ...at, exact: null })),
      books.balances("USD", of({ ...at, ...nulls("tags min max") })).page(page),
      books.entries(of(entries)).page(page),
      books.findEntries(of({ ...entries, ...nulls("text amount") })).page(page),
      books.accounts(of(nulls("tags"))).page(page),
      books.findAccounts(of(nulls("tags text"))).page(page),
      books.statement(ada, "USD", of({ ...period, ...nulls("order exact") })).page(page),
      books.report("trial-balance", "USD", of({ ...period, ...report })),
      books.generalLedger(of({ ...period, ...nulls("currency") })).page(page),
      books.records(of({ knownAt: null })).page(page),
      books.events(of(nulls("after signal balances"))).next(),
    ]);
  };
  expect(await reads((options) => options)).toEqual(await reads(() => undefined));
  const again = await openBooks(ledger, { by: null, chart: null });
  expect(await all(again.balances("USD", { match: ada, min: "100.0000 USD" }))).toHaveLength(1);
});
