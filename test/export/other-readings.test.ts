/** A file is never booked a second time because it is read in another way, and payments that recur are still booked. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import {
  type ImportOptions,
  importJournal,
} from "../../src/tools/journal-import/import-journal.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";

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
  await books.define({ zone: "UTC", currencies: { INR: 2, EUR: 2 }, accounts });
});
afterAll(() => ledger.close().finally(cleanUp));

const layouts = {
  pairs: ([date, amount, memo, side = "D"]: string[]) =>
    `${date};bank;sales;${amount};${side};${memo}`,
  rows: ([date, amount, memo, side = "D"]: string[]) =>
    `${date};bank;${amount};${side};${memo}\n${date};sales;${amount};${side === "D" ? "C" : "D"};${memo}`,
};
const headers = {
  pairs: "date;debit;credit;amount;way;memo",
  rows: "date;account;amount;way;memo",
};

/** `|` separates the payments, and `;` their date, amount and memo. */
function load(payments: string, options: ImportOptions, layout: keyof typeof layouts = "pairs") {
  const rows = payments.split("|").map((payment) => layouts[layout](payment.split(";")));
  writeFileSync(path, [headers[layout], ...rows].join("\n"));
  return importJournal(books, path, { currency: "INR", columns: ["side=way"], ...options });
}

const bank = async () => (await books.balance("bank", "INR")).posted;
const [dmy, mdy] = [{ dateOrder: "dmy" }, { dateOrder: "mdy" }] as const;
const later = "|20/03/2025;1;c|21/03/2025;1;d|22/03/2025;1;e";

/** The first file, its options, the second file if it differs, its options, and the bank's balance by that reading. */
const rereads: [string, ImportOptions, string, ImportOptions, string][] = [
  // Release 0.4.0 read the second file as the first.
  ["2025-03-14;0.50;a", {}, "2025-03-14;Rs.500;a", {}, "500.00"],
  ["2025-03-14;0.50;a", {}, "2025-03-14;R.50;a", { words: ["INR=R."] }, "50.00"],
  ["2025-03-14;1,200;a", { decimalMark: "point" }, "", { decimalMark: "comma" }, "1.20"],
  ["2025-11-03;5;a", {}, "3. listopada 2025.;5;a", { dateLanguage: "hr" }, "5.00"],
  ["2025-07-03;5;a", {}, "3 lip 2025;5;a|3 ruj 2025;1;b|4 ruj 2025;1;c", {}, "7.00"],
  ["2010-03-14;5;a", {}, "mar 14/10;5;a", { dateLanguage: "es", year: "2025" }, "5.00"],
  ["3 lis 2025;5;a", { dateLanguage: "hr" }, "", { dateLanguage: "pl" }, "5.00"],
  ["01/03/2025;5;a|02/03/2025;5;a", mdy, "", dmy, "10.00"],
  ["01/03/2025;5;a|02/03/2025;6;b", mdy, `01/03/2025;5;a|02/03/2025;6;b${later}`, {}, "14.00"],
  ["0103;5;a", { ...mdy, year: "2021" }, "", { ...dmy, year: "2025" }, "5.00"],
  ["25/03/14;5;a", dmy, "", { dateOrder: "ymd" }, "5.00"],
  ["17/10;5;a|18/10;6;b", { year: "2021" }, "", { year: "2025" }, "11.00"],
  ["2025-03-14;1.200;a", { decimalMark: "point" }, "", { decimalMark: "comma" }, "1200.00"],
  [
    "05/03/2025;1,200;a",
    { ...mdy, decimalMark: "comma" },
    "",
    { ...dmy, decimalMark: "point" },
    "1200.00",
  ],
  ["2025-03-14;5;a", { words: ["debit=C,credit=D"] }, "", {}, "5.00"],
  [
    "17/10;5 x;a",
    { words: ["EUR=x"], year: "2024" },
    "",
    { words: ["INR=x"], year: "2025" },
    "5.00",
  ],
];

for (const layout of firstInCi(1, ["pairs", "rows"])) {
  test.each(rereads)(
    `%s with %j is not booked again as %s with %j, in ${layout}`,
    async (first, wrong, second, right, balance) => {
      expect(await load(first, wrong, layout)).toMatchObject({ problems: [] });
      const again = () => load(second || first, right, layout);
      // Each reversal leaves the other entries named.
      for (let left = first.split("|").length; left > 0; left -= 1) {
        const { booked, problems } = await again();
        expect([booked, problems.length]).toEqual([0, left]);
        const [, key, date] = /another reading.* check .* reverse (\S+) --date=(\S+)'/.exec(
          problems[0]!.message,
        )!;
        await books.post(`back-${left}`, { reverses: key!, date: date! });
      }
      expect(await again()).toMatchObject({ problems: [] });
      expect(await bank()).toBe(`${balance} INR`);
    },
  );
}

