/**
 * The faults of a soak. Three tracks run at once: replicas, network, and the rest. Each has one fault at a time, and
 * lifts it before the next.
 *
 * Invariants, which keep a run within the fault model of docs/safety.md:
 * - At most one file is *wounded*: damaged or replaced, and not yet seen to be whole again.
 * - A file is wounded only when all replicas have just been ready.
 * - At most one clock is wrong.
 * - Progress is demanded only while all replicas run, and other faults cease if it is slow to come.
 */
import { X509Certificate } from "node:crypto";
import { rmSync } from "node:fs";
import { connect } from "node:tls";
import { levelLatest } from "../../src/core/format-level.ts";
import { Way } from "../support/processes/fault-proxy.ts";
import {
  checkpointOf,
  damage,
  lostPlaces,
  type RotKind,
} from "../support/processes/file-damage.ts";
import { hung, slowDisk } from "../support/processes/sickness.ts";
import { Anomaly } from "./checker.ts";
import type { Cluster, Service } from "./cluster.ts";
import { deck, pick } from "./draw.ts";

const tracks = {
  replicas: ["kill", "kill-all", "stop", "damage", "lost-file", "renewal"],
  network: [
    "failover",
    "partition",
    "one-way-partition",
    "cut-link",
    "cut-clients",
    "delay",
    "trickle",
    "changed-bytes",
    "reset",
    "half-open",
  ],
  rest: [
    "pause",
    "slow-disk",
    "hung-disk",
    "switchover",
    "clock-jump",
    "kill-backup",
    "kill-connector",
  ],
} as const;
export const faultKinds = ["upgrade", ...Object.values(tracks).flat()] as const;
export type FaultKind = (typeof faultKinds)[number];
/** A cluster without TLS has neither certificates nor a connector. */
export const tlsKinds: readonly FaultKind[] = ["renewal", "kill-connector"];

/** How often a kind is drawn once all have had their turn, if not 1. */
const weights: Partial<Record<FaultKind, number>> = {
  kill: 3,
  pause: 6,
  "slow-disk": 2,
  "hung-disk": 2,
  switchover: 4,
  damage: 2,
  "clock-jump": 4,
};
/** While a replica is slow to return, only faults continue that start no process and keep most links open. */
const mild: readonly FaultKind[] = ["cut-link", "cut-clients", "delay", "pause", "clock-jump"];
const [mildAfterMs, calmAfterMs] = [8000, 90_000];
const electionMsMax = 8000;
const mendingMsMax = 256_000;
const bothWays = [Way.forth, Way.back];

export class Faults {
  /** The file is whole again once it is intact with a checkpoint at or after `op`. */
  private wounded: { readonly replica: number; readonly op: number } | null = null;
  private waitingSinceMs = Number.POSITIVE_INFINITY;
  private readonly nextRot: () => RotKind;
  private readonly draws: readonly (() => FaultKind | undefined)[];
  private readonly unseen: Set<FaultKind>;

  /** @param onFault - Called for each fault that was really injected. */
  constructor(
    private readonly cluster: Cluster,
    kinds: readonly FaultKind[],
    private readonly onFault: (kind: FaultKind) => void,
  ) {
    const { random } = cluster;
    this.unseen = new Set(kinds);
    this.nextRot = deck(random, ["prepares", "headers", "replies", "blocks", "superblock"]);
    this.draws = Object.values(tracks).map((track: readonly FaultKind[]) => {
      const own = kinds.filter((kind) => track.includes(kind));
      const next = deck(
        random,
        own.flatMap((kind) => Array<FaultKind>(weights[kind] ?? 1).fill(kind)),
      );
      const ownMild = own.filter((kind) => mild.includes(kind));
      return () => {
        if (own.length === 0 || performance.now() - this.waitingSinceMs > calmAfterMs)
          return undefined;
        if (this.struggling) return ownMild.length > 0 ? pick(random, ownMild) : undefined;
        const unseen = own.filter((kind) => this.unseen.has(kind));
        return unseen.length > 0 && random.chance(0.9) ? pick(random, unseen) : next();
      };
    });
  }

