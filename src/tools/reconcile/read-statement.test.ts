/** Every row and column of a statement is used, set apart or refused, and each refusal's advice gives the right rows. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { nameKey } from "../../formats/columns/cell-kinds.ts";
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

test.each<[string, string, bigint?]>([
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
  ["a tax that is a rate", withColumn("Tax", "19%", "7%")],
  [
    "charges beside a net amount",
    "Date,Gross,Fee,Tax,Net / 2025-03-14,903,2,1,900 / 2025-03-27,-20,0.50,,-20.50",
  ],
  [
    "two charges that the balances show to be extra",
    "Date,Amount,Fee,Tax,Balance / ,,,,0 / 2025-03-14,903,2,1,900 / 2025-03-27,-20,,0.50,879.50",
    0n,
  ],
  [
    "a fee that is extra, and a tax that is included",
    "Date,Amount,Fee,Tax,Balance / 2025-03-14,900,,,900 / 2025-03-27,-20,0.50,3.19,879.50",
    0n,
  ],
  [
    "a refunded fee, beside an included tax with another sign",
    "Date,Amount,Fee,Tax,Balance / ,,,,0 / 2025-03-14,903,-3,143.70,900 / 2025-03-27,-21,0.50,3.27,879.50",
    0n,
  ],
  [
    "two charges and their total",
    "Date,Amount,Commission,Tax,Fees,Balance / 2025-03-14,900,,,,900 / 2025-03-27,-20,0.40,0.10,0.50,879.50",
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

test("a statement in a code page is refused until its encoding is named", async () => {
  const cyrillic = Buffer.from(
    "\xc4\xe0\xf2\xe0;\xcf\xf0\xe8\xf5\xee\xe4;\xd0\xe0\xf1\xf5\xee\xe4\n14.03.2025;900;\n27.03.2025;;20,50",
    "latin1",
  );
  await expect(read(cyrillic)).rejects.toThrow(/is not valid UTF-8; .*--encoding=/);
  expect(await read(cyrillic, { encoding: "windows-1251" })).toMatchObject({ payments });
});

test.each([
  ["PK\x03\x04\x14\0\xe9", "is a workbook"],
  ["\xd0\xcf\x11\xe0\xa1\xb1", "is a workbook"],
  ["%PDF-1.7\n%\xe2\xe3\xcf\xd3\n", "is PDF"],
  ["OFXHEADER:100\n<NAME>Caf\xe9\n", "is an OFX file"],
])("the refusal of %j names its format, and not its encoding", async (bytes, message) => {
  await expect(read(Buffer.from(bytes, "latin1"))).rejects.toThrow(message);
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
  ["Date,Amount,Fee,Tax / 2025-03-14,903,-2,-1 / 2025-03-27,-20,,-0.50", "--columns=fee=#3,fee=#4"],
  // One column has a refund, and in the next file each has a sign of its own.
  [
    "Date,Amount,Fee,Tax / 2025-03-14,902,-3,1 / 2025-03-27,-20,-0.25,-0.25",
    "--columns=fee=#3,fee=#4",
  ],
  [
    "Date,Amount,Commission,Fees / 2025-03-14,903,-2,1 / 2025-03-27,-20,,0.50",
    "--columns=fee=#3,fee=#4",
  ],
  [
    "Date,Amount,Bank fee,FX fee,Balance / 2025-03-14,900,,,900 / 2025-03-27,-20,0.40,0.10,879.50",
    "--columns=fee=#3,fee=#4",
  ],
  [withColumn("Tax", "143.70", "3.27"), "--columns=skip=#3"],
  [withColumn("Tax", "143.70", "exempt"), "--columns=skip=#3"],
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

test.each(["Tax", "Exchange fee"])("naming one fee does not hide the column %s", async (name) => {
  const text = `Date,Amount,Fee,${name} / 2025-03-14,903,2.00,1.00 / 2025-03-27,-20,0.50,`;
  await expect(read(text, { columns: ["fee=Fee"] })).rejects.toThrow("--columns=fee=#4");
  expect(await read(text, { columns: [`fee=Fee,fee=${name}`] })).toMatchObject({ payments });
  expect((await read(text, { columns: ["fee=Fee,skip=#4"] })).payments[0]).toBe("2025-03-14 90100");
});

test("a refund does not give its column the sign of another one", async () => {
  const text =
    "Date,Amount,Commission,Fees / 2025-03-14,903,-2,1 / 2025-03-15,903,-2,1 / 2025-03-16,902,-2, / 2025-03-27,-101,,-1";
  expect((await read(text, { columns: ["fee=#3,fee=#4"] })).payments).toEqual([
    "2025-03-14 90000",
    "2025-03-15 90000",
    "2025-03-16 90000",
    "2025-03-27 -10000",
  ]);
});

test("up to twelve columns of fees are read, and an unreadable one is named", async () => {
  const withFees = (count: number, fee = "1") =>
    `Date,Amount,Balance${",Fee".repeat(count - 1)},Tax / ,,0 / 2025-03-14,912,900${",1".repeat(count - 1)},${fee}`;
  expect((await read(withFees(12))).payments).toEqual([payments[0]]);
  await expect(read(withFees(13))).rejects.toThrow("more than 12 columns");
  await expect(read(withFees(2, "0.0001"))).rejects.toThrow("'Tax'");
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
    "--columns=side=#4 --words=debit=y,credit=x ",
  ],
  [
    "Date,Amount,Balance,Code / 2025-03-14,9,9,to us / 2025-03-15,2,11, / 2025-03-16,1,10,TO US",
    "--columns=side=#4 --words='debit=to us' --words=credit= ",
  ],
  [
    "Date,Amount,Balance,Way / 2025-03-14,9,9,x / 2025-03-15,2,7,y / 2025-03-16,1,8,z",
    "--columns=side=NAME",
  ],
  [`${usual} / 2025-03-28,,Rent`, "no amount"],
  [`${usual} / 2025-03-28,,5.00`, "no amount"],
  ["Memo,Date,Amount / a,2025-03-14,5 / b;2025-03-15;6;x", "other columns than the rest"],
  ["Date,Amount,Memo / 2025-03-14,12,50,", "put quotes"],
  ["Date,Amount / 2025-03-14,900.00 CR / 2025-03-27,20.50", "none as a debit"],
  ["Date,Amount / 2025-03-14,9.00 DR / 2025-03-27,-2.00 DR", "both a sign and a side"],
  ["Date,Amount / 2025-03-14,-9.00 CR / 2025-03-27,-2.00 DR", "both a sign and a side"],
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

/** `|` separates the dates. The days come back in the order of the rows. */
async function daysOf(dates: string, rules: StatementRules = {}): Promise<string> {
  writeFileSync(path, `Date;Amount\n${dates.replaceAll("|", ";1\n")};1`);
  const { rows } = await readStatement(path, { chart, sign: 1n, usual: "EUR" }, rules);
  return rows
    .sort((a, b) => a.line - b.line)
    .map(({ day }) => dateOf(day))
    .join(" ");
}

