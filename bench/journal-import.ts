/**
 * `pacioli books import` of a large journal into a data file, against `postMany` of the same entries. Each run is a whole
 * process, from its start until the file is closed.
 *
 * Usage: node scripts/bench.mjs journal-import [--rows=1000000] [--layout=hledger] [--layout=pairs]
 *   hledger  one row per account, as `hledger print -O csv` writes it; vouchers have a number, and two or three rows
 *   pairs    each row has a debit account, a credit account and an amount
 */
import { spawnSync } from "node:child_process";
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { type Chart, type KeyedEntry, openBooks } from "../src/books/index.ts";
import { mainScript } from "../src/cli/paths.ts";
import { formatCount, formatTable } from "../src/formats/terminal/output.ts";

const { values } = parseArgs({
  options: {
    rows: { type: "string", default: "1000000" },
    layout: { type: "string", multiple: true, default: ["hledger", "pairs"] },
    "post-to": { type: "string" },
  },
});
const rows = Number(values.rows);
const batchSize = 2000;
const days = Array.from({ length: 1000 }, (_, at) =>
  new Date(Date.UTC(2020, 0, 1 + at)).toISOString().slice(0, 10),
);
const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: { "assets:*": { type: "asset" }, "expenses:*": { type: "expense" } },
};
const headers: Record<string, string> = {
  pairs: "date,debit,credit,amount,memo\n",
  hledger:
    "txnidx,date,date2,status,code,description,comment,account,amount,commodity,credit,debit,posting-status,posting-comment\n",
};

const countOf = (layout: string): number => (layout === "pairs" ? rows : Math.floor(rows / 2.5));

function entryOf(layout: string, at: number): KeyedEntry {
  const credit = `assets:bank ${at % 5}`;
  const lines = [
    {
      debit: `expenses:kind ${at % 233}`,
      credit,
      amount: `${1 + (at % 4999)}.${10 + (at % 89)} USD`,
    },
  ];
  if (layout !== "pairs" && at % 2 === 1)
    lines.push({ debit: "expenses:fees", credit, amount: "1.50 USD" });
  const date = days[Math.floor((days.length * at) / countOf(layout))];
  const tags = layout === "pairs" ? { import: "csv" } : { import: "csv", voucher: `V-${at}` };
  return { key: `entry-${at}`, entry: { date, memo: `Invoice ${at} of a supplier`, tags, lines } };
}

function textOf(layout: string, at: number): string {
  const { date, memo, lines = [] } = entryOf(layout, at).entry;
  const { debit, credit, amount } = lines[0]!;
  if (layout === "pairs") return `${date},${debit},${credit},${amount.slice(0, -4)},${memo}\n`;
  const row = (account: string, value: number): string => {
    const sides = value < 0 ? [(-value).toFixed(2), ""] : ["", value.toFixed(2)];
    return `"${[at + 1, date, "", "", `V-${at}`, memo, "", account, value.toFixed(2), "$", ...sides, "", ""].join('","')}"\n`;
  };
  const sum = lines.reduce((all, line) => all + Number.parseFloat(line.amount), 0);
  return (
    lines.map((line) => row(line.debit, Number.parseFloat(line.amount))).join("") +
    row(credit, -sum)
  );
}

function* batches<Item>(
  layout: string,
  itemOf: (layout: string, at: number) => Item,
): Generator<Item[]> {
  for (let first = 0; first < countOf(layout); first += batchSize) {
    const length = Math.min(batchSize, countOf(layout) - first);
    yield Array.from({ length }, (_, at) => itemOf(layout, first + at));
  }
}

async function postAll(layout: string, path: string): Promise<void> {
  const books = await openBooks(path);
  const all = batches(layout, entryOf);
  const work = async (): Promise<void> => {
    for (const batch of all)
      if ((await books.postMany(batch)).some(({ status }) => status !== "booked"))
        throw new Error("an entry was not booked");
  };
  await Promise.all([work(), work()]);
  await books.close();
}

const usageHook = `import { writeSync } from "node:fs"; import { isMainThread } from "node:worker_threads";
if (isMainThread) process.on("exit", () => writeSync(3, JSON.stringify(process.resourceUsage())));`;

function measure(args: string[]): { seconds: number; cpuSeconds: number; mebibytes: number } {
  const start = performance.now();
  const hook = `--import=data:text/javascript,${encodeURIComponent(usageHook)}`;
  const { status, output } = spawnSync(process.execPath, [hook, ...args], {
    stdio: ["ignore", "inherit", "inherit", "pipe"],
  });
  if (status !== 0) throw new Error(`the run ended with ${status}`);
  const usage: NodeJS.ResourceUsage = JSON.parse(String(output[3]));
  return {
    seconds: (performance.now() - start) / 1000,
    cpuSeconds: (usage.userCPUTime + usage.systemCPUTime) / 1e6,
    mebibytes: usage.maxRSS / 1024,
  };
}

async function compare(layout: string, folder: string): Promise<string[][]> {
  const [csv, data] = [join(folder, "journal.csv"), join(folder, "books.pacioli")];
  writeFileSync(csv, headers[layout]!);
  for (const texts of batches(layout, textOf)) appendFileSync(csv, texts.join(""));
  const onNewFile = async (args: string[]) => {
    rmSync(data, { force: true });
    const books = await openBooks(data);
    await books.define(chart).finally(() => books.close());
    return measure(args);
  };
  const command = [mainScript, "books", "import", `--file=${data}`, csv];
  const library = await onNewFile([
    process.argv[1]!,
    `--rows=${rows}`,
    `--layout=${layout}`,
    `--post-to=${data}`,
  ]);
  const runs = {
    postMany: library,
    import: await onNewFile(command),
    "import again": measure(command),
  };
  return Object.entries(runs).map(([name, { seconds, cpuSeconds, mebibytes }]) => [
    layout,
    name,
    seconds.toFixed(1),
    formatCount(Math.round(countOf(layout) / seconds)),
    (library.seconds / seconds).toFixed(2),
    cpuSeconds.toFixed(1),
    mebibytes.toFixed(0),
  ]);
}

if (values["post-to"] !== undefined) await postAll(values.layout[0]!, values["post-to"]);
else {
  const folder = mkdtempSync(join(tmpdir(), "pacioli-journal-"));
  try {
    const results: string[][] = [];
    for (const layout of values.layout) results.push(...(await compare(layout, folder)));
    console.log(
      formatTable(
        ["layout", "run", "seconds", "entries/s", "of postMany", "CPU seconds", "peak MiB"],
        results,
      ),
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
}