  /** A replica is slow to return. On a busy machine, it may never catch up with the full load. */
  get struggling(): boolean {
    return performance.now() - this.waitingSinceMs > mildAfterMs;
  }

  /** Injects faults for about this long. Resolves when all are lifted. @param hurry - Leave the shortest gaps. */
  async run(durationMs: number, hurry: boolean): Promise<void> {
    const { watch, random, released } = this.cluster;
    const endMs = performance.now() + durationMs;
    let over = false;
    const replicas = async (): Promise<void> => {
      do {
        await this.inject(released.size > 0 ? "upgrade" : this.draws[0]!());
        await watch.pause(hurry ? 100 : random.range(100, 2500));
      } while (performance.now() < endMs);
      over = true;
    };
    const beside = async (draw: () => FaultKind | undefined, beatsMax: number): Promise<void> => {
      while (!over) {
        await this.inject(draw());
        for (let left = hurry ? 1 : random.range(1, beatsMax); left > 0 && !over; left -= 1)
          await watch.beat();
      }
    };
    await Promise.all([replicas(), beside(this.draws[1]!, 4), beside(this.draws[2]!, 16)]);
  }

  /**
   * Waits for the repair of the last damage. Only a stopped replica's file can be examined, and each start begins a new
   * pass of the scrubber, so each wait is twice as long as the one before.
   */
  async untilMended(): Promise<void> {
    const { cluster, wounded } = this;
    if (wounded === null) return;
    const { replica } = wounded;
    for (let ms = 1000; ; ms *= 2) {
      await cluster.watch.pause(ms);
      await cluster.replicas[replica]!.stop();
      const lost = await lostPlaces(cluster.fileOf(replica));
      cluster.start(replica);
      await this.untilReady([replica]);
      if (lost.length === 0) return;
      if (ms >= mendingMsMax) throw new Anomaly(`replica ${replica} never repairs ${lost}`);
    }
  }

  private async inject(kind: FaultKind | undefined): Promise<void> {
    if (kind === undefined) return;
    const injections: Record<FaultKind, () => Promise<void>> = {
      upgrade: () => this.upgrade(),
      kill: () => this.kill(kind, this.minority(this.wounded?.replica)),
      "kill-all": () => this.kill(kind, this.cluster.indexes),
      stop: () => this.stop(),
      pause: () => this.pause(),
      damage: () => this.wound(kind),
      "lost-file": () => this.wound(kind),
      renewal: () => this.renew(),
      failover: () => this.failover(),
      partition: () => this.partition(kind),
      "one-way-partition": () => this.partition(kind),
      "cut-link": () => this.cut(kind),
      "cut-clients": () => this.cut(kind),
      delay: () => this.delay(),
      trickle: () => this.trickle(),
      "changed-bytes": () => this.changeBytes(),
      reset: () => this.reset(),
      "half-open": () => this.abandon(),
      "slow-disk": () => this.slowDisk(kind),
      "hung-disk": () => this.slowDisk(kind),
      switchover: () => this.switchOver(),
      "clock-jump": () => this.jumpClock(),
      "kill-backup": () => this.killService("backup"),
      "kill-connector": () => this.killService("connector"),
    };
    await injections[kind]();
    this.cluster.note(`end of ${kind}`);
  }

  private count(kind: FaultKind, detail: string): void {
    this.cluster.note(`${kind}: ${detail}`);
    this.unseen.delete(kind);
    this.onFault(kind);
  }

  /** Waits for a moment at which calls are in flight. */
  private aim(): Promise<void> {
    return this.cluster.watch.beat(this.cluster.random.below(25));
  }

  private last(msMin: number, msMax: number): Promise<void> {
    return this.cluster.watch.pause(this.cluster.random.range(msMin, msMax));
  }

