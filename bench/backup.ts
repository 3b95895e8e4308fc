/**
 * What a backup costs, and whether it restores. Each round measures the maximum speed of three replicas, because the
 * machine drifts. It then offers 70 % of that, without and with `backup --follow`. Each backup has a new folder, so it
 * copies its base during the load. At the end, all data files are deleted and restored to a moment of the last load.
 *
 * The load is open: a batch's latency counts from when it was due, so a stall also shows in the batches behind it.
 *
 * Usage: node scripts/bench.mjs backup [--rounds=N] [--seconds=N] [--batch=N] [--folder=PATH] [--no-restore]
 *   --folder  where the backup goes; default: next to the data files, which are in TMPDIR
 */
import { spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { formatCount, formatTable } from "../src/cli/output.ts";
import type { ExtendedClient } from "../src/client/client.ts";
import { createClient } from "../src/client/index.ts";
import { Follower, now } from "../test/backup/backups.ts";
import { ClusterProcesses } from "../test/process/cluster.ts";
import { cleanUp, mainScript, temporaryFolder } from "../test/process/server.ts";
import { median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "8" },
    batch: { type: "string", default: "8189" },
    folder: { type: "string" },
    "no-restore": { type: "boolean", default: false },
  },
});
const [rounds, seconds, batchSize] = [values.rounds, values.seconds, values.batch].map(Number) as [
  number,
  number,
  number,
];
const accounts = 10_000;
const maximumSeconds = 3;
const share = 0.7;
const restMs = 1000;

/** Transfer i has the id i and the amount 1. */
class Load {
  readonly client: ExtendedClient;
  /** Of each batch's last transfer. */
  readonly timestamps: bigint[] = [];
  private readonly batch = Array.from({ length: batchSize }, () => ({
    id: 0n,
    debit_account_id: BigInt(1 + Math.floor(Math.random() * (accounts / 2))),
    credit_account_id: BigInt(accounts - Math.floor(Math.random() * (accounts / 2))),
    amount: 1n,
    ledger: 1,
    code: 1,
  }));

  constructor(cluster: ClusterProcesses) {
    this.client = createClient({ cluster_id: 0n, replica_addresses: cluster.ports.map(String) });
  }

  async send(): Promise<void> {
    let id = BigInt(this.timestamps.length * batchSize);
    for (const transfer of this.batch) transfer.id = ++id;
    this.timestamps.push((await this.client.createTransfers(this.batch)).at(-1)!.timestamp);
  }

  /** Until the replicas are warm, and have a checkpoint for the backup to copy. */
  async fill(): Promise<void> {
    for (let first = 1; first <= accounts; first += 5000) {
      const ids = Array.from({ length: 5000 }, (_, at) => BigInt(first + at));
      await this.client.createAccounts(ids.map((id) => ({ id, ledger: 1, code: 1 })));
    }
    const endMs = performance.now() + 15_000;
    while (this.timestamps.length < 700 || performance.now() < endMs) await this.send();
  }

  /** Batches per second. */
  async maximum(): Promise<number> {
    const before = this.timestamps.length;
    const endMs = performance.now() + maximumSeconds * 1000;
    while (performance.now() < endMs) await this.send();
    return (this.timestamps.length - before) / maximumSeconds;
  }

  async steady(perSecond: number) {
    const startMs = performance.now();
    const latencies: number[] = [];
    while (latencies.length < perSecond * seconds) {
      let dueMs = startMs + (1000 * latencies.length) / perSecond;
      if (dueMs > performance.now()) {
        await sleep(dueMs - performance.now());
        dueMs = performance.now();
      }
      await this.send();
      latencies.push(performance.now() - dueMs);
    }
    const served = (1000 * latencies.length * batchSize) / (performance.now() - startMs);
    latencies.sort((a, b) => a - b);
    const at = (quantile: number): number =>
      latencies[Math.floor(quantile * (latencies.length - 1))]!;
    return { served, p50: at(0.5), p99: at(0.99) };
  }
}

