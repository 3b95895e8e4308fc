/**
 * What goes wrong, and when: for each kind of fault a stream of moments, with exponential pauses
 * between them, until the cluster is to be healed. Faults of disks ask the budget first.
 */
import { assert } from "../../src/core/assert.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { DataFileLayout } from "../../src/wal/data-file.ts";
import { Ambush, ambushDownUs } from "./ambush.ts";
import { Amnesia } from "./amnesia.ts";
import { type Atlas, Zone } from "./atlas.ts";
import { Budget } from "./budget.ts";
import { CleanStops } from "./clean-stops.ts";
import { skewUsMax } from "./clock.ts";
import { DiskDamage } from "./disk-damage.ts";
import { DiskTraps } from "./disk-traps.ts";
import { Echoes } from "./echoes.ts";
import type { Callbacks, EventQueue } from "./event-queue.ts";
import { FailedSyncs } from "./failed-syncs.ts";
import { Failovers } from "./failovers.ts";
import { FullDisks } from "./full-disks.ts";
import type { Load, LoadOptions } from "./interfaces.ts";
import { RaiseAmbush } from "./levels/raise-ambush.ts";
import type { Rollout } from "./levels/rollout.ts";
import type { Moments } from "./moments.ts";
import type { Network } from "./network.ts";
import { type Place, PlaceState } from "./place.ts";
import { Handovers, Sicknesses } from "./sickness.ts";
import type { Sockets } from "./sockets.ts";
import { StaleReads } from "./stale-reads.ts";
import { Stragglers } from "./stragglers.ts";
import { exponential, logarithmicRange } from "./streams.ts";
import type { FaultOptions } from "./swarm.ts";
import { type Counts, Kind, type Trace } from "./trace.ts";
import { Wrecks } from "./wrecks.ts";

export interface FaultsOwner {
  readonly seed: bigint;
  readonly queue: EventQueue;
  readonly callbacks: Callbacks;
  readonly network: Network;
  readonly sockets: Sockets | null;
  readonly trace: Trace;
  readonly faultCounts: Counts;
  readonly places: readonly Place[];
  readonly replicaCount: number;
  readonly options: LoadOptions;
  readonly load: Load;
  readonly atlas: Atlas;
  readonly layout: DataFileLayout;
  readonly rollout: Rollout;
  readonly committedOps: number;
  crash(place: Place, power: boolean, downUs: number): void;
  loseDisk(place: Place, downUs: number): void;
  note(place: Place, event: string, detail: string): void;
  fail(reason: string): never;
}

/** A slow disk is slower by a factor up to this, for up to this time. Microseconds. */
const slownessMax = 50;
const slowUsMax = 10_000_000;

/** Mean time between the returns of replicas after an outage. Microseconds. */
const apartUsMax = 5_000_000;

/** Who dies after a partition does so within this time. Microseconds. */
const backUsMax = 2_000_000;

/** A process starts this long after its machine, as the first one of a seed does, plus up to a fifth. Microseconds. */
const bootUs = 1_000_000;

export class Faults {
  active = false;
  readonly budget: Budget;
  readonly wrecks: Wrecks;
  readonly raiseAmbush: RaiseAmbush;
  readonly amnesia: Amnesia;
  readonly echoes: Echoes;
  readonly staleReads: StaleReads;
  readonly stops: CleanStops;
  readonly fullDisks: FullDisks;
  private readonly ambush: Ambush;
  private readonly stragglers: Stragglers;
  private readonly damage: DiskDamage;
  private readonly failedSyncs: FailedSyncs;
  private readonly traps: DiskTraps;
  private readonly failovers: Failovers;
  private readonly sicknesses: Sicknesses;
  private readonly handovers: Handovers;
  /** Per replica: the fault that it died of, or "". */
  private readonly deaths: string[] = [];
  /** Machines that have lost their power since their last start. */
  private readonly switchedOff = new Set<Place>();

