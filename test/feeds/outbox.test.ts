/**
 * The programs of examples/outbox/ against PostgreSQL and a server, all killed at seeded moments. One application and
 * one worker keep the payments in order, so a plain model knows every outcome, balance and alert in advance.
 */
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { all, line } from "../books/shop.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/processes/cluster.ts";
import {
  cleanUp,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { Child, Postgres } from "./services.ts";

const example = join(projectRoot, "examples", "outbox");
const killer = join(import.meta.dirname, "kill-at-statement.cjs");
const customers = ["ada", "bob", "eve"];

/** Requests in whole dollars, and what must come of them. */
function plan(random: Prng, count: number) {
  const wallets = customers.map((name) => ({ name, balance: 0, spent: 0 }));
  const requests: string[] = [];
  const outbox: { key: string; status: string; reason: string | null }[] = [];
  const booked: string[] = [];
  const alerts: string[] = [];
  let dips = 0;
  for (let id = 0; id < count; id += 1) {
    const wallet = wallets[random.below(wallets.length)]!;
    const kind = random.below(3) === 0 ? "top-up" : "purchase";
    const dollars = 2 + random.below(kind === "top-up" ? 14 : 9);
    const isPoison = id % 25 === 3;
    const key = `payment-${id}`;
    requests.push(`${id} ${wallet.name} ${kind} ${dollars}.${isPoison ? "005" : "00"}`);
    const isShort = kind === "purchase" && dollars > wallet.balance;
    const reason = isPoison ? "malformed" : isShort ? "below_minimum" : null;
    outbox.push({ key, status: reason === null ? "booked" : "refused", reason });
    if (reason !== null) continue;
    booked.push(`${key}/0`);
    if (kind === "top-up") {
      wallet.balance += dollars;
      continue;
    }
    booked.push(`${key}/1`);
    const wasLow = wallet.balance < 10;
    wallet.balance += 1 - dollars;
    wallet.spent += dollars;
    if (wallet.balance === 10) dips += 1;
    if (!wasLow && wallet.balance < 10)
      alerts.push(
        `low balance: wallets:${wallet.name} after ${key}/1 has ${wallet.balance}.00 USD`,
      );
  }
  return { wallets, requests, outbox, booked, alerts, dips };
}

const planned = plan(new Prng(7), 120);
const spent = planned.wallets.map((one) => ({ account: `wallets:${one.name}`, spent: one.spent }));
const file = freshDataFile();
let port = 0;
let server: ServerProcess;
let postgres: Postgres;
let db: pg.Pool;
let client: ExtendedClient;
let books: Books;

beforeAll(async () => {
  port = (await freePorts(1))[0]!;
  [server, postgres] = await Promise.all([ServerProcess.start(file, { port }), Postgres.create()]);
  db = new pg.Pool({ connectionString: postgres.url(), max: 1 });
  // A pool ends before its connection has closed, so it may hear the server stop. Failed queries still reject.
  db.on("error", () => {});
  await db.query(readFileSync(join(example, "schema.sql"), "utf8"));
  client = createClient({ cluster_id: 0n, replica_addresses: [port], connectTimeoutMs: 600_000 });
  books = await openBooks(client, { book: "billing" });
});
afterAll(async () => {
  client.destroy();
  await db.end();
  await postgres.stop();
  await cleanUp();
});

const rows = async (text: string) => (await db.query(text)).rows;
const count = async (from: string): Promise<number> =>
  (await rows(`select count(*)::int from ${from}`))[0].count;
const spentRows = () => rows("select account, spent::float from wallets order by account");
const linesOf = (text: string): string[] => text.split("\n").slice(0, -1);
const draw = (random: Prng, times: number, max: number): number[] =>
  Array.from({ length: times }, () => 1 + random.below(max));

/**
 * Runs a program until it is killed at each of these moments, and then once more until `isDone`.
 * @param input - Gets what the program has printed so far.
 * @returns All lines that it printed.
 */
async function supervise(
  program: string,
  moments: readonly number[],
  isDone: (printed: string[]) => boolean | Promise<boolean>,
  input: (printed: string[]) => string[] = () => [],
): Promise<string[]> {
  const printed: string[] = [];
  for (const moment of [...moments, 0]) {
    const child = new Child(process.execPath, ["--require", killer, program], {
      env: { DATABASE_URL: postgres.url(), LEDGER_ADDRESSES: `${port}`, KILL_AT: `${moment}` },
      stdio: "pipe",
    });
    child.process.stdin!.on("error", () => {});
    for (const request of input(printed)) child.process.stdin!.write(`${request}\n`);
    if (moment === 0) {
      await child.until(() => isDone([...printed, ...linesOf(child.stdout)]));
      await child.stop("SIGKILL");
    } else await child.until(() => child.hasEnded);
    expect(child.process.signalCode, child.stderr).toBe("SIGKILL");
    printed.push(...linesOf(child.stdout));
  }
  return printed;
}

const decided = (): Promise<number> => count("outbox where status <> 'waiting'");
const allDecided = async (): Promise<boolean> => (await decided()) === planned.outbox.length;

async function allRead(): Promise<boolean> {
  if (!(await allDecided())) return false;
  const [{ cursor }] = await rows("select cursor from feed");
  if (cursor === null) return false;
  const { events } = await client.readEvents({ book: "billing", after: cursor, limit: 1 });
  return events.length === 0;
}

async function killServer(random: Prng): Promise<void> {
  for (const [index, offset] of draw(random, 2, 30).entries()) {
    await until(
      async () => (await decided()) >= 40 * index + offset,
      () => "the worker to get on",
    );
    await server.kill();
    server = await ServerProcess.start(file, { port });
  }
}

test("every payment is booked once and every alert is sent, although all processes are killed", async () => {
  const { requests, outbox, booked, alerts, wallets, dips } = planned;
  // The plan has refusals of both kinds, and lists that are below the threshold only in their middle.
  expect(new Set(outbox.map(({ reason }) => reason)).size).toBe(3);
  expect(Math.min(dips, alerts.length - 8)).toBeGreaterThan(0);

  const random = new Prng(1);
  const run = (name: string) => join(example, name);
  const unanswered = (printed: string[]) =>
    requests.filter((request) => !printed.includes(`accepted ${request}`));
  const allSent = async () => (await allRead()) && (await count("alerts where not sent")) === 0;
  const [sent] = await Promise.all([
    supervise(run("alerts.mjs"), [1, ...draw(random, 1, 8)], allSent),
    supervise(
      run("app.mjs"),
      draw(random, 4, 200),
      (out) => unanswered(out).length === 0,
      unanswered,
    ),
    supervise(run("worker.mjs"), draw(random, 6, 38), allDecided),
    supervise(run("reader.mjs"), draw(random, 5, 150), allRead),
    killServer(random),
  ]);

  expect(await count("payments")).toBe(requests.length);
  expect(await rows("select key, status, reason from outbox order by id")).toEqual(outbox);
  const entries = (await all(books.entries())).filter(({ lines }) => lines.length > 0);
  expect(entries.map(({ key }) => key)).toEqual(booked);
  for (const { name, balance } of wallets)
    expect((await books.balance(`wallets:${name}`, "USD")).posted).toBe(`${balance}.00 USD`);
  expect(await spentRows()).toEqual(spent);
  expect(new Set(sent)).toEqual(new Set(alerts));
  expect(sent.length).toBeGreaterThan(alerts.length);
});

test("a late copy of a refused row is not booked, although the money has arrived since", async () => {
  await books.post("gift", {
    lines: customers.map((name) => line("bank", `wallets:${name}`, 100)),
  });
  const [{ key, entries }] = await rows("select * from outbox where reason = 'below_minimum'");
  const list = [0, 1].map((index) => ({ key: `${key}/${index}`, entry: entries[index] }));
  expect(await books.postMany(list, { atomic: true })).toMatchObject([
    { code: "key_reused" },
    { code: "other_refused" },
  ]);
});

test("rows that are no entries at all block nothing", async () => {
  const good = { lines: [line("bank", "wallets:ada", 1)] };
  const lists = [[null], [good, "text"], Array(300).fill(good), [good]];
  for (const [index, list] of lists.entries())
    await db.query("insert into outbox (key, entries) values ($1, $2)", [
      `odd-${index}`,
      JSON.stringify(list),
    ]);
  const isEmpty = async () => (await count("outbox where status = 'waiting'")) === 0;
  await supervise(join(example, "worker.mjs"), [], isEmpty);
  const odd = await rows("delete from outbox where key like 'odd-%' returning key, reason");
  expect(Object.fromEntries(odd.map(({ key, reason }) => [key, reason]))).toEqual({
    "odd-0": "malformed",
    "odd-1": "malformed",
    "odd-2": "too_large",
    "odd-3": null,
  });
});

test("kills make the sums wrong if the reader stores its cursor apart from its results", async () => {
  const folder = temporaryFolder(join(projectRoot, "build"));
  cpSync(example, folder, { recursive: true });
  const reader = join(folder, "reader.mjs");
  const together = /(await transaction\(.*\n) *(await moveCursor\(.*\n)/;
  const source = readFileSync(reader, "utf8");
  expect(source).toMatch(together);
  writeFileSync(reader, source.replace(together, "$2$1"));
  await db.query("truncate wallets, alerts; update feed set cursor = null");
  await supervise(reader, draw(new Prng(1), 3, 150), allRead);
  expect(await spentRows()).not.toEqual(spent);
});

test("a transaction that has caught an SQL error does not pass for committed", async () => {
  const program = `import { db, transaction } from "./database.mjs";
    await transaction(() => db.query("select 1 / 0").catch(() => {})).finally(() => db.end());`;
  const child = new Child(process.execPath, ["--input-type=module", "--eval", program], {
    cwd: example,
    env: { DATABASE_URL: postgres.url() },
  });
  expect(await child.ended).toBe(1);
  expect(child.stderr).toContain("Error: rolled back after a failed statement");
});