  /** More often than not, the last known primary. */
  private victim(): number {
    const { random, view, indexes } = this.cluster;
    return random.chance(0.5) ? view % indexes.length : pick(random, indexes);
  }

  private minority(first = this.victim()): number[] {
    return this.cluster.indexes.length < 5 ? [first] : [...new Set([first, this.victim()])];
  }

  // Replicas.

  private async untilReady(replicas = this.cluster.indexes, levelMin = 0): Promise<void> {
    this.waitingSinceMs = performance.now();
    await this.cluster.untilReady(replicas, levelMin);
    this.waitingSinceMs = Number.POSITIVE_INFINITY;
  }

  private async upgrade(): Promise<void> {
    const { cluster } = this;
    const replica = pick(cluster.random, [...cluster.released]);
    await cluster.replicas[replica]!.stop();
    cluster.released.delete(replica);
    cluster.start(replica);
    this.count("upgrade", `replica ${replica}`);
    await this.untilReady([replica], cluster.released.size === 0 ? levelLatest.number : 0);
    cluster.isBeforeRaise = cluster.released.size > 0;
  }

  private async kill(kind: FaultKind, victims: readonly number[]): Promise<void> {
    const { cluster, wounded } = this;
    await this.aim();
    this.count(kind, `replicas ${victims}`);
    await Promise.all(victims.map((replica) => cluster.replicas[replica]!.kill()));
    if (wounded !== null && victims.includes(wounded.replica)) {
      const file = cluster.fileOf(wounded.replica);
      const { op, whole } = checkpointOf(file);
      if (whole && op >= wounded.op && (await lostPlaces(file)).length === 0) this.wounded = null;
    }
    // A long absence ends in a state sync.
    if (kind === "kill") await this.last(0, cluster.random.chance(0.15) ? 12_000 : 1000);
    for (const replica of victims) cluster.start(replica);
    if (cluster.random.chance(0.15)) {
      await this.last(0, 1000);
      await this.kill("kill", [pick(cluster.random, victims)]);
    }
    await this.untilReady(victims);
  }

  private async stop(): Promise<void> {
    const { cluster } = this;
    const replica = this.victim();
    await this.aim();
    await cluster.replicas[replica]!.stop();
    this.count("stop", `replica ${replica}`);
    await this.last(0, 1000);
    cluster.start(replica);
    await this.untilReady([replica]);
  }

  private async wound(kind: FaultKind): Promise<void> {
    const { cluster } = this;
    await this.untilReady();
    const replica = this.wounded?.replica ?? this.victim();
    const file = cluster.fileOf(replica);
    await this.aim();
    await cluster.replicas[replica]!.kill();
    if (kind === "lost-file") {
      rmSync(file);
      this.count(kind, `replica ${replica}`);
      await cluster.createFile("recover", replica);
    } else {
      const rot = await damage(file, this.nextRot(), cluster.random, true);
      if (rot === null) this.count("kill", `replica ${replica}, with nothing to damage`);
      else this.count(kind, `replica ${replica}: ${rot.places.join(", ")}`);
    }
    cluster.start(replica);
    await this.untilReady([replica]);
    this.wounded = { replica, op: cluster.commit };
  }

  /** In this track, because a replica that started between the writes of a certificate and its key would fail. */
  private async renew(): Promise<void> {
    const { credentials, replicas, watch } = this.cluster;
    const replica = this.victim();
    for (const member of [replica, "own"]) await credentials.issue(member, credentials.authorities);
    // Without the signal, it must notice the new files by itself.
    if (this.cluster.random.chance(0.3)) replicas[replica]!.signal("SIGHUP");
    const { fingerprint256 } = new X509Certificate(credentials.read(replica).cert);
    await watch.until(
      `replica ${replica} to show its new certificate`,
      async () => (await this.fingerprintOf(replica)) === fingerprint256,
    );
    this.count("renewal", `replica ${replica}`);
  }

