/** `pacioli books reconcile`, with statements as banks, providers and ledgers write them. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import type { Reconciliation } from "../../src/tools/reconcile/reconcile.ts";
import { ada, all, bob, chart, fees, line } from "../books/shop.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";

const path = join(temporaryFolder(), "statement.csv");
const march = ["--from=2024-03-01", "--through=2024-03-31"];
const usual = "Date,Amount,Reference,Memo\n2024-03-05,1200.50\n2024-03-20,-30\n";
let client: ReturnType<typeof createClient>;
let books: Books;
let port = 0;
let book = 0;

function pay(key: string, day: string, amount: number, more: NewEntry = {}) {
  const lines = [amount > 0 ? line("bank", fees, amount) : line(fees, "bank", -amount)];
  return books.post(key, { date: `2024-${day}`, lines, ...more });
}

beforeAll(async () => {
  ({ port } = (await startFresh({ development: true })).server);
  client = createClient({ cluster_id: 0n, replica_addresses: [port] });
});
beforeEach(async () => {
  book += 1;
  books = await openBooks(client, { book: `b${book}` });
  await books.define(chart);
  await pay("opening", "01-01", 100);
  await pay("sale", "03-04", 1200.5);
  await pay("rent", "03-20", -30);
});
afterAll(() => {
  client.destroy();
  return cleanUp();
});

const command = (...args: string[]) =>
  pacioliHere(["books", ...args, `--addresses=${port}`, `--book=b${book}`]);

function printed(text: string | Buffer, options: string[] = [], account = "bank") {
  writeFileSync(path, text);
  return command("reconcile", account, path, ...options);
}

async function reconciled(text: string | Buffer, options = march, account = "bank") {
  const { status, stdout, stderr } = await printed(text, [...options, "--json"], account);
  expect(stdout, stderr).not.toBe("");
  const result: Reconciliation = JSON.parse(stdout);
  expect(status).toBe(result.agrees ? 0 : 1);
  const found = result.findings.map(({ kind, rows, entries }) =>
    [kind, ...rows.map((row) => row.line), ...entries.map(({ key }) => key)].join(" "),
  );
  return { ...result, found, stderr };
}

test("the layouts of banks, providers and ledgers all agree with the books", async () => {
  const records = await all(books.records());
  for (const [text, ...options] of [
    [usual, "--closing-balance=1,270.50"],
    [
      'Our bank\n\nPosting Date,Amount,Balance\n03/20/2024,($30.00),"$1,270.50"\n03/05/2024,"$1,200.50","$1,300.50"\nTotal,1170.50,\nThank you',
    ],
    [
      Buffer.from(
        "Buchungstag;Umsatz;S/H;Währung;Saldo\r\n05.03.2024;1.200,50;H;USD;\r\n20.03.2024;30,00;S;USD;1.270,50",
        "latin1",
      ),
      "--encoding=windows-1252",
    ],
    [
      Buffer.from(
        "\ufeffDate\tPaid out\tPaid in\tBalance\n5 Mar 2024\t\t1200.50\t1300.50 CR\n20 Mar 2024\t-30\t\t1270.50 CR",
        "utf16le",
      ),
    ],
    [
      "Date,Memo,Debit,Credit,Balance\n,Opening balance,,,100\n2024-03-04,,1200.50,,\n2024-03-20,Total Oil,,30,1270.50",
      "--invert",
    ],
    [
      "Date,Memo,Amount\n2024-03-01,Opening balance,100\n2024-03-04,,1200.50\n2024-03-20,,-30\n,Closing balance,1270.50",
    ],
    [
      "Created (UTC),Amount,Fee,Net,Currency\n2024-03-04T23:30:00Z,1210.50,10,1200.50,usd\n2024-03-20 10:00,-30,0,-30,usd\n2024-03-20 10:00,9,0,9,eur",
      "--currency=USD",
      "--closing-balance=1270.50",
    ],
    [
      "When,Sum,Fee,Balance\n2024-03-04,1210.50,10,1300.50\n2024-03-20,-29,1,1270.50",
      "--columns=date=When,amount=Sum,fee=Fee",
    ],
    [(await command("statement", "bank", "--format=csv")).stdout],
  ] as [string | Buffer, ...string[]][]) {
    expect(await reconciled(text, [...march, ...options]), String(text)).toMatchObject({
      agrees: true,
      compared: "balances",
      statement: "1270.50 USD",
      rows: { compared: 2 },
    });
  }
  expect(await all(books.records())).toEqual(records);
});

test("a column that is searched for references is listed as used", async () => {
  const { stdout } = await printed("Date,Amount,Memo,Payee,Branch\n2024-03-20,-30,Rent,Ada,North");
  expect(stdout).toContain("memo=Memo, memo=Payee\nColumns not used: Branch\n");
});

test("a name is compared with the sign of its balance, even if its accounts have the other", async () => {
  const accounts = { card: { type: "liability" }, "card:prepaid": { type: "asset" } } as const;
  await books.define({ ...chart, accounts: { ...chart.accounts, ...accounts } });
  await books.post("top-up", { date: "2024-03-05", lines: [line("card:prepaid", fees, 5)] });
  const text = "Date,Amount,Balance\n2024-03-05,-5,-5";
  expect(await reconciled(text, march, "card")).toMatchObject({ agrees: true, books: "-5.00 USD" });
});

test("a first account that has only held does not turn the sign of a group", async () => {
  const accounts = { "till:cash": { type: "asset" }, "till:owed": { type: "liability" } } as const;
  await books.define({ accounts });
  await books.post("held", { hold: {}, lines: [line(fees, "till:owed", 1)] });
  await books.post("release", { settles: "held", action: "release" });
  await books.post("cash", { date: "2024-03-05", lines: [line("till:cash", fees, 40)] });
  const text = "Date,Amount,Balance\n2024-03-05,40,40\n";
  expect(await reconciled(text, march, "till")).toMatchObject({ agrees: true, books: "40.00 USD" });
});

test("two memos do not link other amounts, and the exact date wins", async () => {
  await pay("phone", "03-10", -98, { memo: "Telekom R-778" });
  await pay("early", "03-19", -30);
  expect((await reconciled(`${usual}2024-03-10,-89,,TELEKOM R-778`)).found).toEqual([
    "only_in_statement 4",
    "only_in_books phone",
    "only_in_books early",
  ]);
});

test("a mistake and its counter-entry drop out once both are reversed", async () => {
  await pay("mistake", "03-10", 9);
  await pay("counter", "03-11", -9);
  expect((await reconciled(usual)).found).toHaveLength(2);
  await command("reverse", "mistake", "--date=2024-03-10");
  await command("reverse", "counter", "--date=2024-03-11");
  expect((await reconciled(usual)).agrees).toBe(true);
});

test("each kind of finding explains its part of the difference", async () => {
  await pay("cheque", "03-28", -7);
  await pay("typo", "03-10", 54, { tags: { invoice: "INV-1" } });
  await pay("once", "03-12", 11);
  await pay("twice", "03-12", 11);
  await pay("late", "04-02", 500);
  const text = `${usual}2024-03-10,45,inv-1\n2024-03-13,11\n2024-03-30,-2,,=1+1\u001b[2J\n2024-03-31,500`;
  expect(await reconciled(text, [...march, "--closing-balance=1825.50"])).toMatchObject({
    agrees: false,
    found: [
      "only_in_statement 6",
      "only_in_books cheque",
      "amount_differs 4 typo",
      "ambiguous 5 once twice",
      "other_period 7 late",
    ],
    difference: "486.00 USD",
    explanation: {
      earlier: "1.00 USD",
      only_in_statement: "-2.00 USD",
      only_in_books: "7.00 USD",
      amount_differs: "-9.00 USD",
      ambiguous: "-11.00 USD",
      other_period: "500.00 USD",
    },
  });
  expect((await printed(text, ["--format=csv"])).stdout).toContain(
    "1,only_in_statement,2024-03-30,-2.00,,USD,6,,,'=1+1\ufffd",
  );
  expect((await printed(text)).stdout).toContain("=1+1\ufffd[2J");
});

test("equal totals are not enough, and neither are equal payments", async () => {
  expect(await reconciled(`${usual}2024-03-10,5\n2024-03-11,-5`)).toMatchObject({
    agrees: false,
    difference: "0.00 USD",
  });
  expect(await reconciled(usual, ["--closing-balance=1270.51"])).toMatchObject({
    agrees: false,
    explanation: { earlier: "0.01 USD" },
  });
  expect((await reconciled(usual, [...march, "--days=0"])).agrees).toBe(false);
  expect((await reconciled(usual, ["--invert"])).stderr).toContain("without --invert");
});

test("two unknown words beside amounts without a sign lead to options that work", async () => {
  await pay("fee", "03-21", -5);
  await pay("tip", "03-22", 7);
  const rows = [
    "2024-03-04,1200.50,Masuk,1300.50",
    "2024-03-20,30,Keluar,1270.50",
    "2024-03-21,5,Keluar,1265.50",
    "2024-03-22,7,Masuk,1272.50",
  ];
  const file = (from: number, to: number) =>
    ["Date,Amount,Jenis,Balance", ...rows.slice(from, to)].join("\n");
  const options = ["--columns=side=#3", "--words=debit=Keluar,credit=Masuk"];
  for (const [text, stops, ...more] of [
    [file(0, 3), true],
    [file(0, 3), true, "--closing-balance=1265.50"],
    [file(0, 4), true],
    // No balance tells the side of the first row.
    [file(2, 4), false],
    [file(0, 4).replace(/,[^,]*$/gm, ""), false],
  ] as const) {
    const { status, stdout, stderr } = await printed(text, [...more]);
    expect([status, stdout === ""], text).toEqual([1, stops]);
    expect(stderr).toContain("--columns=side=#3 --words=debit=");
    if (stops) expect(stderr).toContain(options.join(" "));
    expect((await reconciled(text, [...options, ...more])).agrees).toBe(true);
  }
});

test("a column of two words does not stop a statement of deposits", async () => {
  await pay("a", "04-01", 10);
  await pay("b", "04-02", 20);
  await pay("c", "04-03", 30);
  const file = (last: string, sign = "") =>
    `Date,Amount,Via,Balance\n2024-04-01,10,Loket,${sign}1280.50\n2024-04-02,20,Giro,${sign}1300.50\n2024-04-03,30,${last},${sign}1330.50`;
  for (const text of [file("Giro"), file("Loket"), file("Giro", "-")])
    expect(await reconciled(text, [])).toMatchObject({ agrees: true, stderr: "" });
  await pay("mistake", "04-02", 1);
  expect((await reconciled(file("Loket"), [])).sideAdvice).toBeUndefined();
  expect((await reconciled(file("Giro", "-"), [])).found).toEqual(["only_in_books mistake"]);
  // An overdraft that is written without a minus.
  await pay("car", "05-01", -2000);
  await pay("d", "05-10", 10);
  await pay("e", "05-11", 20);
  const debt = "Date,Amount,Via,Balance\n2024-05-10,10,Loket,658.50\n2024-05-11,20,Giro,638.50";
  expect((await reconciled(debt, [])).agrees).toBe(true);
});

test("a reference outranks the date, and joins several entries into one payout", async () => {
  await pay("a", "03-01", -9, { memo: "Cheque #1042." });
  await pay("b", "03-25", -9);
  await pay("order-17", "03-02", 8);
  await pay("c", "03-10", 3, { tags: { payout: "po_1" } });
  await pay("d", "03-11", 4, { tags: { payout: "po_1" } });
  expect(
    await reconciled(
      `${usual}2024-03-25,-9,001042\n2024-03-26,8,,Paid ORDER-17\n2024-03-27,7,po_1`,
    ),
  ).toMatchObject({ found: ["only_in_books b"], rows: { byReference: 3 } });
});

test("a payout may be of entries from long before the period and from within it", async () => {
  await pay("a", "02-10", 3, { memo: "Payout po_1" });
  await pay("b", "03-02", 4, { memo: "Payout po_1" });
  const text = `${usual}2024-03-09,7,,SHOPPAY po_1`;
  expect(await reconciled(text, [...march, "--closing-balance=1277.50"])).toMatchObject({
    agrees: true,
    found: ["other_period 4 a b"],
  });
});

test("what stays open is paired by hand, also with an entry of an earlier month", async () => {
  await pay("old", "01-20", 1, { tags: { batch: "B-77" } });
  await pay("a", "02-28", 2);
  await pay("b", "03-10", 4);
  await pay("typo", "03-12", -9, { memo: "Cheque 1043" });
  const records = await all(books.records());
  const text = `${usual}2024-03-11,7,,Deposit\n2024-03-13,-9,,CHECK 1042\n`;
  const [first, second] = [`${path}.1`, `${path}.2`];
  const options = [...march, "--closing-balance=1268.50"];
  expect(
    await reconciled(text, [...options, "--days=45", `--write-matches=${first}`]),
  ).toMatchObject({
    agrees: false,
    found: ["only_in_statement 4", "only_in_books b", "reference_differs 5 typo"],
  });
  const labelled = readFileSync(first, "utf8")
    .replace(/,,(?=reference_differs)/g, ",cheque,")
    .replace(/,,(?=only_in|outside_period)/g, ",deposit,");
  writeFileSync(first, labelled);
  expect((await printed(text, [`--write-matches=${first}`])).stderr).toContain("exists");
  for (const more of [
    [`--matches=${first}`, `--write-matches=${second}`],
    [`--matches=${second}`],
  ]) {
    expect(await reconciled(text, [...options, ...more])).toMatchObject({
      agrees: true,
      rows: { compared: 4, byHand: 2 },
      byHand: { matches: 2, entries: 4, conflicting: 1 },
    });
  }
  // The old entry is used up, although another row names it and the opening balances would fit.
  const twice = [...march, "--closing-balance=1268.50", `--matches=${first}`];
  expect((await reconciled(`${text}2024-03-14,1,B-77`, twice)).found).toContain(
    "only_in_statement 6",
  );
  expect(await printed(text.replace(",7,", ",8,"), twice)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("the statement has no such row"),
  });
  expect(await all(books.records())).toEqual(records);
});

test("a voucher with several payments matches their sum, or all of them singly", async () => {
  await books.post("run", {
    date: "2024-03-10",
    lines: [line(fees, "bank", 3), line(fees, "bank", 4)],
  });
  expect((await reconciled(`${usual}2024-03-11,-7`)).agrees).toBe(true);
  expect((await reconciled(`${usual}2024-03-11,-4\n2024-03-12,-3`)).agrees).toBe(true);
  expect((await reconciled(`${usual}2024-03-11,-4`)).found).toEqual([
    "only_in_statement 4",
    "only_in_books run",
  ]);
});

test("corrected mistakes disappear, but a refund that the bank shows is matched", async () => {
  await pay("undo", "03-31", 30, { reverses: "rent" });
  expect((await reconciled(usual)).found).toEqual(["only_in_statement 3"]);
  expect(await reconciled(`${usual}2024-03-31,30`)).toMatchObject({ agrees: true, reversals: 0 });
  await pay("too much", "03-20", -35);
  await pay("less", "03-31", 5, { reverses: "too much" });
  await pay("unrelated", "03-30", 30);
  expect(await reconciled(`${usual}2024-03-31,30`)).toMatchObject({ agrees: true, reversals: 2 });
});

const debits = `${usual}2024-03-02,85,DD-4101\n2024-03-02,85,DD-4102\n`;

async function collect(day: string, more: NewEntry = {}) {
  for (const key of ["DD-4101", "DD-4102"]) await pay(key, day, 85, more);
}
const giveBack = (reverses: string, more: NewEntry = {}) =>
  books.post(`back-${reverses.at(-1)}`, { date: "2024-03-12", reverses, ...more });

test.each<[string, NewEntry, string]>([
  ["its own reference", { tags: { reference: "RET-5521" } }, "RET-5521"],
  ["the reference of its debit", {}, "DD-4102"],
])("a return that the bank shows with its charge is found by %s", async (_, more, reference) => {
  await collect("03-02");
  await giveBack("DD-4102", more);
  await pay("charge", "03-12", -3, { tags: { reference } });
  // A corrected mistake with the same reference does not spoil the sum.
  await pay("typo", "03-12", -4, { tags: { reference } });
  await giveBack("typo");
  expect((await reconciled(`${debits}2024-03-12,-88,${reference}`)).found).toEqual([]);
  expect((await reconciled(`${debits}2024-03-12,-89,${reference}`)).agrees).toBe(false);
});

test("one row may return several debits, also of the days before the period", async () => {
  await collect("03-02");
  for (const key of ["DD-4101", "DD-4102"]) await giveBack(key);
  const row = "2024-03-12,-170,,Returned DD-4101 DD-4102";
  expect((await reconciled(debits + row)).found).toEqual([]);
  expect((await reconciled(usual + row, ["--from=2024-03-04"])).found).toEqual([]);
});

test("a return and its charge that nothing links stay open, and are paired by hand", async () => {
  await collect("03-02");
  await giveBack("DD-4102");
  await pay("charge", "03-12", -3);
  const [text, file] = [`${debits}2024-03-12,-88`, `${path}.returns`];
  expect((await reconciled(text, [...march, `--write-matches=${file}`])).found).toEqual([
    "only_in_statement 6",
    "only_in_books back-2",
    "only_in_books charge",
  ]);
  writeFileSync(file, readFileSync(file, "utf8").replace(/,,(?=only_in)/g, ",1,"));
  expect((await reconciled(text, [...march, `--matches=${file}`])).agrees).toBe(true);
});

test.each<[string, string, NewEntry, string]>([
  ["in the period", "03-02", {}, "DD-4102"],
  ["of an earlier month", "01-15", {}, "DD-4102"],
  ["in a memo", "03-02", {}, "RET-1,Returned DD-4102"],
  ["whose reversal has the row's reference", "03-02", { tags: { ref: "DD-4102" } }, "DD-4102"],
  ["beside its batch", "03-02", {}, "B-77,Returned DD-4102"],
])("a row that names a debit %s confirms only its reversal", async (_, day, more, texts) => {
  await collect(day, { tags: { batch: "B-77" } });
  const text = `${day === "03-02" ? debits : usual}2024-03-12,-85,${texts}`;
  const { recorded } = await giveBack("DD-4101", more);
  const wrong = [expect.stringMatching(/^reference_differs \d back-1$/)];
  expect((await reconciled(text)).found).toEqual(wrong);
  await giveBack("DD-4102", more);
  await books.post("mended", { date: "2024-03-12", reverses: "back-1", ...more });
  expect((await reconciled(text)).found).toEqual([]);
  expect((await reconciled(text, [...march, `--known-at=${recorded}`])).found).toEqual(wrong);
});

test("the wrong reversal hides neither in a sum, nor behind an equal payment", async () => {
  await collect("03-02");
  const tags = { reference: "RET-5521" };
  await pay("other", "03-11", -85);
  await giveBack("DD-4101", { tags });
  expect((await reconciled(`${debits}2024-03-11,-85,DD-4102\n2024-03-12,-85`)).found).toEqual([
    "reference_differs 6 back-1",
  ]);
  await pay("charge", "03-12", -3, { tags });
  const text = `${debits}2024-03-11,-85\n2024-03-12,-88,RET-5521,For DD-4102`;
  expect((await reconciled(text)).found).toEqual(["reference_differs 7 back-1 charge"]);
});

test("a wrong reversal of long before the period is found too", async () => {
  await collect("01-15");
  await giveBack("DD-4101", { date: "2024-02-10", tags: { reference: "RET-5521" } });
  const closing = [...march, "--closing-balance=1355.50"];
  const row = "2024-03-12,-85,RET-5521,For DD-410";
  expect((await reconciled(`${usual}${row}1`, closing)).agrees).toBe(true);
  expect((await reconciled(`${usual}${row}2`, closing)).found).toEqual([
    "reference_differs 4 back-1",
  ]);
});

test.each<[string, NewEntry]>([
  ["by amount", {}],
  ["by the row's reference", { tags: { reference: "88213" } }],
])("a wrong reversal that fits %s is found, however old the named payment is", async (_, more) => {
  await pay("old", "01-15", 85, { date: "2021-01-15", memo: "Instalment 88213" });
  await pay("other", "02-15", 85);
  await giveBack("other", more);
  const text = `${usual}2024-03-12,-85,88213`;
  expect((await reconciled(text)).found).toEqual(["reference_differs 4 back-r"]);
  await giveBack("old", more);
  await books.post("mended", { date: "2024-03-12", reverses: "back-r", ...more });
  expect((await reconciled(text)).found).toEqual([]);
});

test.each([
  ["4711", "4712"],
  ["ADA", "BOB"],
])(
  "a row that names the loan %s confirms no reversal of an instalment of %s",
  async (own, other) => {
    await pay("january-a", "01-15", 85, { tags: { loan: own } });
    await pay("february-a", "02-15", 85, { tags: { loan: own } });
    await pay("february-b", "02-15", 85, { tags: { loan: other } });
    await giveBack("february-b");
    const row = `${usual}2024-03-12,-85,`;
    expect((await reconciled(row + own)).found).toEqual(["reference_differs 4 back-b"]);
    expect((await reconciled(row + other)).found).toEqual([]);
  },
);

test.each([
  ["loan", "-85,4711", 0],
  ["reference", "-85,4711", 0],
  ["loan", "-85,4711,Batch B-77", 0],
  ["loan", "-88,4711", 3],
])(
  "a wrong reversal whose tag %s copies the loan of the row %s is found",
  async (tag, row, charge) => {
    const more = { tags: { [tag]: "4711" } };
    await pay("january-a", "01-15", 85, { tags: { loan: "4711" } });
    await pay("february-a", "02-15", 85, { tags: { loan: "4711", batch: "B-77" } });
    await pay("february-b", "02-15", 85, { tags: { loan: "4712", batch: "B-77" } });
    await giveBack("february-b", more);
    if (charge > 0) await pay("charge", "03-12", -charge, more);
    const text = `${usual}2024-03-12,${row}`;
    expect((await reconciled(text)).found).toEqual([
      `reference_differs 4 back-b${charge > 0 ? " charge" : ""}`,
    ]);
    await books.post("mended", { date: "2024-03-12", reverses: "back-b" });
    await giveBack("february-a", more);
    expect((await reconciled(text)).found).toEqual([]);
  },
);

test("a refund in a later payout agrees, unless its row could mean an equal order of that payout", async () => {
  const tags = { payout: "po_2" };
  await pay("order-410", "02-02", 85, { tags: { payout: "po_1" } });
  await pay("order-420", "03-10", 100, { tags });
  await pay("order-430", "03-11", 40, { tags });
  await giveBack("order-410", { tags });
  await pay("order-440", "03-13", 85, { tags });
  const orders = `${usual}2024-03-10,100,po_2\n2024-03-11,40,po_2\n2024-03-13,85,po_2\n`;
  expect((await reconciled(`${orders}2024-03-12,-85,po_2`)).found).toEqual([]);

  await pay("order-450", "03-09", 85, { tags });
  const text = `${orders}2024-03-09,85,po_2\n2024-03-12,-85,po_2`;
  expect((await reconciled(text)).found).toEqual(["reference_differs 8 back-0"]);
  expect((await reconciled(`${text},Refund of order 410`)).found).toEqual([]);
  expect((await reconciled(`${usual}2024-03-14,225,po_2`)).found).toEqual([]);
});

test("a wrong reversal is found although the named payment was reversed in a later month", async () => {
  await pay("named", "01-15", 85, { memo: "Instalment 88213" });
  await pay("other", "02-15", 85);
  await giveBack("other");
  await giveBack("named", { date: "2024-04-25" });
  const text = `${usual}2024-03-12,-85,88213`;
  expect((await reconciled(text)).found).toEqual(["reference_differs 4 back-r"]);
});

test.each(["DD-4102", "RET-1,Returned DD-4102", "B-77,Returned DD-4102"])(
  "the row %s confirms no reversal of DD-4101, although the books lack its debit",
  async (texts) => {
    await pay("DD-4101", "02-02", 85, { tags: { batch: "B-77" } });
    await giveBack("DD-4101");
    const text = `${usual}2024-03-12,-85,${texts}`;
    expect((await reconciled(text)).found).toEqual(["reference_differs 4 back-1"]);
    expect((await reconciled(text.replace("4102", "4101"))).found).toEqual([]);
  },
);

test("a return's own number may be of its debit's series, if the reversal has it", async () => {
  await pay("TX-1001", "02-02", 85);
  await giveBack("TX-1001", { tags: { reference: "TX-1950" } });
  expect((await reconciled(`${usual}2024-03-12,-85,TX-1950`)).found).toEqual([]);
});

test("the orders that a payout names contradict no refund in it", async () => {
  const tags = { payout: "po_2" };
  await pay("order-410", "02-02", 85);
  await giveBack("order-410", { tags });
  await pay("order-420", "03-12", 20, { tags });
  expect((await reconciled(`${usual}2024-03-13,-65,po_2,Order 420`)).found).toEqual([]);
});

test("a partial refund of the wrong order is a finding", async () => {
  await pay("order-41", "02-10", 50);
  await pay("order-42", "02-11", 70);
  await giveBack("order-41", { lines: [line(fees, "bank", 20)] });
  const row = "2024-03-12,-20,,Refund of order 4";
  expect((await reconciled(`${usual}${row}1`)).found).toEqual([]);
  expect((await reconciled(`${usual}${row}2`)).found).toEqual(["reference_differs 4 back-1"]);
});

test("a number of the bank's own, or of a later payout, contradicts no reversal", async () => {
  await collect("02-02", { tags: { payout: "po_1" } });
  await giveBack("DD-4101");
  await giveBack("DD-4102", { tags: { payout: "po_2" } });
  await pay("order", "03-12", 100, { tags: { payout: "po_2" } });
  const text = `${usual}2024-03-12,-85,RET-4177\n2024-03-13,15,po_2`;
  expect((await reconciled(text)).found).toEqual([]);
});

test("a match may cross an end of the period, unless the figures then differ at a chosen end", async () => {
  const early = usual.replace("03-20", "03-19");
  expect((await reconciled(early, [])).agrees).toBe(true);
  expect((await reconciled(early, ["--through=2024-03-19"])).agrees).toBe(false);
  expect((await reconciled(early, ["--from=2024-03-05"])).agrees).toBe(false);
  expect(
    (
      await reconciled(early, [
        "--from=2024-03-05",
        "--through=2024-03-31",
        "--closing-balance=1270.50",
      ])
    ).agrees,
  ).toBe(true);
});

test("unequal balances never agree, even if a later entry fits the last row", async () => {
  await pay("next week's", "03-25", -9);
  expect(await reconciled(`${usual}2024-03-21,-9`, ["--closing-balance=1261.50"])).toMatchObject({
    agrees: false,
    difference: "-9.00 USD",
    stderr: expect.stringContaining("--through"),
  });
});

test.each(["Closing balance", ""])(
  "the period reaches to a dated balance named '%s'",
  async (memo) => {
    await pay("mistake", "03-28", -7);
    const text = `Date,Amount,Memo,Balance\n2024-03-04,1200.50\n2024-03-20,-30\n2024-03-31,,${memo},1270.50`;
    expect(await reconciled(text, [])).toMatchObject({
      agrees: false,
      found: ["only_in_books mistake"],
    });
  },
);

test("a payment that failed does not confirm its entry", async () => {
  const text = "Date,Amount,Status\n2024-03-04,1200.50,Paid\n2024-03-20,-30,Failed";
  expect(
    (await reconciled(text.replace("Paid", "Declined").replace("Failed", ""), [])).found,
  ).toEqual(["only_in_books sale"]);
  expect(await reconciled(text, [])).toMatchObject({
    agrees: false,
    found: ["only_in_books rent"],
    rows: { leftOut: 1 },
  });
  expect((await reconciled(text, ["--columns=skip=Status"])).agrees).toBe(true);
});

test.each([
  "Date,Debit,Credit\n2024-03-04,,1200.50 CR\n2024-03-20,30.00 DR,",
  "Date,Amount,D/C\n2024-03-04,1200.50,C\n2024-03-20,-30,D",
  "Date,Amount,D/C\n2024-03-04,-1200.50,D\n2024-03-20,30,D",
])(
  "a side that is stated twice counts once, and a minus among debits corrects one: %j",
  async (text) => {
    expect((await reconciled(text)).found).toEqual([]);
  },
);

test("the advice mentions payments in transit only if they could explain every finding", async () => {
  await pay("deposit", "03-31", 80);
  const adviceFor = async (row: string) =>
    (await reconciled(usual + row, [...march, "--closing-balance=1270.50"])).stderr;
  expect(await adviceFor("")).toMatch(/what is listed .* in transit/);
  expect(await adviceFor("2024-04-02,80")).toMatch(/outside the period .* in transit/);
  expect(await adviceFor("2024-03-30,-2")).toContain("check what is listed.");
  await pay("stray", "01-10", 7);
  expect(await adviceFor("")).toMatch(/they differed by .*7.00 USD before this period/);
});

test("an old cheque is matched only if the opening balances show that it was outstanding", async () => {
  await pay("cheque-7", "01-20", -50);
  const closing = (balance: number) =>
    reconciled(`${usual}2024-03-15,-50,cheque-7`, [...march, `--closing-balance=${balance}`]);
  expect(await closing(1220.5)).toMatchObject({ agrees: true, found: ["other_period 4 cheque-7"] });
  for (const balance of [1170.5, 1171.5])
    expect((await closing(balance)).found).toEqual(["only_in_statement 4"]);
});

test("a group of liabilities counts only what was posted to it, in one currency and at one moment", async () => {
  const post = (key: string, entry: NewEntry) => books.post(key, { date: "2024-03-10", ...entry });
  await post("in", { lines: [line("bank", ada, 50), line("bank", ada, "7 JPY")] });
  await post("within", { lines: [line(ada, bob, 5)] });
  for (const key of ["open", "freed", "taken"])
    await post(key, { hold: {}, lines: [line(ada, "bank", 10)] });
  await post("more", { settles: "taken", action: "increase", lines: [line(ada, "bank", 2)] });
  await post("release", { settles: "freed", action: "release" });
  const { recorded } = await post("capture", { settles: "taken" });
  await post("later", { lines: [line("bank", ada, 1)] });
  for (const text of [
    "Date,Amount,Balance\n2024-03-10,$50,$50\n2024-03-10,-$12,$38",
    "Date,Debit,Credit,Balance\n2024-03-10,$50,,-$50\n2024-03-10,,$12,-$38",
  ])
    expect(await reconciled(text, [`--known-at=${recorded}`], "wallets")).toMatchObject({
      agrees: true,
      books: "38.00 USD",
    });
});

nightlyTest(
  "a file that cannot be read for certain is refused with the cause",
  async () => {
    for (const [text, words, ...options] of [
      ["Date,Amount\n", "no payments"],
      ["Date,Amount\n03/04/2024,5", "--date-order"],
      ['Date,Amount\n2024-03-04,"1,200"', "--decimal-mark"],
      ["Date,Memo,Reference,Sum\n2024-03-04,,,5", "--columns=amount="],
      ["Date,Debit,Plus\n2024-03-04,,5", "--columns=credit="],
      ["Date,Amount,Fee\n2024-03-04,5,1", "--columns=fee=#3"],
      ["Date,Amount,D/C\n2024-03-04,5,X", "neither debit nor credit"],
      [
        "Date,Amount,Balance\n2024-03-04,5,5\n2024-03-05,1,6\n2024-03-06,1,9",
        "line 4: the balance",
      ],
      ["Date,Amount,Balance\n2024-03-04,5,5", "file's own, 5.00 USD", "--closing-balance=6"],
      [`${usual},5,,Total Oil`, "line 4"],
      [`${usual}2024-03-21,,x`, "no amount"],
      [`${usual}2024-03-21,5 JPY`, "one currency at a time"],
      [usual, "another period", "--from=2024-04-01", "--through=2024-04-30"],
      [usual, "is empty", "--from=2024-04-01"],
      [usual, "no currency 'EUR'", "--currency=EUR"],
      [usual, "--closing-balance:", "--closing-balance=much"],
      [`Date,Amount\n${"1,1\n".repeat(250_001)}`, "more than 250,000 rows"],
      [
        `Date,Amount,Memo\n${`2024-03-04,1,${"123 ".repeat(8)}\n`.repeat(125_001)}`,
        "1,000,000 references",
      ],
    ]) {
      expect(await printed(text!, options), words).toEqual({
        status: 1,
        stdout: "",
        stderr: expect.stringContaining(words!),
      });
    }
    expect((await printed(usual, [], "bnak")).stderr).toContain("no account bnak");
  },
  120_000,
);
