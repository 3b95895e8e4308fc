/**
 * Income statements by dimension on one server, beside the plain one and PostgreSQL's answers on the feed's tables.
 *
 * The books: a lender has a loan for every ten entries, unless --loans says otherwise. Each loan is a group with two
 * accounts and one of four `product` tags. Each entry has two lines, and one of five `branch` tags.
 *
 * The method:
 * - A fresh server with default settings is filled. Reports then run in a process with 256 MiB of heap, so one that
 *   needs more fails the run. They stream all rows, without titles.
 * - A round asks each question once, so that a slow spell of the machine hits all of them. A time is the median of
 *   the rounds.
 * - Each question is then repeated for at least a second, beside a client that posts one entry after another. The
 *   table shows how long those posts took.
 * - PostgreSQL has its default settings. It is filled by `pacioli feed`, vacuumed and analysed, which is not timed.
 *   Its answers must have the same number of rows and the same sum. Run scripts/download.mjs feed-sinks first, or give
 *   --postgres-rounds=0.
 *
 * Usage: node scripts/bench.mjs dimensions [--entries=100000,1000000] [--loans=COUNT] [--rounds=5] [--postgres-rounds=3]
 *   [--only=REGEXP], for the questions whose names match
 */
import { deepStrictEqual } from "node:assert";
import { fork } from "node:child_process";
import { once } from "node:events";
import { parseArgs } from "node:util";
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

interface Question {
  readonly options: ReportOptions;
  readonly sql: string;
}

const allQuestions: Record<string, Question> = {
  "plain, a row for each account": {
    options: {},
    sql: `select account, -sum(amount) as amount from ${postings} where ${income} group by 1 order by 1`,
  },
  "by an account tag, a row for each account": {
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
  "by an entry tag, up to five rows an account": {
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

/** The work of the process that has the limited heap. */
async function answerQuestions(port: number): Promise<void> {
  const books = await openBooks(connect(port));
  process.on("message", async (options: ReportOptions) => {
    const startMs = performance.now();
    const { pages } = await books.streamReport("income", "USD", { ...options, titles: false });
    let [rows, cents] = [0, 0];
    for await (const page of pages) {
      rows += page.length;
      for (const { amount } of page) cents += centsOf(amount);
    }
    process.send!({ ms: performance.now() - startMs, rows, cents } satisfies Answer);
  });
}

/** The entries cover a year. One in twenty is backdated, and one in fifty reverses another without naming its tags. */
async function fill(books: Books, entries: number, loans: number): Promise<void> {
  const random = new Prng(1);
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

/** How long each post has taken while the work was repeated, in rising order. */
async function postsBeside(books: Books, work: () => Promise<unknown>): Promise<number[]> {
  const lines = [{ debit: "bank", credit: "capital", amount: "1.00 USD" }];
  const postsMs: number[] = [];
  let isDone = false;
  const repeat = async (): Promise<void> => {
    for (const endMs = performance.now() + 1000; performance.now() < endMs;) await work();
    isDone = true;
  };
  const post = async (): Promise<void> => {
    while (!isDone) {
      const startMs = performance.now();
      await books.post(`beside-${posted++}`, { lines });
      postsMs.push(performance.now() - startMs);
    }
  };
  await Promise.all([repeat(), post()]);
  return postsMs.sort((a, b) => a - b);
}

interface Plan {
  readonly questions: readonly (Question & { name: string })[];
  readonly rounds: number;
  readonly postgresRounds: number;
}

type Ask = (question: Question) => Promise<Answer>;

async function inRounds({ questions, rounds }: Plan, ask: Ask): Promise<Answer[]> {
  const answers = questions.map((): Answer[] => []);
  for (let round = 0; round < rounds; round += 1)
    for (const [at, question] of questions.entries()) answers[at]!.push(await ask(question));
  return answers.map((all) => ({ ...all[0]!, ms: median(all.map(({ ms }) => ms)) }));
}

async function askPostgres(port: number, plan: Plan): Promise<Answer[]> {
  const postgres = await Postgres.create();
  const words = [mainScript, "feed", `--addresses=${port}`, `--to=${postgres.url()}`, "--once"];
  const feed = new Child(process.execPath, words, {});
  if ((await feed.ended) !== 0) throw new Error(feed.stderr);
  const client = await postgres.connect();
  await client.query("vacuum analyze");
  const answers = await inRounds(plan, async ({ sql }) => {
    const startMs = performance.now();
    const { rows } = await client.query<{ amount: string }>(sql);
    const cents = rows.reduce((sum, { amount }) => sum + centsOf(amount), 0);
    return { ms: performance.now() - startMs, rows: rows.length, cents };
  });
  await client.end();
  await postgres.kill();
  return answers;
}

const rounded = (figure: number): string => formatCount(Math.round(figure));

function print(head: string[], table: string[][]): void {
  const isFigure = head.map((_, at) => at > 0);
  console.log(formatTable(head, table, isFigure));
}

async function measure(entries: number, loans: number, plan: Plan): Promise<void> {
  const { port } = (await startFresh({ development: false })).server;
  const client = connect(port);
  // The young generation takes three semi-spaces.
  const execArgv = ["--max-old-space-size=160", "--max-semi-space-size=32"];
  const worker = fork(import.meta.filename, [String(port)], { execArgv });
  worker.on("exit", () => {
    if (!worker.killed) worker.emit("error", new Error("the process of the reports has failed"));
  });
  const ask: Ask = async ({ options }) => {
    worker.send(options);
    return (await once(worker, "message"))[0];
  };
  try {
    const books = await openBooks(client);
    await fill(books, entries, loans);
    const answers = await inRounds(plan, ask);
    const table: string[][] = [];
    for (const [at, question] of plan.questions.entries()) {
      const { ms, rows } = answers[at]!;
      const postsMs = await postsBeside(books, () => ask(question));
      const waits = [0.5, 0.99].map((share) => postsMs[Math.floor(share * postsMs.length)]!);
      table.push([
        question.name,
        ...[rows, ms, (1000 * entries) / ms].map(rounded),
        ...waits.map((wait) => wait.toFixed(1)),
      ]);
    }
    const title = `${formatCount(entries)} entries, ${formatCount(loans)} loans`;
    print([title, "rows", "ms", "entries/s", "posts p50, ms", "p99"], table);
    if (plan.postgresRounds === 0) return;
    const peers = await askPostgres(port, { ...plan, rounds: plan.postgresRounds });
    const sums = (all: Answer[]) => all.map(({ rows, cents }) => [rows, cents]);
    deepStrictEqual(sums(peers), sums(answers));
    print(
      ["PostgreSQL", "ms"],
      plan.questions.map(({ name }, at) => [name, rounded(peers[at]!.ms)]),
    );
  } finally {
    worker.kill();
    client.destroy();
    await cleanUp();
  }
}

if (process.send === undefined) {
  const { values } = parseArgs({
    options: {
      entries: { type: "string", default: "100000,1000000" },
      loans: { type: "string" },
      rounds: { type: "string", default: "5" },
      only: { type: "string", default: "" },
      "postgres-rounds": { type: "string", default: "3" },
    },
  });
  const questions = Object.entries(allQuestions)
    .filter(([name]) => new RegExp(values.only).test(name))
    .map(([name, question]) => ({ name, ...question }));
  const plan = {
    questions,
    rounds: Number(values.rounds),
    postgresRounds: Number(values["postgres-rounds"]),
  };
  for (const entries of values.entries.split(",").map(Number))
    await measure(entries, Number(values.loans ?? Math.ceil(entries / 10)), plan);
} else await answerQuestions(Number(process.argv[2]));