  constructor(
    private readonly owner: FaultsOwner,
    readonly options: FaultOptions,
    readonly random: Prng,
    readonly moments: Moments,
  ) {
    this.budget = new Budget(owner);
    this.ambush = new Ambush(this);
    this.raiseAmbush = new RaiseAmbush(this, this.ambush);
    this.damage = new DiskDamage(this);
    this.failedSyncs = new FailedSyncs(this);
    this.traps = new DiskTraps(this, this.damage);
    this.failovers = new Failovers(this);
    this.stops = new CleanStops(this);
    this.sicknesses = new Sicknesses(this);
    this.handovers = new Handovers(this);
    this.amnesia = new Amnesia(this, this.damage);
    this.echoes = new Echoes(this);
    this.staleReads = new StaleReads(this);
    this.wrecks = new Wrecks(this, this.damage);
    this.fullDisks = new FullDisks(this);
    this.stragglers = new Stragglers(this);
  }

  get world(): FaultsOwner {
    return this.owner;
  }

  start(): void {
    this.active = true;
    this.moments.begin(this.owner.queue.nowUs);
    const { options } = this;
    this.repeat("crash", options.crashUs, () => this.crash());
    this.repeat("ambush", options.ambushUs, () => this.ambush.lay(this.pick()));
    this.repeat("outage", options.outageUs, () => this.outage("outages", ""));
    this.repeat("pause", options.pauseUs, () => this.pause());
    this.repeat("partition", options.partitionUs, () => this.partition());
    this.repeat("clog", options.clogUs, () => this.clog());
    this.repeat("clock-jump", options.clockJumpUs, () => this.jumpClock());
    this.repeat("slow-disk", options.slowDiskUs, () => this.slowDisk());
    this.repeat("rot", options.rotUs, () => this.damage.strike(this.pickDisk(), "rot"));
    this.repeat("latent", options.latentUs, () => this.damage.strike(this.pickDisk(), "latent"));
    this.repeat("misdirected-read", options.misdirectedReadUs, () =>
      this.damage.misdirectRead(this.pickDisk()),
    );
    this.repeat("misdirected-write", options.misdirectedWriteUs, () =>
      this.damage.misdirectWrite(this.pickDisk(), [Zone.grid, Zone.replies]),
    );
    this.repeat("superblock", options.superblockUs, () =>
      this.damage.strikeSuperblock(this.pick()),
    );
    this.repeat("disk-error", options.diskErrorUs, () => this.failDisk());
    this.repeat("failed-sync", options.failedSyncUs, () => this.failedSyncs.strike(this.pick()));
    this.repeat("disk-loss", options.diskLossUs, () => this.loseDisk(this.pickDisk()));
    this.repeat("slot-rot", options.slotRotUs, () => this.wrecks.rotSlots(this.pickDisk()));
    this.repeat("zone-rot", options.zoneRotUs, () => this.wrecks.rotZones(this.pickDisk()));
    this.repeat("misplaced-journal", options.misplacedJournalUs, () => this.misplaceJournal());
    this.repeat("straggler", options.stragglerUs, () => this.stragglers.strike(this.pick()));
    this.repeat("stall", options.stallUs, () => this.traps.stall(this.pick(), this.primary()));
    this.repeat("failover", options.failoverUs, () => this.failovers.strike(this.primary()));
    this.again("stop", options.stopUs, () => this.stops.strike(), this.stops.random);
    const { amnesia, staleReads, sicknesses, handovers } = this;
    this.again("sickness", options.sicknessUs, () => sicknesses.strike(), sicknesses.random);
    this.again("handover", options.handoverUs, () => handovers.strike(), handovers.random);
    this.again("lost-head", options.lostHeadUs, () => amnesia.loseHead(), amnesia.random);
    this.again("rebuild-gap", options.rebuildGapUs, () => amnesia.rebuildWithGap(), amnesia.random);
    const readStale = (): void => staleReads.strike(this.primary());
    this.again("stale-read", options.staleReadUs, readStale, staleReads.random);
    const { fullDisks } = this;
    fullDisks.start();
    this.again("disk-full", options.diskFullUs, () => fullDisks.strike(), fullDisks.random);
    const { sockets } = this.owner;
    if (sockets !== null) this.again("reset", options.resetUs, () => sockets.resetSome());
  }