function run(...args: string[]): Promise<void> {
  const child = spawn(process.execPath, [mainScript, ...args], { stdio: ["ignore", 2, 2] });
  return new Promise((resolve, reject) => {
    child.on("close", (status) =>
      status === 0 ? resolve() : reject(new Error(`${args[0]} failed`)),
    );
  });
}

/** @param batches - How many of the load's to keep. */
async function restoreAll(
  cluster: ClusterProcesses,
  folder: string,
  timestamps: readonly bigint[],
  batches: number,
) {
  for (const [replica, file] of cluster.files.entries()) {
    rmSync(file);
    const startMs = performance.now();
    const until = `--until=${timestamps[batches - 1]! + 1n}`;
    await run(
      "restore",
      `--from=${folder}`,
      until,
      `--replica=${replica}`,
      "--later-transfers=none",
      file,
    );
    console.log(
      `restored ${formatCount(batches * batchSize)} transfers in ${((performance.now() - startMs) / 1000).toFixed(1)} s`,
    );
  }
  await Promise.all(cluster.files.map((_, replica) => cluster.startReplica(replica)));
  const { client } = new Load(cluster);
  let next = 1n;
  for (let from = 0n; ; ) {
    const page = await client.queryTransfers({ timestamp_min: from, limit: 8189 });
    if (page.length === 0) break;
    for (const { id } of page)
      if (id !== next++) throw new Error(`transfer ${next - 1n} is missing`);
    from = page.at(-1)!.timestamp + 1n;
  }
  client.destroy();
  await cluster.stop();
  if (next - 1n !== BigInt(batches * batchSize))
    throw new Error(`the restored cluster has ${next - 1n} transfers`);
  console.log("the restored cluster has every transfer up to that moment, and none after it");
}

/** @param completes - Waits until everything is restorable. */
async function withBackup(
  cluster: ClusterProcesses,
  folder: string,
  completes: boolean,
  load: () => ReturnType<Load["steady"]>,
) {
  const follower = new Follower(folder, [`--addresses=${cluster.addresses}`, "--interval=1s"]);
  await follower.until(() => follower.log.includes("following"));
  const result = await load();
  if (completes) await follower.untilRestorable(now());
  await follower.stop();
  if (follower.log.includes("gap:")) throw new Error(`the backup fell behind: ${follower.log}`);
  return result;
}

const figures: number[][] = [];
try {
  const cluster = await ClusterProcesses.start(3, { development: false });
  const load = new Load(cluster);
  await load.fill();
  const folder = join(temporaryFolder(values.folder), "backup");
  const restores = !values["no-restore"];
  let rate = 0;
  for (let round = 1; round <= rounds; round += 1) {
    rmSync(folder, { recursive: true, force: true });
    await sleep(restMs);
    rate = share * (await load.maximum());
    const alone = await load.steady(rate);
    const completes = restores && round === rounds;
    const backed = await withBackup(cluster, folder, completes, () => load.steady(rate));
    const rates = [rate * batchSize, alone.served, backed.served];
    figures.push([...rates, alone.p50, backed.p50, alone.p99, backed.p99, backed.p99 / alone.p99]);
  }
  printFigures();
  load.client.destroy();
  await cluster.stop();
  const batches = load.timestamps.length - Math.floor((rate * seconds) / 2);
  if (restores) await restoreAll(cluster, folder, load.timestamps, batches);
} finally {
  await cleanUp();
}

function printFigures(): void {
  const medians = figures[0]!.map((_, column) => median(figures.map((row) => row[column]!)));
  const rows = [...figures, medians].map((row, round) => [
    round < rounds ? String(round + 1) : "median",
    ...row.map((figure, column) => (column < 3 ? formatCount(figure) : figure.toFixed(1))),
  ]);
  const pairs = ["served/s", "p50, ms", "p99, ms"].flatMap((name) => [name, "with backup"]);
  process.stdout.write(formatTable(["round", "offered/s", ...pairs, "p99 ratio"], rows));
}