  private fingerprintOf(replica: number): Promise<string | null> {
    const { credentials, ports } = this.cluster;
    return new Promise((resolve) => {
      const socket = connect(ports[replica]!, "127.0.0.1", credentials.read("auditor"), () => {
        resolve(socket.getPeerCertificate().fingerprint256);
        socket.end().resume();
      });
      socket.on("error", () => resolve(null));
    });
  }

  // The network.

  /** Clients still reach both sides. */
  private isolate(side: readonly number[], ways: readonly ("to" | "from")[]): void {
    const { cluster } = this;
    for (const inside of side) {
      for (const outside of cluster.indexes.filter((replica) => !side.includes(replica))) {
        for (const each of ways) {
          const { link, way } =
            each === "to"
              ? cluster.network.route(outside, inside)
              : cluster.network.route(inside, outside);
          link.set(way, { held: true });
        }
      }
    }
  }

  /** Isolates the primary until its successor serves, so that clients meet both. Other faults may prevent that. */
  private async failover(): Promise<void> {
    const { cluster } = this;
    const { indexes, random } = cluster;
    await cluster.ask([pick(random, indexes)]);
    const { view } = cluster;
    const primary = view % indexes.length;
    const others = indexes.filter((replica) => replica !== primary);
    await this.aim();
    this.isolate([primary], ["to", "from"]);
    this.count("failover", `from replica ${primary}`);
    const endMs = performance.now() + electionMsMax;
    await cluster.watch.until("an election", async () => {
      const [report] = await cluster.ask([pick(random, others)]);
      return performance.now() > endMs || (report?.condition === "ready" && report.view > view);
    });
    await this.healAfter(600, 2500);
  }

  private async partition(kind: FaultKind): Promise<void> {
    await this.aim();
    const side = this.minority();
    const both = ["to", "from"] as const;
    const ways = kind === "partition" ? both : [pick(this.cluster.random, both)];
    this.isolate(side, ways);
    this.count(kind, `${ways.join(" and ")} replicas ${side}`);
    await this.healAfter(1000, 3500);
  }

  private async cut(kind: FaultKind): Promise<void> {
    const { random, network } = this.cluster;
    const { clientLinks, peerLinks } = network;
    await this.aim();
    const link =
      kind === "cut-link" ? pick(random, [...peerLinks.values()]) : clientLinks[this.victim()]!;
    const ways = random.chance(0.5) ? bothWays : [pick(random, bothWays)];
    for (const way of ways) link.set(way, { held: true });
    this.count(kind, `link ${link.name}, ways ${ways}`);
    await this.healAfter(500, 2000);
  }

  private async delay(): Promise<void> {
    const { random, network } = this.cluster;
    const { links } = network;
    const msMax = pick(random, [30, 100, 400]);
    for (const link of links) link.set(pick(random, bothWays), { delayMs: random.range(1, msMax) });
    this.count("delay", `up to ${msMax} ms on every link`);
    await this.healAfter(700, 2000);
  }

  /** Messages arrive in pieces, and large ones take seconds. */
  private async trickle(): Promise<void> {
    const { random, network } = this.cluster;
    const { links } = network;
    const slowBytes = random.range(20, 2000);
    for (const link of links) link.set(pick(random, bothWays), { slowBytes });
    this.count("trickle", `${slowBytes} bytes at a time on every link`);
    await this.healAfter(700, 2000);
  }

  /** Flips one bit in what each link carries next, in one direction. */
  private async changeBytes(): Promise<void> {
    const { random, network } = this.cluster;
    const { links } = network;
    const flips = (): number => links.flatMap((link) => link.flips).reduce((a, b) => a + b);
    const before = flips();
    await this.aim();
    for (const link of links) link.set(pick(random, bothWays), { corrupt: true });
    await this.healAfter(100, 1000);
    if (flips() > before) this.count("changed-bytes", `${flips() - before} bits`);
  }

