/** Every row and column of a statement is used, set apart or refused, and each refusal's advice gives the right rows. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { nameKey } from "../journal-import/cell-kinds.ts";
import { dateOf } from "./items.ts";
import { readStatement, type StatementRules } from "./read-statement.ts";
import { names } from "./statement-names.ts";

const folder = mkdtempSync(join(tmpdir(), "pacioli-statement-"));
const path = join(folder, "statement.csv");
afterAll(() => rmSync(folder, { recursive: true }));

const chart = { zone: "UTC", currencies: { EUR: 2, USD: 2 }, accounts: {} };

/** `/` between spaces ends a line. */
async function read(text: string | Buffer, rules: StatementRules = {}) {
  writeFileSync(path, typeof text === "string" ? text.replaceAll(" / ", "\n") : text);
  const statement = await readStatement(path, { chart, sign: 1n, usual: "EUR" }, rules);
  return {
    payments: statement.rows.map(({ day, units }) => `${dateOf(day)} ${units}`),
    opening: statement.opening,
    apart: statement.setApart.map(({ line, kind }) => `${line} ${kind}`),
  };
}

const payments = ["2025-03-14 90000", "2025-03-27 -2050"];
const usual = "Date,Amount,Memo / 2025-03-14,900.00,Deposit / 2025-03-27,-20.50,Grocer";
const withColumn = (name: string, first: string, second: string, amount = "-20.50") =>
  `Date,Amount,${name} / 2025-03-14,900.00,${first} / 2025-03-27,${amount},${second}`;

test("no name has two roles", () => {
  const keys = Object.values(names).flatMap((list) => [...new Set(list.map(nameKey))]);
  expect(keys.filter((key, at) => keys.indexOf(key) !== at)).toEqual([]);
});

test.each([
  ["2025.03.14.", "+ €900.00", "2025. 03. 27.", "- €20.50"],
  ["14.03.25", "900,00+", "27.03.25", "20,50-"],
  ["14/03/25", "900.-", "27/03/25", "(20.50)"],
  ["3/14/25", "EUR +900", "3/27/25 as of 3/26/25", "20.50 D"],
  ["14. März 2025", "900,00 H", "27 de marzo de 2025", "20,50 S"],
  ["14MAR2025", "CR 900.00", "27032025", "DR 20.50"],
  ["2025年3月14日", "900 Euro", "20250327235959[-5:EST]", "20.50 (Dr)"],
  ["Mar 14, 2025 11:59 PM PST", "900", "2025-03-27-23.59.00.1", "−20.50"],
])("%s and %s, %s and %s have one reading", async (...cells) => {
  const [a, b, c, d] = cells;
  expect(await read(`Date;Amount / ${a};${b} / ${c};${d}`)).toMatchObject({ payments });
});

