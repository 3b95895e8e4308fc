/**
 * What a backup costs, and whether it restores. Three replicas are filled at full speed. Then they get a steady load at
 * 70 % of that speed, alternately without and with `backup --follow`. Each backup has a new folder, so it copies its
 * base during the load. At the end, all data files are deleted and restored to a moment of the last load.
 *
 * The load is open: a batch's latency counts from when it was due, so a stall also shows in the batches behind it.
 *
 * Usage: node scripts/bench.mjs backup [--rounds=N] [--seconds=N] [--batch=N] [--folder=PATH]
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
import { Follower, now, statusOf } from "../test/backup/backups.ts";
import { ClusterProcesses } from "../test/process/cluster.ts";
import { cleanUp, mainScript, temporaryFolder } from "../test/process/server.ts";
import { median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "20" },
    batch: { type: "string", default: "8189" },
    folder: { type: "string" },
  },
});
const [rounds, seconds, batchSize] = [values.rounds, values.seconds, values.batch].map(Number) as [
  number,
  number,
  number,
];
const accounts = 10_000;
const fillSeconds = 6;
const share = 0.7;
const restMs = 4000;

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

  /** @returns Batches per second, after a warm-up. */
  async fill(): Promise<number> {
    for (let first = 1; first <= accounts; first += 5000) {
      const ids = Array.from({ length: 5000 }, (_, at) => BigInt(first + at));
      await this.client.createAccounts(ids.map((id) => ({ id, ledger: 1, code: 1 })));
    }
    let before = 0;
    for (const duration of [2, fillSeconds]) {
      before = this.timestamps.length;
      for (const endMs = performance.now() + duration * 1000; performance.now() < endMs; )
        await this.send();
    }
    const perSecond = (this.timestamps.length - before) / fillSeconds;
    // Until there is a checkpoint for the backup to copy.
    while (this.timestamps.length < 700) await this.send();
    return perSecond;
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

type Result = Awaited<ReturnType<Load["steady"]>>;
const results = { without: [] as Result[], with: [] as Result[] };
try {
  const cluster = await ClusterProcesses.start(3, { development: false });
  // Formatting has written gigabytes, which a throttled disk needs time to forget.
  await sleep(restMs);
  const load = new Load(cluster);
  const maximum = await load.fill();
  const rate = share * maximum;
  console.log(
    `maximum ${formatCount(maximum * batchSize)} transfers/s, offered ${formatCount(rate * batchSize)}`,
  );
  const folder = join(temporaryFolder(values.folder), "backup");
  for (let round = 0; round < rounds; round += 1) {
    for (const mode of ["without", "with"] as const) {
      rmSync(folder, { recursive: true, force: true });
      await sleep(restMs);
      const follower =
        mode === "with"
          ? new Follower(folder, [`--addresses=${cluster.addresses}`, "--interval=1s"])
          : null;
      await follower?.until(() => follower.log.includes("following"));
      const result = await load.steady(rate);
      results[mode].push(result);
      console.error(mode, JSON.stringify(result));
      await follower?.untilRestorable(now());
      await follower?.stop();
      if (follower !== null) console.error(`${follower.log}gaps: ${(await statusOf(folder)).gaps}`);
    }
  }
  load.client.destroy();
  await cluster.stop();
  await restoreAll(
    cluster,
    folder,
    load.timestamps,
    load.timestamps.length - Math.floor((rate * seconds) / 2),
  );
} finally {
  await cleanUp();
}

const rows = Object.entries(results).map(([mode, all]) => [
  `${mode} a backup`,
  formatCount(median(all.map(({ served }) => served))),
  ...(["p50", "p99"] as const).map((name) => median(all.map((result) => result[name])).toFixed(1)),
]);
process.stdout.write(
  formatTable([`medians of ${rounds}`, "transfers/s", "p50, ms", "p99, ms"], rows),
);
