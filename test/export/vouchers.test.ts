/** Journals with one row per account: how they are read, and that no voucher is booked twice. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type Books, type Chart, openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import {
  type ImportOptions,
  importJournal,
} from "../../src/tools/journal-import/import-journal.ts";
import { fileLimits } from "../../src/tools/journal-import/journal-file.ts";
import { all, line } from "../books/shop.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { openAt } from "../restore/old-ledgers.ts";
import { cleanUp, pacioli, temporaryFolder } from "../support/processes/server.ts";

const path = join(temporaryFolder(), "journal.csv");
const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2, JPY: 0 },
  accounts: {
    bank: { type: "asset" },
    till: { type: "asset", min: "0" },
    fees: { type: "expense" },
    sales: { type: "income" },
  },
};
let ledger: Awaited<ReturnType<typeof openLedger>>;
let bookCount = 0;
const strict = { refuseSimilar: true };

beforeAll(async () => {
  ledger = await openLedger(":memory:");
});
afterAll(() => ledger.close().finally(cleanUp));

async function newBook(): Promise<Books> {
  bookCount += 1;
  const books = await openBooks(ledger, { book: `book-${bookCount}` });
  await books.define(chart);
  return books;
}

function load(books: Books, content: string, options: ImportOptions = {}) {
  writeFileSync(path, content);
  return importJournal(books, path, { currency: "USD", ...options });
}

const saying = (text: string) => ({ message: expect.stringContaining(text) });
const header = "date,voucher,memo,account,amount\n";
const sale = (date: string, number: string, amount: number | string, memo = "Sale", to = "bank") =>
  `${date},${number},${memo},${to},${amount}\n${date},${number},${memo},sales,-${amount}\n`;

const hledger = `txnidx,date,date2,status,code,description,comment,account,amount,commodity,credit,debit,posting-status,posting-comment
9,2024-03-15,,*,7,Sale,"shop:north
kind: card",bank,1170.00,$,,1170.00,,
9,2024-03-15,,*,7,Sale,"shop:north
kind: card",[fees],30.00,$,,30.00,,Card fee
9,2024-03-15,,*,7,Sale,"shop:north
kind: card",sales,-1200.00,$,1200.00,,,
`;
const report = `A company
Journal

,Date,Transaction Type,Num,Name,Memo/Description,Account,Debit,Credit
,03/15/2024,Receipt,7,Shop,Sale,bank,"1,170.00",
,,,,,Card fee,fees,30.00,
,,,,,Sale,sales,,"1,200.00"
,,,,,,,"$1,200.00","$1,200.00"
TOTAL,,,,,,,"$1,200.00","$1,200.00"

"Friday, Mar 15, 2024 - Accrual Basis"
`;
const manual = `*Narration,*Date,Description,*AccountCode,*TaxRate,*Amount
Sale,15/03/2024,,bank,No VAT,1170
Sale,15/03/2024,Card fee,fees,No VAT,30
Sale,15/03/2024,,sales,No VAT,-1200
`;

test.each<[string, string, Record<string, string>, ImportOptions?]>([
  ["hledger's columns", hledger, { voucher: "7", shop: "north", kind: "card" }],
  ["continuation rows and totals", report, { voucher: "7", journal: "Receipt", party: "Shop" }],
  ["no numbers", manual, {}],
  [
    "French names and a side",
    `JournalCode|EcritureNum|EcritureDate|CompteNum|PieceRef|EcritureLib|Montant|Sens
VE|7|20240315|bank|F1|Sale|1 170,00|D
VE|7|20240315|fees|F1|Card fee|30,00|D
VE|7|20240315|sales|F1|Sale|1 200,00|C`,
    { voucher: "7", journal: "VE", reference: "F1" },
  ],
  [
    "values beside amounts",
    `Date,Transaction ID,Number,Description,Commodity/Currency,Void Reason,Memo,Full Account Name,Amount Num.,Value Num.,Rate/Price
2024-03-15,ab,7,Sale,CURRENCY::USD,,,bank,1170.00,1170.00,1.00
,,,,,,Card fee,fees,30.00,30.00,1.00
,,,,,,,sales,-1200.00,-1200.00,1.00`,
    { voucher: "ab", reference: "7" },
  ],
  [
    "the currency in the header",
    `Posting Date,Account,Debit (USD),Credit (USD),Balance (USD),Voucher No,Remarks
,'Opening',0,0,0,,
2024-03-15,bank,1170,0,1170,7,Sale
2024-03-15,fees,30,-,1200,7,Card fee
2024-03-15,sales,0,1200,0,7,Sale
,'Total',1200,1200,0,,`,
    { voucher: "7" },
    { currency: undefined },
  ],
  [
    "a heading row and names of its own",
    "Day;Ledger;Sum, net;Text;Project;Seen\n15.03.2024;;;Sale;;\n;bank;1.170;;P1;x\n;fees;30,00;Card fee;;x\n;sales;(1.200);;;x",
    { Project: "P1" },
    { columns: ["date=Day,amount=Sum, net,account=#2", "tag=Project,skip=Seen"] },
  ],
])("a voucher with %s becomes one entry", async (_, content, tags, options) => {
  const books = await newBook();
  const totals = [{ debits: "1200.00 USD", credits: "1200.00 USD" }];
  expect(await load(books, content, options)).toMatchObject({
    problems: [],
    rows: 3,
    booked: 3,
    entries: 1,
    totals,
  });
  expect(await load(books, content, options)).toMatchObject({ existing: 3, notices: [] });
  expect(
    (await all(books.entries())).map(({ date, memo, tags, lines }) => ({
      date,
      memo,
      tags,
      lines,
    })),
  ).toEqual([
    {
      date: "2024-03-15",
      memo: "Sale",
      tags: { import: "csv", ...tags },
      lines: [line("bank", "sales", 1170), { ...line("fees", "sales", 30), memo: "Card fee" }],
    },
  ]);
});

test("signs, the order of rows and leading zeros do not change a key", async () => {
  const books = await newBook();
  const rows =
    sale("2024-03-01", "007", 5) + sale("2024-03-01", "8", 5) + sale("2024-03-02", "", 5);
  await load(books, header + rows);
  // With other keys, a later version would not recognize what this one has booked.
  expect((await all(books.entries())).map(({ key }) => key)).toMatchInlineSnapshot(`
    [
      "csv--XKJORuJXPjCtXhefP9S-1",
      "csv-Db_E-oS2zi7WebZ0lTjB-1",
      "csv-kWlFpTSwP33x5y0wqCp5-1",
    ]
  `);
  for (const credit of [
    "(5.00)",
    "($5)",
    "$(5)",
    "-$5",
    "$-5",
    "5-",
    "−5 USD",
    "USD -5",
    "5.00 CR",
  ]) {
    const [a, b, c, d, e, f] = rows
      .replaceAll("-5", () => credit)
      .replaceAll("007", "7")
      .split("\n");
    expect(await load(books, header + [d, b, f, e, a, c].join("\n")), credit).toMatchObject({
      existing: 6,
      problems: [],
    });
  }
});

test("what could change money is named, and nothing is booked", async () => {
  const books = await newBook();
  const plain = header + sale("2024-03-01", "7", 5);
  const paired = (name: string) =>
    `Date,Checked by,Debit,Credit,Amount,${name}\n2024-03-05,office,fees,bank,9000,JPY\n`;
  const cases: [string, string, ImportOptions?][] = [
    [
      plain.replace("-5", "-4"),
      "voucher '7' in lines 2, 3 does not balance: its debits less its credits are 1.00 USD",
    ],
    [plain.replace("-5", "-500 JPY"), "--infer-equity"],
    [plain.replace("bank", ""), "the account is missing"],
    [plain + sale("", "8", 5), "the date is missing"],
    [header + sale("2024-03-01", "7", 5).repeat(1001), "more than the 1000 lines"],
    [report.replaceAll("$1,200", "$1,300"), "not the total"],
    [manual.replace("No VAT", "20%"), "values in '*TaxRate'"],
    [hledger.replace("*", "void"), "values in 'status'"],
    [hledger.replace(",,30.00", ",,31.00"), "differs from the row's debit and credit"],
    [hledger.replace("[fees]", "(fees)"), "--real"],
    [hledger.replace("Card fee", "date:2024-04-01"), "a date of its own"],
    [paired("Unit"), "values in 'Checked by', 'Unit'"],
    [paired("Unit"), "the column 'Unit' says JPY", { skipUnknownColumns: true }],
    [plain, "no such column", { columns: ["party=Who"] }],
    [plain, "one of the roles", { columns: ["day=date"] }],
    ["2024-03-01 Sale\n    bank  $5\n    sales\n", "print -O csv"],
    ["PK\x03\x04", "save its sheet"],
  ];
  for (const [content, text, options] of cases) {
    const message = await load(books, content, options).then(
      ({ problems }) => problems[0]?.message,
      String,
    );
    expect(message, content.slice(0, 500)).toContain(text);
  }
  expect(await all(books.entries())).toEqual([]);
  await load(books, paired("Currency Code"), { skipUnknownColumns: true, currency: undefined });
  expect((await books.balance("fees", "JPY")).posted).toBe("9000 JPY");
});

test.each(["7", ""])(
  "a corrected voucher with the number '%s' waits for the reversal of its entry",
  async (number) => {
    const books = await newBook();
    const others =
      header + sale("2024-03-01", "1", 1, "First") + sale("2024-03-31", "9", 9, "Last");
    const original = others + sale("2024-03-05", number, 5);
    await load(books, original);
    const { key } = (await all(books.entries()))[1]!;
    for (const [rows, text] of [
      [sale("2024-03-05", number, 6), "the amounts '5.00 USD / 5.00 USD' instead of '6.00"],
      [sale("2024-04-06", number, 5), "the date '2024-03-05' instead of '2024-04-06'"],
      [
        sale("2024-03-05", number, 5, "Sale", "till"),
        "the accounts 'bank / sales' instead of 'till / sales'",
      ],
      [sale("2024-03-05", number, 6, "Corrected"), `reverse ${key} --date=2024-03-05`],
    ] as const) {
      expect(await load(books, others + rows)).toMatchObject({
        booked: 0,
        problems: [{ line: 6, code: "changed", ...saying(text) }],
      });
    }
    await books.post("back", { reverses: key });
    expect(await load(books, original)).toMatchObject({
      booked: 0,
      notices: [{ line: 6, code: "reversed", ...saying(key) }],
    });
    expect(await load(books, others + sale("2024-03-05", number, 6))).toMatchObject({
      booked: 2,
      absent: [],
    });
    expect((await books.balance("sales", "USD")).posted).toBe("16.00 USD");
  },
);

test("a number finds its voucher in another month, but may begin again next year", async () => {
  const books = await newBook();
  await load(books, header + sale("2023-03-31", "7", 5));
  expect(await load(books, header + sale("2023-03-31", "7", 5, "Other"))).toMatchObject({
    existing: 2,
    notices: [{ code: "text_changed" }],
  });
  const moved = header + sale("2023-04-01", "7", 5);
  expect(await load(books, moved)).toMatchObject({ problems: [{ code: "changed" }] });
  expect(await load(books, header + sale("2023-03-31", "7.0", 5))).toMatchObject({ existing: 2 });
  expect(await load(books, header + sale("2023-03-31", "A-7", 5))).toMatchObject({
    problems: [saying("'7' instead of 'A-7'")],
  });
  const next = sale("2023-03-31", "8", 5, "Next");
  expect(await load(books, header + next, strict)).toMatchObject({ booked: 0 });
  expect(await load(books, header + next)).toMatchObject({ booked: 2 });
  expect(await load(books, header + sale("2024-03-20", "7", 6))).toMatchObject({ booked: 2 });
  expect(await load(books, moved, { bookSimilar: true })).toMatchObject({ booked: 2 });
});

test.each([
  ["", "2024-03-01", "2024-03-15"],
  ["", "2024-03-31", "2024-03-30"],
  ["", "2023-03-31", "2024-03-31"],
  ["7", "2014-03-15", "2024-03-15"],
])(
  "voucher '%s' at an end of its file is not doubled when %s becomes %s",
  async (number, wrong, right) => {
    const books = await newBook();
    const others = header + sale("2024-03-10", "", 1) + sale("2024-03-20", "", 2);
    await load(books, others + sale(wrong, number, 5));
    const { key } = (await all(books.entries({ from: wrong, through: wrong })))[0]!;
    const corrected = others + sale(right, number, 5);
    expect(await load(books, corrected)).toMatchObject({ booked: 0, problems: [saying(key)] });
    await books.post("back", { reverses: key, date: wrong });
    expect(await load(books, corrected)).toMatchObject({ booked: 2, problems: [] });
  },
);

test("a voucher whose reversal was reversed counts as booked", async () => {
  const books = await newBook();
  const file = (amount: number) => header + sale("2024-03-05", "7", amount);
  await load(books, file(5));
  const { key } = (await all(books.entries()))[0]!;
  await books.post("back", { reverses: key });
  await books.post("again", { reverses: "back" });
  expect(await load(books, file(5))).toMatchObject({ booked: 0, notices: [] });
  expect(await load(books, file(6))).toMatchObject({
    booked: 0,
    problems: [saying(`reverse ${key} --date=2024-03-05`)],
  });
  await books.post("part", {
    reverses: "again",
    lines: [{ debit: "sales", credit: "bank", amount: "1 USD" }],
  });
  expect(await load(books, file(5))).toMatchObject({ notices: [saying("partly reversed")] });
  await books.post("rest", { reverses: "again" });
  expect(await load(books, file(6))).toMatchObject({ booked: 2 });
  expect((await books.balance("sales", "USD")).posted).toBe("6.00 USD");
});

test("before level 9, a reversed reversal is the entry to take back", async () => {
  const file = (amount: number) => header + sale("2024-03-05", "7", amount);
  const old = await openAt(8, { chart });
  await load(old.books, file(5));
  await old.books.post("back", { reverses: (await all(old.books.entries()))[0]!.key });
  await old.books.post("again", { reverses: "back" });
  const { books } = await old.reopen();
  expect(await load(books, file(6))).toMatchObject({
    problems: [saying("reverse again --date=2024-03-05")],
  });
});

test("a monthly payment in overlapping files is no correction", async () => {
  const books = await newBook();
  const [january, february, march] = [1, 2, 3].map((month) => sale(`2024-0${month}-28`, "", 5));
  await load(books, header + january + february);
  expect(await load(books, header + february + march)).toMatchObject({ existing: 2, booked: 2 });
});

test("with --refuse-similar, a monthly payment is booked only if the file has its earlier ones", async () => {
  const books = await newBook();
  const [january, february, march] = [1, 2, 3].map((month) => sale(`2024-0${month}-28`, "", 5));
  await load(books, header + january + february);
  for (const rows of [march, february! + march])
    expect(await load(books, header + rows, strict)).toMatchObject({
      booked: 0,
      problems: [saying("--book-similar")],
    });
  expect(await load(books, header + january + february + march, strict)).toMatchObject({
    booked: 2,
  });
});

const pairHeader = "date,voucher,memo,debit,credit,amount\n";
const pair = (date: string, number: string, amount: number, memo = "Sale", to = "bank") =>
  `${date},${number},${memo},${to},sales,${amount}\n`;

test.each([
  ["one account", header, sale],
  ["two accounts", pairHeader, pair],
])(
  "a file with %s in a row stops for a renamed account, and for any lacking entry with --refuse-similar",
  async (_, head, row) => {
    const books = await newBook();
    const file = (to: string) =>
      head + row("2024-03-01", "", 1, "A", to) + row("2024-03-09", "", 2, "B", to);
    await load(books, file("bank") + row("2024-03-05", "", 3, "C"));
    const keys = (await all(books.entries())).map(({ key }) => key);
    expect(await load(books, file("till"))).toMatchObject({
      booked: 0,
      problems: [saying(keys[0]!), saying(keys[2]!)],
    });
    expect(await load(books, file("bank"))).toMatchObject({ problems: [], absent: [keys[1]] });
    const unlike =
      file("bank") + row("2024-03-06", "", 7, "D", "till") + row("2024-03-20", "9", 8, "E");
    const lines = head === header ? "lines 6, 8" : "lines 4, 5";
    expect(await load(books, unlike, strict)).toMatchObject({
      booked: 0,
      problems: [
        { message: expect.stringMatching(`${lines}.*reverse ${keys[1]}.*--book-similar`) },
      ],
    });
    expect(await load(books, unlike)).toMatchObject({
      problems: [],
      absent: [keys[1]],
      entries: 2,
    });
    expect((await books.balance("sales", "USD")).posted).toBe("21.00 USD");
  },
);

test("a file stops if it has a lacking entry with other accounts, as another bank's fee needs a source", async () => {
  const books = await newBook();
  const days = (to: string, ...amounts: number[]) =>
    pairHeader +
    amounts.map((amount) => pair(`2024-03-0${amount}`, "", amount, "Sale", to)).join("");
  await load(books, days("bank", 1, 2));
  expect(await load(books, days("till", 1, 2, 3))).toMatchObject({
    booked: 0,
    problems: [{ line: 2 }, { line: 3 }],
  });
  expect(await load(books, days("till", 1))).toMatchObject({ problems: [{ line: 2 }] });
  expect(await load(books, days("till", 1, 3))).toMatchObject({ problems: [{ line: 2 }] });
  expect(await load(books, days("till", 1, 3), { source: "till" })).toMatchObject({ booked: 2 });
});

const seven = sale("2024-03-01", "7", 5);
const [five, six] = [pair("2024-03-01", "7", 5), pair("2024-03-01", "7", 6)];

test.each([
  ["directly after it", header + seven + seven, "lines 2, 3 is repeated in lines 4, 5"],
  ["twice", header + seven.repeat(3), "lines 2, 3 is repeated in lines 4, 5, 6, 7"],
  ["sorted", header + seven.replace(/.*\n/g, "$&$&"), "lines 2, 4 is repeated in lines 3, 5"],
  ["in hledger's columns", hledger + hledger.replace(/.*\n/, ""), "is repeated in lines 8, 10, 12"],
  [
    "in rows with two accounts",
    pairHeader + (five + six).repeat(2),
    "2, 3 is repeated in lines 4, 5",
  ],
])("a voucher with its own copy %s stops the import", async (_, content, text) => {
  const books = await newBook();
  expect(await load(books, content)).toMatchObject({
    booked: 0,
    problems: [
      { code: "repeated", message: expect.stringMatching(`'7'.*${text};.*--book-similar`) },
    ],
  });
  const { rows, booked } = await load(books, content, { bookSimilar: true });
  expect(booked).toBe(rows);
  expect(await load(books, content)).toMatchObject({ existing: rows, problems: [] });
});

test("days without numbers that were pasted twice stop the import, but equal payments do not", async () => {
  const rows = (...days: number[]) =>
    `date,debit,credit,amount,memo\n${days.map((day) => `2024-03-0${day},bank,sales,5,Sale\n`).join("")}`;
  expect(await load(await newBook(), rows(1, 2, 3, 2, 3, 4))).toMatchObject({
    booked: 0,
    problems: [
      { code: "repeated", message: expect.stringContaining("3, 4 is repeated in lines 5, 6") },
    ],
  });
  expect(await load(await newBook(), rows(1, 1, 2, 3, 3))).toMatchObject({ booked: 5 });
});

const fares = (...days: number[]) => days.map((day) => pair(`2024-03-0${day}`, "", 5)).join("");

test.each([
  ["two fares a day", pairHeader + fares(1, 1, 2, 2)],
  ["two rounds of one day", pairHeader + (fares(1) + pair("2024-03-01", "", 6)).repeat(2)],
  ["two payments with one word", header + sale("2024-03-01", "ACH", 5).repeat(2)],
  ["equal items with two accounts in a row", pairHeader + five + five + six + six],
  [
    "equal lines in an export of another book",
    `date,key,state,debit,credit,amount\n${"2024-03-01,a-1,posted,bank,sales,5\n2024-03-01,a-1,posted,bank,sales,6\n".repeat(2)}`,
  ],
  [
    "equal items in hledger's columns",
    `txnidx,date,description,account,amount\n${"9,2024-03-01,Sale,bank,5\n9,2024-03-01,Sale,sales,-5\n".repeat(2)}`,
  ],
])("%s stop the import only with --refuse-similar", async (_, content) => {
  const books = await newBook();
  expect(await load(books, content, strict)).toMatchObject({ problems: [{ code: "repeated" }] });
  expect(await load(books, content)).toMatchObject({ booked: 4 });
});

test("two equal fares on one day and three on the next are booked", async () => {
  const content = pairHeader + fares(1, 1, 2, 2, 2);
  expect(await load(await newBook(), content)).toMatchObject({ booked: 5, problems: [] });
});

test("a copy of a booked row further down stops the import", async () => {
  const books = await newBook();
  await load(books, pairHeader + five);
  expect(await load(books, pairHeader + five + pair("2024-03-01", "8", 6) + five)).toMatchObject({
    problems: [{ line: 4, code: "repeated" }],
  });
});

test.each([
  ["beside another", header + seven + seven + sale("2024-03-01", "7", 6)],
  ["beside another row with two accounts", pairHeader + five + five + six],
  ["with their own memos", header + seven + sale("2024-03-01", "7", 5, "Second")],
])("equal items of a voucher %s are no copy", async (_, content) => {
  expect(await load(await newBook(), content)).toMatchObject({ problems: [] });
});

test("a word in the place of a number does not make two payments one", async () => {
  const books = await newBook();
  const from = (name: string) =>
    `date,num,name,memo,account,amount\n2024-03-01,ACH,${name},Rent ${name},bank,5\n,,,,sales,-5\n`;
  await load(books, from("Ada"));
  expect(await load(books, from("Bob"))).toMatchObject({ problems: [saying("--book-similar")] });
  expect(await load(books, from("Bob") + from("Ada"))).toMatchObject({ booked: 2, notices: [] });
  expect(await load(books, from("Ada"))).toMatchObject({ existing: 2 });
});

test.each([
  ["a date in every row", sale("2024-03-01", "7", 5)],
  ["continuation rows", "2024-03-01,7,Sale,bank,5\n,,,sales,-5\n"],
])("overlapping exports with %s that were pasted together are refused", async (_, rows) => {
  const books = await newBook();
  const content = header + rows + header + rows;
  expect(await load(books, content)).toMatchObject({
    booked: 0,
    problems: [{ line: 5, code: "repeated" }],
  });
  expect(await load(books, content, { bookSimilar: true })).toMatchObject({ booked: 4 });
  expect(await load(books, content)).toMatchObject({ existing: 4, problems: [] });
});

test("a copied row of the book's own export does not count as booked", async () => {
  const books = await newBook();
  const paid = line("bank", "sales", 5);
  await books.post("a", { date: "2024-03-01", lines: [paid, paid] });
  const rows = (count: number) =>
    `date,key,state,debit,credit,amount\n${"2024-03-01,a,posted,bank,sales,5\n".repeat(count)}`;
  expect(await load(books, rows(2))).toMatchObject({ existing: 2, problems: [] });
  expect(await load(books, rows(3))).toMatchObject({ problems: [{ line: 4 }] });
  expect(await load(books, rows(3), { bookSimilar: true })).toMatchObject({ booked: 1 });
  expect(await load(books, rows(3))).toMatchObject({ existing: 3, problems: [] });
});

test("many equal payments are recognized by their numbers in another layout", async () => {
  const books = await newBook();
  const numbers = Array.from({ length: 150 }, (_, at) => String(at));
  await load(books, header + numbers.map((number) => sale("2024-03-01", number, 5)).join(""));
  const rows = numbers.map((number) => `2024-03-01,${number},Sale,bank,sales,5\n`);
  expect(
    await load(books, `date,voucher,memo,debit,credit,amount\n${rows.join("")}`),
  ).toMatchObject({ existing: 150 });
});

test("a file that is saved again after its header was read is refused", async () => {
  const books = await newBook();
  const saveAgain: Books["chart"] = () => {
    writeFileSync(path, "date,credit,debit,amount\n2024-03-01,sales,bank,5.00\n");
    return books.chart();
  };
  await expect(
    load({ ...books, chart: saveAgain }, "date,debit,credit,amount\n2024-03-01,bank,sales,5\n"),
  ).rejects.toThrow("changed while it was read");
});

test.each([
  ["key,state", "a,cancelled"],
  ["Action", "Void"],
])("a row with %s of %s is not booked unseen", async (names, values) => {
  const content = `date,debit,credit,amount,${names}\n2024-03-01,bank,sales,5,${values}\n`;
  await expect(load(await newBook(), content)).rejects.toThrow("does not understand");
});

test("a dated row without accounts is no total", async () => {
  const content = "date;debit;credit;amount\nMar 1, 2024;bank;sales;5\nMar 2, 2024;;;5\n";
  expect(await load(await newBook(), content)).toMatchObject({
    problems: [saying("account is missing")],
  });
});

test.each([
  ["rows", 4],
  ["vouchers", 2],
  ["characters", 17],
] as const)("a file may reach its limit of %s, but not exceed it", async (name, needed) => {
  const books = await newBook();
  const content = header + sale("2024-03-01", "", 5).repeat(2);
  const limit = vi.spyOn(fileLimits, name, "get").mockReturnValue(needed - 1);
  onTestFinished(() => limit.mockRestore());
  await expect(load(books, content)).rejects.toThrow("divide it between two dates");
  limit.mockReturnValue(needed);
  expect(await load(books, content)).toMatchObject({ booked: 4 });
});

test("columns that release 0.2.0 skipped do not make its rows new", async () => {
  const books = await newBook();
  const content =
    "Date,Debit,Credit,Amount,Voucher,Narration,Ccy\n2024-03-05,fees,bank,9000,7,Taxi,USD\n";
  await load(books, content, { columns: ["skip=Voucher,skip=Narration,skip=Ccy"] });
  expect(await load(books, content)).toMatchObject({ existing: 1, absent: [] });
  expect(await load(books, content.replace("USD", "JPY"))).toMatchObject({
    booked: 0,
    problems: [saying("9000 JPY")],
  });
});

test("a corrected row with two accounts is refused in a file that was imported before", async () => {
  const books = await newBook();
  const content =
    "date,debit,credit,amount,memo\n2024-03-05,fees,bank,11,Taxi\n2024-03-06,fees,bank,22,Bus\n";
  await load(books, content);
  expect(await load(books, content.replace("22", "23"))).toMatchObject({
    booked: 0,
    problems: [{ line: 3, code: "changed" }],
  });
});

test("late in a long file, the check still finds every kind of refusal", async () => {
  const books = await newBook();
  const day = "2024-03-01";
  const faulty = [
    sale(day, "a", 1, "Sale", "typo"),
    sale(day, "b", 1, "Sale", "typo"),
    sale(day, "c", 1, "x".repeat(5000), "till"),
    `${day},d,,till,-4001\n${day},d,,bank,4001\n`,
    sale("2199-01-01", "e", 1, "Sale", "till"),
  ];
  const { booked, problems } = await load(
    books,
    header + sale(day, "", 1, "Sale", "till").repeat(4000) + faulty.join(""),
  );
  expect(problems.map(({ code }) => code)).toEqual([
    "unknown_account",
    "unknown_account",
    "too_large",
    "below_minimum",
    "future_date",
  ]);
  expect(booked).toBe(0);
});

test("a voucher that moves nothing keeps its number, and one within an account says so", async () => {
  const books = await newBook();
  const content = header + sale("2024-03-01", "1", 0) + sale("2024-03-01", "2", 5, "Sale", "sales");
  expect(await load(books, content)).toMatchObject({
    booked: 4,
    notices: [{ line: 4, code: "netted" }],
  });
  expect(await all(books.entries())).toMatchObject([
    { lines: [], tags: { voucher: "1" } },
    { lines: [] },
  ]);
  expect(await load(books, content)).toMatchObject({ existing: 4 });
});

test("a voucher is found again whose memos of lines were kept as data, at format level 4", async () => {
  const old = await openAt(4, { chart });
  await old.ledger.close();
  writeFileSync(path, manual);
  const command = ["books", "import", path, `--file=${old.path}`, "--currency=USD"];
  expect(pacioli(command, undefined, releasedMain(lastRelease))).toMatchObject({ status: 0 });
  const { books } = await old.reopen();
  expect(await load(books, manual)).toMatchObject({ existing: 3, booked: 0, notices: [] });
  expect(await all(books.entries())).toMatchObject([{ data: { lineMemos: ["", "Card fee"] } }]);
  expect(await load(books, manual.replace("Card fee", "Postage"))).toMatchObject({
    notices: [{ code: "text_changed" }],
  });
});
