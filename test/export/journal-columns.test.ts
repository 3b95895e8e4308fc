/** No row or column of a journal is dropped unseen, and the advice of each refusal books the right amounts. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import {
  type ImportOptions,
  importJournal,
} from "../../src/tools/journal-import/import-journal.ts";
import { all } from "../books/shop.ts";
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
  const accounts = { bank: { type: "asset" }, sales: { type: "income" } } as const;
  await books.define({ zone: "UTC", currencies: { EUR: 2 }, accounts });
});
afterAll(() => ledger.close().finally(cleanUp));

/** `/` between spaces ends a line. */
function load(text: string, columns?: string, options: ImportOptions = {}) {
  writeFileSync(path, text.replaceAll(" / ", "\n"));
  return importJournal(books, path, { columns: columns ? [columns] : [], ...options });
}

const bank = async () => (await books.balance("bank", "EUR")).posted;
const skipping = { skipUnknownColumns: true };
const positions = "date=#1,debit=#2,credit=#3,amount=#4";
const pairs = "5 Jan 2025,bank,sales,100.00 EUR / 6 Jan 2025,sales,bank,30.00 EUR";
const withColumn = (name: string, first: string, second: string) =>
  `Date,Debit,Credit,Amount,${name} / 2025-01-05,bank,sales,100,${first} / 2025-01-06,bank,sales,30,${second}`;

test.each(["", "Our journal /  / ", "When,To,From,Sum / ", "Firm,of,Ada,Lovelace / a,b,c,d / "])(
  "positions lose no row after %j",
  async (start) => {
    expect(await load(start + pairs, positions)).toMatchObject({ rows: 2, booked: 2 });
    expect(await bank()).toBe("70.00 EUR");
  },
);

test("a first row with a mistake is no header", async () => {
  for (const row of [",a,b,5.00", "Jan,a,b,5", "Jan,a,b,EUR5", "Jan,bank,b,", "2025-13-45,a,b,5"]) {
    const { problems } = await load(`${row} / ${pairs}`, positions);
    expect(problems, row).toMatchObject([{ line: 1 }]);
  }
});

test.each<[string, string, string?, ImportOptions?]>([
  [pairs, "no CSV header, and a row has #1 '5 Jan 2025'"],
  [pairs.replaceAll("EUR", "EUR,19%"), "values in '#5'", positions],
  [`${pairs} / date,debit,credit,amount`, "move the header above it"],
  ["Day,Ledger,Amount,Debit / 2025-01-05,x,5,y", "the header has #1 'Day', #2 'Ledger'"],
  [withColumn("Unit", "EUR", "usd"), "the column 'Unit' says usd", "", skipping],
  [withColumn("Unit", "€", "$"), "the column 'Unit' says $", "", skipping],
  [withColumn("Ledger", "bank", "bank"), "the role account has no use", "account=Ledger"],
  [withColumn("Stage", "Posted", "Parked"), "'Parked' moved money", "status=Stage"],
  ["Date,Account,Debit,Credit,Way / 2025-01-05,bank,5,,C", "the side 'C' differs", "side=Way"],
  ["OFXHEADER:100", "a bank's statement and no journal"],
])("%s is refused: %s", async (text, words, columns, options) => {
  const said = await load(text, columns, options).then(
    ({ problems }) => problems[0]?.message,
    String,
  );
  expect(said).toContain(words);
});

test.each([
  [withColumn("S/H", "S", "H"), "side=#5", "70.00 EUR"],
  [withColumn("Split", "Debit", "Credit"), "side=#5", "70.00 EUR"],
  [
    "Date,Account,Amount,Way / 2025-01-05,bank,70,D / 2025-01-05,sales,70,C",
    "side=#4",
    "70.00 EUR",
  ],
  [withColumn("Stage", "Posted", "Void"), "status=#5", "100.00 EUR"],
  [withColumn("Cancelled", "0", "1"), "status=#5", "100.00 EUR"],
])("skipping unknown columns does not cover %s, but %s does", async (text, columns, balance) => {
  await expect(load(text, "", skipping)).rejects.toThrow(`--columns=${columns}`);
  await load(text, columns, skipping);
  expect(await bank()).toBe(balance);
});

