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
    currencies: { USD: 2, EUR: 2, JPY: 0 },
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

  test(`a second till is noticed if its new rows have another date, in ${layout}`, async () => {
    await load(file(coffee, coffee, cake));
    for (const shared of [[coffee], [cake], [coffee, coffee]]) {
      expect(await load(file(...shared, ["03-06", 8, "Tea"]))).toMatchObject(
        stopped("mixed_day", "one earlier file had both"),
      );
    }
    await load(file(coffee, ["03-06", 8, "Tea"]), { source: "second" });
    expect(await sales()).toBe("22.00 USD");
  });

  test(`a second till is noticed by fewer equal sales than a grown file had, in ${layout}`, async () => {
    await load(file(coffee));
    await load(file(coffee, coffee));
    expect(await load(file(coffee, ["03-06", 8, "Tea"]))).toMatchObject(
      stopped("mixed_day", "--source=NAME"),
    );
  });

  test(`a longer file that has lost a row goes on after its reversal, in ${layout}`, async () => {
    await load(file(coffee, cake));
    const longer = file(coffee, ["03-06", 8, "Tea"]);
    const { absent, ...result } = await load(longer);
    expect(result).toMatchObject(stopped("mixed_day", `reverse ${absent[0]} `));
    await books.post("back", { reverses: absent[0]!, date: "2024-03-05" });
    expect(await load(longer)).toMatchObject({ problems: [] });
    expect(await sales()).toBe("11.00 USD");
  });

  test(`a corrected account stops a file that also has a new row, in ${layout}`, async () => {
    await load(file(["03-01", 900, "Rent"], cake));
    expect(await load(file(["03-05", 5, "Cake", "till"], ["03-06", 8, "Tea"]))).toMatchObject(
      stopped("changed", "the accounts"),
    );
  });

  test(`a correction stops a long file that has grown, in ${layout}`, async () => {
    await load(file(cake));
    const many = Array.from({ length: 120 }, (_, at): Sale => ["03-01", 1 + at, `Order ${at}`]);
    await load(file(...many));
    for (const right of [
      ["03-05", 5, "Cake", "till"],
      ["03-06", 5, "Cake"],
    ] as Sale[]) {
      expect(
        await load(file(...many, right, ["03-04", 8, "Tea"], ["03-07", 8, "Tea"])),
      ).toMatchObject(stopped("changed", "it may have been imported as"));
    }
  });

  test(`a hundred equal sales of a third till are not dropped, in ${layout}`, async () => {
    const coffees = Array.from({ length: 100 }, () => coffee);
    await load(file(cake));
    await load(file(...coffees));
    expect(await load(file(...coffees, ["03-05", 2, "Tea", "till"]))).toMatchObject(
      stopped("mixed_day", "--source=NAME"),
    );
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

test("a correction under a new number stops the import, but another party's sale does not", async () => {
  const file = (row: string) => [
    "date,memo,credit,number,party,debit,amount",
    `2024-03-05,Order,sales,${row} USD`,
  ];
  await load(file("7,Jones,bank,1200"));
  for (const row of ["8,Jones,bank,120", "8,,bank,120", "8,Jones,till,1200"])
    expect(await load(file(row))).toMatchObject(stopped("changed", "'7' instead of '8'"));
  expect(await load(file("8,Lee,bank,120"))).toMatchObject({ booked: 1 });
});

const orders = pairs(
  ...Array.from({ length: 150 }, (_, at): Sale => ["03-05", 1 + at, `Order ${at}`]),
);

async function interrupt(): Promise<void> {
  vi.spyOn(books, "postMany").mockImplementationOnce(async (entries) => {
    await books.postMany([...entries].slice(0, 120));
    throw new Error("the power failed");
  });
  await expect(load(orders)).rejects.toThrow("power");
}

test("an interrupted import that has its days to itself is finished without an option", async () => {
  await load(pairs(["03-04", 900, "Rent"]));
  await interrupt();
  expect(await load(orders)).toMatchObject({ existing: 120, booked: 30 });
});

test("an import that was interrupted within a day of another file says how to finish it", async () => {
  await load(pairs(["03-05", 900, "Rent"]));
  await interrupt();
  expect(await load(orders)).toMatchObject(
    stopped("mixed_day", "an interrupted import that had begun to book, add --book-similar"),
  );
  expect(await load(orders, { bookSimilar: true })).toMatchObject({ existing: 120, booked: 30 });
  expect(await load(orders)).toMatchObject({ existing: 150, problems: [] });
  expect(await sales()).toBe("12225.00 USD");
});

const messagesOf = async (lines: string[]) =>
  (await load(lines)).problems.map(({ message }) => message);

test.each<[string, Sale]>([
  ["memo", ["03-05", 140, "Paid order 139"]],
  ["amount", ["03-05", 1400, "Order 139"]],
  ["date", ["03-06", 140, "Order 139"]],
])(
  "an interruption is no reason for --book-similar once a later import has a missing row with another %s",
  async (_, sale) => {
    await load(pairs(["03-05", 900, "Rent"]));
    await interrupt();
    expect(await load(pairs(sale))).toMatchObject({ booked: 1 });
    const messages = await messagesOf(orders);
    for (const message of messages)
      expect(message).toMatch(/later imports may have booked.*, and then add --book-similar\.$/);
    expect(messages.join()).toMatch(/may have been imported as csv-/);
    expect(messages.join()).not.toContain("begun to book, add");

    const rest = orders.filter((row) => !row.endsWith("Order 139"));
    expect(await load(rest, { bookSimilar: true })).toMatchObject({ existing: 120, booked: 29 });
    expect(await sales()).toBe(`${12225 - 140 + sale[1]}.00 USD`);
  },
);

test("a file of which nothing is booked is not taken for an interrupted import", async () => {
  await load(pairs(["03-05", 140, "Paid order 139"]));
  const messages = await messagesOf(orders);
  expect(messages).toHaveLength(1);
  expect(messages[0]).not.toContain("interrupt");
});

test("--book-similar does not book the equal rows of a later import again, in either layout", async () => {
  await load(pairs(["03-05", 900, "Rent"]));
  await interrupt();
  expect(await load(pairs(["03-05", 140, "Order 139"]))).toMatchObject({ booked: 1 });
  expect(await load(rows(["03-05", 141, "Order 140"]))).toMatchObject({ booked: 2 });
  expect(await load(orders, { bookSimilar: true })).toMatchObject({ existing: 122, booked: 28 });
  expect(await sales()).toBe("12225.00 USD");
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

test.each(["tag", "reference", "memo", "comment"])(
  "foreign amounts with the role %s stop an import, and both kinds of advice keep the role",
  async (role) => {
    const file = invoices("Amount in Currency");
    const columns = (more: string) => [`${role}=#4`, more];
    expect(await load(file, { columns: [`${role}=#4`] })).toMatchObject(
      stopped("currency", "--columns=skip=#5, or"),
    );
    expect(await load(file, { columns: columns("currency=#5"), dryRun: true })).toMatchObject({
      problems: [],
    });
    await load(file, { currency: "USD", columns: columns("skip=#5") });
    expect([await sales(), await sales("EUR")]).toEqual(["1485.00 USD", "0.00 EUR"]);
  },
);

test.each([
  ["Invoice total", ["90,JPY,15000"]],
  ["Invoice total", ["90.00,EUR,100"]],
  ["Original", ["90.00,JPY,15000"]],
  ["Original", ["90.00,EUR,100", "40.00,USD,40"]],
  ["Total incl. VAT", ["90.00,EUR,100.00"]],
  ["Currency Rate", ["90.00,EUR,1.0850"]],
])("the skipped column %s stops an import of %j", async (name, values) => {
  const file = [
    `Date,Debit,Credit,Amount,Currency,${name}`,
    ...values.map((each) => `2024-03-02,bank,sales,${each}`),
  ];
  expect(await load(file, { columns: ["skip=#6"] })).toMatchObject(stopped("currency", name));
});

test.each(["1.0000", "1.0850"])(
  "a rate of %s is no doubt in a book with one currency",
  async (rate) => {
    books = await openBooks(ledger, { book: `single-${bookCount}` });
    const accounts = { bank: { type: "asset" }, sales: { type: "income" } } as const;
    await books.define({ zone: "UTC", currencies: { EUR: 2 }, accounts });
    const file = [
      "Date,Debit,Credit,Amount,Currency,Currency Rate",
      `2024-03-02,bank,sales,5,EUR,${rate}`,
    ];
    await load(file, { columns: ["skip=Currency Rate"] });
    expect(await sales("EUR")).toBe("5.00 EUR");
  },
);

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
  ["Amount,Currency,VAT", "5,EUR,0.80", { columns: ["skip=VAT"] }],
  ["Amount,Currency,Net,tax_amount,MwSt", "5,EUR,4.20,0.80,0.80", skipping],
  ["Amount,Currency,Currency Rate", "5,EUR,1.0000", { columns: ["skip=#6"] }],
  ["Amount,Currency,Project,Memo", "5,EUR,4100,12.50", { columns: ["tag=Project"] }],
  ["Amount,Currency,Currency ID,Credit Card No", "5,EUR,978,4111", skipping],
  ["Amount", "5 EUR", { currency: "USD" }],
])("the columns %s leave no doubt about the currency", async (names, values, options) => {
  await load([`Date,Debit,Credit,${names}`, `2024-03-02,bank,sales,${values}`], options);
  expect(await sales("EUR")).toBe("5.00 EUR");
});
