/**
 * Measures `pacioli/books` against servers with default settings. books/orders.ts has the loads.
 *
 * Usage: node scripts/bench.mjs books [OPTIONS]
 *   --parts=A,B         posting: entries per second, and CPU time and bytes per entry; also of PostgreSQL (books/books.sql)
 *                       growth: posts and reads with 1 million entries, alternating with 10 million
 *                       report: a trial balance of a million accounts
 *                       totals: income statements, the total of all wallets and balance sheets; `--scale=10` has a million
 *                       history: open holds beside 200,000 ended ones, and a start with 100,000 entries
 *   --rows=A,B          of `posting`: thousands, many, few, application, application-many, replicas; default all
 *   --against=FOLDER    another built checkout, whose server and library are compared in `posting`, `totals` and `history`
 *   --rounds=N          default 3
 *   --seconds=X         how long each turn of `posting` lasts; default 3
 *   --scale=X           multiplies the numbers of entries and accounts; 0.05 shows that everything works
 *   --postgres=FOLDER   the folder of `initdb` and `postgres`, or `none`; default: on the PATH, or Debian's
 */
import { ok, strictEqual } from "node:assert";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { Prng } from "../src/core/prng.ts";
import { BooksServer } from "./books/books-server.ts";
import { measureHistory } from "./books/history.ts";
import { dayOf, days, merchant, merchants, Orders, repeat } from "./books/orders.ts";
import { measurePosting, rowNames } from "./books/posting.ts";
import { measureReports } from "./books/reports.ts";
import { findPostgres } from "./peers/postgres.ts";
import { cleanUp } from "./peers/processes.ts";

const { values } = parseArgs({
  options: {
    parts: { type: "string", default: "posting,growth,report,totals,history" },
    rows: { type: "string", default: rowNames.join(",") },
    against: { type: "string" },
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "3" },
    scale: { type: "string", default: "1" },
    postgres: { type: "string" },
  },
});
// Each build finds its own addon.
delete process.env["PACIOLI_ADDON_PATH"];
const rounds = Number(values.rounds);
const scaled = (count: number): number => Math.ceil(count * Number(values.scale));
const accounts = scaled(100_000);

/** Runs the variants in turn, and prints the median of each. */
async function alternate(
  times: number,
  unit: string,
  variants: [string, () => Promise<number>][],
): Promise<void> {
  const figures = variants.map((): number[] => []);
  for (let time = 0; time < times; time += 1) {
    for (const [index, [, measure]] of variants.entries()) figures[index]!.push(await measure());
  }
  for (const [index, [name]] of variants.entries()) {
    const median = figures[index]!.sort((a, b) => a - b)[times >> 1]!;
    console.log(`${name}: ${Number(median.toPrecision(3)).toLocaleString("en")} ${unit}`);
  }
}

async function millisecondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

async function posting(): Promise<void> {
  const programs = values.postgres ?? findPostgres();
  if (programs === undefined) throw new Error("install PostgreSQL, or give '--postgres=none'");
  const rows = values.rows.split(",");
  if (!rows.every((row) => rowNames.includes(row)))
    throw new Error(`'--rows' takes ${rowNames.join(", ")}`);
  await measurePosting({
    rows,
    wallets: accounts,
    rounds,
    seconds: Number(values.seconds),
    against: values.against && resolve(values.against),
    postgres: programs === "none" ? undefined : programs,
  });
}

const random = new Prng(7);
const reads: Record<string, (server: BooksServer) => Promise<void>> = {
  async "a dated balance"({ books }) {
    const through = dayOf(random.below(days));
    const { posted } = await books.balance(`wallets:${random.below(accounts)}`, "USD", { through });
    ok(Number.parseFloat(posted) > 0);
  },
  async "a statement page of 100"({ books }) {
    const from = dayOf(random.below(days >> 1));
    const list = books.statement(merchant(random.below(merchants(accounts))), "USD", { from });
    strictEqual((await list.page()).items.length, 100);
  },
  async "a tag search"({ books, orders }) {
    const tags = { order: String(random.below(orders.count)) };
    strictEqual((await books.entries({ tags }).page()).items.length, 1);
  },
};

/** Returns the entries per second. */
async function postOrders(server: BooksServer, count: number): Promise<number> {
  const end = server.orders.count + count;
  const goesOn = () => server.orders.count < end;
  const ms = await millisecondsOf(() => repeat(BooksServer.callers, goesOn, () => server.order()));
  return (1000 * count) / ms;
}

async function growth(): Promise<void> {
  const servers: BooksServer[] = [];
  for (const entries of [scaled(1e6), scaled(1e7)]) {
    const server = await BooksServer.create(new Orders(accounts, entries));
    while (server.orders.count < entries) {
      const rate = await postOrders(server, scaled(1e6));
      console.log(`up to ${server.orders.count} entries: ${Math.round(rate)}/s, ${server.sizes()}`);
    }
    servers.push(server);
  }
  // The machine's speed drifts while the larger ledger fills, so only turns can compare the two.
  await alternate(
    3 * rounds,
    "entries/s",
    servers.map((server) => [
      `posting after ${server.orders.count} entries`,
      () => postOrders(server, scaled(50_000)),
    ]),
  );
  // The default cache holds most of the smaller ledger. The small one holds neither, and so shows the effect of size.
  for (const cache of ["default", "128MiB"]) {
    for (const server of cache === "default" ? [] : servers) {
      await server.stop();
      await server.start(`--cache-grid=${cache}`);
    }
    for (const [name, read] of Object.entries(reads)) {
      await alternate(
        100 * rounds,
        "ms",
        servers.map((server) => [
          `${name}, ${server.orders.count} entries, ${cache} cache`,
          () => millisecondsOf(() => read(server)),
        ]),
      );
    }
  }
  for (const server of servers) {
    console.log(`${server.orders.count} entries, small cache: ${server.sizes()}`);
    await server.stop();
  }
}

async function report(): Promise<void> {
  const wallets = scaled(1e6);
  const server = await BooksServer.create(new Orders(wallets));
  const timed = (depth: number | undefined, rows: number) => () =>
    millisecondsOf(async () => {
      strictEqual((await server.books.report("trial-balance", "USD", { depth })).rows.length, rows);
    });
  await alternate(rounds, "ms", [
    [`trial balance of ${wallets} accounts`, timed(undefined, wallets + 1)],
    ["the same at depth 1", timed(1, 2)],
  ]);
  await server.stop();
}

function totals(): Promise<void> {
  const against = values.against && resolve(values.against);
  return measureReports({
    wallets: accounts,
    orders: scaled(200_000),
    rounds: 3 * rounds,
    against,
  });
}

function history(): void {
  measureHistory(Number(values.scale), rounds, values.against && resolve(values.against));
}

try {
  for (const name of values.parts.split(",")) {
    const part = [posting, growth, report, totals, history].find((each) => each.name === name);
    if (part === undefined)
      throw new Error("'--parts' takes posting, growth, report, totals and history");
    await part();
    cleanUp();
  }
} catch (error) {
  console.error(`books: ${(error as Error).message}`);
  // Clients of a failed server would keep retrying.
  process.exit(1);
}
