/**
 * `npm run soak -- --hosts --healthy=TRIAL`: a busy or slow peer must not be taken for a dead one. All our programs
 * stay connected during full load, or during a state sync over a slow link. Their calls are not judged here.
 *
 * Invariant: every connection has a replica at one end or both, so the replicas' metrics count each one that ends,
 * whichever side gave up. The soak itself opens none to their ports during a trial.
 */
import { statfsSync } from "node:fs";
import { RequestError } from "../../../src/client/index.ts";
import { makeAccount, makeQueryFilter } from "../../reference/make.ts";
import type { Request } from "../history.ts";
import type { HostOptions } from "../options.ts";
import type { Program } from "../program.ts";
import type { Run, Soak } from "../run.ts";
import { callers, HostCluster, programs, replicaNames } from "./cluster.ts";
import { disturbances, type Samples } from "./disturbances.ts";

const megabitsPerSecond = 20;
/** Their blocks take about a minute on that link. */
const transfersPerSyncMinute = 170_000;
/** More than a journal holds. */
const missedOps = 2500;
/** In three data files and the backup. */
const bytesPerTransfer = 1000;
const rateMax = 2_000_000;
const freeBytesMin = 4 * 2 ** 30;
/** When the official client replaces a direct connection is not up to us. */
const isOurs = (name: string): boolean => name !== "official";

export class HealthyTrial implements Soak {
  readonly shortfalls = [];
  summary = "";
  private cluster!: HostCluster;
  private connections: readonly string[] = [];
  /** Far from the ids of the benchmark. */
  private nextId = 1n << 120n;

  constructor(
    private readonly run: Run,
    private readonly options: HostOptions,
  ) {}

  async perform(): Promise<void> {
    this.cluster = await HostCluster.begin(this.run, this.options);
    await Promise.all(programs.filter(isOurs).map((name) => this.cluster.boot(name)));
    await this.callAll();
    const done = await (this.options.healthy === "load" ? this.load() : this.sync());
    this.summary = `${done}\nNo healthy connection was replaced, and the view did not change.`;
  }

  private async load(): Promise<string> {
    const { run } = this;
    const transfersOf = (all: Samples[]): number =>
      Math.max(
        ...all.map((samples) => samples.get('events_total{operation="create_transfers"}') ?? 0),
      );
    // It offers as much as the disk can hold. Random ids cost the most work.
    const seconds = 30 + this.options.durationMs / 1000;
    const rate = Math.min(rateMax, Math.floor(this.spareBytes() / bytesPerTransfer / seconds));
    this.benchmark(
      `--rate=${rate}`,
      "--transfers=2000000000",
      "--batch=8189",
      "--clients=4",
      "--id-order=random",
    );
    // The benchmark first asks for the status, on connections that it closes.
    await run.watch.until("the load", async () => transfersOf(await this.sample()) > 0);
    const before = await this.sample();
    run.say("the load has begun");
    const beganMs = run.elapsedMs;
    const after = await this.observe(
      before,
      () => run.elapsedMs - beganMs >= this.options.durationMs,
    );
    const served = Math.round(
      (1000 * (transfersOf(after) - transfersOf(before))) / (run.elapsedMs - beganMs),
    );
    const limit =
      served < 0.95 * rate
        ? "The cluster was saturated."
        : "The cluster kept up; for full load, free more disk space or make the machine busier.";
    return `Load: ${served} transfers a second, of ${rate} offered. ${limit}`;
  }

