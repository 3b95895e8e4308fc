// @module-tag nightly
/** `pacioli books import` at all its limits at once, within the documented heap and a cap on time. */
import { spawnSync } from "node:child_process";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { mainScript } from "../../src/cli/paths.ts";
import { fileLimits, JournalFile } from "../../src/tools/journal-import/journal-file.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

const cwd = temporaryFolder();
const csv = join(cwd, "journal.csv");
const batchSize = 10_000;
const numberSize = 7;
const memoSize = Math.floor(fileLimits.characters / fileLimits.vouchers) - numberSize;

function voucher(at: number): string {
  const number = String(at).padStart(numberSize, "0");
  const date = new Date(Date.UTC(2020, 0, 1 + at / 1000)).toISOString().slice(0, 10);
  // The euro sign makes each character of the memo take two bytes.
  const memo = `€ ${number} `.padEnd(memoSize, "x");
  return `${date},${number},${memo},bank,1.00\n${date},${number},,sales,-1.00\n`;
}

function imported(timeout: number) {
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ["--max-old-space-size=1536", mainScript, "books", "import", csv, "--file=books.pacioli"],
    { cwd, encoding: "utf8", timeout },
  );
  return [status, stdout + stderr];
}

test("the largest journal is booked, and a larger one is refused", async () => {
  const books = await openBooks(join(cwd, "books.pacioli"));
  const accounts = { bank: { type: "asset" }, sales: { type: "income" } } as const;
  await books.define({ zone: "UTC", currencies: { USD: 2 }, accounts });
  await books.close();
  writeFileSync(csv, "date,voucher,memo,account,amount\n");
  for (let first = 0; first < fileLimits.vouchers; first += batchSize)
    appendFileSync(csv, Array.from({ length: batchSize }, (_, at) => voucher(first + at)).join(""));
  expect(imported(900_000)).toEqual([
    0,
    "booked 2,000,000 of 2,000,000 rows as 1,000,000 entries\n",
  ]);

  appendFileSync(csv, voucher(fileLimits.vouchers));
  expect(imported(120_000)).toEqual([1, expect.stringContaining("divide it between two dates")]);
}, 1_200_000);

test("too many rows are refused before the first is read", async () => {
  const rows = "2020-01-01,a,b,1\n".repeat(fileLimits.vouchers);
  writeFileSync(csv, `date,debit,credit,amount\n${rows}`);
  await JournalFile.open(csv, {});
  appendFileSync(csv, "2020-01-01,a,b,1\n");
  await expect(JournalFile.open(csv, {})).rejects.toThrow("divide it between two dates");
}, 120_000);
