/** A bookkeeper's CSV is booked once however it is saved, and its dry run agrees with the ledger. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import type { Books } from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";
import {
  type ImportOptions,
  importJournal,
} from "../../src/tools/journal-import/import-journal.ts";
import { ada, all, bob, codeOf, fees, line, openShop } from "../books/shop.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);
const path = join(temporaryFolder(), "journal.csv");

function load(books: Books, content: string | Buffer, options: ImportOptions = {}) {
  writeFileSync(path, content);
  return importJournal(books, path, { currency: "USD", ...options });
}

const header = "date,debit,credit,amount,memo\n";
const coffee = `2024-02-29,${bob},${fees},3.50,Café €\n`;
const wire = `2024-02-01,bank,${bob},1234.00,007\n`;
const sample = header + wire + coffee + coffee;
const spelt = (first: string, second: string, large: string, small: string): string =>
  sample
    .replaceAll(",", ";")
    .replace("2024-02-01", first)
    .replaceAll("2024-02-29", second)
    .replace("1234.00", large)
    .replaceAll("3.50", small);

test("every spelling of a file has the same entries", async () => {
  const { books } = await openShop();
  expect(await load(books, header + coffee + coffee + wire)).toMatchObject({ booked: 3 });
  const forms: [string | Buffer, ImportOptions?][] = [
    [sample],
    [`${sample}Total,,,1241.00,`],
    [`\ufeffJournal, 2024\r\n\r\n${sample.replaceAll("\n", "\r\n")},,,,\r\n# end`],
    [Buffer.from(`\ufeff${sample.replaceAll(",", "\t").normalize("NFD")}`, "utf16le")],
    [Buffer.from(sample.replaceAll("€", "\x80"), "latin1"), { encoding: "windows-1252" }],
    [
      sample.replace(header, "Date,Debit Account,Credit Account,Amount (USD),Description\n"),
      { currency: undefined },
    ],
    [sample.replace(/^(?=.)/gm, "#1,"), { skipUnknownColumns: true }],
    [spelt("01.02.2024", "29.02.2024", "1.234", "3,5")],
    [spelt("02.01.2024", "02.29.2024", "1'234", "USD 3.5"), { dateOrder: "mdy" }],
    [spelt("2/1/2024 0:00", "2/29/2024 11:30 PM", "$1,234", "$3.50"), { currency: undefined }],
    [spelt("1-Feb-24", "Thursday, February 29, 2024", "1\u202f234,00 USD", "3,5000")],
    [spelt("2024-02-01T00:00:00Z", "20240229", "+1234", "'3.50")],
    [spelt("1. veljače 2024.", "29. veljače 2024.", "1234", "3,5")],
    [spelt("2024. február 1.", "2024. febr. 29.", "1234", "3,5"), { dateLanguage: "hu" }],
    [spelt("01/02", "29/02", "1234 dolar", "Dolar 3,5"), { year: "2024", words: ["USD=dolar"] }],
    [spelt("0102", "2902", "1234", "3,5"), { year: "2024" }],
    [spelt("102", "2902", "1234", "3,5"), { year: "2024" }],
    [spelt("Feb 1", "Feb 29", "1234", "3,5"), { year: "2023-12" }],
    [
      sample.replace(/^(?=\d)/gm, "Wn,").replace("date", "way,date"),
      { columns: ["side=way"], words: ["debit=Wn,credit=bank"] },
    ],
    [spelt("1/2/24", "29/2/24", "1.234", "3,500"), { dateOrder: "dmy", decimalMark: "comma" }],
  ];
  for (const [content, options] of forms) {
    expect(await load(books, content, options), String(content)).toMatchObject({
      rows: 3,
      existing: 3,
      booked: 0,
      problems: [],
      absent: [],
    });
  }
  expect((await books.balance(bob, "USD")).posted).toBe("1227.00 USD");
});

test("a file that has grown books its new rows, and one that was edited says so", async () => {
  const { books } = await openShop();
  await load(books, sample);
  expect(await load(books, sample + coffee)).toMatchObject({ existing: 3, booked: 1 });
  expect(await load(books, header + coffee, { source: "till" })).toMatchObject({ booked: 1 });
  expect(await load(books, sample.replace("007", "7"))).toMatchObject({
    booked: 0,
    problems: [{ line: 2, code: "memo_changed" }],
  });
  const edited = header + wire.replace("1234", "1243");
  // With another key, a later version would book every file again.
  const key = "csv-9UTa7LSqYFjsoph542tL-1";
  expect(await load(books, edited)).toMatchObject({ booked: 0, absent: [key] });
  expect(await load(books, edited, { bookSimilar: true })).toMatchObject({ booked: 1 });
  await books.post("correction", { reverses: key });
  expect(await load(books, edited)).toMatchObject({ booked: 0, absent: [] });
});

test("what is unclear is named, and nothing is booked", async () => {
  const { books } = await openShop();
  const amount = (text: string) => header + wire.replace("1234.00", text);
  const date = (text: string) => sample.replace("2024-02-01", text);
  const cases: [string | Buffer, string, ImportOptions?][] = [
    [amount("1.230"), "--decimal-mark"],
    [spelt("2024-02-01", "2024-02-29", "¥1.000", "$3.50"), "--decimal-mark"],
    [amount("0.125"), "more decimals than USD"],
    [amount("-5"), "negative"],
    [amount("(5.00)"), "negative"],
    [amount("1.2E+15"), "no amount"],
    [amount("5 €"), "no currency '€'; correct it, or add it with 'pacioli books define'"],
    [amount("12,50").replace("007", ""), "more values"],
    [amount("5 JPY").replace("amount", "amount (USD)"), "two currencies"],
    [sample, "JPY or USD", { currency: undefined }],
    [date("01/02/2024"), "--date-order"],
    [date("24/02/01"), "--date-order"],
    [date("2023-02-29"), "no valid date"],
    [date("3. listopada 2024."), "--date-language=hr for Croatian"],
    [date("17/02"), "--year=YYYY"],
    [date("1702"), "no valid date", { year: "2024" }],
    [spelt("0102", "2902", "1", "1"), "'0102' has no year"],
    [spelt("0102", "0302", "1", "1"), "--date-order", { year: "2024" }],
    [spelt("0124", "0224", "1", "1"), "a month and its year", { year: "2024" }],
    [spelt("3012", "1501", "1", "1"), "may cross New Year", { year: "2024" }],
    [`0102,bank,${bob},1,\n${header}2902,bank,${bob},1,`, "move the header", { year: "2024" }],
    ["date,account,amount\n17 Agustus 2024,,\n,bank,5\n,fees,-5", "--date-language=id"],
    ["date,account,amount\nOct 17,,\n,bank,5\n,fees,-5", "--year=YYYY"],
    [date("45323"), "count of days"],
    [date("2024-02-01T23:30Z"), "another day in Europe/Berlin"],
    [spelt("13/02/2024", "02/29/2024", "1", "1"), "write all dates alike"],
    [Buffer.from(sample, "latin1"), "--encoding"],
    [sample.replace("€", "\ufffd"), "a lost character"],
    [sample.replace("memo", "tax"), "--skip-unknown-columns"],
    [sample.replace("amount", "sum"), "column amount: the column is missing"],
    [`${sample}Total,,,1241.01,`, "not the total"],
    [sample.replace("007", '"007').replace("€", '€"'), "looks like the next row"],
    [sample + wire.slice(0, -10), "ends early"],
    [wire, "no CSV header"],
    ["", "no CSV header"],
  ];
  for (const [content, text, options] of cases) {
    const message = await load(books, content, options).then(
      ({ problems }) => problems[0]?.message,
      String,
    );
    expect(message, String(content)).toContain(text);
  }
  expect(await all(books.entries())).toHaveLength(1);
});

test("a dry run refuses exactly the rows that the ledger refuses one by one", async () => {
  const { books } = await openShop();
  await books.post("below", { lines: [line("bank", `${ada}:savings`, 500)] });
  await books.post("hold", { hold: {}, lines: [line(ada, bob, 30), line("bank", fees, 20)] });
  await books.update(bob, { max: "69.995", min: { USD: "-10" } });
  await books.update("bank", { max: "560" });
  await books.update("wallets:cold", { frozen: true });
  await books.lock({ through: "2024-01-31" });
  const random = new Prng(7);
  const names = [ada, bob, "bank", fees, "wallets:cold", "typo"];
  const name = () => names[random.below(random.chance(0.9) ? 4 : 6)]!;
  const rows = ["2024-01-31", ...Array<string>(300).fill("2024-02-01"), "2200-01-01"].map(
    (date, at) => ({
      date,
      moved: at % 301 === 0 ? line(ada, bob, 1) : line(name(), name(), 10 * random.below(7)),
    }),
  );
  const file =
    header + rows.map(({ date, moved }) => `${date},${Object.values(moved)},\n`).join("");
  const dry = await load(books, file, { dryRun: true });
  expect(await load(books, file)).toEqual({ ...dry, newAccounts: undefined });
  expect(await all(books.entries())).toHaveLength(3);
  const codes = await Promise.all(
    rows.map(({ date, moved }, at) => codeOf(books.post(String(at), { date, lines: [moved] }))),
  );
  expect(dry.problems).toMatchObject(
    codes.flatMap((code, at) => (code === "ok" ? [] : { line: at + 2, code })),
  );
  expect(new Set(codes).size).toBe(8);
});

test("a dry run knows frozen branches, and what is left of a hold", async () => {
  const { books } = await openShop();
  await books.update(ada, { frozenBelow: true });
  await books.update(bob, { max: "60" });
  await books.post("card", { hold: {}, lines: [line("bank", bob, 50)] });
  const less = [line("bank", bob, 30)];
  await books.post("less", { settles: "card", action: "release-part", lines: less });
  const rows = [`${ada}:new,1`, `${bob},40`, `${bob},1`].map((end) => `2024-02-01,bank,${end},\n`);
  expect((await load(books, header + rows.join(""), { dryRun: true })).problems).toMatchObject([
    { line: 2, code: "account_frozen" },
    { line: 4, code: "above_maximum" },
  ]);
});

test("a refusal after the check is reported, and the next import books the rest", async () => {
  const { books } = await openShop();
  vi.spyOn(books, "postMany").mockImplementationOnce(async (entries) => {
    await books.update(fees, { frozen: true });
    return books.postMany(entries);
  });
  expect(await load(books, sample)).toMatchObject({
    booked: 1,
    problems: [{ line: 3 }, { line: 4 }],
  });
  await books.update(fees, { frozen: false });
  expect(await load(books, sample)).toMatchObject({ existing: 1, booked: 2, problems: [] });
});
