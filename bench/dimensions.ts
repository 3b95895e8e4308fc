/**
 * Income statements by dimension on one server, beside the plain one and PostgreSQL's answers on the feed's tables. A lender
 * has a loan for every ten entries. Each loan is a group with a `product`, and each entry has a `branch`.
 *
 * Reports run in a thread with 256 MiB of heap, first alone, and then beside a client that posts one entry after another.
 * Run scripts/download.mjs feed-sinks first, or give --no-postgres.
 *
 * Usage: node scripts/bench.mjs dimensions [--entries=100000,1000000] [--rounds=5] [--no-postgres]
 */
import { strictEqual } from "node:assert";
import { once } from "node:events";
import { parseArgs } from "node:util";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { type Books, openBooks, type ReportOptions } from "../src/books/index.ts";
import { createClient } from "../src/client/index.ts";
import { Prng } from "../src/core/prng.ts";
import { formatCount, formatTable } from "../src/formats/terminal/output.ts";
import { Child, Postgres } from "../test/feeds/services.ts";
import { cleanUp, mainScript, startFresh } from "../test/support/processes/server.ts";
import { callInTurn, dayOf, days } from "./books/orders.ts";
import { median } from "./cluster/load.ts";

const postings = `pacioli.postings p join pacioli.named_accounts a using (book, account)`;
const income = `p.book = 'main' and type in ('income', 'expense') and currency = 'USD'`;
/** It looks one step up, which is enough for these books. */
const branches = `select split_part(account, ':', 1), coalesce(e.tags->>'branch', r.tags->>'branch'), -sum(amount) as amount
  from ${postings} join pacioli.entries e using (seq)
  left join pacioli.entries r on r.book = e.book and r.key = e.reverses where ${income}`;

const questions: Record<string, { options: ReportOptions; sql: string }> = {
  "plain, a row for each account": {
    options: {},
    sql: `select account, -sum(amount) as amount from ${postings} where ${income} group by 1 order by 1`,
  },
  "by an account tag, the same rows": {
    options: { by: { accountTag: "product" } },
    sql: `select account, coalesce(a.tags->>'product', g.tags->>'product'), -sum(amount) as amount from ${postings}
      left join pacioli.named_groups g on g.book = p.book and g.name = 'loans:' || split_part(account, ':', 2)
      where ${income} group by 1, 2 order by 1, 2`,
  },
  "by an entry tag, depth 1": {
    options: { by: { tag: "branch" }, depth: 1 },
    sql: `${branches} group by 1, 2 order by 1, 2`,
  },
  "one of its five values": {
    options: { tags: { branch: "b0" }, depth: 1 },
    sql: `${branches} and coalesce(e.tags->>'branch', r.tags->>'branch') = 'b0' group by 1, 2`,
  },
  "by an entry tag, rows for each account": {
    options: { by: { tag: "branch" } },
    sql: `${branches.replace("split_part(account, ':', 1)", "account")} group by 1, 2 order by 1, 2`,
  },
};

interface Answer {
  readonly ms: number;
  readonly rows: number;
  readonly cents: number;
}

const connect = (port: number) => createClient({ cluster_id: 0n, replica_addresses: [port] });
const centsOf = (amount: string): number => Math.round(100 * Number.parseFloat(amount));

/** The thread's work. */
async function answerQuestions(port: number): Promise<void> {
  const books = await openBooks(connect(port));
  parentPort!.on("message", async (options: ReportOptions) => {
    const startMs = performance.now();
    const { pages } = await books.streamReport("income", "USD", { ...options, titles: false });
    let [rows, cents] = [0, 0];
    for await (const page of pages) {
      rows += page.length;
      for (const { amount } of page) cents += centsOf(amount);
    }
    parentPort!.postMessage({ ms: performance.now() - startMs, rows, cents } satisfies Answer);
  });
}

/** The entries cover a year. One in twenty is backdated, and one in fifty reverses another without naming its tags. */
async function fill(books: Books, entries: number): Promise<void> {
  const random = new Prng(1);
  const loans = Math.ceil(entries / 10);
  await books.define({
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: {
      bank: { type: "asset" },
      capital: { type: "equity" },
      "loans:*:principal": { type: "asset" },
      "loans:*:interest": { type: "income" },
    },
  });
  await callInTurn(loans, 1000, (loan) =>
    books.update(`loans:${loan}`, { tags: { product: `p${loan % 4}` } }),
  );
  await callInTurn(entries, 3000, (at) => {
    const today = Math.floor((days * at) / entries);
    const date = dayOf(at % 20 === 0 ? Math.max(0, today - random.below(31)) : today);
    if (at % 50 === 49) return books.post(`payment-${at}`, { date, reverses: `payment-${at - 7}` });
    const loan = `loans:${random.below(loans)}`;
    return books.post(`payment-${at}`, {
      date,
      memo: `Instalment ${at}`,
      tags: { branch: `b${random.below(5)}`, payment: String(at) },
      lines: [
        { debit: "bank", credit: `${loan}:principal`, amount: "100.00 USD" },
        { debit: "bank", credit: `${loan}:interest`, amount: `${1 + random.below(9)}.25 USD` },
      ],
    });
  });
}