  private async sync(): Promise<string> {
    const { cluster, run } = this;
    const follower = (cluster.primary + 1) % replicaNames.length;
    const name = replicaNames[follower]!;
    await cluster.replicas[follower]!.stop();
    const transfers = Math.ceil(
      transfersPerSyncMinute * Math.max(0.25, this.options.durationMs / 60_000),
    );
    const batch = Math.min(8000, Math.floor(transfers / missedOps));
    await this.benchmark(`--transfers=${transfers}`, `--batch=${batch}`).succeed(0, this.limitMs);
    // By then, the replicas have seen the benchmark's connections end.
    await this.callAll();
    const before = await this.sample(follower);
    const missed = before[cluster.primary]!.get("executed_op")!;

    cluster.host(name).limitRate(megabitsPerSecond);
    await cluster.boot(name);
    run.say(`${name} has missed ${transfers} transfers, and returns`);
    const beganMs = run.elapsedMs;
    const hasCaughtUp = (all: Samples[]): boolean =>
      all[follower]!.get("ready") === 1 && all[follower]!.get("executed_op")! >= missed;
    const blocks = (await this.observe(before, hasCaughtUp, follower))[follower]!.get(
      "blocks_synced_total",
    );
    if (!blocks) throw new Error(`${name} has caught up without a state sync`);
    const [{ stats64 }] = JSON.parse(cluster.host(name).sh("ip -json -stats link show eth0"));
    const size = `${blocks} blocks and ${Math.round(stats64.rx.bytes / 1e6)} MB`;
    return `State sync at ${megabitsPerSecond} Mbit/s: ${size} in ${Math.round((run.elapsedMs - beganMs) / 1000)} s.`;
  }

  /** Throws if the disk has none. */
  private spareBytes(): number {
    const { bavail, bsize } = statfsSync(this.run.folder);
    if (bavail * bsize > freeBytesMin) return bavail * bsize - freeBytesMin;
    throw new Error("the disk is nearly full; free some space, or give it fewer --minutes");
  }

  private get limitMs(): number {
    return 5 * this.options.durationMs + 600_000;
  }

  private benchmark(...args: string[]): Program {
    return this.cluster.run("benchmark", [
      "benchmark",
      ...args,
      ...this.cluster.accessOf("auditor"),
    ]);
  }

  /** Waits for one answer to each caller. */
  private async callAll(): Promise<void> {
    const served = callers
      .filter(({ name }) => isOurs(name))
      .map((profile) => {
        const request: Request =
          profile.writes > 0
            ? { method: "createAccounts", argument: [makeAccount(this.nextId++)] }
            : { method: "queryAccounts", argument: makeQueryFilter({ limit: 10 }) };
        return this.run.watch.until(`an answer for '${profile.name}'`, async () => {
          try {
            await this.cluster.connect(profile).send(request);
            return true;
          } catch (error) {
            if (error instanceof RequestError && error.code === "ERR_TIMEOUT") return false;
            throw error;
          }
        });
      });
    await Promise.all(served);
  }

  /** The metrics of every replica. Those of a stopped one are empty. */
  private sample(stopped = -1): Promise<Samples[]> {
    const sampleOf = async (name: string, replica: number): Promise<Samples> => {
      let samples: Samples = new Map();
      if (replica === stopped) return samples;
      await this.run.watch.until(`the metrics of ${name}`, async () => {
        samples = await this.cluster.metricsOf(name, 60_000);
        return samples.has("view");
      });
      return samples;
    };
    return Promise.all(replicaNames.map(sampleOf));
  }

  /** The metrics do not say whose connection has ended. */
  private noteConnections(): void {
    const now = this.cluster.connections();
    for (const old of this.connections) if (!now.includes(old)) this.cluster.note(`ended: ${old}`);
    this.connections = now;
  }

  /** Compares the metrics with `before` about once a second. Returns the last ones. */
  private observe(
    before: Samples[],
    isDone: (all: Samples[]) => boolean,
    syncing = -1,
  ): Promise<Samples[]> {
    const { watch } = this.run;
    this.noteConnections();
    const look = async (): Promise<Samples[]> => {
      for (;;) {
        await Promise.all([this.callAll(), watch.pause(1000)]);
        const now = await this.sample();
        this.noteConnections();
        const found = disturbances(before, now, syncing);
        if (found.length > 0)
          throw new Error(`${found.join("; ")}. events.log names the connections that have ended.`);
        if (isDone(now)) return now;
        this.spareBytes();
      }
    };
    return watch.within("the end of the trial", look(), this.limitMs);
  }
}
