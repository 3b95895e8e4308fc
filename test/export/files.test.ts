/** What an import accepts and refuses before it writes: files as programs save them, cut, changed and mismatched. */

import { readFileSync, writeFileSync } from "node:fs";
import { parquetMetadata } from "hyparquet";
import { parquetWriteBuffer } from "hyparquet-writer";
import { afterAll, beforeAll, expect, test } from "vitest";
import { UserError } from "../../src/core/user-error.ts";
import type { Ledger } from "../../src/embedded/index.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import * as ledgers from "./ledgers.ts";

const { exported, newPath } = ledgers;

type Content = string | Buffer;
let ledger: Ledger;
let accounts: string;
let csv: string;
let jsonl: string;

const textOf = async (...args: Parameters<typeof exported>): Promise<string> =>
  readFileSync((await exported(...args)).path, "utf8");

beforeAll(async () => {
  ledger = await ledgers.emptyLedger();
  await ledgers.fillBooks(ledger);
  accounts = await textOf(ledger, "accounts", { format: "csv" });
  csv = await textOf(ledger, "transfers", { format: "csv" });
  jsonl = await textOf(ledger, "transfers");
});
afterAll(ledgers.closeAll);

function saved(content: Content): string {
  const path = newPath("txt");
  writeFileSync(path, content);
  return path;
}

/** The number of transfers, or the message with the files called A and T. */
async function check(first: Content, second: Content, edited = false): Promise<string> {
  const files = { accounts: saved(first), transfers: saved(second), edited };
  try {
    return `${(await checkFiles(files)).transfers.contents.rows} transfers`;
  } catch (error) {
    if (!(error instanceof UserError)) throw error;
    return error.message.replace(files.accounts, "A").replace(files.transfers, "T");
  }
}

const all = "23 transfers";
const eachLine = (text: string, change: (cells: string[]) => string): string =>
  text.replace(/.+/g, (line) => change(line.split(",")));
const without = (text: string, at: number): string => text.split("\n").toSpliced(at, 1).join("\n");

test.each<[string, () => Content]>([
  ["a byte order mark and CRLF", () => `\ufeff${csv.replaceAll("\n", "\r\n")}`],
  ["CR", () => csv.replaceAll("\n", "\r")],
  ["UTF-16 with tabs", () => Buffer.from(`\ufeff${csv.replaceAll(",", "\t")}`, "utf16le")],
  ["semicolons", () => `sep=;\n${csv.replaceAll(",", ";")}`],
  [
    "quotes and spaces",
    () => eachLine(csv, (cells) => cells.map((cell) => `"${cell}"`).join(", ")),
  ],
  ["a title and empty rows", () => `Transfers, "2026\n\n${csv},,,\n\n`],
  [
    "other order, and notes",
    () => eachLine(csv, (cells) => `"a,\nb",${cells.reverse()}`).replace('"a,\nb"', "note"),
  ],
  ["other headings", () => csv.replace("debit_account_id", "Debit Account ID")],
  ["numbers kept as text", () => csv.replace(/,(\d{20,})/g, ",'$1")],
  ["times without a zone", () => csv.replace(/^(.{10})T(.{18})Z/gm, "$1 $2")],
  ["times with +0000", () => csv.replaceAll("Z,", "+0000,")],
  ["no last line end", () => csv.trimEnd()],
  ["long JSON numbers", () => jsonl.replace(/"(\d+)"/g, "$1")],
  ["a JSON array", () => `[\n${jsonl.trimEnd().replaceAll("\n", ",\n")}\n]\n`],
])("accepts %s", async (_, content) => {
  expect(await check(accounts, content())).toBe(all);
});

test("a file in a code page is refused until its encoding is named", async () => {
  const transfers = Buffer.from(`Überweisungen\n${csv}`, "latin1");
  expect(await check(accounts, transfers)).toMatch(/^'T' is not valid UTF-8; .*--encoding=/);
  const files = { accounts: saved(accounts), transfers: saved(transfers), edited: false };
  const checked = await checkFiles({ ...files, encoding: "windows-1252" });
  expect(checked.transfers.contents.rows).toBe(23);
});

