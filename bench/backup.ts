/**
 * What a backup costs, and whether it restores. Two clusters of three run side by side, one with `backup --follow`.
 * They take turns, so that the machine's drift affects both alike; outside its cluster's turn the backup is suspended.
 * Each round measures the maximum speed of the plain cluster, and then offers 70 % of it to each.
 *
 * Reported apart: the round in which the backup starts, those in which it copies its base, and those in which it only follows.
 * At the end, all data files are deleted and restored to the moment before the last round.
 *
 * Usage: node scripts/bench.mjs backup [OPTIONS] [-- OPTIONS OF THE BACKUP]
 *   --rounds=N     with the base, at most; and as many without. Default 8
 *   --seconds=N    of a turn; default 2. A backup that is suspended for 10 s reconnects
 *   --batch=N      default 8189, which needs 45 GB of disk space
 *   --clients=N    default 4
 *   --folder=PATH  where the backup goes; default: next to the data files, which are in TMPDIR
 *   --nice=N       the backup's scheduling priority, 0 to 19
 *   --no-restore
 *   --no-backup    shows how much the two clusters differ by chance
 */
import { spawn } from "node:child_process";
import { existsSync, rmSync, statSync } from "node:fs";
import { setPriority } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { createClient } from "../src/client/index.ts";
import { formatCount, formatTable } from "../src/formats/terminal/output.ts";
import { Follower, filesOf, now } from "../test/backup/backups.ts";
import { ClusterProcesses } from "../test/support/processes/cluster.ts";
import { cleanUp, mainScript, temporaryFolder } from "../test/support/processes/server.ts";
import { median } from "./cluster/load.ts";
import { OpenLoad, type Turn } from "./cluster/open-load.ts";

const { values, positionals: backupOptions } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: "string", default: "8" },
    seconds: { type: "string", default: "2" },
    batch: { type: "string", default: "8189" },
    clients: { type: "string", default: "4" },
    nice: { type: "string" },
    folder: { type: "string" },
    "no-restore": { type: "boolean", default: false },
    "no-backup": { type: "boolean", default: false },
  },
});
const rounds = Number(values.rounds);
const seconds = Number(values.seconds);
const batchSize = Number(values.batch);
const share = 0.7;
/** Lets a cluster finish its background work before the other's turn. */
const restMs = 200;

/** A moment between two turns. */
interface Moment {
  readonly transfers: number;
  readonly lastTimestamp: bigint;
}

class Comparison {
  /** Each round's turns: without the backup, and with it. */
  readonly phases = new Map<string, [Turn, Turn][]>();
  beforeLastRound: Moment = { transfers: 0, lastTimestamp: 0n };
  private readonly maxima: number[] = [];
  private follower: Follower | null = null;

  constructor(
    private readonly plain: OpenLoad,
    private readonly backed: OpenLoad,
  ) {}

  async withBackup(start: () => Follower): Promise<void> {
    await this.round("start", start);
    const follower = this.follower!;
    const copies = (): boolean =>
      !follower.log.includes("is complete") && follower.child.exitCode === null;
    for (let round = 0; round < rounds && copies(); round += 1) await this.round("base");
    const turns = [...this.phases.values()].flat().length;
    const mebibytes = baseBytes(follower.folder) / 2 ** 20 / (seconds * turns);
    console.log(`the base was copied at ${mebibytes.toFixed(0)} MiB/s or more`);
    follower.child.kill("SIGCONT");
    while (copies()) await sleep(restMs);
    for (let round = 0; round < rounds; round += 1) await this.round("following");
    follower.child.kill("SIGCONT");
    await follower.untilRestorable(now());
    await follower.stop();
    if (follower.log.includes("gap:")) throw new Error(`the backup fell behind: ${follower.log}`);
  }

  async round(phase: string, startBackup?: () => Follower): Promise<void> {
    const { maxima, plain, backed } = this;
    this.follower?.child.kill("SIGSTOP");
    do {
      await sleep(restMs);
      maxima.push(await plain.maximum(1));
    } while (maxima.length < 3);
    const rate = share * median(maxima.slice(-3));
    this.beforeLastRound = { transfers: backed.transfers, lastTimestamp: backed.lastTimestamp };
    const without = async (): Promise<Turn> => {
      this.follower?.child.kill("SIGSTOP");
      await sleep(restMs);
      return plain.steady(rate, seconds);
    };
    // The later turn is at a disadvantage if the host rations the disk.
    const early = maxima.length % 2 === 0 ? await without() : null;
    await sleep(restMs);
    this.follower ??= startBackup?.() ?? null;
    this.follower?.child.kill("SIGCONT");
    const withBackup = await backed.steady(rate, seconds);
    const turns: [Turn, Turn] = [early ?? (await without()), withBackup];
    this.phases.set(phase, [...(this.phases.get(phase) ?? []), turns]);
    const p99s = turns.map((turn) => latencyMs([turn], 0.99).toFixed(1)).join(" and ");
    console.log(`${phase}: ${formatCount(rate * batchSize)}/s, p99 ${p99s} ms`);
  }
}

