/**
 * `npm run soak -- --large`: one large cluster under sustained load, on a network with delay and loss.
 *
 *   fill half ─▶ upgrade ─▶ fill the rest ─▶ (measure ─▶ each fault ─▶ check sums)* ─▶ check all ─▶ inspect
 *
 * Invariants:
 * - Every delay gets one whole round, however long that takes. Only that round has the full load and loses a file.
 * - The load stops only while sums are checked. Lookups of the newest and of old keys never do.
 * - After every fault, all replicas must be ready again and a hold must expire, both under load.
 *
 * The three replicas have production files and small caches. At the end, the book must have every entry once, and all
 * data files must pass `inspect integrity`. Pauses are printed, but only one of five minutes fails the run.
 */
import { statfsSync } from "node:fs";
import { openBooks } from "../../../src/books/index.ts";
import { levelLatest } from "../../../src/core/format-level.ts";
import { Prng } from "../../../src/core/prng.ts";
import { lastRelease, releasedLevel } from "../../releases/released.ts";
import type { LargeOptions } from "../options.ts";
import { installCommands } from "../program.ts";
import type { Run, Soak } from "../run.ts";
import { Audit } from "./audit.ts";
import { LargeCluster, wholeFileMsMax } from "./cluster.ts";
import { largeFaults } from "./faults.ts";
import { Figures, figure } from "./figures.ts";
import { fullRate, Load } from "./load.ts";
import { Network, replicas } from "./network.ts";
import { chart, Orders } from "./orders.ts";

const writers = 4;
const measureMs = 10_000;
/** Holds cannot expire while the cluster pauses. Beyond the longest pause, they may be this late. */
const lateMsMax = 10_000;

export class LargeSoak implements Soak {
  readonly shortfalls = [];
  readonly summary: Figures;
  private readonly random: Prng;
  private cluster!: LargeCluster;
  private load!: Load;
  private audit!: Audit;
  private faults = 0;
  private memoryMiB = 0;

  constructor(
    private readonly run: Run,
    private readonly options: LargeOptions,
  ) {
    this.summary = new Figures(options.delaysMs);
    this.random = new Prng(options.seed);
  }

  async perform(): Promise<void> {
    const { run, options } = this;
    await this.begin();
    let goesOn = true;
    const lookups = this.lookUpKeys(() => goesOn).catch((error) => run.watch.fail(error));
    await this.fill(Math.floor(options.entries / 2));
    await this.upgrade();
    await this.fill(options.entries);
    const { delaysMs, kinds } = options;
    // The journals are full of large ops now, so this is the slowest restart.
    this.load.rate = options.rate;
    if (kinds.includes("kill-all")) {
      await this.suffer("kill-all after full load", delaysMs[0]!, () =>
        largeFaults["kill-all"](this.cluster),
      );
    }
    for (let turn = 0; turn < delaysMs.length || run.elapsedMs < options.durationMs; turn += 1) {
      await this.round(delaysMs[turn % delaysMs.length]!, turn < delaysMs.length);
    }
    goesOn = false;
    run.say(`${this.faults} faults, and ${await lookups} lookups of acknowledged keys`);
    run.say(`between faults, a replica used up to ${figure(this.memoryMiB)} MiB of memory`);

    this.cluster.network.heal(0);
    const { sent, longestPauseMs } = this.load;
    const { expiries, lateMs } = await this.audit.records(sent, longestPauseMs + lateMsMax);
    run.say(`the book has each of ${this.size}`);
    run.say(`all ${figure(expiries)} timed holds expired, at most ${figure(lateMs / 1000)} s late`);
    await this.cluster.stopAndInspect();
    run.say("every data file is intact");
  }

  private get size(): string {
    return `${figure(this.load.settled)} entries in ${figure(this.cluster.fileGiB)} GiB`;
  }

  private async begin(): Promise<void> {
    const { run, options } = this;
    const network = await Network.make(run);
    network.heal(options.delaysMs[0]);
    run.say(`Node.js ${process.version}, TCP with ${network.congestionControl}`);
    const cluster = new LargeCluster(run, network, installCommands(options.bug));
    await Promise.all(replicas.map((replica) => cluster.createFile("format", replica)));
    for (const replica of replicas) cluster.start(replica);
    await cluster.untilReady(replicas, releasedLevel[lastRelease]);

    const reader = await openBooks(cluster.connect("followers"));
    await run.watch.within("the chart", reader.define(chart));
    const clients = Array.from({ length: writers }, () => openBooks(cluster.connect()));
    const orders = new Orders(Math.ceil(options.entries / 100), options.seed);
    this.cluster = cluster;
    this.audit = new Audit(reader, orders, run.watch);
    this.load = new Load(await Promise.all(clients), orders, run.watch, this.random);
    // No payment may overtake the deposit of its wallet.
    await this.fill(orders.wallets);
  }

  private async lookUpKeys(goesOn: () => boolean): Promise<number> {
    let count = 0;
    for (; goesOn(); count += 2) {
      await this.audit.key(this.load.newest);
      await this.audit.key(this.random.below(this.load.settled));
      await this.run.watch.pause(100);
    }
    return count;
  }

