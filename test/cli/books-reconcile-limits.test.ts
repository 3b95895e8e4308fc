// @module-tag nightly
/** `pacioli books reconcile` near all its limits at once, within the documented heap and a cap on time. */
import { spawnSync } from "node:child_process";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { mainScript } from "../../src/cli/paths.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

const cwd = temporaryFolder();
const rowsMax = 250_000;
const batchSize = 5000;

/** Each row shares three references with its entry and conflicts in a fourth, so every step tries every pair in vain. */
async function fill(): Promise<void> {
  const books = await openBooks(join(cwd, "books.pacioli"));
  const accounts = { bank: { type: "asset" }, sales: { type: "income" } } as const;
  await books.define({ zone: "UTC", currencies: { USD: 2 }, accounts });
  const lines = Array(4).fill({ debit: "bank", credit: "sales", amount: "1.00 USD" });
  const rows = ["Date,Amount,Description"];
  for (let first = 0; first < rowsMax; first += batchSize) {
    const date = `2024-03-${String(1 + Math.floor((28 * first) / rowsMax)).padStart(2, "0")}`;
    const batch = Array.from({ length: batchSize }, (_, index) => {
      const at = 100_000 + first + index;
      const memo = (cheque: string) =>
        `a1${at} b2${at} c3${at} chk${cheque}${at}`.padEnd(120, " €");
      rows.push(`${date},4.00,${memo("4")}`);
      return { key: `k${at}`, entry: { date, memo: memo("5"), lines } };
    });
    await books.postMany(batch);
  }
  await books.close();
  writeFileSync(join(cwd, "bank.csv"), rows.join("\n"));
}

function reconciled(timeout: number, ...options: string[]) {
  const command = ["books", "reconcile", "bank", "bank.csv", "--file=books.pacioli", ...options];
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ["--max-old-space-size=1024", mainScript, ...command],
    { cwd, encoding: "utf8", timeout },
  );
  return [status, stdout + stderr];
}

test("the largest statement is listed and paired by hand, and a larger one is refused", async () => {
  await fill();
  expect(reconciled(600_000, "--write-matches=open.csv")).toEqual([
    1,
    expect.stringContaining("and 499,800 more"),
  ]);
  let line = 0;
  const open = readFileSync(join(cwd, "open.csv"), "utf8");
  const paired = open.replace(/,,(?=reference_differs)/g, () => `,${line++ >> 1},`);
  writeFileSync(join(cwd, "open.csv"), paired);
  expect(reconciled(600_000, "--matches=open.csv")).toEqual([
    0,
    expect.stringContaining("Matches by hand: 250,000"),
  ]);

  appendFileSync(join(cwd, "bank.csv"), "\n2024-03-28,1.00,".repeat(10 * rowsMax));
  expect(reconciled(60_000)).toEqual([1, expect.stringContaining("more than 250,000 rows")]);
  writeFileSync(join(cwd, "bank.csv"), "Date,Amount\n2024-03-01,4.00");
  writeFileSync(join(cwd, "open.csv"), `id,match\n${"x,\n".repeat(10 * rowsMax)}`);
  expect(reconciled(60_000, "--matches=open.csv")).toEqual([
    1,
    expect.stringContaining("more than 500,000 rows and entries"),
  ]);
}, 1_800_000);