test("no prefix of a file passes as complete", async () => {
  const cuts = (text: string): string[] =>
    [...text.matchAll(/\n/g)]
      .flatMap(({ index }) => [text.slice(0, index - 1), text.slice(0, index + 1)])
      .slice(0, -1);
  const parquet = readFileSync((await exported(ledger, "transfers", { format: "parquet" })).path);
  for (const cut of [
    "",
    ...cuts(csv),
    ...cuts(jsonl),
    parquet.subarray(0, -1),
    parquet.subarray(0, 4),
  ]) {
    expect(await check(accounts, cut)).toMatch(/^'T'/);
  }
  for (const cut of cuts(accounts)) expect(await check(cut, csv)).toMatch(/^'A'/);
});

test.each<[() => Content, string]>([
  // The last transfer moves nothing, so the balances would not show that it is missing.
  [() => without(csv, 23), "'T', line 23, column summary: the last row has no summary"],
  [() => without(csv, 10), "'T' has 22 rows, but was exported with 23"],
  [() => csv.replace("18446744073709551615", "18446744073709500000"), "'T' has other values"],
  [
    () => csv.replace(",100,1,2,", ",1.2E+35,1,2,"),
    "'T', line 2, column id: '1.2E+35' was rounded",
  ],
  [() => csv.replace(",1,2,100,", ",1,2,1.000,"), "line 2, column amount: '1.000' is not a whole"],
  [() => csv.replace(",1,2,100,", ",1,2,,"), "line 2, column amount: the value is missing"],
  [
    () => csv.replace("211455", "211456"),
    "line 4, column amount: '340282366920938463463374607431768211456' is not",
  ],
  [() => csv.replace("Z,", "XYZ,"), "line 2, column timestamp: the value '2"],
  [() => csv.replace(",linked,", ",linkt,"), "line 3, column flags: 'linkt' is not a flag"],
  [() => csv.replace("single_phase", "two_phase_posted"), "line 2, column type"],
  [
    () => csv.replace(/\n.*\n/, (line) => line + line.slice(1)),
    "line 3, column timestamp: the row is not later",
  ],
  [() => csv.replace(",linked,", ',"linked,'), "line 3: a quote is not closed"],
  [() => csv.replace("timeout", "amount"), "line 1, column amount: two columns"],
  [() => csv + "9".repeat(200_000), "line 25: the line is longer than 64 KiB"],
  [() => jsonl.replace("\n{", "\n\n{{"), "line 3: this is not one whole JSON object"],
  [() => jsonl.replace('"amount":"100"', '"amount":[100]'), "line 1, column amount"],
  [() => accounts, "column 'debits_posted': this is another kind of file"],
  [() => csv.replace("amount", "sum"), "line 1, column amount: the column is missing"],
  [
    () => csv.replace("amount", "sum").replace("ledger", "book"),
    "line 1: the columns amount, ledger are missing",
  ],
  [() => "PK\x03\x04", "is an archive or a workbook"],
])("refusal %#", async (content, message) => {
  expect(await check(accounts, content())).toContain(message);
});

test("files must be of one snapshot, from its beginning", async () => {
  const [first, last] = await ledger.lookupTransfers([100n, 119n]);
  const part = (options: object): Promise<string> => textOf(ledger, "transfers", options);
  expect(await check(accounts, await part({ until: last!.timestamp - 1n }))).toBe("22 transfers");
  expect(await check(accounts, await part({ until: first!.timestamp }))).toContain(
    "different snapshots",
  );
  expect(await check(accounts, await part({ ledger: 1 }))).toContain("different snapshots");
  expect(await check(accounts, await part({ since: first!.timestamp }))).toContain(
    "without --since",
  );
  for (const format of ["csv", "jsonl", "parquet"] as const) {
    const early = { until: first!.timestamp - 1n, format };
    const files = [
      await exported(ledger, "accounts", early),
      await exported(ledger, "transfers", early),
    ];
    expect(await check(readFileSync(files[0]!.path), readFileSync(files[1]!.path))).toBe(
      "0 transfers",
    );
  }
});

const at = (second: number): string => `2020-01-01 00:00:0${second}+01`;
const ownAccounts = `timestamp,id,ledger,code,flags\n${at(1)},1,1,1,\n${at(2)},2,1,1,2\n`;
const ownTransfers = (...rows: string[]): string =>
  `timestamp,id,debit_account_id,credit_account_id,amount,ledger,code,flags,pending_id\n${rows.join("\n")}`;