  private async fill(entries: number): Promise<void> {
    const { load, run } = this;
    load.limit = entries;
    load.rate = fullRate;
    while (load.settled < entries) {
      const step = Math.min(entries, load.settled + 1_000_000);
      const { perSecond, pauseMs } = await load.measure(async () => {
        while (load.settled < step) await run.watch.pause(100);
      });
      run.say(`${this.size}: ${figure(perSecond)} a second, pause ${figure(pauseMs / 1000)} s`);
    }
    load.rate = 0;
    load.limit = Number.POSITIVE_INFINITY;
  }

  private async upgrade(): Promise<void> {
    const { cluster } = this;
    this.load.rate = this.options.rate;
    for (const replica of replicas) {
      const levelMin = cluster.released.size === 1 ? levelLatest.number : 0;
      const restart = async (): Promise<void> => {
        await cluster.replicas[replica]!.stop();
        cluster.released.delete(replica);
        cluster.start(replica);
      };
      await this.suffer("upgrade", this.options.delaysMs[0]!, restart, levelMin);
    }
    await this.checkSums();
  }

  private async round(delayMs: number, isFirst: boolean): Promise<void> {
    const { cluster, load, run, summary } = this;
    cluster.network.heal(delayMs);
    load.rate = this.options.rate;
    const steady = await load.measure(() => run.watch.pause(measureMs));
    // A write needs a round trip to a follower. This also proves that the delay is real.
    if (!(steady.p50Ms >= delayMs) && !this.options.bug)
      throw new Error(`writes took only ${steady.p50Ms} ms`);
    summary.add("steady load: entries/s", delayMs, steady.perSecond);
    summary.add("steady load: p50, ms", delayMs, steady.p50Ms);
    summary.add("steady load: p99, ms", delayMs, steady.p99Ms);
    run.say(`${delayMs} ms: p50 ${figure(steady.p50Ms)} ms, p99 ${figure(steady.p99Ms)} ms`);
    if (isFirst) {
      load.rate = fullRate;
      const { perSecond } = await load.measure(() => run.watch.pause(measureMs));
      load.rate = this.options.rate;
      summary.add("full load: entries/s", delayMs, perSecond);
      run.say(`${delayMs} ms: at most ${figure(perSecond)} entries a second`);
    }
    for (const kind of this.options.kinds) {
      if (!isFirst && (kind === "lost-file" || run.elapsedMs > this.options.durationMs)) continue;
      await this.suffer(kind, delayMs, () => largeFaults[kind](cluster, this.random));
    }
    await this.checkSums();
  }

  private async suffer(
    name: string,
    delayMs: number,
    fault: () => Promise<void>,
    levelMin = 0,
  ): Promise<void> {
    const { cluster, load, summary } = this;
    await load.untilAnswered();
    await cluster.untilReady();
    const { view } = cluster;
    let recoveryS = 0;
    const { pauseMs, p99Ms, perSecond } = await load.measure(async () => {
      cluster.note(`${name} at ${delayMs} ms`);
      await fault();
      cluster.note(`end of ${name}`);
      const liftedMs = performance.now();
      await cluster.untilReady(replicas, levelMin, wholeFileMsMax);
      recoveryS = (performance.now() - liftedMs) / 1000;
      await this.audit.expiry();
    });
    this.faults += 1;
    this.memoryMiB = Math.max(
      this.memoryMiB,
      ...cluster.replicas.map((each) => each.peakMemoryMiB),
    );
    summary.add(`${name}: pause, s`, delayMs, pauseMs / 1000);
    summary.add(`${name}: recovery, s`, delayMs, recoveryS);
    this.run.say(
      `${delayMs} ms, ${name}: pause ${figure(pauseMs / 1000)} s, all ready after ${figure(recoveryS)} s, ` +
        `${figure(perSecond)} a second, p99 ${figure(p99Ms)} ms, ${cluster.view - view} new views`,
    );
  }

  private async checkSums(): Promise<void> {
    const { audit, load, run } = this;
    load.rate = 0;
    await load.untilAnswered();
    await audit.expiry();
    await run.watch.within("the trial balance", audit.sums(load.balances));
    run.say(`all sums are right after ${this.size}`);
  }
}

/** Fails at once where the disk would probably fill up an hour later. */
export function checkSpace(
  folder: string,
  { entries, rate, durationMs, delaysMs }: LargeOptions,
): void {
  const [emptyFileBytes, entryBytes] = [2e9, 1100];
  const atFullLoad = 500_000 * delaysMs.length;
  const total = entries + atFullLoad + (rate * durationMs) / 1000;
  const needed = replicas.length * (emptyFileBytes + entryBytes * total);
  const { bavail, bsize } = statfsSync(folder);
  if (bavail * bsize >= needed) return;
  throw new Error(
    `this run needs ${Math.ceil(needed / 1e9)} GB in ${folder}, so set TMPDIR to a larger disk`,
  );
}