test.each<[string, string | Buffer, bigint?]>([
  ["no header", '"03/27/2025","-20.50","*","","Grocer" / "03/14/2025","900.00","*","","Deposit"'],
  [
    "no header, and a balance",
    "Our bank / 2025-03-14,900.00,910.00 / 2025-03-27,-20.50,889.50",
    1000n,
  ],
  ["the balances before each row", withColumn("Balance", "10.00", "910.00"), 1000n],
  [
    "no header, and the balances before each row",
    "2025-03-27,910.00,-20.50 / 2025-03-14,10.00,900.00",
    1000n,
  ],
  [
    "short rows that begin like comments",
    "Ref,Date,Amount,Memo / #41,2025-03-14,900.00 / # Page 2, 2025-03-15 / #42,2025-03-27,-20.50",
  ],
  ["memos that are a side and a currency", withColumn("Memo", "Deposit", "Bob")],
  [
    "memos of several lines that look like a plain-text journal",
    'Date,Amount,Memo / 2025-03-14 10:00,900,"Rent\n  and heating" / 2025-03-27,-20.50,"Prices\ninclude tax"',
  ],
  ["no header, and both sides", "2025-03-14,,900.00,900.00 / 2025-03-27,20.50,,879.50", 0n],
  ["a tab after a quote", 'Date,Amount,Memo / 2025-03-14,"900.00"\t, / 2025-03-27,"-20.50"\t,'],
  [
    "a shop and a source of funds that sound like balances",
    withColumn("Memo,Paid from", "New Balance,", "Total,Account balance"),
  ],
  ["unknown names", "Holder;Ada / Wann;Wieviel / 14.03.2025;900,00 / 27.03.2025;-20,50"],
  ["a title with known names", `Name,Currency,Balance / Ada,EUR,5.00 / ${usual}`],
  [
    "an old encoding",
    Buffer.from(
      "\xc4\xe0\xf2\xe0;\xcf\xf0\xe8\xf5\xee\xe4;\xd0\xe0\xf1\xf5\xee\xe4\n14.03.2025;900;\n27.03.2025;;20,50",
      "latin1",
    ),
  ],
  [
    "a number after the balance",
    "Date,Amount,Balance,Check # / 2025-03-27,-20.50,879.50,204, / 2025-03-14,900.00,900.00,,",
    0n,
  ],
  [
    "an amount without a sign beside both sides",
    "Date,Amount,Debit,Credit / 2025-03-14,900,,900 / 2025-03-27,20.50,20.50,",
  ],
  ["a minus before each credit", "Date,Debit,Credit / 2025-03-14,,-900 / 2025-03-27,20.50,N/A"],
  ["a type that is the side", withColumn("Type", "Credit", "Debit", "20.50")],
  ["sides that the signs repeat", withColumn("Kind", "Credit", "Debit")],
  ["only its own currency in another column", withColumn("Paid with", "EUR", "€")],
  ["dates under a currency's name", withColumn("Valuta", "2025-03-15", "2025-03-28")],
  ["the states of addresses", withColumn("State", "CA", "OR")],
  ["a copy of the amount", "Date,Amount,Original / 2025-03-14,900,900 / 2025-03-27,-20.50,-20.50"],
  [
    "converted amounts",
    "Date,Amount,Currency,Amount (EUR),Rate of / 2025-03-14,900,EUR,900,EUR / 2025-03-27,-23,USD,-20.50,USD",
  ],
  [
    "a fee that the balances show to be extra",
    "Date,Amount,Fee,Balance / 2025-03-14,900,0,900 / 2025-03-27,-20,0.50,879.50",
    0n,
  ],
  [
    "a pending row that the later balances include",
    "Date,Amount,Status,Balance / ,,,5 / 2025-03-14,900,Pending,905 / 2025-03-27,-20.50,Posted,884.50",
    500n,
  ],
])("a file with %s is read unchanged", async (_, text, opening) => {
  expect(await read(text)).toMatchObject({ payments, opening });
});

const withStatus = (rows: string) =>
  `Date,Memo,Amount,Status,Balance / 2025-03-14,,900,Posted,900 / 2025-03-27,,-20.50,Posted,879.50 / ${rows}`;