  stop(): void {
    this.active = false;
  }

  private repeat(kind: string, meanUs: number, strike: () => void): void {
    this.again(kind, meanUs, () => this.moments.strike(kind, strike));
  }

  private again(kind: string, meanUs: number, act: () => void, random = this.random): void {
    if (meanUs === 0) return;
    const next = (): void => {
      const pauseUs = this.moments.pause(kind, () => exponential(random, meanUs) + 1);
      if (pauseUs === null) return;
      this.owner.callbacks.after(pauseUs, () => {
        if (!this.active) return;
        act();
        next();
      });
    };
    next();
  }

  happened(name: string, place: Place | null, detail: () => string, a = 0, b = 0): void {
    const { faultCounts, trace } = this.owner;
    faultCounts[name] = (faultCounts[name] ?? 0) + 1;
    const number = this.moments.harm(name);
    trace.record(Kind.fault, place?.index ?? 255, a, b);
    if (!trace.logging) return;
    const text = detail();
    trace.log(place?.name ?? "-", name, `fault ${number}${text === "" ? "" : `: ${text}`}`);
  }

  // ── Processes ────────────────────────────────────────────────────────────────────────────────

  private pick(): Place {
    return this.owner.places[this.random.below(this.owner.places.length)]!;
  }

  private pickDisk(): Place {
    const { atlas, places } = this.owner;
    const { sameDiskShare } = this.options;
    const any = this.pick();
    if (sameDiskShare === 0 || any.standby || !this.random.chance(sameDiskShare)) return any;
    return places.find(({ index, standby }) => !standby && atlas.damaged(index) > 0) ?? any;
  }

  private unavailable(): number {
    let count = 0;
    for (const place of this.owner.places) {
      if (!place.standby && (place.state !== PlaceState.up || place.paused)) count += 1;
    }
    return count;
  }

  /** Whether it may be stopped: so many voters at most are. */
  mayStop(place: Place): boolean {
    const counted = !place.standby && place.state === PlaceState.up && !place.paused;
    return !counted || this.unavailable() < this.options.downMax;
  }

  private crash(): void {
    const place = this.pick();
    const power = this.random.chance(this.options.powerShare);
    const downUs = exponential(this.random, this.options.downMeanUs);
    if (place.state === PlaceState.down || !this.mayStop(place)) return;
    this.happened(power ? "power cuts" : "kills", place, () => `for ${downUs} µs`);
    this.owner.crash(place, power, downUs);
  }

  deathOf(place: Place): string {
    return this.deaths[place.index] ?? "";
  }

  /** Call before a process starts. */
  boot(place: Place): void {
    const { random, options } = this;
    if (!this.switchedOff.delete(place) || options.rebootShare === 0) return;
    this.moments.strike(`reboot of ${place.name} after ${this.deathOf(place)}`, () => {
      if (!random.chance(options.rebootShare)) return;
      place.clock.reboot(bootUs + random.below(bootUs / 5));
      this.happened("reboots", place, () => "");
    });
  }

  /** A replica begins to open its file: some die again before they have. */
  onStart(place: Place): void {
    this.failedSyncs.onStart(place);
    if (!this.active) return;
    this.stragglers.onStart(place);
    const origin = this.deathOf(place);
    this.moments.strike(`relapse of ${place.name} after ${origin}`, () => this.relapse(place));
    const { startRotShare } = this.options;
    if (startRotShare === 0) return;
    this.moments.strike(`rot at the start of ${place.name} after ${origin}`, () => {
      if (this.random.chance(startRotShare)) this.traps.rotWhileOpening(place);
    });
  }