test.each(
  "hr pl cs es pt ca fi lt lv hu el tr uk bg sr-Latn he ar-EG hi th vi id ko ja zh".split(" "),
)("every month is read as Intl writes it in %s", async (dateLanguage) => {
  const days = Array.from(
    { length: 12 },
    (_, month) => new Date(Date.UTC(2025, month, 13 + month)),
  );
  const styles: Intl.DateTimeFormatOptions[] = [
    { dateStyle: "full" },
    { dateStyle: "long" },
    { dateStyle: "medium" },
    { month: "long", day: "numeric" },
  ];
  for (const style of styles) {
    const { format } = new Intl.DateTimeFormat(dateLanguage, { ...style, timeZone: "UTC" });
    expect(await daysOf(days.map(format).join("|"), { dateLanguage, year: "2025" })).toBe(
      days.map((day) => day.toISOString().slice(0, 10)).join(" "),
    );
  }
});

const january = { from: "2026-01-01", through: "2026-01-31" };

test.each<[string, string, StatementRules?]>([
  ["3 listopada 2025|1 grudnia 2025", "2025-11-03 2025-12-01"],
  ["3. listopada 2025.|1. prosinca 2025.", "2025-10-03 2025-12-01"],
  ["17/10/2568", "2025-10-17", { dateLanguage: "th" }],
  ["Fri Jan 3 20:04:00 UTC 2025", "2025-01-03", january],
  ["Fri Jan 3 20:04:00 2025 +0100", "2025-01-03", january],
  ["25 Mar 14", "2025-03-14", { dateOrder: "ymd" }],
  ["25-Mar-14", "2025-03-14", { dateOrder: "ymd", dateLanguage: "en" }],
  ["03-LIS-25", "2025-10-03", { dateLanguage: "hr" }],
  ["3 mar 2025", "2025-11-03", { dateLanguage: "fi" }],
  ["3 Mrz 2025|3 MAYIS 2025", "2025-03-03 2025-05-03"],
  ["25.03.14|25.03.15", "2025-03-14 2025-03-15", { dateOrder: "ymd" }],
  ["'30/12|'02/01", "2025-12-30 2026-01-02", january],
  ["Jan 2|Dec 30", "2026-01-02 2025-12-30", january],
  ["02.01.|30.12.", "2026-01-02 2025-12-30", { year: "2025-12" }],
  ["02.01|30.12", "2025-01-02 2025-12-30", { year: "2025-01" }],
  ["12/30|2/29|2020-05-05", "2023-12-30 2024-02-29 2020-05-05", { year: "2023-12" }],
  ["20/12|20/06|10/12", "2024-12-20 2025-06-20 2025-12-10", { year: "2024-12-15" }],
  ["14.03.2025 r.|15 marca 2025 r.", "2025-03-14 2025-03-15"],
  ["mar 14/10", "2025-10-14", { dateLanguage: "fr", year: "2025" }],
  ["mar 14/10|mié 15/10", "2025-10-14 2025-10-15", { year: "2025" }],
  ["Mar 14/10|Apr 02/10", "2010-03-14 2010-04-02"],
  ["Mar 14/25|Mar-14-10", "2025-03-14 2010-03-14"],
  ["Mar 14 25", "2025-03-14", { dateLanguage: "en", dateOrder: "ymd" }],
  ["Oct-25", "2025-10-25", { year: "2025", dateOrder: "mdy" }],
  ["Oct-25|Oct-27", "2025-10-25 2025-10-27", { year: "2025" }],
  ["10. márc. 14.", "2010-03-14", { dateLanguage: "hu", dateOrder: "ymd" }],
  ["3 kol 2025|3 ruj 2025", "2025-08-03 2025-09-03"],
  ["3 Jan 2025", "2025-01-03"],
])("the dates %s are %s", async (dates, days, rules) => {
  expect(await daysOf(dates, rules)).toBe(days);
});

