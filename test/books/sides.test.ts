// @module-tag quick
/** The sign of a group, and the statement of a name with accounts below it. model.test.ts has random ones. */
import { expect, test } from "vitest";
import type { Books, Period, Side } from "../../src/books/index.ts";
import { ada, codeOf, fees, line, openShop } from "./shop.ts";

const ines = "customers:ines";
const topUp = (name = ines) => line("bank", `${name}:wallet`, 20);
const fee = (name = ines) => line(`${name}:unpaid`, fees, 3);

async function openCustomers(): Promise<Books> {
  const { books } = await openShop();
  await books.define({
    accounts: {
      "customers:*:wallet": { type: "liability" },
      "customers:*:unpaid": { type: "asset" },
    },
  });
  return books;
}

/** Checks that the statement agrees with the balance. */
async function shown(
  books: Books,
  name: string,
  at: Period & { side?: Side } = {},
): Promise<string> {
  const { posted, side } = await books.balance(name, "USD", at);
  const { summary, items } = await books.statement(name, "USD", at).page({ limit: 1000 });
  expect([summary!.closing, summary!.side]).toEqual([posted, side]);
  expect(items.at(-1)?.balance ?? "0.00 USD").toBe(posted);
  return `${posted} ${side}`;
}

test("a mixed group takes its side from the call or from shared, and never from its first account", async () => {
  const books = await openCustomers();
  await books.post("in", { lines: [topUp(), fee(), fee("customers:tom"), topUp("customers:tom")] });
  for (const name of [ines, "customers:eve", "customers"]) {
    await expect(books.balance(name, "USD")).rejects.toThrow('add side: "credit"');
    await expect(books.statement(name, "USD").page()).rejects.toThrow('add side: "credit"');
  }
  expect(await shown(books, ines, { side: "debit" })).toBe("-17.00 USD debit");
  await books.define({ shared: { "customers:*": { side: "credit" } } });
  for (const name of [ines, "customers:tom"])
    expect(await shown(books, name)).toBe("17.00 USD credit");
  expect(await books.balance("customers:*", "USD")).toMatchObject({ posted: "34.00 USD" });
  expect(await shown(books, ines, { side: "debit" })).toBe("-17.00 USD debit");
});

test.each([
  ["credit", [topUp, fee], "3400.00 USD"],
  ["debit", [fee, topUp], "-3400.00 USD"],
])("a group that the ledger sums keeps the side %s", async (side, kinds, posted) => {
  const books = await openCustomers();
  for (const [at, kind] of kinds.entries()) {
    const lines = Array.from({ length: 200 }, (_, number) => kind(`customers:${number}`));
    await books.post(`${at}`, { lines });
  }
  expect(await shown(books, "customers", { side: side as Side })).toBe(`${posted} ${side}`);
});

test("a name's own type decides, and a later rule cannot turn a group", async () => {
  const books = await openCustomers();
  await books.post("in", { lines: [topUp(), fee()] });
  for (const pattern of [ines, "customers", "customers:*", "*"]) {
    const define = books.define({ accounts: { [pattern]: { type: "asset" } } });
    expect(await codeOf(define), pattern).toBe("chart_conflict");
  }
  await books.define({
    accounts: { [ines]: { type: "liability" }, "customers:tom": { type: "asset" } },
  });
  await books.post("tom", { lines: [topUp("customers:tom")] });
  expect(await shown(books, ines)).toBe("17.00 USD credit");
  expect(await shown(books, "customers:tom")).toBe("-20.00 USD debit");
});

test("the statement of a parent ends at its balance, also after its own holds and postings", async () => {
  const { books } = await openShop();
  const cy = "wallets:cy";
  await books.post("in", { lines: [line("bank", `${cy}:cash`, 500)] });
  await books.post("check", { hold: {}, lines: [line("bank", cy, 1)] });
  expect(await shown(books, cy)).toBe("500.00 USD credit");
  await books.post("checked", { settles: "check" });
  expect(await shown(books, cy)).toBe("501.00 USD credit");
  const own = await books.statement(cy, "USD", { exact: true }).page();
  expect(own.summary).toMatchObject({ exact: true, closing: "1.00 USD" });
  expect((await books.statement(ada, "USD").page()).summary!.exact).toBe(true);
});