let posted = 0;

/** How long each post has taken until the work was done, in rising order. */
async function postsBeside(books: Books, work: Promise<unknown>): Promise<number[]> {
  const lines = [{ debit: "bank", credit: "capital", amount: "1.00 USD" }];
  const postsMs: number[] = [];
  let isDone = false;
  const done = work.finally(() => {
    isDone = true;
  });
  while (!isDone) {
    const startMs = performance.now();
    await books.post(`beside-${posted++}`, { lines });
    postsMs.push(performance.now() - startMs);
  }
  await done;
  return postsMs.sort((a, b) => a - b);
}

async function inRounds(rounds: number, ask: () => Promise<Answer>): Promise<Answer> {
  const answers: Answer[] = [];
  while (answers.length < rounds) answers.push(await ask());
  return { ...answers[0]!, ms: median(answers.map(({ ms }) => ms)) };
}

/** The same questions on the tables that the feed has filled, with PostgreSQL's default settings. */
async function askPostgres(port: number, rounds: number): Promise<Answer[]> {
  const postgres = await Postgres.create();
  const words = [mainScript, "feed", `--addresses=${port}`, `--to=${postgres.url()}`, "--once"];
  const feed = new Child(process.execPath, words, {});
  if ((await feed.ended) !== 0) throw new Error(feed.stderr);
  const client = await postgres.connect();
  await client.query("vacuum analyze");
  const answers: Answer[] = [];
  for (const { sql } of Object.values(questions)) {
    const ask = async (): Promise<Answer> => {
      const startMs = performance.now();
      const { rows } = await client.query<{ amount: string }>(sql);
      const cents = rows.reduce((sum, { amount }) => sum + centsOf(amount), 0);
      return { ms: performance.now() - startMs, rows: rows.length, cents };
    };
    answers.push(await inRounds(rounds, ask));
  }
  await client.end();
  await postgres.kill();
  return answers;
}

async function measure(entries: number, rounds: number, withPostgres: boolean): Promise<void> {
  const { port } = (await startFresh({ development: false })).server;
  const client = connect(port);
  const resourceLimits = { maxOldGenerationSizeMb: 224, maxYoungGenerationSizeMb: 32 };
  const worker = new Worker(new URL(import.meta.url), { workerData: port, resourceLimits });
  const ask = (options: ReportOptions): Promise<Answer> =>
    inRounds(rounds, async () => {
      worker.postMessage(options);
      return (await once(worker, "message"))[0];
    });
  try {
    const books = await openBooks(client);
    await fill(books, entries);
    const answers: Answer[] = [];
    for (const { options } of Object.values(questions)) answers.push(await ask(options));
    const peers = withPostgres ? await askPostgres(port, rounds) : [];
    const table: string[][] = [];
    for (const [at, [name, { options }]] of Object.entries(questions).entries()) {
      const { ms, rows, cents } = answers[at]!;
      if (withPostgres) strictEqual(`${peers[at]!.rows} ${peers[at]!.cents}`, `${rows} ${cents}`);
      const postsMs = await postsBeside(books, ask(options));
      const waits = [0.5, 0.99].map((share) => postsMs[Math.floor(share * postsMs.length)]!);
      table.push([
        name,
        ...[rows, ms, (1000 * entries) / ms].map((figure) => formatCount(Math.round(figure))),
        ...waits.map((wait) => wait.toFixed(1)),
        withPostgres ? formatCount(Math.round(peers[at]!.ms)) : "",
      ]);
    }
    const head = ["rows", "ms", "entries/s", "posts p50, ms", "p99", "PostgreSQL, ms"];
    const isFigure = [false, ...head.map(() => true)];
    console.log(formatTable([`${formatCount(entries)} entries`, ...head], table, isFigure));
  } finally {
    await worker.terminate();
    client.destroy();
    await cleanUp();
  }
}

if (isMainThread) {
  const { values } = parseArgs({
    allowNegative: true,
    options: {
      entries: { type: "string", default: "100000,1000000" },
      rounds: { type: "string", default: "5" },
      postgres: { type: "boolean", default: true },
    },
  });
  for (const entries of values.entries.split(","))
    await measure(Number(entries), Number(values.rounds), values.postgres);
} else await answerQuestions(workerData);
