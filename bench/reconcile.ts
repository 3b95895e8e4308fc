/**
 * How the time of a reconciliation grows with its rows. It includes reading the file and the entries of a data file, but
 * not starting a process, which would flatter the ratio. All payments are within four weeks.
 *
 * Usage: node scripts/bench.mjs reconcile [--rows=20000] [--rounds=3] [--shape=equal]
 *   references  every row names its entry's key, and amounts vary
 *   equal       one amount and no references; the bank is a day late
 *   ambiguous   the same with one row missing, so that all the others are listed
 *   heavy       as many lines, references and characters as the limits allow, and nothing matches. To try the memory:
 *               NODE_OPTIONS=--max-old-space-size=1024 and --shape=heavy --rows=25000 --rounds=1
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { type Books, type Chart, openBooks } from "../src/books/index.ts";
import { formatCount, formatTable } from "../src/formats/terminal/output.ts";
import { reconcile } from "../src/tools/reconcile/reconcile.ts";

const { values } = parseArgs({
  options: {
    rows: { type: "string", default: "20000" },
    rounds: { type: "string", default: "3" },
    shape: { type: "string", multiple: true, default: ["references", "equal", "ambiguous"] },
  },
});
const batchSize = 5000;
const march = { from: "2024-03-01", through: "2024-03-31", days: 5 };
const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: { bank: { type: "asset" }, sales: { type: "income" } },
};

/** Returns the statement. */
async function fill(books: Books, shape: string, rows: number): Promise<string> {
  const dateOf = (at: number, late: number): string =>
    `2024-03-${String(1 + late + Math.floor((28 * at) / rows)).padStart(2, "0")}`;
  const statement = ["Date,Amount,Reference,Description"];
  await books.define(chart);
  for (let first = 0; first < rows; first += batchSize) {
    const batch = [];
    for (let at = first; at < Math.min(rows, first + batchSize); at += 1) {
      const key = `order-${at}`;
      if (shape === "heavy") {
        const memo = [..."abcd"]
          .map((letter) => `${letter}${at}`)
          .join(" ")
          .padEnd(120, " €");
        const lines = Array(4).fill({ debit: "bank", credit: "sales", amount: `${at}.10 USD` });
        // The number in the usual key would be a fifth reference.
        batch.push({ key: `${at}k`, entry: { date: dateOf(at, 0), memo, lines } });
        statement.push(`${dateOf(at, 1)},${at}.99,,${memo}`);
        continue;
      }
      const [figure, reference] =
        shape === "references" ? [`${1 + (at % 4999)}.50`, key] : ["9.99", ""];
      const lines = [{ debit: "bank", credit: "sales", amount: `${figure} USD` }];
      batch.push({ key, entry: { date: dateOf(at, 0), memo: "Subscription", lines } });
      if (shape !== "ambiguous" || at > 0)
        statement.push(`${dateOf(at, 1)},${figure},${reference},Card payment`);
    }
    await books.postMany(batch);
  }
  return statement.join("\n");
}

/** The median round by CPU time. */
async function measure(shape: string, rows: number): Promise<{ wall: number; cpu: number }> {
  const folder = mkdtempSync(join(tmpdir(), "pacioli-reconcile-"));
  const books = await openBooks(join(folder, "books.pacioli"));
  try {
    const path = join(folder, "statement.csv");
    writeFileSync(path, await fill(books, shape, rows));
    const rounds = [];
    while (rounds.length < Number(values.rounds)) {
      const [start, usage] = [performance.now(), process.cpuUsage()];
      const { agrees } = await reconcile(books, chart, "bank", path, march);
      const { user, system } = process.cpuUsage(usage);
      if (agrees === ["ambiguous", "heavy"].includes(shape))
        throw new Error(`wrong result for ${shape}`);
      rounds.push({ wall: (performance.now() - start) / 1000, cpu: (user + system) / 1e6 });
    }
    return rounds.sort((a, b) => a.cpu - b.cpu)[rounds.length >> 1]!;
  } finally {
    await books.close();
    rmSync(folder, { recursive: true });
  }
}

const sizes = [Number(values.rows), 10 * Number(values.rows)] as const;
const table: string[][] = [];
for (const shape of values.shape) {
  // The large one first, so that compiling does not slow down the small one.
  const [large, small] = [await measure(shape, sizes[1]), await measure(shape, sizes[0])];
  for (const clock of ["wall", "cpu"] as const)
    table.push([
      shape,
      clock,
      small[clock].toFixed(2),
      large[clock].toFixed(2),
      (large[clock] / small[clock]).toFixed(1),
    ]);
}
console.log(
  formatTable(
    ["shape", "seconds", ...sizes.map((rows) => `${formatCount(rows)} rows`), "ratio"],
    table,
  ),
);
console.log(
  `peak memory, with the ledger: ${Math.round(process.resourceUsage().maxRSS / 1024)} MiB`,
);
