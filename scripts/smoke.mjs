// Tries the built program on the system that it runs on: a server, a restart, a crash, a cluster of three, the tools and the embedded
// ledger, with the client; the lock, and a backup.
// For systems that continuous integration does not have; docs/internals/io.md says where it was run.
// Usage: node scripts/smoke.mjs
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

const dist = join(dirname(fileURLToPath(import.meta.url)), "..", "dist");
const load = (path) => import(pathToFileURL(join(dist, path)).href);
const { askToStop, childServerOptions } = await load("service/child-server.js");
const { createClient } = await load("client/index.js");
const { openBooks } = await load("books/index.js");
const { openLedger } = await load("embedded/index.js");

const folder = mkdtempSync(join(tmpdir(), "pacioli-smoke-"));
const limitMs = 120_000;
const running = new Set();
const port = 20_000 + (process.pid % 10_000);

function assert(holds, what) {
  if (!holds) throw new Error(what);
}

function start(args) {
  const child = spawn(
    process.execPath,
    [join(dist, "cli", "main.js"), ...args],
    childServerOptions(),
  );
  const server = { child, text: "", code: null, ended: null };
  running.add(child);
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      server.text += chunk;
    });
  }
  server.ended = once(child, "close").then(([code]) => {
    running.delete(child);
    server.code = code;
  });
  return server;
}

async function run(...args) {
  const command = start(args);
  await command.ended;
  assert(command.code === 0, `'${args.join(" ")}' ended with ${command.code}: ${command.text}`);
  return command.text;
}

async function listening(args, count = 1) {
  const server = start(args);
  const startedMs = performance.now();
  while (server.text.split("listening on ").length <= count) {
    assert(server.code === null, `'${args.join(" ")}' ended: ${server.text}`);
    assert(performance.now() - startedMs < limitMs, `no server in time: ${server.text}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  return server;
}

async function stop(server) {
  askToStop(server.child);
  await server.ended;
  assert(server.code === 0, `no clean stop (${server.code}): ${server.text}`);
}

const common = {
  user_data_128: 0n,
  user_data_64: 0n,
  user_data_32: 0,
  flags: 0,
  timestamp: 0n,
  ledger: 1,
  code: 1,
};
const account = (id) => ({
  ...common,
  id,
  debits_pending: 0n,
  debits_posted: 0n,
  credits_pending: 0n,
  credits_posted: 0n,
  reserved: 0,
});
const transfer = (id) => ({
  ...common,
  id,
  debit_account_id: 1n,
  credit_account_id: 2n,
  amount: 1n,
  pending_id: 0n,
  timeout: 0,
});

let sent = 0n;
/** Moves `count` units one by one, and checks that the balance includes every unit moved so far. */
async function use(ledger, count) {
  if (sent === 0n) await ledger.createAccounts([account(1n), account(2n)]);
  for (const end = sent + BigInt(count); sent < end; ) {
    sent += 1n;
    await ledger.createTransfers([transfer(sent)]);
  }
  const [first] = await ledger.lookupAccounts([1n]);
  assert(
    first?.debits_posted === sent,
    `${first?.debits_posted} units are there, and ${sent} were moved`,
  );
}

async function useServer(addresses, count) {
  const client = createClient({ cluster_id: 0n, replica_addresses: addresses });
  try {
    await use(client, count);
  } finally {
    client.destroy();
  }
}

const steps = {
  async "a development server, stopped, killed and started again"() {
    const file = join(folder, "one.pacioli");
    const args = ["development", `--file=${file}`, `--port=${port}`];
    await stop(await listening(args));
    let server = await listening(args);
    await useServer([port], 50);
    server.child.kill("SIGKILL");
    await server.ended;
    server = await listening(args);
    await useServer([port], 10);
    await stop(server);
  },
  async "the tools on its data file"() {
    const file = join(folder, "one.pacioli");
    await run("inspect", "integrity", file);
    await run("restore", `--from=${file}`, `${file}.restored`);
    const server = await listening([
      "start",
      `--addresses=${port}`,
      "--development",
      `${file}.restored`,
    ]);
    await useServer([port], 1);
    await stop(server);
  },
  async "a cluster of three"() {
    sent = 0n;
    const args = [
      "development",
      "--replicas=3",
      `--port=${port}`,
      `--directory=${join(folder, "three")}`,
    ];
    const ports = [port, port + 1, port + 2];
    for (const count of [50, 10]) {
      const cluster = await listening(args, 3);
      await useServer(ports, count);
      await run("status", `--addresses=${ports}`);
      await stop(cluster);
    }
  },
  async "an embedded ledger"() {
    sent = 0n;
    for (const count of [50, 10]) {
      const ledger = await openLedger(join(folder, "embedded.pacioli"));
      await use(ledger, count);
      await ledger.close();
    }
  },
  async "the lock of a file that is renamed while in use"() {
    const [before, after] = [join(folder, "embedded.pacioli"), join(folder, "renamed.pacioli")];
    const ledger = await openLedger(before);
    renameSync(before, after);
    const args = ["start", `--addresses=${port}`, "--development", after];
    const said = await listening(args).then(() => "a second writer started", String);
    await ledger.close();
    assert(said.includes("is in use by"), said);
    await stop(await listening(args));
  },
  async "books, a backup and a restore, in a path of over 260 characters"() {
    const deep = join(folder, ...Array(4).fill("Bücher 2026".padEnd(70, "x")));
    mkdirSync(deep, { recursive: true });
    const books = await openBooks(join(deep, "shop.pacioli"));
    const accounts = { bank: { type: "asset" }, sales: { type: "income" } };
    await books.define({ zone: "UTC", currencies: { EUR: 2 }, accounts });
    const entry = { lines: [{ debit: "bank", credit: "sales", amount: "1.00 EUR" }] };
    await Promise.all(Array.from({ length: 5000 }, (_, key) => books.post(`sale-${key}`, entry)));
    await books.backup(join(deep, "backup"));
    await books.close();
    await run("restore", `--from=${join(deep, "backup")}`, join(deep, "restored.pacioli"));
    const restored = await openBooks(join(deep, "restored.pacioli"));
    const { available } = await restored.balance("bank", "EUR");
    await restored.close();
    assert(available === "5000.00 EUR", `the bank has ${available}`);
  },
};

let failed = false;
for (const [name, step] of Object.entries(steps)) {
  try {
    await step();
    console.log(`works: ${name}`);
  } catch (error) {
    failed = true;
    console.log(`FAILS: ${name}: ${error.message}`);
    for (const child of running) child.kill("SIGKILL");
  }
}
rmSync(folder, { recursive: true, force: true, maxRetries: 10, retryDelay: 200 });
process.exit(failed ? 1 : 0);
