/**
 * How long a replica of three whose data file is gone takes until the others have rebuilt it, while the
 * cluster serves clients: `pacioli benchmark` fills the cluster, one replica is killed, its file removed
 * and made again by `pacioli recover`, and it starts while clients of this process go on with a steady
 * load. The rate and the latencies of that load are told before, during and after, and so is how often
 * the replica moved to another checkpoint, and what it fetched.
 *
 * Usage: node scripts/bench.mjs rebuild -- [OPTIONS]
 *   --transfers=5000000 --accounts=100000 --id-order=random   what the cluster holds
 *   --fill-batch=8189          in requests of so many transfers
 *   --clients=1 --batch=1000 --every=50    the load meanwhile: each client sends so many transfers every so many
 *                              milliseconds; 0 is as fast as it can. 48 clients with --batch=1 --every=9.6 make
 *                              5,000 requests a second
 *   --development              small data files, with a checkpoint every 20 ops
 *   --quiet=15                 seconds of load before the replica is lost, without it, and afterwards
 *   --minutes=20               gives up after that time
 */
import { execFile, spawn } from "node:child_process";
import { statSync } from "node:fs";
import { rm } from "node:fs/promises";
import { parseArgs, promisify } from "node:util";
import { mainScript } from "../src/cli/paths.ts";
import { createClient, TransferBatch } from "../src/client/index.ts";
import { blockSize } from "../src/core/limits.ts";
import {
  formatBytes,
  formatCount,
  formatMilliseconds,
  formatTable,
} from "../src/formats/terminal/output.ts";
import { Latencies } from "../src/tools/benchmark/latencies.ts";
import { processUsage } from "../src/tools/benchmark/process-usage.ts";
import { makeAccount } from "../test/reference/make.ts";
import { ClusterProcesses } from "../test/support/processes/cluster.ts";
import { cleanUp, ServerProcess } from "../test/support/processes/server.ts";

const { values } = parseArgs({
  options: {
    transfers: { type: "string", default: "5000000" },
    accounts: { type: "string", default: "100000" },
    "id-order": { type: "string", default: "random" },
    batch: { type: "string", default: "1000" },
    "fill-batch": { type: "string", default: "8189" },
    clients: { type: "string", default: "1" },
    every: { type: "string", default: "50" },
    development: { type: "boolean", default: false },
    quiet: { type: "string", default: "15" },
    minutes: { type: "string", default: "20" },
  },
});

const lost = 2;
const quietMs = Number(values.quiet) * 1000;
const everyMs = Number(values.every);
const batchSize = Number(values.batch);
const { development } = values;
const accountCount = 1000;
/** Far from the ids that `pacioli benchmark` takes. */
const firstId = 2n ** 100n;

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Fills the cluster; rejects when an answer or the balances are wrong. */
function fill(addresses: string): Promise<void> {
  const load = [
    `--addresses=${addresses}`,
    `--transfers=${values.transfers}`,
    `--accounts=${values.accounts}`,
    `--id-order=${values["id-order"]}`,
    `--batch=${values["fill-batch"]}`,
  ];
  const child = spawn(process.execPath, [mainScript, "benchmark", ...load], {
    stdio: ["ignore", process.stderr, process.stderr],
  });
  return new Promise((resolve, reject) => {
    child.on("close", (code) => {
      if (code === 0) resolve();
      else reject(new Error(`the benchmark ended with ${code}`));
    });
  });
}

/** The load that goes on meanwhile. Its latencies are counted for the phase that it is told. */
class Load {
  private readonly clients: ReturnType<typeof createClient>[] = [];
  private stopped = false;
  private phase = "";
  private nextId = firstId;
  readonly phases = new Map<string, { latencies: Latencies; began: number; ended: number }>();

  constructor(ports: readonly number[]) {
    for (let count = 0; count < Number(values.clients); count += 1) {
      this.clients.push(createClient({ cluster_id: 0n, replica_addresses: ports.map(String) }));
    }
  }

  enter(phase: string): void {
    const now = performance.now();
    const before = this.phases.get(this.phase);
    if (before !== undefined) before.ended = now;
    this.phase = phase;
    this.phases.set(phase, { latencies: new Latencies(), began: now, ended: now });
  }

  async run(): Promise<void> {
    const accounts = Array.from({ length: accountCount }, (_, index) =>
      makeAccount(firstId + BigInt(index)),
    );
    await this.clients[0]!.createAccounts(accounts);
    await Promise.all(this.clients.map((client, index) => this.runClient(client, index)));
    for (const client of this.clients) client.destroy();
  }

