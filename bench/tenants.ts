/**
 * What many books cost on one server and its gateway. Each book has 50 rules with names of its own, 10 of them with `*`,
 * and an account for each. The file is filled as an embedded ledger. The client and the gateway keep every book open.
 *
 * Usage: node scripts/bench.mjs tenants [--books=1000,10000] [--calls=N]
 */
import { ok, strictEqual } from "node:assert";
import { statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { openBooks } from "../src/books/index.ts";
import { createClient } from "../src/client/index.ts";
import { openLedger } from "../src/embedded/index.ts";
import { projectRoot } from "../src/service/project-root.ts";
import { processUsage } from "../src/tools/benchmark/process-usage.ts";
import { freePorts } from "../test/support/ports.ts";
import { repeat } from "./books/orders.ts";
import { Connection } from "./gateway/load.ts";
import { random, times, uuid } from "./mix/shop.ts";
import { cleanUp, Program, temporaryFolder } from "./peers/processes.ts";

const { values } = parseArgs({
  options: {
    books: { type: "string", default: "1000,10000" },
    calls: { type: "string", default: "200" },
  },
});
const rules = 50;
/** Of the last book. They exceed a page of accounts, so only the totals of groups answer in one request. */
const wallets = 5000;
const busyEntries = 20_000;
const types = ["liability", "asset", "income", "expense", "equity"] as const;

const ruleOf = (book: number, rule: number): string =>
  `${types[rule % types.length]}:account-${book}-${rule}${rule < 10 ? ":*" : ""}`;

function lineOf(book: number, rule = random.below(rules - 1), wallet = 0) {
  const credit = ruleOf(book, rule).replace("*", `${wallet}`);
  return { debit: ruleOf(book, rule + 1).replace("*", "0"), credit, amount: "1.00 EUR" as const };
}

function chartOf(book: number) {
  const accounts = times(rules, (rule) => [
    ruleOf(book, rule),
    { type: types[rule % types.length] },
  ]);
  return { zone: "Europe/Berlin", currencies: { EUR: 2 }, accounts: Object.fromEntries(accounts) };
}

async function fill(file: string, count: number): Promise<void> {
  const ledger = await openLedger(file, { largeJournal: true, cacheGridBytes: 2 ** 27 });
  const create = async (book: number): Promise<void> => {
    const books = await openBooks(ledger, { book: `tenant-${book}`, chart: chartOf(book) });
    await books.post("opening", { lines: times(rules / 2, (pair) => lineOf(book, 2 * pair)) });
    if (book === count - 1)
      await books.postMany(
        times(wallets, (at) => ({ key: uuid(), entry: { lines: [lineOf(book, 0, at)] } })),
      );
  };
  await time("new book with its accounts", [], create, { calls: count, callers: 250 });
  await ledger.close();
}

function forEach(count: number, callers: number, work: (index: number) => Promise<unknown>) {
  let next = 0;
  return repeat(
    callers,
    () => next < count,
    () => work(next++),
  );
}

const mib = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;
const show = (what: string, figure: string): void => console.log(`  ${what.padEnd(36)}${figure}`);
const usageOf = ({ pid }: Program) => processUsage(pid!)!;
const run = (...words: string[]): Program =>
  new Program([process.execPath, join(projectRoot, "scripts", "pacioli.mjs"), ...words]);

async function serve(...words: string[]): Promise<Program> {
  const program = run(...words);
  await program.printed("listening on");
  // A crash is an unhandled rejection, which ends the benchmark.
  void program.output();
  return program;
}

/** The CPU time is that of this process and of the programs together. */
async function time(
  what: string,
  programs: readonly Program[],
  call: (index: number) => Promise<unknown>,
  { calls = Number(values.calls), callers = 1 } = {},
): Promise<void> {
  const cpuS = () =>
    programs.reduce((sum, each) => sum + usageOf(each).cpuS, processUsage(process.pid)!.cpuS);
  const [beforeS, beganMs] = [cpuS(), performance.now()];
  const durations = new Float64Array(calls);
  await forEach(calls, callers, async (index) => {
    const startMs = performance.now();
    await call(index);
    durations[index] = performance.now() - startMs;
  });
  const speed =
    callers === 1
      ? `median ${durations.sort()[calls >> 1]!.toFixed(2)} ms`
      : `${Math.round((1000 * calls) / (performance.now() - beganMs))} a second`;
  show(what, `${speed}, CPU ${((1000 * (cpuS() - beforeS)) / calls).toFixed(2)} ms each`);
}

async function measureGateway(count: number, server: Program, port: number): Promise<void> {
  const [httpPort] = await freePorts(1);
  const gateway = await serve(
    "gateway",
    `--addresses=${port}`,
    `--listen=${httpPort}`,
    "--timeout=30",
  );
  const idle = times(32, () => new Connection(httpPort!));
  const send = async (method: string, path: string, body?: object): Promise<string> => {
    const connection = idle.pop()!;
    const answer = await connection.send(method, `/v1/books${path}`, JSON.stringify(body));
    ok(answer.status < 300, answer.body);
    idle.push(connection);
    return answer.body;
  };
  const post = (book: number) =>
    send("PUT", `/tenant-${book}/entries/${uuid()}`, { lines: [lineOf(book)] });
  const both = [server, gateway];
  const read = (book: number) =>
    send("GET", `/tenant-${book}/accounts/${ruleOf(book, 10)}/balance?currency=EUR`);
  await time("gateway: first read of a book", both, read, { calls: count, callers: idle.length });
  // A book's first write also asks for its poster.
  const sample = times(Number(values.calls), () => random.below(count));
  await forEach(sample.length, idle.length, (index) => post(sample[index]!));
  await time("gateway: post", both, (index) => post(sample[index]!));
  await time("gateway: report", both, () =>
    send("GET", `/tenant-${random.below(count)}/reports/balance-sheet?currency=EUR&depth=1`),
  );
  const list = async () => strictEqual(JSON.parse(await send("GET", "")).items.length, count);
  await time("gateway: list of books", both, list, { calls: 21 });
  show("gateway: memory", mib(usageOf(gateway).residentBytes));
  for (const connection of idle) connection.destroy();
  await gateway.stop("SIGTERM");
}

async function measure(count: number): Promise<void> {
  const file = join(temporaryFolder(tmpdir()), "ledger");
  const port = (await freePorts(1))[0]!;
  let requests = 0;
  const onRequest = (): void => {
    requests += 1;
  };
  await fill(file, count);
  show("data file", mib(statSync(file).size));

  const beganMs = performance.now();
  const server = await serve("start", `--addresses=${port}`, "--cache-grid=128MiB", file);
  const { cpuS, residentBytes } = usageOf(server);
  show("start", `${((performance.now() - beganMs) / 1000).toFixed(2)} s, CPU ${cpuS.toFixed(2)} s`);
  show("memory after the start", mib(residentBytes));
  const client = createClient({ cluster_id: 0n, replica_addresses: [port], onRequest });
  const all = await Promise.all(
    times(count, (book) => openBooks(client, { book: `tenant-${book}` })),
  );
  const last = count - 1;
  const post = (book = random.below(count)) => all[book]!.post(uuid(), { lines: [lineOf(book)] });
  const report = (book = random.below(count)) =>
    all[book]!.report("balance-sheet", "EUR", { depth: 1 });
  await time("first posts of all books at once", [server], post, { calls: count, callers: count });
  await time("posts of 1,000 callers", [server], () => post(), {
    calls: busyEntries,
    callers: 1000,
  });
  await time("post", [server], () => post());
  await time("report", [server], () => report());
  await report(last);
  requests = 0;
  await all[last]!.balance("liability", "EUR");
  strictEqual(requests, 1, "the totals of groups answer for the last book");
  await time("report over 5,000 wallets", [server], () => report(last));
  await measureGateway(count, server, port);
  show("memory at the end", mib(usageOf(server).residentBytes));
  client.destroy();
  await server.stop("SIGTERM");
  cleanUp();
}

for (const count of values.books.split(",").map(Number)) {
  console.log(`${count} books`);
  await measure(count);
}