test.each<[string, string[], bigint?]>([
  [withStatus("2025-03-28,,-60,Pending, / ,,-7,PENDING,"), ["4 pending", "5 pending"], 0n],
  [withStatus("2025-03-28,,-60,Pending,819.50"), ["4 pending"], 0n],
  [withStatus("Pending,,-60,, / 2025-03-28,,-1,,Processing"), ["4 pending", "5 pending"], 0n],
  [withStatus("2025-03-28,Pending: Fuel,-60,,"), ["4 pending"], 0n],
  [
    withStatus("2025-03-28,,-60,Declined - no funds, / 2025-03-28,,1,Abgelehnt,"),
    ["4 failed", "5 failed"],
    0n,
  ],
  [withStatus("2025-03-28,New rates,,, / 2025-03-28,Card check,0,,"), ["4 memo", "5 memo"], 0n],
  [
    withStatus("2025-03-31,Total,879.50,, / ,Available balance,,,5000"),
    ["4 total", "5 balance"],
    0n,
  ],
  [`${usual} / Pending transactions / 2025-03-28,-60,Fuel`, ["5 pending"]],
  [usual.replace("Memo", "Memo / Pending / 2025-03-28,-60 / Posted transactions"), ["3 pending"]],
  [`${usual} / 2025-03-31,889.50,*** BALANCE ***`, ["4 balance"], 1000n],
  [`${usual} / 2025-03-31,889.50,Neuer Kontostand`, ["4 balance"], 1000n],
  [
    "Date,Memo,Amount / 2025-03-13,Saldo anterior,10 / 2025-03-14,,900 / 2025-03-14,SALDO DO DIA,910 / 2025-03-27,,-20.50",
    ["2 balance", "4 balance"],
    1000n,
  ],
  [
    "Date,Memo,Amount / ,Opening balance,10 / 2025-03-14,,900 / ,Carried forward,910 / ,Brought forward,910 / 2025-03-27,,-20.50",
    ["2 balance", "4 balance", "5 balance"],
    1000n,
  ],
  [
    "Date,Net,Status,Balance Impact / 2025-03-14,900,Completed,Credit / 2025-03-20,-9,Completed,Memo / 2025-03-27,-20.50,Pending,Debit",
    ["3 memo"],
  ],
  [
    "Date,Amount,Info,Status / 2025-03-14,900,Credit,Done / 2025-03-20,-9,Debit,Declined / 2025-03-27,-20.50,Debit,Done",
    ["3 failed"],
  ],
  [`${withColumn("Pending", "false", "false")} / 2025-03-28,-60,true`, ["4 pending"]],
])("rows that are no payments are set apart: %s", async (text, apart, opening) => {
  expect(await read(text)).toEqual({ payments, apart, opening });
});

test.each<[string, string, StatementRules?]>([
  [
    `${withColumn("Paid with", "EUR", "EUR")} / 2025-03-28,40,usd`,
    "--columns=currency=#3",
    { currency: "EUR" },
  ],
  [withColumn("Paid with", "", "US Dollar"), "--columns=skip=#3"],
  [withColumn("Way", "Eingang", "Ausgang", "20.50"), "--columns=side=#3"],
  [withColumn("Type", "ACH_CREDIT", "ACH_DEBIT", "20.50"), "--columns=side=#3"],
  [withColumn("Bank fees", "", "0.50", "-20.00"), "--columns=fee=#3"],
  [
    `${withColumn("Unit", "€", "Euro")} / 2025-03-28,1,£`,
    "--columns=currency=#3",
    { currency: "EUR" },
  ],
  [withColumn("Way", "+", "-", "20.50"), "--columns=side=#3"],
  [withColumn("Mark", "CR", "", "20.50"), "--columns=side=#3"],
  [withColumn("Left", "910.00", "889.50"), "--columns=balance=#3"],
  [withColumn("Available balance", "1", "2"), "--columns=skip=#3"],
  [`${withColumn("Stage", "Done", "Done")} / 2025-03-28,5,Rejected`, "--columns=status=#3"],
  ["Date,X,Y / 2025-03-14,900.00, / 2025-03-27,,-20.50", "--columns=debit=#3,credit=#2"],
  ["Date,Debit,Plus / 2025-03-14,,900.00 / 2025-03-27,20.50,", "--columns=credit=#3"],
  ["2025-03-14,900.00,Bij / 2025-03-27,20.50,Af", "--columns=date=#1,amount=#2,side=#3"],
  ["Date,Amount,Memo / 2025-03-14,,,900.00 / 2025-03-27,,,-20.50", "--columns=ROLE=#4"],
  ["Date,Gross,Fee / 2025-03-14,903.00,-3.00 / 2025-03-27,-21.00,0.50", "--columns=fee=#3"],
  ["Date,Amount,Currency / 2025-03-14,900,EUR / 2025-03-27,-20.50,GBP", "--columns=skip=#3"],
  [withColumn("Balance", "10.00", "900.00"), "--columns=skip=#3"],
  // These names give a role that would leave the values unused.
  [withColumn("Code", "C", "D", "20.50"), "--columns=side=#3"],
  [withColumn("Details", "Credit", "Debit", "20.50"), "--columns=side=#3"],
  [withColumn("Info", "Credit", "Debit", "20.50"), "--columns=side=#3"],
  [withColumn("Status", "Credit", "Debit", "20.50"), "--columns=side=#3"],
  [withColumn("Balance Impact", "Credit", "Debit", "20.50"), "--columns=side=#3"],
  [
    `${withColumn("Code", "EUR", "EUR")} / 2025-03-28,40,USD`,
    "--columns=currency=#3",
    { currency: "EUR" },
  ],
  [`${withColumn("Note", "Done", "Done")} / 2025-03-28,5,Rejected`, "--columns=status=#3"],
])("the advice for %s is %s, and gives the payments", async (text, advice, rules) => {
  await expect(read(text, rules)).rejects.toThrow(advice);
  const columns = [advice.slice("--columns=".length).replace("ROLE", "amount")];
  expect(await read(text, { ...rules, columns })).toMatchObject({ payments });
});

