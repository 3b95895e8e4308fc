/** An import stops before it books a correction twice, drops an equal sale, or takes one currency for another. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import {
  type ImportOptions,
  importJournal,
} from "../../src/tools/journal-import/import-journal.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

const path = join(temporaryFolder(), "journal.csv");
let ledger: Awaited<ReturnType<typeof openLedger>>;
let books: Books;
let bookCount = 0;

beforeAll(async () => {
  ledger = await openLedger(":memory:");
});
beforeEach(async () => {
  bookCount += 1;
  books = await openBooks(ledger, { book: `book-${bookCount}` });
  await books.define({
    zone: "UTC",
    currencies: { USD: 2, EUR: 2 },
    accounts: { bank: { type: "asset" }, till: { type: "asset" }, sales: { type: "income" } },
  });
});
afterAll(() => ledger.close().finally(cleanUp));

function load(lines: string[], options: ImportOptions = {}) {
  writeFileSync(path, `${lines.join("\n")}\n`);
  return importJournal(books, path, options);
}

const sales = async (code = "USD") => (await books.balance("sales", code)).posted;
const stopped = (code: string, text: string) => ({
  booked: 0,
  problems: [{ code, message: expect.stringContaining(text) }],
});

type Sale = [day: string, amount: number, memo: string, to?: string];
const pairs = (...all: Sale[]) => [
  "date,debit,credit,amount,memo",
  ...all.map(([day, sum, memo, to = "bank"]) => `2024-${day},${to},sales,${sum} USD,${memo}`),
];
const rows = (...all: Sale[]) => [
  "date,account,amount,memo",
  ...all.map(
    ([day, sum, memo, to = "bank"]) =>
      `2024-${day},${to},${sum} USD,${memo}\n2024-${day},sales,-${sum} USD,${memo}`,
  ),
];
const coffee: Sale = ["03-05", 3, "Coffee"];
const cake: Sale = ["03-05", 5, "Cake"];
const tea: Sale = ["03-05", 2, "Tea"];

for (const [layout, file] of Object.entries({ pairs, rows })) {
  test(`a corrected row that is imported alone waits for the reversal, in ${layout}`, async () => {
    await load(file(["03-03", 1200, "Jones"], cake));
    const right = file(["03-03", 120, "Jones"]);
    const { absent, ...result } = await load(right);
    expect(result).toMatchObject(stopped("changed", `reverse ${absent[0]} --date=2024-03-03`));
    expect(await load(file(["03-03", 1200, "Jones", "till"]))).toMatchObject(
      stopped("changed", "the accounts"),
    );
    await books.post("back", { reverses: absent[0]!, date: "2024-03-03" });
    expect(await load(right)).toMatchObject({ problems: [] });
    expect(await sales()).toBe("125.00 USD");
  });

  test(`the equal sale of a second till is not dropped, in ${layout}`, async () => {
    await load(file(cake, coffee));
    for (const other of [tea, ["03-05", 6, "Cake"] as Sale]) {
      expect(await load(file(coffee, other))).toMatchObject({
        booked: 0,
        problems: [{ message: expect.stringContaining("--source=NAME") }],
      });
    }
    await load(file(coffee, tea), { source: "second" });
    expect(await sales()).toBe("13.00 USD");
  });

  test(`late rows, next month, a longer file and a repeat need no option, in ${layout}`, async () => {
    const march = file(["03-01", 900, "Rent"], cake);
    const april: Sale[] = [tea, ["04-01", 900, "Rent"]];
    for (const each of [march, file(...april), march, file(...april, ["04-01", 1, "Gum"])])
      expect(await load(each)).toMatchObject({ problems: [] });
    expect(await sales()).toBe("1808.00 USD");
  });
}

test("a row that replaces another of its day stops the import, whatever has changed", async () => {
  await load(pairs(coffee, cake));
  const edited = pairs(coffee, ["03-05", 7, "Pie", "till"]);
  expect(await load(edited)).toMatchObject(stopped("mixed_day", "new or changed in line 3"));
  expect(await load(edited, { bookSimilar: true })).toMatchObject({ booked: 1, existing: 1 });
  expect(await load(edited)).toMatchObject({ problems: [], existing: 2 });
});

test("another till's sale with the same number and amount is not taken for a new memo", async () => {
  const header = "date,voucher,memo,account,amount";
  const sale = (number: number, memo: string) =>
    `2024-03-05,${number},${memo},bank,3 USD\n,,,sales,-3 USD`;
  await load([header, sale(1, "Ada"), sale(2, "Bob")]);
  expect(await load([header, sale(1, "Eve")])).toMatchObject(stopped("mixed_day", "--source=NAME"));
});

test("an import that was interrupted within a day of another journal is resumed", async () => {
  // Two banks may both have such a row, which stops only a file that was imported before.
  await load(pairs(["03-05", 150, "Order 149", "till"], ["03-05", 900, "Rent"]));
  const day = Array.from({ length: 150 }, (_, at): Sale => ["03-05", 1 + at, `Order ${at}`]);
  vi.spyOn(books, "postMany").mockImplementationOnce(async (entries) => {
    await books.postMany([...entries].slice(0, 120));
    throw new Error("the power failed");
  });
  await expect(load(pairs(...day))).rejects.toThrow("power");
  // Without one of its own rows, the file is not the one that was interrupted.
  expect(await load(pairs(...day.slice(1, -1)))).toMatchObject(stopped("mixed_day", "2024-03-05"));
  expect(await load(pairs(...day))).toMatchObject({ existing: 120, booked: 30 });
});

const invoices = (name: string) => [
  `Date,Number,Account,${name},Currency,Debit,Credit`,
  "2024-03-02,1,bank,400.00,USD,400.00,0.00",
  "2024-03-02,1,sales,-400.00,USD,0.00,400.00",
  "2024-03-03,2,bank,1000.00,EUR,1085.00,0.00",
  "2024-03-03,2,sales,-1000.00,EUR,0.00,1085.00",
];
const skipping = { skipUnknownColumns: true };

test.each<[string, ImportOptions]>([
  ["Amount in Currency", { ...skipping, currency: "USD" }],
  ["Amount in Currency", { columns: ["skip=#4"] }],
  ["Invoiced", skipping],
  ["Invoiced", { ...skipping, columns: ["currency=#5"] }],
])("other amounts in %s stop an import with %j, and its advice works", async (name, options) => {
  const file = invoices(name);
  expect(await load(file, options)).toMatchObject(stopped("currency", "--columns=skip=#5,skip=#4"));
  await load(file, { currency: "USD", columns: ["skip=#5,skip=#4"] });
  expect([await sales(), await sales("EUR")]).toEqual(["1485.00 USD", "0.00 EUR"]);
});

test("a confirmed column of currencies is used, and a repeat of that file is not stopped", async () => {
  const file = invoices("Amount in Currency");
  await load(file, { currency: "USD", columns: ["currency=#5,skip=#4"] });
  expect(await sales("EUR")).toBe("1085.00 EUR");
  expect(await load(file, skipping)).toMatchObject({ problems: [], existing: 4 });
});

test.each([
  ["Amount,Currency", "5,EUR", "--columns=currency=#5"],
  ["Amount (EUR)", "5", "leave out --currency"],
])("--currency may not contradict %s", async (names, values, advice) => {
  const file = [`Date,Debit,Credit,${names}`, `2024-03-02,bank,sales,${values}`];
  expect(await load(file, { currency: "USD" })).toMatchObject(stopped("currency", advice));
  await load(file);
  expect(await sales("EUR")).toBe("5.00 EUR");
});

test.each<[string, string, ImportOptions]>([
  ["Amount,Currency,Balance,Quantity", "5,EUR,17.50,3", skipping],
  ["Amount,Currency,Amount in Currency", "5,EUR,-5.00", skipping],
  ["Amount,Currency,Net", "5,EUR,4.20", { ...skipping, currency: "EUR" }],
  ["Amount", "5 EUR", { currency: "USD" }],
])("the columns %s leave no doubt about the currency", async (names, values, options) => {
  await load([`Date,Debit,Credit,${names}`, `2024-03-02,bank,sales,${values}`], options);
  expect(await sales("EUR")).toBe("5.00 EUR");
});
