/**
 * The life of one cluster under load, with the package of the last release:
 *
 *   all old ▶ upgrade, raise postponed ▶ return ▶ upgrade ▶ raise ▶ the release refuses the files
 *
 * A release that has the latest level needs no raise, and opens the files to the end. CI leaves out its second upgrade.
 *
 * Members are replaced one at a time, the primary included, and killed in between. At most one replica is down or
 * behind at any time. After each stage the judge compares the cluster with the reference ledger.
 */
import { deepStrictEqual, equal, match, ok } from "node:assert";
import { execFileSync } from "node:child_process";
import { levelLatest } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { lastRelease, releasedLevel, releasedMain } from "../releases/released.ts";
import { ClientProcess } from "../support/processes/client-process.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { ClusterSession } from "../support/processes/cluster-session.ts";
import { type ClientKind, FaultLoad, pause } from "../support/processes/fault-load.ts";
import { checkpointOf, lostPlaces } from "../support/processes/file-damage.ts";
import { Judge } from "../support/processes/judge.ts";
import { levelsInFile, levelsOn, untilLevel } from "../support/processes/levels.ts";
import { SeenCheckpoints } from "../support/processes/seen-checkpoints.ts";
import { copyDataFile, mainScript } from "../support/processes/server.ts";
import { watched } from "../support/processes/server-watch.ts";
import { Workload } from "../support/processes/workload.ts";
import { isNightly } from "../support/sweeps.ts";
import { LastingRecords } from "./lasting-records.ts";

export interface UpgradeOptions {
  readonly seed: number;
  /** With a standby, the run tries every reason to postpone the raise. Without one, it has a kill near the raise. */
  readonly standby: boolean;
  /** Also run an official client and ours, and measure plain failovers for comparison. */
  readonly measures: boolean;
}

/** The longest wait of a request of each kind of client, while one thing happened. */
export interface Pause {
  readonly event: string;
  readonly waitMs: Readonly<Record<ClientKind, number>>;
}

export interface UpgradeSummary {
  readonly seconds: number;
  readonly requests: number;
  readonly expired: number;
  readonly kills: number;
  readonly checkpointsCompared: number;
  readonly pauses: readonly Pause[];
}

/** What a member runs: the release, this build, or this build held at the release's level. */
type Program = "old" | "new" | "held";

const replicaCount = 3;
const replicas = Array.from({ length: replicaCount }, (_, replica) => replica);
const standby = replicaCount;
const latest = levelLatest.number;
const oldLevel = releasedLevel[lastRelease];
const raises = oldLevel < latest;
/** Between two requests of one client. */
const pauseMs = 30;
/** Shorter than a failover, so that the sessions show how long the cluster itself pauses. */
const retryMs = 50;
/** Members compare their levels once a second, so a raise that is due happens within this time. */
const raiseWindowMs = 2200;
/** On a busy machine, a replica may not catch up under load. After this time, the clients slow down. */
const calmAfterMs = 4000;
/** A run that measures prints the logs after a pause of this length, so that its cause can be found. */
const reportedPauseMs = 1500;

class UpgradeRun {
  /** What was done when, for debugging a failure. */
  readonly events: string[] = [];
  private readonly began = performance.now();
  private readonly judge = new Judge();
  private readonly random: Prng;
  private readonly load: FaultLoad;
  private readonly records: LastingRecords;
  private readonly sessions: ClusterSession[] = [];
  private readonly clients: { readonly kind: "official" | "own"; process: ClientProcess }[] = [];
  private readonly pauses: Pause[] = [];
  /** The releases that have led the other one through a checkpoint. */
  private readonly leaders = new Set<"old" | "new">();
  private kills = 0;
  private readonly programs: Program[];
  private readonly checkpoints: SeenCheckpoints;

  constructor(
    private readonly options: UpgradeOptions,
    private readonly oldMain: string,
    private readonly cluster: ClusterProcesses,
    private readonly probe: ClusterSession,
  ) {
    this.programs = cluster.files.map(() => "old");
    this.checkpoints = new SeenCheckpoints(cluster.files);
    this.random = new Prng(options.seed);
    this.load = new FaultLoad(new Workload(new Prng(options.seed + 1)), this.judge, pauseMs);
    this.records = new LastingRecords(probe, this.judge);
  }

