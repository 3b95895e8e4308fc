/** Quiet services keep their sessions while many times more short jobs come and go, and the primary fails. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createClient as createOfficialClient } from "tigerbeetle-node";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import type { ClusterStatus } from "../../src/tools/status/judge.ts";
import { serveHttp } from "../gateway/command.ts";
import { lastRelease, releasedLibrary } from "../releases/modules.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { isNightly } from "../support/sweeps.ts";

afterAll(cleanUp);

/** Jobs that run at once. A development cluster has 64 sessions. */
const crowd = 25;
const jobs = isNightly ? 5000 : 200;

const optionsFor = (ports: readonly number[]) => ({
  cluster_id: 0n,
  replica_addresses: ports.map(String),
});
const payment = (id: bigint) => ({
  id,
  debit_account_id: 1n,
  credit_account_id: 2n,
  amount: 1n,
  ledger: 1,
  code: 1,
});
const accounts = [1n, 2n].map((id) => ({ id, ledger: 1, code: 1 }));
let lastId = 0n;

function connect(ports: readonly number[]) {
  const client = createClient(optionsFor(ports));
  onTestFinished(() => client.destroy());
  return client;
}

/** Each job pays once, and is killed with more payments in flight. */
const killedJobs = `
  import { createClient, id } from "${new URL("../../dist/client/index.js", import.meta.url)}";
  const options = { cluster_id: 0n, replica_addresses: process.argv[1].split(",") };
  const clients = Array.from({ length: ${crowd} }, () => createClient(options));
  const pay = (client) => client.createTransfers([(${payment})(id())]);
  await Promise.all(clients.map(pay));
  for (const client of [...clients, ...clients]) void pay(client);
  setImmediate(() => process.kill(process.pid, "SIGKILL"));`;

async function runJobs(ports: readonly number[], count: number): Promise<void> {
  const closingJob = async (): Promise<void> => {
    const client = createClient(optionsFor(ports));
    await client.createTransfers([payment(++lastId)]).finally(() => client.destroy());
  };
  for (let done = 0; done < count; done += 2 * crowd) {
    await Promise.all(Array.from({ length: crowd }, closingJob));
    const child = spawn(process.execPath, ["--input-type=module", "-e", killedJobs, ports.join()], {
      stdio: "inherit",
    });
    expect(await once(child, "exit")).toEqual([null, "SIGKILL"]);
  }
}

const status = async (addresses: string | number, ...args: string[]): Promise<string> =>
  (await pacioliHere(["status", `--addresses=${addresses}`, ...args])).stdout;

async function primaryOf(cluster: ClusterProcesses): Promise<number> {
  let seen!: ClusterStatus;
  const isReady = async (): Promise<boolean> => {
    seen = JSON.parse(await status(cluster.addresses, "--json"));
    return seen.healthy && seen.replicas.every((one) => one.level === levelLatest.number);
  };
  await until(isReady, () => cluster.logs);
  return seen.leader!.replica;
}

test(`quiet services survive ${jobs} short jobs, half of them killed, and a failover`, async () => {
  const cluster = await ClusterProcesses.start(3);
  const { ports } = cluster;
  const primary = await primaryOf(cluster);
  const [ours, atFollower] = [connect(ports), connect([ports[(primary + 2) % 3]!])];
  const official = createOfficialClient(optionsFor(ports));
  const released = releasedLibrary(lastRelease).createClient(optionsFor(ports));
  const gateway = await serveHttp(["gateway", "--listen=0", `--addresses=${cluster.addresses}`]);
  await ours.createAccounts(accounts);
  await (await openBooks(ours)).define({
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: { bank: { type: "asset" } },
  });
  const useAll = async (): Promise<void> => {
    for (const client of [ours, atFollower, released])
      await client.createTransfers([payment(++lastId)]);
    expect(await official.lookupAccounts([1n])).toHaveLength(1);
    expect((await fetch(`${gateway.url}/v1/books/main/chart`)).status).toBe(200);
  };

  await useAll();
  await runJobs(ports, jobs / 2);
  await Promise.all([cluster.kill(primary), runJobs(ports, jobs / 2)]);
  await useAll();
  // The gateway would hide an eviction.
  expect(cluster.allLogs).not.toContain("evicted");
  expect((await ours.lookupAccounts([1n]))[0]!.debits_posted).toBeGreaterThan(jobs);
  for (const client of [official, released]) client.destroy();
  await cluster.stop();
});

test("`status` warns of connected clients, not of a full table, and `benchmark` evicts none in vain", async () => {
  const server = await ServerProcess.start(freshDataFile({ args: ["--clients-max=5"] }));
  const clients = Array.from({ length: 5 }, () => connect([server.port]));
  for (const client of clients) await client.lookupAccounts([1n]);
  for (const args of [`--addresses=${server.port}`, "--clients-max=5"])
    expect((await pacioliHere(["benchmark", "--clients=6", args])).stderr).toMatch(
      /give\s+--clients=5\s+or\s+less/,
    );
  for (const connected of [4, 3]) {
    await clients.pop()!.destroy();
    await until(
      async () => (await status(server.port, "--json")).includes(`"connected": ${connected}`),
      () => server.log,
    );
    expect((await status(server.port)).includes("of 5 sessions")).toBe(connected === 4);
  }
  await server.stop();
});
