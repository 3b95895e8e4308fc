/**
 * `npm run soak -- --hosts`: one cluster on test hosts meets the faults of real networks.
 *
 *   (a fault under light load ─▶ heal ─▶ measure the pauses ─▶ audit ─▶ check)* ─▶ check the feed ─▶ restore ─▶ check
 *
 * Invariant: a pause ends only with proof from after the healing. That is the answer to a new call, or a new write in
 * the feed or the backup. For the replicas, it is that all hear each other.
 *
 * The hosts have IPv4, a name server and TLS, and no packet can leave them. The gateway only reads. A table shows the
 * longest pause after each kind of fault, beside the promised time, but only a pause of five minutes fails the run.
 * `node scripts/download.mjs test-hosts` gets the programs that this needs. The trial `--healthy=load` needs 1 kB in
 * $TMPDIR for each transfer.
 */
import { Checker } from "../checker.ts";
import { Clients } from "../clients.ts";
import { deck } from "../draw.ts";
import type { HostOptions } from "../options.ts";
import type { Run, Soak } from "../run.ts";
import { Tally } from "../tally.ts";
import { callers, HostCluster, programs } from "./cluster.ts";
import { type HostFaultKind, hostFaults } from "./faults.ts";
import { Feed } from "./feed.ts";
import { Pauses, seconds, subjects } from "./pauses.ts";

/** Longer than a replica reports a peer as reachable after its last answer. */
const faultMsMin = 5000;
/** Long enough for every limit on silence, and for retries to slow down. */
const faultMsMax = 40_000;
/** How long the name server may stay down after `no-names`. A program that waits for it shows in the table. */
const noNamesMs = 30_000;
const overtimeMsMax = 30 * 60_000;

export class HostSoak implements Soak {
  private readonly tally = new Tally();
  private readonly pauses = new Pauses();
  private readonly checker = new Checker();
  /** Those that have not recovered from the last fault. */
  private paused = new Set<string>();
  private cluster!: HostCluster;
  private clients!: Clients;

  constructor(
    private readonly run: Run,
    private readonly options: HostOptions,
  ) {}

  get summary(): string {
    return `${this.tally}\n\n${this.pauses}`;
  }

  get shortfalls(): string[] {
    return this.tally.shortfalls(this.options.kinds, this.tally.faults.total, callers);
  }

  async perform(): Promise<void> {
    const { run, options } = this;
    const cluster = await HostCluster.begin(run, options);
    const clients = new Clients(cluster, callers);
    [this.cluster, this.clients] = [cluster, clients];
    await Promise.all([...programs, "auditor"].map((name) => cluster.boot(name)));
    await run.watch.within("the first answers", clients.open());
    await clients.openBook(this.checker.model);

    const nextKind = deck(cluster.random, options.kinds);
    while (run.elapsedMs < options.durationMs + (this.shortfalls.length > 0 ? overtimeMsMax : 0))
      await this.round(nextKind());

    await this.check(true);
    await this.checkFeed();
    clients.close();
    await cluster.stop();
    cluster.compareCheckpoints();
    await cluster.restore();
    await cluster.boot("auditor");
    await run.watch.within("the restored cluster", clients.resume());
    await this.check(true);
    run.say("the backup restores to the state of the model");
  }

  private async round(kind: HostFaultKind): Promise<void> {
    const { cluster, clients, run } = this;
    const { watch, random } = cluster;
    let goesOn = true;
    const load = clients
      .load(
        () => goesOn,
        () => false,
      )
      .catch((error) => watch.fail(error));
    // Every program must be at work when the fault comes.
    await Promise.all(programs.map((name) => this.untilServed(name)));
    await watch.beat(random.below(20));

    const drawnMs = random.range(faultMsMin, random.chance(0.25) ? faultMsMax : faultMsMax / 3);
    const lastMs = run.elapsedMs < this.options.durationMs ? drawnMs : faultMsMin;
    const beganMs = performance.now();
    cluster.note(kind);
    await hostFaults[kind](cluster, () => watch.pause(lastMs));
    cluster.note("healed");
    // A firewall never stops a new connection, so its whole pause counts.
    const measured = this.measure(kind === "firewall" ? beganMs : performance.now());
    if (kind === "no-names") {
      await Promise.race([measured, watch.pause(noNamesMs)]);
      cluster.nameServer.drop();
    }
    const pausesMs = await measured;
    this.pauses.add(kind, pausesMs);
    this.tally.faults.add(kind);
    run.say(
      `${kind}: ${subjects.map((name, at) => `${name} ${seconds(pausesMs[at]!)}`).join(", ")}`,
    );

    goesOn = false;
    await cluster.untilReady();
    await watch.within("the clients' last calls", load);
    await this.check(false);
  }

  /** Milliseconds until each subject works. */
  private measure(healedMs: number): Promise<number[]> {
    this.paused = new Set(subjects);
    const pauseOf = async (name: string): Promise<number> => {
      await this.untilServed(name);
      const endMs = performance.now();
      this.paused.delete(name);
      this.cluster.note(`  ${name} paused for ${seconds(endMs - healedMs)} s`);
      return endMs - healedMs;
    };
    return Promise.all(subjects.map(pauseOf));
  }

  /** The feed and the backup need the writes of the load. */
  private async untilServed(name: string): Promise<void> {
    const { cluster } = this;
    const { watch } = cluster;
    const nowMs = Date.now();
    if (name === "replicas") {
      await watch.soon("the replicas to connect", () => cluster.areConnected());
    } else if (name === "feed") {
      await watch.soon("the feed", () => cluster.feed.latestMs > nowMs);
    } else if (name === "backup") {
      await watch.soon("the backup", async () => {
        const metrics = await cluster.metricsOf(name);
        return 1000 * (metrics.get("backup_restorable_timestamp_seconds") ?? 0) > nowMs;
      });
    } else {
      await watch.within(`an answer for '${name}'`, this.clients.untilServed(name));
    }
  }

  private async check(whole: boolean): Promise<void> {
    await this.run.watch.within("the audit", this.clients.audit(whole));
    const calls = this.clients.take();
    this.tally.other.add("expired holds", this.checker.check(calls));
    this.tally.addCalls(calls);
  }

  private async checkFeed(): Promise<void> {
    const { cluster, run } = this;
    const fresh = new Feed();
    const args = ["feed", "--to=stdout", "--once", ...cluster.accessOf("feed")];
    await cluster.run("fresh-feed", args, fresh.listen()).succeed();
    const last = [...fresh.lines].at(-1)!;
    await run.watch.until("the feed's last event", () => cluster.feed.lines.has(last));
    cluster.feed.check(fresh, this.checker.model);
    run.say(`the feed has delivered all ${fresh.lines.size} events in order`);
  }

  /** Saves the history. */
  async explain(failure: Error): Promise<Error> {
    this.clients?.take();
    if (this.paused.size > 0)
      failure.message += `\nNot recovered from the last fault: ${[...this.paused].join(", ")}.`;
    return failure;
  }
}