  async run(): Promise<UpgradeSummary> {
    const { options, records, judge, load } = this;
    await records.create(4);
    await load.prepare(this.probe);
    await this.connect();
    await this.stage(() => this.upgradeWithoutRaise());
    await this.stage(() => this.roll("return", () => "old"));
    const upgradesAgain = raises || isNightly;
    if (upgradesAgain) {
      await this.stage(() => (options.standby ? this.raiseWithStandby() : this.raiseWithKill()));
      await this.stage(() => this.runRaised());
    }
    await records.importNow();
    await judge.verify(this.probe, true);
    deepStrictEqual([...this.leaders].sort(), ["new", "old"]);
    await this.checkFiles();
    if (upgradesAgain) await (raises ? this.expectRefusal() : this.expectReturn());
    const checkpointsCompared = this.checkpoints.compared;
    const { kills, pauses } = this;
    const { judged: requests, expired } = judge;
    const seconds = Math.round((performance.now() - this.began) / 1000);
    return { seconds, requests, expired, kills, checkpointsCompared, pauses };
  }

  close(): void {
    for (const { process } of this.clients) process.close();
    for (const session of this.sessions) session.close();
  }

  private async connect(): Promise<void> {
    const ports = this.cluster.replicaPorts;
    for (let count = 0; count < 2; count += 1) {
      this.sessions.push(await ClusterSession.register(ports, retryMs));
    }
    if (!this.options.measures) return;
    this.clients.push(
      { kind: "official", process: new ClientProcess(ports) },
      { kind: "own", process: new ClientProcess(ports, "pacioli/client") },
    );
    // Their start is no pause of the cluster.
    await Promise.all(this.clients.map(({ process }) => process.call("lookupAccounts", [1n])));
  }

  /** Runs the steps under load, and then the judge. */
  private async stage(steps: () => Promise<void>): Promise<void> {
    const { load } = this;
    const phase = { stop: false };
    const lead = async (): Promise<void> => {
      await steps();
      await this.records.use();
    };
    await Promise.all([
      ...this.sessions.map((session) => load.runSession(session, phase)),
      ...this.clients.map(({ kind, process }) => load.runClient(process, kind, phase)),
      lead().finally(() => {
        phase.stop = true;
      }),
    ]);
    await this.judge.verify(this.probe, false);
  }

  // The stages.

  private async upgradeWithoutRaise(): Promise<void> {
    const { options, random } = this;
    if (options.measures) await this.crash(this.primary, `plain failover: ${lastRelease}`);
    // The old standby postpones the raise; without one, a single replica with the option does.
    const held = options.standby || !raises ? null : random.below(replicaCount);
    await this.roll("upgrade", (replica) => (replica === held ? "held" : "new"));
    if (raises) await this.expectNoRaise();
  }

  private async raiseWithStandby(): Promise<void> {
    const [first, second, last] = this.shuffled as [number, number, number];
    for (const member of [standby, first, second]) await this.replace("upgrade", member, "new");
    await this.replace("upgrade", last, "held");
    await this.expectNoRaise();
    // The standby has offered the latest level. Now that it is down, it might come back with the last release.
    await this.end(standby, "kill");
    await this.replace("restart", last, "new");
    await this.expectNoRaise();
    await this.start(standby, "new");
    await this.measure("raise", () => untilLevel(this.cluster.replicaPorts, latest));
  }

  private async raiseWithKill(): Promise<void> {
    const { cluster, random } = this;
    const [first, second, last] = this.shuffled as [number, number, number];
    for (const replica of [first, second]) await this.replace("upgrade", replica, "new");
    await this.crash(random.below(replicaCount), "kill in a mixed cluster");
    await this.replace("upgrade", last, "new");
    await this.measure("raise", () => pause(random.range(0, 1000)));
    await this.crash(this.primary, "kill near the raise");
    await this.measure("raise", () => untilLevel(cluster.replicaPorts, latest));
  }

  private async runRaised(): Promise<void> {
    await this.records.untilHoldsExpire();
    await this.untilCheckpoints(2);
    await this.crash(this.primary, `plain failover: level ${latest}`);
  }