test.each<[string, string, StatementRules?]>([
  ["3 lip 2025|3 lis 2025", "--date-language=pl for Polish or --date-language=hr for Croatian"],
  ["3 lis 2025|3 gru 2025|3 ruj 2025", "depends on the language"],
  ["3 kol 2025", "--date-language=hr for Croatian or --date-language=st"],
  ["mar 14/10", "--date-language=en for English or --date-language=fr", { year: "2025" }],
  ["Oct-25|Nov-25", "may be a month and its year", { year: "2025" }],
  ["Dec 25|Jan 26", "may be a month and its year", january],
  ["10/25", "may be a month and its year", { year: "2025" }],
  ["10. márc. 14.", "--date-order=ymd or", { dateLanguage: "hu", dateOrder: "mdy" }],
  ["25. okt. 14.", "--date-order=ymd or"],
  ["17/10", "the meaning 'EUE'", { words: ["EUE=evro"] }],
  ["17/10", "the meaning 'debti'", { words: ["debti=Out"] }],
  ["3. lokakuuta 2025", "--date-language=fi"],
  ["3 grudnia 2025", "--date-language=pl", { dateLanguage: "hr" }],
  ["3 jui 2025", "no valid date", { dateLanguage: "fr" }],
  ["17/10/68", "Buddhist or Gregorian", { dateLanguage: "th", dateOrder: "dmy" }],
  ["25/03/14", "--date-order=ymd"],
  ["03/01", "--date-order", january],
  ["17/10", "--year=YYYY."],
  ["17/01|17/05", "--year=2026.", january],
  ["17/01", "--year=2025.", { ...january, from: "2025-01-01" }],
  ["30/12|02/01", "--year=2025-12 or --year=2024-12", { year: "2025" }],
  ["02/01|30/12|30/11", "--year=2025-11 or", { year: "2025" }],
  ["15/01|15/06|15/12|15/01", "beyond the twelve months", { year: "2025-01" }],
  ["29/02", "does not exist in 2025", { year: "2025" }],
  ["17/10", "--year has", { year: "25" }],
  ["17/10", "--year has", { year: "2025-02-30" }],
  ["17/10", "--date-language has", { dateLanguage: "xx" }],
  ["17/10", "--date-language has", { dateLanguage: "hr_HR!" }],
  ["17/10", "MEANING=WORD", { words: ["元"] }],
  ["17/10", "at most 60", { words: [`EUR=${"x".repeat(61)}`] }],
  ["17/10", "more than 100", { words: Array(101).fill("EUR=x") }],
  ["17/10", "two meanings", { words: ["debit=x,credit=X"] }],
])("the dates %s are refused: %s", async (dates, words, rules) => {
  await expect(daysOf(dates, rules)).rejects.toThrow(words);
});