test("one misread entry among many is found if it lies a month ahead, and --book-similar books the file", async () => {
  await load("2025-11-20;1;x|2025-11-21;1;y|2025-11-03;5;a", {});
  const file = "3 lis 2025;5;a|20 lis 2025;1;c|21 lis 2025;1;d";
  const hr = { dateLanguage: "hr" };
  expect(await load(file, hr)).toMatchObject({ booked: 0, problems: [{ line: 2 }] });
  expect(await load(file, { ...hr, bookSimilar: true })).toMatchObject({ booked: 3 });
});

test("a whole file is not booked again although its payment recurs", async () => {
  const file = "02/03/2026;5;Parking|09/03/2026;5;Parking";
  await load(file, dmy);
  await load("16/03/2026;5;Parking", {});
  expect(await load(file, mdy)).toMatchObject({ booked: 0, problems: [{ line: 2 }, { line: 3 }] });
});

test.each<[string, string[], ImportOptions]>([
  ["a monthly rent", ["02/01/2025;5;Rent|15/01/2025;1;a", "01/02/2025;5;Rent|15/02/2025;2;b"], dmy],
  ["a weekly fee", ["03/02/2025;5;Fee", "17/02/2025;5;Fee", "02/03/2025;5;Fee"], dmy],
  ["a growing file", ["02/01/2025;5;Rent", "02/01/2025;5;Rent|01/02/2025;5;Rent"], dmy],
  [
    "a Polish rent",
    ["3 paź 2025;5;Rent|4 paź 2025;1;a", "3 lis 2025;5;Rent|4 lis 2025;2;b"],
    { dateLanguage: "pl" },
  ],
  ["an English rent", ["3 Jun 2025;5;Rent", "3 Jan 2025;5;Rent"], {}],
  ["February after March", ["02/03/2025;5;Fee", "03/02/2025;5;Fee|17/02/2025;5;Fee"], dmy],
  [
    "a monthly fee of February after March",
    [`02/03/2025;5;Fee${later}`, "03/02/2025;5;Fee|20/02/2025;2;f"],
    {},
  ],
])("%s is booked", async (_, files, options) => {
  for (const file of files) expect(await load(file, options), file).toMatchObject({ problems: [] });
});

const point = { decimalMark: "point" } as const;

test.each<[string, string, ImportOptions]>([
  ["2025-03-14;12.00;Sale", "2025-03-14;120.00;Sale|2025-03-14;1,500;Sale", {}],
  ["2025-03-14;100.00;Sale", "2025-03-14;1,000;Sale", point],
  ["2025-03-14;1000000;Sale", "2025-03-14;1,000;Sale", { ...point, words: ["INR=x"] }],
  ["2025-03-14;5;Sale", "2025-03-14;Rs.500;Sale", {}],
])("after %s, %s may be a correction, but is no other reading", async (first, second, options) => {
  await load(first, options);
  const { booked, problems } = await load(second, options);
  expect([booked, problems[0]!.message.includes("another reading")]).toEqual([0, false]);
});

test.each<[string, string, ImportOptions, boolean]>([
  ["02/01/2025;5;Rent|15/01/2025;1;a", "01/02/2025;5;Rent|15/02/2025;2;b", dmy, true],
  ["3 paź 2025;5;Rent", "3 lis 2025;5;Rent|4 lis 2025;2;b", { dateLanguage: "pl" }, true],
  [`02/03/2025;5;Fee${later}`, "03/02/2025;5;Fee|20/02/2025;2;f", {}, true],
  ["03/02/2025;5;Fee", "17/02/2025;5;Fee", dmy, false],
  ["3 Jun 2025;5;Rent", "3 Jan 2025;5;Rent", {}, false],
  ["2025-03-14;12.00;Sale", "2025-03-14;120.00;Sale|2025-03-14;1,500;Sale", {}, false],
  ["2025-03-14;100.00;Sale", "2025-03-14;1,000;Sale", point, false],
  ["2025-03-14;1000000;Sale", "2025-03-14;1,000;Sale", { ...point, words: ["INR=x"] }, false],
  ["2025-03-14;5;Sale", "2025-03-14;Rs.500;Sale", {}, false],
])(
  "after %s, --refuse-similar stops %s, and calls it another reading only if it could be one",
  async (first, second, options, isReading) => {
    await load(first, options);
    const { booked, problems } = await load(second, { ...options, refuseSimilar: true });
    expect([booked, problems[0]!.message.includes("another reading")]).toEqual([0, isReading]);
    expect(await load(second, { ...options, bookSimilar: true })).toMatchObject({
      booked: second.split("|").length,
    });
  },
);