  private async checkFiles(): Promise<void> {
    const { cluster } = this;
    const { files } = cluster;
    // Without load, all members reach the same checkpoint.
    await until(
      () => {
        const checkpoints = files.map((file) => checkpointOf(file));
        return checkpoints.every(({ op, whole }) => whole && op === checkpoints[0]!.op);
      },
      () => "all members to reach one checkpoint",
    );
    await Promise.all(files.map((_, member) => cluster.end(member, "stop")));
    this.checkpoints.compare();
    for (const file of files) {
      deepStrictEqual(await lostPlaces(file), []);
      const { checkpointLevel, levelNeeded } = await levelsInFile(file);
      deepStrictEqual([checkpointLevel, levelNeeded], [latest, latest]);
    }
  }

  private async expectRefusal(): Promise<void> {
    const { cluster } = this;
    const { files } = cluster;
    const member = this.random.below(files.length);
    const file = files[member]!;
    copyDataFile(file, `${file}.before`);
    const refusing = cluster.spawn(member);
    const opened = refusing.untilListening().then(
      () => true,
      () => false,
    );
    ok(!(await opened), "the release does not open a raised file");
    equal((await refusing.untilEnded()).code, 1);
    match(
      refusing.log,
      new RegExp(
        `The data file has format version ${latest}, this program reads 1 to ${oldLevel}\\.`,
      ),
    );
    execFileSync("cmp", [file, `${file}.before`]);
  }

  private async expectReturn(): Promise<void> {
    const { cluster } = this;
    await Promise.all(cluster.files.map((_, member) => this.start(member, "old")));
    await this.judge.verify(this.probe, true);
    await Promise.all(cluster.files.map((_, member) => cluster.end(member, "stop")));
  }

  // Their steps.

  /** Replaces the followers, lets them follow the other release through checkpoints, and then replaces the primary. */
  private async roll(event: string, programOf: (replica: number) => Program): Promise<void> {
    const { primary } = this;
    const order = [...this.shuffled.filter((replica) => replica !== primary), primary];
    for (const [index, replica] of order.entries()) {
      if (index === 1 && this.options.measures) {
        await this.crash(order[this.random.below(2)]!, "kill in a mixed cluster");
      }
      if (index === order.length - 1) await this.untilOtherReleaseFollows(replica);
      await this.replace(event, replica, programOf(replica));
    }
  }

  /** A slow machine may have elected another primary meanwhile. */
  private async untilOtherReleaseFollows(leader: number): Promise<void> {
    while (this.primary !== leader) await this.crash(this.primary, "kill in a mixed cluster");
    await this.untilCheckpoints(2);
    this.leaders.add(this.programs[leader] === "old" ? "old" : "new");
  }

  private replace(event: string, member: number, program: Program): Promise<void> {
    const role = member === this.primary ? "primary" : "other member";
    const how = this.random.chance(0.3) ? "kill" : "stop";
    return this.measure(`${event}: ${role}`, () => this.restart(member, how, program));
  }

  private crash(replica: number, event: string): Promise<void> {
    const program = this.programs[replica]!;
    return this.measure(event, () => this.restart(replica, "kill", program));
  }

  private async restart(member: number, how: "kill" | "stop", program: Program): Promise<void> {
    await this.end(member, how);
    await this.start(member, program);
    this.note(`member ${member} runs as ${program}`);
    if (member !== standby) await this.untilCaughtUp(member);
    this.checkpoints.compare();
  }

  private async start(member: number, program: Program): Promise<void> {
    const main = program === "old" ? this.oldMain : mainScript;
    const args = program === "held" ? [`--level-max=${oldLevel}`] : [];
    this.programs[member] = program;
    await this.cluster.startReplica(member, this.cluster.addresses, { main, args });
  }

  private async end(member: number, how: "kill" | "stop"): Promise<void> {
    this.note(`${how} member ${member}; the primary is ${this.primary}`);
    if (how === "kill") this.kills += 1;
    await this.cluster.end(member, how);
  }

