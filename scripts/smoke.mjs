// Tries Pacioli on the system that this runs on, through its command and its exports. It needs nothing but Node.js, so
// it serves for systems that cannot run the tests. The addon must load, unless PACIOLI_NO_ADDON=1.
// Usage: node scripts/smoke.mjs [FOLDER [RELEASE]]
//   FOLDER   an installed package; the default is the package or built clone that has this script
//   RELEASE  the folder of the last release, to try the lock against it
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, mkdtempSync, openSync, renameSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const root = resolve(process.argv[2] ?? join(import.meta.dirname, ".."));
const require = createRequire(join(root, "package.json"));
const { askToStop, childServerOptions } = require("./dist/service/child-server.js");
const { createClient } = require("pacioli/client");
const { openBooks } = require("pacioli/books");
const { openLedger } = require("pacioli/embedded");

const folder = mkdtempSync(join(tmpdir(), "pacioli-smoke-"));
/** Only for what hangs. An emulated processor is dozens of times slower. */
const limitMs = 600_000;
const running = new Set();
const port = 20_000 + (process.pid % 10_000);

function assert(holds, what) {
  if (!holds) throw new Error(what);
}

function start(args, script = "scripts/pacioli.mjs") {
  const options = { ...childServerOptions(), cwd: folder };
  const child = spawn(process.execPath, [resolve(root, script), ...args], options);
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

async function listening(args, script) {
  const server = start(args, script);
  while (!server.text.includes("listening on ")) {
    assert(running.has(server.child), `'${args.join(" ")}' ended: ${server.text}`);
    await sleep(50);
  }
  return server;
}

async function stop(server) {
  askToStop(server.child);
  await server.ended;
  assert(server.code === 0, `no clean stop (${server.code}): ${server.text}`);
}

async function isLockedOut(args, script) {
  const said = await listening(args, script).then(() => "a second writer started", String);
  assert(said.includes("is in use by"), said);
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
  for (const end = sent + BigInt(count); sent < end;) {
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
  const client = createClient({ cluster_id: 0n, replica_addresses: addresses, timeoutMs: limitMs });
  try {
    await use(client, count);
  } finally {
    client.destroy();
  }
}

/** `status` waits only briefly for answers, which an emulated replica may miss. */
async function primaryOf(ports) {
  for (const endMs = performance.now() + limitMs; ;) {
    const status = start(["status", `--addresses=${ports}`, "--json"]);
    await status.ended;
    const leader = /"leader": \{\s*"replica": (\d)/.exec(status.text);
    if (leader !== null) return Number(leader[1]);
    assert(performance.now() < endMs, status.text);
  }
}

const steps = {
  async "the addon, or its absence"() {
    const said = await run("version");
    assert(/^addon +loaded/m.test(said) === (process.env["PACIOLI_NO_ADDON"] !== "1"), said);
  },
  async "the addon's own lock, if there is one"() {
    const addon = require("./dist/native/addon.js").loadAddon();
    if (addon === null) return;
    const [first, second] = [1, 2].map(() => openSync(join(folder, "locked"), "w+"));
    assert(addon.fileLock(first) === 0 && addon.fileLock(second) !== 0, "it excludes nobody");
    assert(addon.fileUnlock(first) === 0 && addon.fileLock(second) === 0, "it is not released");
    for (const fd of [first, second]) closeSync(fd);
  },
  async "the README's program"() {
    const program = start([], "examples/first-entry.mjs");
    await program.ended;
    assert(program.code === 0 && program.text === "87.50 USD\n", program.text);
  },
  async "a development server, killed, started again and stopped"() {
    const file = join(folder, "one.pacioli");
    const args = ["development", `--file=${file}`, `--port=${port}`];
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
  async "three replicas that lose their primary"() {
    sent = 0n;
    const ports = [port, port + 1, port + 2];
    const replicas = await Promise.all(
      ports.map(async (_, replica) => {
        const file = ["--development", `replica-${replica}.pacioli`];
        await run("format", "--cluster=0", `--replica=${replica}`, "--replica-count=3", ...file);
        return listening(["start", `--addresses=${ports}`, ...file]);
      }),
    );
    await useServer(ports, 50);
    const [primary] = replicas.splice(await primaryOf(ports), 1);
    primary.child.kill("SIGKILL");
    await primary.ended;
    await useServer(ports, 10);
    await Promise.all(replicas.map(stop));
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
    await isLockedOut(args).finally(() => ledger.close());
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

if (process.argv[3] !== undefined) {
  steps["the lock against the last release, both ways"] = async () => {
    const programs = [process.argv[3], root].map((each) => resolve(each, "scripts", "pacioli.mjs"));
    const file = ["--development", "shared.pacioli"];
    // A raise would shut the last release out before it looks at the lock.
    const held = "--level-max=8";
    const format = start(["format", "--cluster=0", ...file], programs[0]);
    await format.ended;
    assert(format.code === 0, format.text);
    for (const [holder, other] of [programs, programs.toReversed()]) {
      const server = await listening(["start", `--addresses=${port}`, held, ...file], holder);
      await isLockedOut(["start", `--addresses=${port + 1}`, ...file], other);
      await stop(server);
    }
  };
}

let failed = false;
for (const [name, step] of Object.entries(steps)) {
  try {
    const late = sleep(limitMs).then(() => assert(false, "it hangs"));
    await Promise.race([step(), late]);
    console.log(`works: ${name}`);
  } catch (error) {
    failed = true;
    console.log(`FAILS: ${name}: ${error.message}`);
    for (const child of running) child.kill("SIGKILL");
  }
}
rmSync(folder, { recursive: true, force: true, maxRetries: 10, retryDelay: 200 });
process.exit(failed ? 1 : 0);
