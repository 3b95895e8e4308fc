/** A name that only groups accounts has a title, tags and a freeze of its own, but no account. */
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, openBooks, type Settings } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { openAt } from "../restore/old-ledgers.ts";
import { cleanUp } from "../support/processes/server.ts";
import { all, codeOf, line, openShop } from "./shop.ts";

afterAll(cleanUp);

const [loan, principal] = ["loans:7", "loans:7:principal"];
const described = { title: "Car loan", tags: { product: "car" } };
const chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: { bank: { type: "asset" }, "loans:*:principal": { type: "asset" } },
} as const;
const lend = (books: Books, debit: string) =>
  codeOf(books.post(`to ${debit}`, { lines: [line(debit, "bank", 900)] }));

async function openLender() {
  const { ledger } = await openShop();
  const books: Books = await openBooks(ledger, { book: "lender", chart });
  await lend(books, principal);
  return books;
}

test.each<Settings>([
  { title: "Car loan" },
  { tags: { product: "car" } },
  { frozen: true },
  { frozenBelow: true },
  { ...described, frozen: true, frozenBelow: true },
])("every read of settings shows a group with %j", async (settings) => {
  const books = await openLender();
  expect(await books.account(loan)).toBeUndefined();
  await books.update(loan, settings);
  const shown = await books.account(loan);
  const version = expect.any(String);
  expect(shown).toEqual({ name: loan, type: "asset", groupOnly: true, ...settings, version });
  expect(await all(books.accounts({ under: "loans" }))).toContainEqual(shown);
  expect((await books.findAccounts({ text: "loans" }).page()).items).toContainEqual(shown);
  expect((await all(books.records())).at(-1)).toMatchObject({ account: loan, settings });
  expect(await lend(books, loan)).toBe("unknown_account");
  expect(await lend(books, `${loan}:principle`)).toBe("unknown_account");
});

test("a group is found by its title and tags, but has no balance of its own", async () => {
  const books = await openLender();
  await books.update(loan, described);
  const { tags } = described;
  expect(await all(books.accounts({ tags }))).toMatchObject([{ name: loan }]);
  expect((await books.findAccounts({ text: "car" }).page()).items).toMatchObject([{ name: loan }]);
  expect((await books.balances("USD", { tags }).page()).items).toEqual([]);
});

test("reports caption the rows of groups", async () => {
  const books = await openLender();
  await books.update("loans", { title: "Loans to customers" });
  await books.update(loan, described);
  const titlesAt = async (depth: number) => {
    const { rows } = await books.report("balance-sheet", "USD", { depth });
    return rows.map(({ title }) => title);
  };
  expect(await titlesAt(1)).toEqual([undefined, "Loans to customers"]);
  expect(await titlesAt(2)).toEqual([undefined, "Car loan"]);
  expect(await titlesAt(3)).toEqual([undefined, undefined]);
});

test("a title and a freeze change apart from each other", async () => {
  const books = await openLender();
  const repay = () => codeOf(books.post("repaid", { lines: [line("bank", principal, 50)] }));
  await books.update(loan, { frozen: true });
  await books.update(loan, described);
  expect(await repay()).toBe("account_frozen");
  await books.update(loan, { frozen: false });
  expect(await repay()).toBe("ok");
  expect(await books.account(loan)).toMatchObject(described);
});

test("the last setting can be removed, and a retry of that changes nothing", async () => {
  const books = await openLender();
  await books.update(loan, { title: "Car loan" });
  const shown = (await books.account(loan))!;
  await books.update(loan, { ...shown, title: null });
  const records = await all(books.records());
  await books.update(loan, { ...shown, title: null });
  await books.update("loans:8", { title: null });
  expect(await codeOf(books.update(loan, { ...shown, title: "Van" }))).toBe("version_changed");
  expect(await all(books.records())).toEqual(records);
  expect(await books.account(loan)).toBeUndefined();
  expect(await all(books.accounts({ under: "loans" }))).toMatchObject([{ name: principal }]);
});

test("a group keeps its settings when the chart makes it an account", async () => {
  const books = await openLender();
  await books.update(loan, described);
  await books.define({ accounts: { [loan]: { type: "asset" } } });
  const version = expect.any(String);
  expect(await books.account(loan)).toEqual({ name: loan, type: "asset", ...described, version });
});

test.each<[string, object, RegExp]>([
  ["laons:7", described, /the chart has no account laons:7/],
  [`${loan}:principle`, described, /the chart has no account/],
  ["loans:undefined", described, /as if a value were missing/],
  [loan, { titel: "Car loan" }, /did you mean title/],
  [loan, { ...described, min: "0" }, /chart's shared/],
  [loan, { ...described, frozen: true, exact: true }, /without exact/],
])("%s is refused %j, also in a dry run", async (name, settings, advice) => {
  const books = await openLender();
  const records = await all(books.records());
  for (const dryRun of [true, false])
    await expect(books.update(name, settings, { dryRun })).rejects.toThrow(advice);
  expect(await all(books.records())).toEqual(records);
});

test("at level 8, a group's title is refused until the raise", async () => {
  const old = await openAt(8, { chart });
  await old.books.update(loan, { frozenBelow: true });
  await old.books.update("loans:8", { title: null });
  await expect(old.books.update(loan, described)).rejects.toThrow("only from format level 9");
  await old.ledger.close();
  const ledger = await openLedger(old.path, { levelMax: 9 });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  await books.update(loan, described);
  expect(await books.account(loan)).toMatchObject({ ...described, frozenBelow: true });
});