test.each([
  "14/03,900.00,Deposit / 27/03,-20.50,Grocer",
  "Tgl,Nilai / 14-Mar,900.00 / 27-Mar,-20.50",
  "Date,Valuta,Amount,Debit,Credit / 14.03,14.03,900.00,,900.00 / 27.03,27.03,20.50,20.50,",
  "Date,Amount,Type,Memo / Mar 14,900.00,Credit,x / Mar 27,20.50,Debit,Total",
])("dates without a year do not hide the columns of %s", async (text) => {
  expect(await read(text, { year: "2025" })).toMatchObject({ payments });
});

const withAmounts = (first: string, second: string) =>
  `Date;Amount / 2025-03-14;${first} / 2025-03-27;${second}`;

test.each<[string, string, string, StatementRules?]>([
  [usual.replace("Amount", "Amount(欧元)"), "--words=EUR=欧元", "EUR=欧元"],
  [withColumn("Currency", "evr", "EVR"), "--words=EUR=evr", "EUR=evr"],
  [withColumn("Currency", "evr", "evr"), "--words=EUR=evr", "EUR=evr", { currency: "EUR" }],
  [withColumn("Currency", "978", "978"), "--words=EUR=978", "EUR=978"],
  [withAmounts("Ev.900", "(20,50 ev.)"), "--words=EUR=Ev.", "EUR=Ev"],
  [withAmounts("R.900", "-R.20.50"), "--words=EUR=R. if", "EUR=R.", { words: ["EUR=R"] }],
  [withAmounts("元.900", "-20.50"), "--words=EUR=元. if", "EUR=元.", { words: ["EUR=元"] }],
  [withAmounts("EUR.900", "-20.50"), "--words=EUR=EUR. if", "EUR=EUR."],
  [withAmounts("900 In", "-20,50 Out"), "debit or credit", "credit=In,debit=Out"],
  [withAmounts("CR 900元", "DR 20,50元"), "--words=", "EUR=元"],
  [withAmounts("900-", "20,50"), "--words=debit= ", "credit=-,debit=", { words: ["credit=-"] }],
  [withAmounts("E/900", "-E/.20.50"), "--words=MEANING=WORD", "EUR=E/"],
  [withAmounts("900 Ma", "20,50 Wn"), "debit or credit", "credit=Ma,debit=Wn"],
  [withAmounts("900 CR", "20,50"), "--words=debit= ", "debit="],
  [withAmounts("+900", "20,50"), "--words=debit= ", "debit="],
  [
    withColumn("D/C", "Uang masuk", "", "20.50"),
    "--words='credit=Uang masuk'",
    "credit=Uang masuk,debit=",
  ],
  [
    withColumn("Way", "2", "1", "20.50"),
    "--words=credit=2",
    "debit=1,credit=2",
    { columns: ["side=Way"] },
  ],
])("%s asks for %s", async (text, advice, words, rules) => {
  await expect(read(text, rules)).rejects.toThrow(advice);
  expect(await read(text, { ...rules, words: [words] })).toMatchObject({ payments });
});

test("a stated word overrides a known one, and is noticed in an unused column", async () => {
  const rules = { words: ["credit=D,debit=K"] };
  expect(await read(withColumn("D/C", "D", "K", "20.50"), rules)).toMatchObject({ payments });
  await expect(read(withColumn("Way", "M", "X", "20.50"), { words: ["debit=X"] })).rejects.toThrow(
    "--columns=side=#3",
  );
});

test.each([
  ["Currency", "756 CHF"],
  ["Valuta", "756 CHF"],
  ["Currency", "USDT-20"],
])("a column %s with %s is not taken for dates", async (name, code) => {
  await expect(read(withColumn(name, code, code))).rejects.toThrow(`no currency '${code}'`);
});

test("a heading above each payment is no row", async () => {
  const text = "Date,Amount / Mar 14, / 2025-03-14,900.00 / Mar 27, / 2025-03-27,-20.50";
  expect(await read(text)).toMatchObject({ payments });
});