test("an unknown status is refused until the user gives its meaning, which outranks the known one", async () => {
  const text = `${withColumn("Status", "Posted", "Pending")} / 2025-03-28,5,Parked`;
  await expect(read(text)).rejects.toThrow(/'Parked' moved money.*--statuses=/);
  expect(await read(text, { statuses: ["failed=parked,posted=Pending"] })).toMatchObject({
    payments,
    apart: ["4 failed"],
  });
});

test("positions lose no row, with a header, with titles or with neither", async () => {
  const rows = "Deposit,14 Mar 2025,900 EUR / Grocer,27 Mar 2025,-20.50 EUR";
  for (const start of [
    "",
    "A,B,C / ",
    "Holder,Ada,Lovelace /  / A,B,C / ",
    "Fuel,Pending,-5 EUR / ",
  ])
    expect(await read(start + rows, { columns: ["date=#2,amount=#3"] }), start).toMatchObject({
      payments,
      apart: start.startsWith("Fuel") ? ["1 pending"] : [],
    });
});

test.each<[string, string, StatementRules?]>([
  [`2025-03-01,5.00,Sorted / ${usual}`, "move the header above it"],
  [
    "Run on,Action,Sum / 2025-03-14,Deposit,80",
    "the header has #1 'Run on', #2 'Action', #3 'Sum'",
  ],
  [`${usual} / ,,2025-03-28,5.00`, "more values"],
  ["2025-03-14,900.00,,900.00 / 2025-03-27,,20.50,879.50", "debit=#N,credit=#N"],
  ["Date,Memo,Amount / 2025:03:14,5.00,", "--columns=amount=#2"],
  [withColumn("Type", "Deposit", "Payment", "20.50"), "tells debits from credits"],
  [
    "Date,Amount,Balance,Way / 2025-03-14,9,9,x / 2025-03-15,2,7,y / 2025-03-16,1,8,x",
    "--columns=side=NAME",
  ],
  [`${usual} / 2025-03-28,,Rent`, "no amount"],
  [`${usual} / 2025-03-28,,5.00`, "no amount"],
  ["Memo,Date,Amount / a,2025-03-14,5 / b;2025-03-15;6;x", "other columns than the rest"],
  ["Date,Amount,Memo / 2025-03-14,12,50,", "put quotes"],
  ["Date,Amount / 2025-03-14,900.00 CR / 2025-03-27,20.50", "none as a debit"],
  ["Date,Amount / 21/03/14,1 / 21/03/27,1", "--date-order"],
  [
    "Date,Amount / bank / 2025-03-14,5 / Total bank,5 / costs / 2025-03-14,5 / Total costs,5",
    "one account",
  ],
  ["Date,Debit,Credit,Way / 2025-03-14,,5,D", "side cannot be used", { columns: ["side=Way"] }],
  [
    "Date,Amount (EUR),In / 2025-03-14,5,USD / 2025-03-15,5,EUR",
    "one currency at a time",
    { columns: ["currency=In"] },
  ],
  [usual, "--columns=status=", { statuses: ["failed=x"] }],
  ["OFXHEADER:100 / DATA:OFXSGML", "an OFX file, but only CSV is read; download"],
  [
    '<?xml version="1.0"?> / <Document xmlns="urn:iso:std:iso:20022:tech:xsd:camt.053.001.02">',
    "a camt file",
  ],
])("%s is refused: %s", async (text, words, rules) => {
  await expect(read(text, rules)).rejects.toThrow(words);
});