  private relapse(place: Place): void {
    const { random, owner, moments } = this;
    if (!random.chance(this.options.relapseShare)) return;
    const delayUs = random.below(place.disk.timing.readUs * 40);
    const power = random.chance(this.options.powerShare);
    const downUs = exponential(random, ambushDownUs);
    const { generation } = place;
    const strike = moments.later("death", () => {
      if (!this.active || place.generation !== generation) return;
      this.happened("relapses", place, () => `for ${downUs} µs`);
      owner.crash(place, power, downUs);
    });
    owner.callbacks.after(delayUs, strike);
  }

  /** All lose their power at once, and come back one after the other. */
  outage(name: string, cause: string): void {
    const downUs = exponential(this.random, this.options.downMeanUs);
    const apartUs = logarithmicRange(this.random, 10_000, apartUsMax);
    this.happened(name, null, () => `${cause}for about ${downUs} µs`);
    for (const place of this.owner.places) {
      const extraUs = this.moments.part("return", () => exponential(this.random, apartUs));
      if (place.state !== PlaceState.down) this.owner.crash(place, true, downUs + extraUs);
    }
  }

  private pause(): void {
    const place = this.pick();
    const durationUs = exponential(this.random, this.options.pauseMeanUs) + 1;
    if (place.state === PlaceState.down || place.paused || !this.mayStop(place)) return;
    this.happened("pauses", place, () => `for ${durationUs} µs`);
    place.pause(durationUs);
  }

  // ── Network ──────────────────────────────────────────────────────────────────────────────────

  private partition(): void {
    const { network, callbacks, places } = this.owner;
    const { random } = this;
    const durationUs = exponential(random, this.options.partitionMeanUs);
    const oneWay = random.chance(0.3);
    const clientsToo = random.chance(0.3);
    const ends = clientsToo ? network.ends : places.length;
    const side: number[] = [];
    for (let end = 0; end < ends; end += 1) side.push(random.below(2));
    const alone = random.chance(0.4) ? places[random.below(places.length)] : undefined;
    // A primary that goes on with some of the clients, and numbers what will not be the log's.
    const primary = random.chance(0.3) ? this.primary() : undefined;
    const one = primary ?? alone;
    if (one !== undefined) {
      for (let end = 0; end < places.length; end += 1) side[end] = 0;
      if (!clientsToo) side.fill(0);
      side[one.index] = 1;
    }
    const cut: [number, number][] = [];
    for (let from = 0; from < ends; from += 1) {
      for (let to = 0; to < ends; to += 1) {
        if (from === to || side[from] === side[to]) continue;
        if (oneWay && side[from] === 0) continue;
        if (network.isCut(from, to)) continue;
        network.cutLink(from, to);
        cut.push([from, to]);
      }
    }
    if (cut.length === 0) return;
    this.happened(oneWay ? "one-way partitions" : "partitions", null, () => {
      return `${side.join("")} for ${durationUs} µs`;
    });
    const end = this.moments.later("end", () => {
      for (const [from, to] of cut) network.restoreLink(from, to);
      if (one !== undefined) this.onBack(one);
    });
    callbacks.after(durationUs, end);
  }

  /** Some die soon after they can be reached again, with a log that others have gone on without. */
  onBack(place: Place): void {
    if (!this.active) return;
    const { moments } = this;
    moments.strike(`death of ${place.name} after ${moments.origin}`, () => this.killSoon(place));
  }

  private killSoon(place: Place): void {
    const { random, owner, moments } = this;
    if (!random.chance(0.4)) return;
    const { generation } = place;
    const strike = moments.later("death", () => {
      if (!this.active || place.generation !== generation || !this.mayStop(place)) return;
      const power = random.chance(this.options.powerShare);
      const downUs = exponential(random, Math.min(this.options.downMeanUs, ambushDownUs));
      if (place.state === PlaceState.down) return;
      this.happened("kills after a partition", place, () => `for ${downUs} µs`);
      owner.crash(place, power, downUs);
    });
    owner.callbacks.after(random.below(backUsMax), strike);
  }