test.each([
  [`${at(3)},1,1,2,5,1,1`, "1 transfers"],
  [
    `${at(3)},1,2,1,5,1,1`,
    "line 2, column amount: the cluster would refuse this row with exceeds_credits",
  ],
  [`${at(3)},1,1,3,5,1,1`, "credit_account_not_found"],
  [`${at(3)},1,1,2,5,2,1`, "same_ledger"],
  [`${at(2)},1,1,2,5,1,1`, "1 transfers"],
  [`${at(0)},1,1,2,5,1,1`, "must_postdate_debit_account"],
  [`${at(3)},1,1,2,5,1,1,post_pending_transfer,7`, "pending_transfer_not_found"],
  [
    `${at(3)},1,1,2,5,1,1,pending|closing_debit\n${at(4)},2,1,2,5,1,1`,
    "line 3, column debit_account_id",
  ],
  ["2020-02-01 00:00,1,1,2,5,1,1", "has no zone"],
  ["######,1,1,2,5,1,1,,", "is no valid time"],
  ["2200-01-01T00:00Z,1,1,2,5,1,1", "is in the future"],
])("--edited checks the ledger's rules: %s", async (row, message) => {
  expect(await check(ownAccounts, ownTransfers(row), true)).toContain(message);
});

test("--edited still compares balances, and refuses unknown columns", async () => {
  expect(await check(accounts, without(csv, 23), true)).toBe("22 transfers");
  expect(await check(accounts, without(csv, 22), true)).toContain(
    "'A', line 3, column debits_posted: the transfers add up to 8, not 100",
  );
  expect(await check(accounts, csv.replace("user_data_64", "userdata_46"), true)).toContain(
    "no such column",
  );
});

test("--edited refuses a thousands separator that pushes an empty cell out of the row", async () => {
  const header = "timestamp,id,debit_account_id,credit_account_id,ledger,code,amount,pending_id";
  const withAmount = (amount: string): string => `${header}\n${at(3)},1,1,2,1,1,${amount},\n`;
  expect(await check(ownAccounts, withAmount("5000"), true)).toBe("1 transfers");
  expect(await check(ownAccounts, withAmount("5,000"), true)).toContain("more values than");
});

test("a plain integer in Parquet is a time only if it can be nanoseconds", async () => {
  const parquetAt = (time: bigint): Buffer => {
    const columnData = Object.entries({ timestamp: time, id: 1n, ledger: 1n, code: 1n }).map(
      ([name, value]) => ({ name, data: [value], type: "INT64" as const }),
    );
    return Buffer.from(parquetWriteBuffer({ columnData }));
  };
  const ms = 1_600_000_000_000n;
  expect(await check(parquetAt(ms * 1_000_000n), "", true)).toBe("0 transfers");
  expect(await check(parquetAt(ms), "", true)).toContain("looks like milliseconds");
});

test("a Parquet file with too many columns is refused before they are decoded", async () => {
  const columnData = Array.from({ length: 65 }, (_, at) => ({ name: `c${at}`, data: [1] }));
  expect(await check(accounts, Buffer.from(parquetWriteBuffer({ columnData })))).toContain(
    "'T' has more than 64 columns",
  );
});

test("a row that only the cluster refuses is reported with its line", async () => {
  const target = await ledgers.emptyLedger();
  await target.createTransfers([ledgers.move(2n, 1n, 2n, 5n)]);
  const rows = ownTransfers(`${at(3)},1,1,2,5,1,1`, `${at(4)},2,1,2,5,1,1`);
  await expect(ledgers.imported(target, saved(ownAccounts), saved(rows), true)).rejects.toThrow(
    "line 3: the cluster refused this row with id_already_failed",
  );
});

test("Parquet in microseconds still has the digest's exact times", async () => {
  const file = readFileSync(
    (await exported(ledger, "transfers", { format: "parquet", microseconds: true })).path,
  );
  expect(parquetMetadata(new Uint8Array(file).buffer).schema[1]!.logical_type).toMatchObject({
    unit: "MICROS",
  });
  expect(await check(accounts, file)).toBe(all);
});

test("a damaged Parquet file is refused, or the damage touches no value", async () => {
  const whole = readFileSync((await exported(ledger, "transfers", { format: "parquet" })).path);
  const results = new Set<string>();
  for (let at = 4; at < whole.length; at += 23) {
    const damaged = Buffer.from(whole);
    damaged[at]! ^= 0xff;
    results.add((await check(accounts, damaged)).replace(/^'T'.*/s, "refused"));
  }
  expect([...results].filter((result) => result !== all)).toEqual(["refused"]);
});