  /** Waits as docs/operating/clusters.md says. Stopping the next replica earlier would stall the clients. */
  private async untilCaughtUp(replica: number): Promise<void> {
    const { cluster, load, probe } = this;
    const calm = setTimeout(() => {
      load.slow = true;
      this.note(`clients slow down for replica ${replica}`);
    }, calmAfterMs);
    try {
      // The reply tells the current view.
      const { operation, body } = load.markerRequest();
      await load.request(probe, operation, body);
      await until(
        () =>
          (this.saysUpToDate(replica) || this.primary === replica) &&
          checkpointOf(cluster.files[replica]!).whole,
        () => `replica ${replica} to catch up`,
      );
    } finally {
      clearTimeout(calm);
      load.slow = false;
    }
  }

  /** Whether the member has logged the line that an operator waits for, and has begun no state sync since. */
  private saysUpToDate(member: number): boolean {
    const { log } = this.cluster.servers[member]!;
    return (
      log.lastIndexOf("up to date with the cluster") > log.lastIndexOf("moving to the cluster")
    );
  }

  /** Waits until every replica has written this many more checkpoints. */
  private async untilCheckpoints(count: number): Promise<void> {
    const { cluster } = this;
    const opsNow = (): number[] => replicas.map((index) => checkpointOf(cluster.files[index]!).op);
    for (let passed = 0; passed < count; passed += 1) {
      const newest = Math.max(...opsNow());
      await until(
        () => Math.min(...opsNow()) > newest,
        () => `a checkpoint after op ${newest}`,
      );
      this.checkpoints.compare();
    }
  }

  private async expectNoRaise(): Promise<void> {
    await pause(raiseWindowMs);
    const { files, replicaPorts } = this.cluster;
    let levels: (number | null)[] = [];
    // A replica does not answer while it reopens its file after a state sync.
    await until(
      async () => {
        levels = await levelsOn(replicaPorts);
        return !levels.includes(null);
      },
      () => "all replicas to tell their level",
    );
    deepStrictEqual(levels, [oldLevel, oldLevel, oldLevel]);
    for (const file of files) equal(checkpointOf(file).fileVersion, oldLevel);
  }

  private async measure(event: string, step: () => Promise<void>): Promise<void> {
    const { load } = this;
    const waitMs = { session: 0, official: 0, own: 0 };
    load.longestWaitMs = waitMs;
    await step();
    // A client that still waits belongs to this event, not to the next one.
    const { official, own } = load.counts;
    await until(
      () => !this.options.measures || (load.counts.official > official && load.counts.own > own),
      () => "answers for all clients",
    );
    this.pauses.push({ event, waitMs: { ...waitMs } });
    if (!this.options.measures || waitMs.session < reportedPauseMs) return;
    const steps = this.events.slice(-4).join("\n");
    console.log(
      `${event}: a pause of ${Math.round(waitMs.session)} ms\n${steps}\n${this.cluster.allLogs}`,
    );
  }

  /** As clients have heard. */
  private get primary(): number {
    return Math.max(...[this.probe, ...this.sessions].map(({ view }) => view)) % replicaCount;
  }

  private get shuffled(): number[] {
    const left = [...replicas];
    return replicas.map(() => left.splice(this.random.below(left.length), 1)[0]!);
  }

  private note(event: string): void {
    this.events.push(`${((performance.now() - this.began) / 1000).toFixed(2)} ${event}`);
  }
}

export async function upgradeRun(options: UpgradeOptions): Promise<UpgradeSummary> {
  const oldMain = releasedMain(lastRelease);
  const cluster = await ClusterProcesses.start(replicaCount, {
    release: { name: lastRelease, main: oldMain },
    standbys: options.standby ? 1 : 0,
  });
  let probe: ClusterSession | null = null;
  let run: UpgradeRun | null = null;
  try {
    // A member that postpones the raise must not keep the release from reaching its own level.
    await untilLevel(cluster.replicaPorts, oldLevel);
    probe = await watched(ClusterSession.register(cluster.replicaPorts, retryMs), cluster.ports);
    run = new UpgradeRun(options, oldMain, cluster, probe);
    const summary = await watched(run.run(), cluster.ports);
    cluster.remove();
    return summary;
  } catch (error) {
    const events = run?.events.join("\n") ?? "";
    const { stack } = error as Error;
    throw new Error(`seed ${options.seed}: ${stack}\nevents:\n${events}\n${cluster.allLogs}`);
  } finally {
    probe?.close();
    run?.close();
  }
}
