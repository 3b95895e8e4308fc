// Shows that all systems compute the same bytes, and read each other's files. They form one cluster. After each round
// its replicas are killed, and every data file moves on to the next system.
//
// A checkpoint's id covers all of its blocks. So equal ids mean equal tables and indexes, provided that no replica has
// fetched any from a peer. The load therefore waits for the slowest replica, and the end of a round checks the metrics.
import { ok, strictEqual } from "node:assert";
import { execFileSync } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startOn } from "./programs.mjs";

const command = "node_modules/pacioli/scripts/pacioli.mjs";
const firstPort = 20_000 + (process.pid % 10_000);
/** Only for what hangs. */
const limitMs = 600_000;
/** With two ops each, a round passes two checkpoints. */
const stepsPerRound = 25;
const entriesPerStep = 40;
/** So many that every round writes runs of the indexes, and later rounds merge them. */
const transfersPerStep = 8000;

const fileOf = (replica) => `relay-${replica}.pacioli`;
/** Scattered, so that they need sorting. */
const idOf = (number) =>
  BigInt.asUintN(100, BigInt(number + 1) * 0x9_e377_9b97_f4a7_c15f_39cc_0605n);
const portOf = (replica) => firstPort + 2 * replica;

async function metric(replica, name) {
  const url = `http://127.0.0.1:${portOf(replica) + 1}/metrics`;
  const text = await (await fetch(url, { headers: { connection: "close" } })).text();
  return Number(new RegExp(`^pacioli_${name}(?:\\{.*\\})? (\\S+)$`, "m").exec(text)?.[1]);
}

async function until(servers, what, holds) {
  for (const endMs = performance.now() + limitMs; !(await holds()); await sleep(100)) {
    for (const server of servers)
      ok(server.isRunning(), `a replica has ended:\n${server.output()}`);
    ok(performance.now() < endMs, `waited too long until ${what}`);
  }
}

function untilEqual(servers, name) {
  return until(servers, `all have the same ${name}`, async () => {
    const values = await Promise.all(servers.map((_, replica) => metric(replica, name)));
    return values.every((value) => value === values[0]);
  });
}

const unused = {
  user_data_128: 0n,
  user_data_64: 0n,
  user_data_32: 0,
  flags: 0,
  timestamp: 0n,
  ledger: 1,
  code: 1,
};

async function open(client, books) {
  const accounts = { bank: { type: "asset" }, "wallets:*": { type: "liability", min: "0" } };
  await books.define({ zone: "Europe/Berlin", currencies: { EUR: 2 }, accounts });
  const empty = {
    debits_pending: 0n,
    debits_posted: 0n,
    credits_pending: 0n,
    credits_posted: 0n,
    reserved: 0,
  };
  await client.createAccounts([1n, 2n].map((id) => ({ ...unused, ...empty, id })));
}

/** Entries and plain transfers have different kernels. */
async function book(client, books, step) {
  const numbers = Array.from({ length: entriesPerStep }, (_, at) => step * entriesPerStep + at);
  const entry = (number) => ({
    memo: `Überweisung ${number}`,
    tags: { invoice: `R-${number}` },
    lines: [{ debit: "bank", credit: `wallets:${number % 97}`, amount: "1.00 EUR" }],
  });
  await Promise.all(numbers.map((number) => books.post(`top-up-${number}`, entry(number))));
  const transfer = {
    ...unused,
    debit_account_id: 1n,
    credit_account_id: 2n,
    amount: 1n,
    pending_id: 0n,
    timeout: 0,
  };
  await client.createTransfers(
    Array.from({ length: transfersPerStep }, (_, at) => ({
      ...transfer,
      id: idOf(step * transfersPerStep + at),
    })),
  );
}

/** A replica may have finished one more checkpoint before it was killed. */
function commonCheckpoint(superblocks) {
  const op = Math.min(...superblocks.map(({ checkpointOp }) => checkpointOp));
  const ids = superblocks.map((each) =>
    each.checkpointOp === op ? each.checkpointId : each.parentCheckpointId,
  );
  strictEqual(new Set(ids).size, 1, `the checkpoints of op ${op} differ: ${ids}`);
  return { op, id: ids[0] };
}

/** @param folder - Has the package installed. */
export async function relay(folder, systems) {
  const require = createRequire(join(folder, "package.json"));
  const pacioli = (...args) =>
    execFileSync(process.execPath, [command, ...args], { cwd: folder, encoding: "utf8" });
  const inspect = (topic, replica) =>
    JSON.parse(pacioli("inspect", topic, "--json", fileOf(replica)));
  const replicas = [...systems.keys()];
  const ports = replicas.map(portOf);
  for (const replica of replicas) {
    const place = [`--replica=${replica}`, `--replica-count=${replicas.length}`];
    pacioli("format", "--cluster=0", "--development", ...place, fileOf(replica));
  }

  let [step, lastOp] = [0, 0];
  for (const round of replicas) {
    const systemOf = (replica) => systems[(replica + round) % systems.length];
    const servers = replicas.map((replica) => {
      const options = [`--addresses=${ports}`, `--metrics=${portOf(replica) + 1}`, "--development"];
      const log = join(folder, `relay-${round}-${replica}.log`);
      return startOn(systemOf(replica), [command, "start", ...options, fileOf(replica)], log);
    });
    await until(servers, "all listen", () =>
      servers.every(({ output }) => /^listening on/m.test(output())),
    );
    for (const [replica, { output }] of servers.entries()) {
      ok(!output().includes("addon_missing"), output());
      ok(output().includes(`I/O backend: ${systemOf(replica).backend}`), output());
    }
    const client = require("pacioli/client").createClient({
      cluster_id: 0n,
      replica_addresses: ports,
      timeoutMs: limitMs,
    });
    const books = await require("pacioli/books").openBooks(client);
    if (round === 0) await open(client, books);
    for (const end = step + stepsPerRound; step < end; step += 1) {
      await book(client, books, step);
      if (step % 5 === 4) await untilEqual(servers, "executed_op");
    }
    const count = step * entriesPerStep;
    strictEqual((await books.balance("wallets", "EUR")).available, `${count}.00 EUR`);
    strictEqual(
      (await client.lookupAccounts([1n]))[0].debits_posted,
      BigInt(step * transfersPerStep),
    );
    const earlier = Array.from({ length: step }, (_, at) => idOf(at * transfersPerStep));
    strictEqual((await client.lookupTransfers(earlier)).length, step);
    client.destroy();
    await untilEqual(servers, "checkpoint_age_ops");
    for (const name of ["reopenings_total", "blocks_repaired_total"])
      for (const replica of replicas)
        strictEqual(await metric(replica, name), 0, `${name} of ${replica}`);
    for (const { child } of servers) child.kill("SIGKILL");
    await Promise.all(servers.map(({ ended }) => ended));

    const { op, id } = commonCheckpoint(
      replicas.map((replica) => inspect("superblock", replica).current),
    );
    ok(op > lastOp, "the round has a new checkpoint");
    lastOp = op;
    console.log(`works: ${replicas.length} systems have the checkpoint ${id} at op ${op}`);
  }
  ok(
    inspect("tables", 0).indexes.some(({ runs }) => runs > 0),
    "the checkpoints have indexes",
  );
  for (const replica of replicas) inspect("integrity", replica);
}