  private async reset(): Promise<void> {
    await this.aim();
    const links = this.cluster.network.links.filter(
      (link) => this.cluster.random.chance(0.4) && link.reset() > 0,
    );
    if (links.length > 0) this.count("reset", `links ${links.map(({ name }) => name)}`);
  }

  /** The connections of one replica to the others go silent, and sometimes those of its clients. New ones work. */
  private async abandon(): Promise<void> {
    const { indexes, network, random } = this.cluster;
    await this.aim();
    const replica = this.victim();
    const others = indexes.filter((other) => other !== replica);
    const links = others.map((other) => network.route(replica, other).link);
    if (random.chance(0.3)) links.push(network.clientLinks[replica]!);
    const hit = links.filter((link) => link.abandon() > 0);
    if (hit.length === 0) return;
    // Replicas and clients give up on a silent connection after 10 s. A short run has no time for that.
    const isLong = !this.unseen.has("half-open") && random.chance(0.2);
    this.count("half-open", `links ${hit.map(({ name }) => name)}`);
    await this.healAfter(isLong ? 11_000 : 1000, isLong ? 14_000 : 2000);
  }

  /** What was held up arrives late, or never. */
  private async healAfter(msMin: number, msMax: number): Promise<void> {
    await this.last(msMin, msMax);
    const lost = this.cluster.random.chance(0.5);
    for (const link of this.cluster.network.links) {
      if (lost && link.faults.some(({ held }) => held)) link.reset();
      link.heal();
    }
  }

  // The rest.

  private async pause(): Promise<void> {
    await this.aim();
    const replica = this.victim();
    const program = this.cluster.replicas[replica]!;
    if (!program.serves) return;
    program.signal("SIGSTOP");
    this.count("pause", `replica ${replica}`);
    await this.last(200, this.struggling ? 1000 : 4000);
    program.signal("SIGCONT");
  }

  /** It lasts through a restart, and a kill loses the writes that wait. */
  private async slowDisk(kind: FaultKind): Promise<void> {
    const { cluster } = this;
    const { indexes, random, slowable } = cluster;
    await this.aim();
    const primary = cluster.view % indexes.length;
    const replica =
      slowable.has(primary) && random.chance(0.7) ? primary : pick(random, [...slowable]);
    if (!cluster.replicas[replica]!.serves) return;
    const delayMs = kind === "hung-disk" ? hung : pick(random, [20, 200, 500]);
    const cure = slowDisk(cluster.fileOf(replica), delayMs);
    this.count(kind, `replica ${replica}, ${delayMs} ms per I/O`);
    await this.last(1000, 4000);
    cure();
  }

  /** Other faults may prevent it. */
  private async switchOver(): Promise<void> {
    const { cluster } = this;
    const { indexes, random } = cluster;
    await this.aim();
    const done = await cluster.switchOver(random.chance(0.5) ? pick(random, indexes) : undefined);
    if (done === null || done.from === done.to) return;
    this.count("switchover", `from replica ${done.from} to ${done.to}`);
  }

  private async jumpClock(): Promise<void> {
    const { replicas, random } = this.cluster;
    const replica = this.victim();
    const program = replicas[replica]!;
    if (!program.serves) return;
    const ms = pick(random, [-1, 1]) * random.range(100, pick(random, [3000, 60_000, 3_600_000]));
    program.setClockError(ms);
    this.count("clock-jump", `replica ${replica} by ${ms} ms`);
    await this.last(1000, 4000);
    program.setClockError(0);
  }

  /** It returns with a new certificate. */
  private async killService(name: Service): Promise<void> {
    const { credentials, services } = this.cluster;
    await this.aim();
    await services.get(name)!.kill();
    this.count(`kill-${name}`, "and start");
    await credentials.issue(name, credentials.authorities);
    this.cluster.startService(name);
  }
}
