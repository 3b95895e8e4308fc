/** The worker of examples/outbox/ books only rows that survive a crash of PostgreSQL, and a failover. */
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { line } from "../books/shop.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { Child, Postgres } from "./services.ts";

const example = join(projectRoot, "examples", "outbox");
let port = 0;
let primary: Postgres;
let standby: Postgres;
let client: ExtendedClient;
let books: Books;

beforeAll(async () => {
  port = (await freePorts(1))[0]!;
  [primary, standby] = await Promise.all([
    Postgres.create(),
    Postgres.create(),
    ServerProcess.start(freshDataFile(), { port }),
  ]);
  await query(primary, readFileSync(join(example, "schema.sql"), "utf8"));
  // Every session commits without waiting, and hears no warnings.
  await query(primary, "alter role feed set synchronous_commit = off");
  await query(primary, "alter role feed set client_min_messages = error");
  await Promise.all([primary.stop(), standby.stop()]);
  rmSync(join(standby.folder, "data"), { recursive: true });
  execFileSync("cp", ["-a", join(primary.folder, "data"), standby.folder]);
  standby.put("standby.signal", "");
  client = createClient({ cluster_id: 0n, replica_addresses: [port], connectTimeoutMs: 600_000 });
  books = await openBooks(client, { book: "billing" });
});
afterAll(async () => {
  client.destroy();
  await Promise.all([primary.stop(), standby.stop()]);
  await cleanUp();
});

async function query(postgres: Postgres, text: string, values?: unknown[]) {
  const db = await postgres.connect();
  try {
    return (await db.query(text, values)).rows;
  } finally {
    await db.end();
  }
}

const run = (program: string, postgres: Postgres): Child =>
  new Child(process.execPath, [join(example, program)], {
    env: { DATABASE_URL: postgres.url(), LEDGER_ADDRESSES: `${port}` },
  });

const entries = JSON.stringify([{ lines: [line("bank", "wallets:ada", 1)] }]);
const insert = (key: string) =>
  query(primary, "insert into outbox (key, entries) values ($1, $2)", [key, entries]);
const statusOf = async (postgres: Postgres, key: string): Promise<string | undefined> =>
  (await query(postgres, "select status from outbox where key = $1", [key]))[0]?.status;

async function book(key: string): Promise<void> {
  const worker = run("worker.mjs", primary);
  await worker.until(async () => (await statusOf(primary, key)) === "booked");
  await worker.stop("SIGKILL");
}

test("a booked row survives a crash, although its session did not wait for the disk", async () => {
  await primary.start("--wal_writer_delay=10s", "--wal_keep_size=1GB");
  await insert("crash");
  await book("crash");
  await primary.kill();
  await primary.start("--synchronous_standby_names=*", "--wal_keep_size=1GB");
  expect(await books.entry("crash/0")).toBeDefined();
  expect(await statusOf(primary, "crash")).toBeDefined();
});

test("a row waits for the synchronous standby, also if that wait is cancelled", async () => {
  await insert("failover");
  const worker = run("worker.mjs", primary);
  const cancel = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'";
  const isBooked = async () => (await statusOf(primary, "failover")) === "booked";
  await worker.until(async () => (await isBooked()) || (await query(primary, cancel)).length > 0);
  await until(
    async () => worker.hasEnded || (await isBooked()),
    () => worker.stderr,
  );
  expect(await books.entry("failover/0")).toBeUndefined();
  expect(await worker.ended).toBe(1);
  expect(worker.stderr).toContain("the rows may not be durable");

  // A start ends when the server takes writes.
  const promoted = standby.start(`--primary_conninfo=${primary.url()}`);
  await book("failover");
  await primary.kill();
  await Promise.all([query(standby, "select pg_promote(false)"), promoted]);
  expect(await statusOf(standby, "failover")).toBeDefined();
  const compare = run("compare.mjs", standby);
  expect([await compare.ended, compare.stdout]).toEqual([0, ""]);
});

test("the comparison names a payment that a standby lacks which was not synchronous", async () => {
  await primary.start();
  await insert("lost");
  await book("lost");
  const compare = run("compare.mjs", standby);
  expect([await compare.ended, compare.stdout]).toEqual([1, "lost/0 is booked, but has no row\n"]);
});