  private async runClient(client: ReturnType<typeof createClient>, index: number): Promise<void> {
    const batch = new TransferBatch(batchSize);
    // Spread over the interval. A client that is late does not make up for it.
    let due = performance.now() + (everyMs * index) / this.clients.length;
    while (!this.stopped) {
      const early = due - performance.now();
      if (early > 0) await pause(early);
      this.build(batch);
      const sent = performance.now();
      const results = await client.createTransferBatch(batch);
      if (results.refused > 0) throw new Error("the cluster did not create every transfer");
      const now = performance.now();
      this.phases.get(this.phase)?.latencies.add(now - sent);
      due = Math.max(due + everyMs, now - everyMs);
    }
  }

  private build(batch: TransferBatch): void {
    batch.clear();
    for (let index = 0; index < batchSize; index += 1) {
      batch.next();
      batch.id = this.nextId;
      batch.debit_account_id = firstId + (this.nextId % BigInt(accountCount));
      batch.credit_account_id = firstId + ((this.nextId + 1n) % BigInt(accountCount));
      batch.amount = 1;
      batch.ledger = 1;
      batch.code = 1;
      this.nextId += 1n;
    }
  }

  end(): void {
    this.enter("end");
    this.phases.delete("end");
    this.stopped = true;
  }

  /** Rate and latencies by phase. */
  table(): string {
    const rows = [...this.phases].map(([phase, { latencies, began, ended }]) => [
      phase,
      formatCount((latencies.count * 1000) / (ended - began)),
      formatCount((latencies.count * batchSize * 1000) / (ended - began)),
      ...latencies.percentiles([0.5, 0.99, 1]).map(formatMilliseconds),
    ]);
    return formatTable(["load", "requests/s", "transfers/s", "p50", "p99", "slowest"], rows);
  }
}

async function untilLog(cluster: ClusterProcesses, pattern: RegExp): Promise<void> {
  const deadline = performance.now() + Number(values.minutes) * 60_000;
  for (;;) {
    const server = cluster.servers[lost]!;
    server.assertAlive();
    if (pattern.test(server.log)) return;
    if (performance.now() > deadline) throw new Error(`not in time: ${pattern}\n${cluster.logs}`);
    await pause(50);
  }
}

async function rebuild(cluster: ClusterProcesses): Promise<void> {
  const path = cluster.files[lost]!;
  const sizeBefore = statSync(path).blocks * 512;
  const load = new Load(cluster.ports);
  load.enter("three replicas");
  const running = load.run();
  await pause(quietMs);
  load.enter("two replicas");
  await cluster.kill(lost);
  // The load runs in this process, so nothing here may block it.
  await rm(path);
  await promisify(execFile)(process.execPath, [
    mainScript,
    "recover",
    "--cluster=0",
    `--replica=${lost}`,
    "--replica-count=3",
    ...(development ? ["--development"] : []),
    path,
  ]);
  await pause(quietMs);

  load.enter("while it is rebuilt");
  const began = performance.now();
  // Not `startReplica`, which would not wait so long for it to listen.
  const server = ServerProcess.spawn(path, { addresses: cluster.addresses, development });
  cluster.servers[lost] = server;
  try {
    await untilLog(cluster, /rebuilt from the other replicas/);
  } catch (error) {
    load.enter("end");
    process.stdout.write(load.table());
    throw error;
  }
  const fullMs = performance.now() - began;
  await cluster.untilCaughtUp(lost);
  const caughtUpMs = performance.now() - began;
  load.enter("three again");
  await pause(quietMs);
  load.end();
  await running;

  process.stdout.write(load.table());
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
  const moves = server.log.match(/moving to the cluster's checkpoint/g)?.length ?? 0;
  let blocks = 0;
  for (const [, count] of server.log.matchAll(/(\d+) blocks? came from other replicas\n/g)) {
    blocks += Number(count);
  }
  console.log(
    `It moved ${moves} times and fetched ${formatCount(blocks)} blocks, ${formatBytes(blocks * blockSize)}.`,
  );
  console.log(
    `The replica took full part after ${seconds(fullMs)} and had executed what was new after ` +
      `${seconds(caughtUpMs)}.\n` +
      `Its file takes ${formatBytes(statSync(path).blocks * 512)}; the lost one took ${formatBytes(sizeBefore)}. ` +
      `Memory: at most ${formatBytes(processUsage(server.processId)?.residentBytesMax ?? 0)}.\n\n${server.log}`,
  );
}

const cluster = await ClusterProcesses.start(3, { development });
try {
  await fill(cluster.addresses);
  await rebuild(cluster);
  await cluster.stop();
} finally {
  await cleanUp();
}