test("a voucher that was not posted is left out with its continuation rows, and listed", async () => {
  const text =
    "Date,Status,Account,Amount / 2025-01-05,Fine,bank,5 / ,,sales,-5 / 2025-01-06,Draft,bank,7 / ,,sales,-7";
  expect(await load(text, "status=Status", { statuses: ["posted=Fine"] })).toMatchObject({
    booked: 2,
    notices: [4, 5].map((line) => ({ line, code: "skipped" })),
  });
  expect(await bank()).toBe("5.00 EUR");
});

test("a DATEV batch is read below its title, with the sides and dates that it has", async () => {
  const text =
    '"EXTF";700;21;"Buchungsstapel";13;;20250101;4;20250901;20250930 / Umsatz;Kz;Konto;Gegenkonto;Belegdatum / ' +
    "100,00;S;bank;sales;0109 / 30,00;H;bank;sales;1509";
  await load(text, "amount=#1,side=#2,debit=#3,credit=#4", { year: "2025" });
  expect((await all(books.entries())).map(({ date }) => date)).toEqual([
    "2025-09-01",
    "2025-09-15",
  ]);
  expect(await bank()).toBe("70.00 EUR");
});

test("the memo that the user names is not replaced", async () => {
  await load(withColumn("Narration,Memo", "a,x", "b,y"), "memo=Narration");
  expect((await all(books.entries())).map(({ memo }) => memo)).toEqual(["a", "b"]);
});

test("a ledger that is grouped by account is booked once each row has its account", async () => {
  const ledgerWith = (name: string, first: string, second: string) =>
    `,Trans #,Date,Debit,Credit,Amount${name} / bank / ,41,2025-04-03,130.00,,130.00${first} / Total bank,,,130.00,0.00,130.00 / ` +
    `sales / ,41,2025-04-03,0.00,130.00,-130.00${second} / Total sales,,,0.00,130.00,-130.00`;
  for (const columns of ["", "account=#1"])
    await expect(load(ledgerWith("", "", ""), columns)).rejects.toThrow("add a column Account");
  await load(ledgerWith(",Account", ",bank", ",sales"));
  expect(await bank()).toBe("130.00 EUR");
});

test("a voucher without a number whose date was corrected names its earlier entry", async () => {
  const row = (date: string, amount: number, memo: string) =>
    ` / ${date},bank,sales,${amount},${memo}`;
  const header = "date,debit,credit,amount,memo";
  const kept = row("2025-03-10", 1, "Kept") + row("2025-03-20", 2, "Last");
  await load(header + row("2025-01-05", 5, "Rent") + row("2025-01-06", 6, "Sale") + kept);
  const [rent, sale] = await all(books.entries());
  const naming = (key: string) => ({
    code: "similar",
    message: expect.stringContaining(`reverse ${key} --date=2025-01-0`),
  });
  const noticesOf = async (rows: string) =>
    (await load(header + rows, "", { dryRun: true })).notices;
  expect(await noticesOf(row("2025-05-01", 5, "Rent"))).toEqual([
    expect.objectContaining(naming(rent!.key)),
  ]);
  expect(await noticesOf(kept + row("2025-04-05", 5, "Rent"))).toMatchObject([naming(rent!.key)]);
  expect(await noticesOf(row("2025-06-01", 7, "Sale"))).toEqual([]);
  const sales = row("2025-03-11", 7, "Sale") + row("2025-03-12", 8, "Sale");
  expect(await load(header + kept + sales, "", { dryRun: true })).toMatchObject({ problems: [] });

  for (const [corrected, { key }] of [
    [row("2025-03-15", 5, "Rent"), rent!],
    [row("2025-03-15", 5, "Office"), rent!],
    [row("2025-06-01", 7, "Sale"), sale!],
  ] as const) {
    expect(await load(header + kept + corrected), corrected).toMatchObject({
      booked: 0,
      problems: [{ ...naming(key), code: "changed" }],
    });
  }
  await books.post("back", { reverses: rent!.key, date: rent!.date });
  expect(await load(header + kept + row("2025-03-15", 5, "Rent"))).toMatchObject({ booked: 1 });
  expect(await bank()).toBe("14.00 EUR");
});

test("a row that begins like a comment is not dropped", async () => {
  const text =
    "Voucher,Date,Amount,Account / #41,2025-01-05,5.00 / #42,2025-01-05,5,bank / #42,2025-01-05,-5,sales";
  expect(await load(text)).toMatchObject({ booked: 0, problems: [{ line: 2 }] });
});