/** Without the packs that are still being written. */
function baseBytes(folder: string): number {
  const packs = existsSync(join(folder, "blocks")) ? filesOf(folder, "blocks") : [];
  return packs.reduce((sum, path) => sum + statSync(path).size, 0);
}

function latencyMs(turns: readonly Turn[], quantile: number): number {
  const all = turns.flatMap((turn) => turn.latenciesMs).sort((a, b) => a - b);
  return all[Math.floor(quantile * (all.length - 1))]!;
}

function mean(figures: readonly number[]): number {
  return figures.reduce((sum, figure) => sum + figure) / figures.length;
}

/** Latencies are over all batches of a phase. One stall can decide that p99, so the median round is shown too. */
function printFigures({ phases }: Comparison): void {
  const p99Ratio = (pairs: readonly [Turn, Turn][]): number => {
    const [without, backed] = sides(pairs).map((turns) => latencyMs(turns, 0.99));
    return backed! / without!;
  };
  const sides = (pairs: readonly [Turn, Turn][]): Turn[][] =>
    [0, 1].map((side) => pairs.map((pair) => pair[side]!));
  const rows = [...phases, ["all", [...phases.values()].flat()] as const].map(([phase, pairs]) => {
    const figures = [
      ...sides(pairs).map((turns) => 100 * mean(turns.map((turn) => turn.served))),
      ...[0.5, 0.99].flatMap((quantile) => sides(pairs).map((turns) => latencyMs(turns, quantile))),
      p99Ratio(pairs),
      median(pairs.map((pair) => p99Ratio([pair]))),
    ];
    const counts = [pairs.length, batchSize * mean(pairs.map(([turn]) => turn.offered))];
    return [phase, ...counts.map(formatCount), ...figures.map((figure) => figure.toFixed(1))];
  });
  const paired = ["served, %", "p50, ms", "p99, ms"].flatMap((name) => [name, "with backup"]);
  const columns = ["", "rounds", "offered/s", ...paired, "p99 ratio", "in the median round"];
  process.stdout.write(formatTable(columns, rows));
}

function run(...args: string[]): Promise<void> {
  const child = spawn(process.execPath, [mainScript, ...args], { stdio: ["ignore", 2, 2] });
  return new Promise((resolve, reject) => {
    child.on("close", (status) =>
      status === 0 ? resolve() : reject(new Error(`${args[0]} failed`)),
    );
  });
}

async function restoreAll(cluster: ClusterProcesses, folder: string, to: Moment): Promise<void> {
  for (const file of cluster.files) rmSync(file);
  for (const [replica, file] of cluster.files.entries()) {
    const startMs = performance.now();
    const options = [
      `--from=${folder}`,
      `--until=${to.lastTimestamp + 1n}`,
      `--replica=${replica}`,
    ];
    await run("restore", ...options, "--later-transfers=none", file);
    const took = ((performance.now() - startMs) / 1000).toFixed(1);
    console.log(`restored ${formatCount(to.transfers)} transfers in ${took} s`);
  }
  await Promise.all(cluster.files.map((_, replica) => cluster.startReplica(replica)));
  const client = createClient({ cluster_id: 0n, replica_addresses: cluster.ports.map(String) });
  const found = new Uint8Array(to.transfers);
  for (let from = 0n; ;) {
    const page = await client.queryTransfers({ timestamp_min: from, limit: 8189 });
    if (page.length === 0) break;
    for (const { id } of page) {
      if (id > to.transfers) throw new Error(`transfer ${id} is from after that moment`);
      found[Number(id) - 1] = 1;
    }
    from = page.at(-1)!.timestamp + 1n;
  }
  client.destroy();
  await cluster.stop();
  if (found.includes(0)) throw new Error(`transfer ${found.indexOf(0) + 1} is missing`);
  console.log("the restored cluster has every transfer up to that moment, and none after it");
}

/** Warm, and with a checkpoint for the backup to copy. */
async function filledCluster(): Promise<[ClusterProcesses, OpenLoad]> {
  const cluster = await ClusterProcesses.start(3, { development: false });
  const load = new OpenLoad(cluster.ports, Number(values.clients), batchSize);
  await load.fill(600, 15);
  return [cluster, load];
}

try {
  const [plainCluster, plain] = await filledCluster();
  const [cluster, backed] = await filledCluster();
  const folder = join(temporaryFolder(values.folder), "backup");
  const options = [`--addresses=${cluster.addresses}`, ...backupOptions];
  const comparison = new Comparison(plain, backed);
  const startBackup = (): Follower => {
    const follower = new Follower(folder, options);
    if (values.nice !== undefined) setPriority(follower.child.pid!, Number(values.nice));
    return follower;
  };
  if (!values["no-backup"]) await comparison.withBackup(startBackup);
  else for (let round = 0; round < rounds; round += 1) await comparison.round("no backup");
  printFigures(comparison);
  for (const load of [plain, backed]) load.close();
  await Promise.all([plainCluster.stop(), cluster.stop()]);
  for (const file of plainCluster.files) rmSync(file);
  const restores = !values["no-restore"] && !values["no-backup"];
  if (restores) await restoreAll(cluster, folder, comparison.beforeLastRound);
} finally {
  await cleanUp();
}