  primary(): Place | undefined {
    let primary: Place | undefined;
    let view = -1;
    for (const place of this.owner.places) {
      const replica = place.state === PlaceState.up ? place.parts!.replica : null;
      if (replica === null || !replica.isNormalPrimary || replica.view <= view) continue;
      primary = place;
      view = replica.view;
    }
    return primary;
  }

  private clog(): void {
    const { network, queue } = this.owner;
    const from = this.random.below(network.ends);
    const to = this.random.below(network.ends);
    const durationUs = exponential(this.random, this.options.clogMeanUs);
    if (from === to || Math.min(from, to) >= this.owner.places.length) return;
    network.clog(from, to, queue.nowUs + durationUs);
    this.happened("clogged links", null, () => `${from} to ${to} for ${durationUs} µs`);
  }

  // ── Clocks ───────────────────────────────────────────────────────────────────────────────────

  private jumpClock(): void {
    const place = this.pick();
    const max = this.options.clockJumpMaxUs;
    const jumpUs = this.random.range(-max, max);
    const skewUs = place.clock.skewUs + jumpUs;
    if (Math.abs(skewUs) >= skewUsMax) return;
    place.clock.skewUs = skewUs;
    this.happened("clock jumps", place, () => `${jumpUs} µs`);
  }

  // ── Disks ────────────────────────────────────────────────────────────────────────────────────

  private slowDisk(): void {
    const place = this.pick();
    const slowness = this.random.range(2, slownessMax);
    const durationUs = this.random.below(slowUsMax);
    if (place.disk.slowness !== 1) return;
    place.disk.slowness = slowness;
    this.owner.callbacks.after(durationUs, () => {
      place.disk.slowness = 1;
    });
    this.happened("slow disks", place, () => `${slowness} times for ${durationUs} µs`);
  }

  private misplaceJournal(): void {
    const zone = this.random.chance(0.7) ? Zone.prepares : Zone.headers;
    this.damage.misdirectWrite(this.pickDisk(), [zone]);
  }

  /** A machine has stopped: sometimes what it wrote last does not survive. */
  onCrash(place: Place, power: boolean): void {
    const { moments, damage } = this;
    const { origin } = moments;
    this.deaths[place.index] = origin;
    if (!this.active) return;
    if (power) this.switchedOff.add(place);
    moments.strike(`rotten tail of ${place.name} after ${origin}`, () => {
      if (this.random.chance(this.options.tailRotShare)) damage.strikeTail(place);
    });
  }

  private failDisk(): void {
    const place = this.pick();
    if (place.state === PlaceState.down) return;
    place.fatalAllowed = true;
    place.disk.failing = true;
    this.happened("disk errors", place, () => "");
  }

  loseDisk(place: Place): void {
    const downUs = exponential(this.random, this.options.downMeanUs);
    if (!this.budget.mayLose(place)) return;
    this.happened("disks lost", place, () => `for ${downUs} µs`);
    this.owner.loseDisk(place, downUs);
  }

  /** Ends what lasts: paused, slow, sick, full and failing machines, cut and clogged links. */
  heal(): void {
    const { network, places, queue } = this.owner;
    this.active = false;
    this.moments.end(queue.nowUs);
    this.ambush.disarm();
    this.stops.heal();
    this.sicknesses.heal();
    this.fullDisks.heal();
    network.healed = true;
    network.restoreLinks();
    network.unclog();
    for (const place of places) {
      place.disk.slowness = 1;
      place.disk.misdirectRead = null;
      place.disk.misdirectWrite = null;
      place.disk.traps.clear();
      assert(place.disk.timing.readUs > 0, "disks take time");
    }
  }
}
