/**
 * One seed: a cluster of places on a network, clients that work on it, faults that strike it. Here the world is made
 * and run. Its parts know each other through it: `phases.ts` decides what comes when, `replicas.ts` what becomes of
 * replicas, `deliveries.ts` sees what they and clients tell each other.
 *
 * Journals, checkpoint intervals and sorted runs are tiny, so short runs reach many checkpoints and merges. One seed in
 * 25 has the journal of a production file instead, in which a follower can lag by hundreds of ops. Of the seeds that
 * draw one replica, one in seven has the compact journal of an embedded ledger, and requests that spill. These take
 * much longer. Replicas use different kernels and cache sizes.
 *
 * A replica that stops itself fails the seed, unless its disk failed, its release is too old for its file, or it meets
 * a voter of 0.6.0 that `--level-max` holds below 8. Only a single server or an old release may stop on a full disk.
 */

import type { BusIo } from "../../src/bus/message-bus.ts";
import type { Message } from "../../src/bus/message-pool.ts";
import type { Queue } from "../../src/client/queue.ts";
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { Prng } from "../../src/core/prng.ts";
import { DataFileLayout, type FormatOptions } from "../../src/wal/data-file.ts";
import { Command } from "../../src/wire/header.ts";
import { Atlas } from "./atlas.ts";
import type { Canary } from "./canaries/canary.ts";
import { drawClocks, ReplicaClock } from "./clock.ts";
import { isCut } from "./cuts.ts";
import { Deliveries } from "./deliveries.ts";
import { type DiskHost, SimulatedDisk } from "./disk.ts";
import { Callbacks, EventQueue } from "./event-queue.ts";
import { Faults, type FaultsOwner } from "./faults.ts";
import { Fillings } from "./fillings.ts";
import { type DiskImage, formattedImage, simulatedCluster } from "./formatted.ts";
import type { CreateLoad, Load, LoadOptions, ReplicaView, World } from "./interfaces.ts";
import { crowdFilters } from "./kernels.ts";
import { Rollout } from "./levels/rollout.ts";
import { Listeners } from "./listeners.ts";
import { PlaceMemory, SharedMemory } from "./memory.ts";
import { Moments, Tape, type TapeUse } from "./moments.ts";
import { Network, type Receiver } from "./network.ts";
import { Outages, type OutagesOwner } from "./outages.ts";
import { Phases } from "./phases.ts";
import { Place, type PlaceOwner, PlaceState } from "./place.ts";
import { PulseAim } from "./pulse-aim.ts";
import { View } from "./replica-view.ts";
import { Replicas } from "./replicas.ts";
import { SectorPool } from "./sector-pool.ts";
import { Sockets } from "./sockets.ts";
import { logarithmicRange, Stream, stream } from "./streams.ts";
import { cutSwarm, drawSwarm, type Swarm, type SwarmOverrides } from "./swarm.ts";
import { addCounts, type Counts, Kind, type LogEvent, Trace } from "./trace.ts";
import { Trials } from "./trials.ts";
import { Acquaintances } from "./words.ts";

/** The failure of a seed. */
export class SimulationFailure extends Error {
  override name = "SimulationFailure";
}

export interface SimulationOptions {
  readonly seed: bigint;
  readonly overrides: SwarmOverrides;
  readonly createLoad: CreateLoad;
  readonly canary: Canary | null;
  readonly onLog: ((event: LogEvent) => void) | null;
  /** The seed has passed or failed, and everything is still as it was then: disks, replicas, counts. */
  readonly onEnd?: (simulation: Simulation) => void;
  /** Filled with the seed's faults, for runs with less of them. */
  readonly record?: Tape;
  /** That of the same seed without `overrides.cuts`; if it is needed and not given, one is recorded first. */
  readonly tape?: Tape;
  /** Simulated time after which the run fails, if it has not ended. Microseconds. */
  readonly untilUs?: number;
}

export interface SimulationResult {
  readonly digest: string;
  readonly simulatedUs: number;
  readonly committedOps: number;
  readonly answered: number;
  readonly events: number;
  /** Faults by kind, those of single messages apart. */
  readonly faults: Counts;
  readonly messageFaults: Counts;
  /** What replicas did about them, and else. */
  readonly replicas: Counts;
  readonly load: Counts;
}

/** Room for the grid of a simulated disk. Only checkpoints free blocks, so a long interval needs more. Bytes. */
const gridRoomOf = (checkpointInterval: number): number =>
  Math.max(512, 4 * checkpointInterval) * 1024 * 1024;

/** Kept from seed to seed. */
export const pool = new SectorPool();
export const memory = new SharedMemory();

export class Simulation implements World, FaultsOwner, PlaceOwner, OutagesOwner {
  readonly seed: bigint;
  readonly swarm: Swarm;
  readonly options: LoadOptions;
  readonly cluster: Uint32Array;
  readonly replicaCount: number;
  readonly replicaTotal: number;
  readonly clientCount: number;
  readonly queue = new EventQueue();
  readonly callbacks = new Callbacks(this.queue);
  readonly trace: Trace;
  readonly network: Network;
  readonly sockets: Sockets | null;
  readonly faultCounts: Counts = {};
  readonly places: Place[] = [];
  readonly atlas: Atlas;
  readonly layout: DataFileLayout;
  readonly load: Load;
  readonly faults: Faults;
  readonly phases: Phases;
  readonly rollout: Rollout;
  readonly trials: Trials | null;
  /** For the log alone. */
  readonly acquaintances = new Acquaintances();
  private readonly replicas: Replicas;
  private readonly deliveries: Deliveries;
  private readonly canary: Canary | null;
  private readonly randoms = new Map<string, Prng>();
  private readonly untilUs: number;
  private readonly onEnd: SimulationOptions["onEnd"];

  constructor(options: SimulationOptions) {
    const { cuts } = options.overrides;
    const use = tapeUse(options);
    this.seed = options.seed;
    this.onEnd = options.onEnd;
    this.canary = options.canary;
    this.untilUs = options.untilUs ?? Number.POSITIVE_INFINITY;
    const whole = drawSwarm(options.seed, options.overrides);
    this.swarm = isCut(cuts) && use !== null ? cutSwarm(whole, cuts, use.tape.endUs) : whole;
    const { swarm } = this;
    this.options = swarm.load;
    this.replicaCount = swarm.replicaCount;
    this.replicaTotal = swarm.replicaCount + swarm.standbys;
    this.clientCount = swarm.load.clients;
    this.cluster = simulatedCluster;
    this.trace = new Trace(this.queue);
    this.trace.onLog = options.onLog;
    this.layout = new DataFileLayout(this.formatOf(0));
    const { blockSize, gridAt } = this.layout;
    const quorums = quorumsFor(this.replicaCount);
    const gridRoom = gridRoomOf(swarm.preset.checkpointInterval);
    const gridBlocks = gridRoom / blockSize;
    this.atlas = new Atlas(
      this.layout,
      this.replicaCount,
      this.replicaTotal,
      quorums.replication,
      gridBlocks,
    );
    const operator = stream(this.seed, Stream.rollout, 1);
    this.rollout = new Rollout(this, swarm.rollout, operator, this.replicaTotal, whole);
    const faultRandom = this.random(Stream.faults);
    const listeners = new Listeners((reason) => this.fail(reason));
    this.replicas = new Replicas(this, listeners, options.canary, faultRandom);
    this.deliveries = new Deliveries(this, listeners);
    const receivers: Receiver[] = [];
    // Those that never ask have their ends too: faults strike where they did.
    const ends = this.replicaTotal + whole.load.clients;
    const networkRandom = this.random(Stream.network);
    this.network = new Network(this.queue, networkRandom, swarm.network, receivers, ends);
    this.network.onArrival = (packet) => this.deliveries.onArrival(packet);
    this.trace.isArriving = () => this.network.arriving !== null;
    this.sockets = swarm.streams
      ? new Sockets(this.queue, this.network, this.random(Stream.socket))
      : null;
    for (let index = 0; index < this.replicaTotal; index += 1) {
      const place = this.createPlace(index, gridAt + gridRoom);
      this.places.push(place);
      this.replicas.states.watch(place);
      receivers.push(place);
    }
    for (let client = 0; client < whole.load.clients; client += 1) {
      receivers.push(this.deliveries.receiver(client));
    }
    if (this.sockets !== null) this.deliveries.connectClients(this.sockets);
    this.faults = new Faults(this, swarm.faults, faultRandom, new Moments(faultRandom, use));
    const wanted = options.overrides.outages;
    const outages = wanted === undefined ? null : new Outages(this, this.random("outages"), wanted);
    this.trials = swarm.trials.length === 0 ? null : new Trials(this, swarm.trials);
    const script = outages ?? this.trials ?? (swarm.fillings ? new Fillings(this) : null);
    this.phases = new Phases(this, this.replicas, script, faultRandom);
    this.load = options.createLoad(this);
  }

  // ── Machines ─────────────────────────────────────────────────────────────────────────────────

  private formatOf(replica: number): FormatOptions {
    const { replicaCount, preset } = this.swarm;
    return { ...preset, cluster: this.cluster, replica, replicaCount };
  }

  private imageOf(member: number, filesLost: number): DiskImage {
    const { rollout } = this;
    const levelMax = rollout.formatLevelMax;
    const format = { ...this.formatOf(member), ...(levelMax === undefined ? {} : { levelMax }) };
    return formattedImage(pool, format, filesLost, rollout.formatter(member));
  }

  private createPlace(index: number, fileSize: number): Place {
    const drawn = this.swarm.replicas[index]!;
    const host: DiskHost = {
      complete: (completion) => this.places[index]!.complete(completion),
      onRewritten: (fileAt) => this.faults.budget.onRewritten(this.places[index]!, fileAt),
      mayTear: (fileAt) => this.faults.budget.mayTear(this.places[index]!, fileAt),
      onSubmitted: (...write) => {
        this.replicas.raise.onWrite(this.places[index]!, ...write);
        this.replicas.states.onWrite(this.places[index]!, write[0]);
        this.faults.budget.had.onSubmitted(this.places[index]!, ...write);
      },
      fail: (reason) => this.fail(`${this.places[index]!.name}: ${reason}`),
    };
    const disk = new SimulatedDisk(
      this.queue,
      pool,
      stream(this.seed, Stream.disk, index),
      host,
      fileSize,
    );
    disk.timing = drawn.timing;
    disk.pageCache = drawn.pageCache;
    disk.garbles = true;
    const format = this.formatOf(index);
    disk.load(this.imageOf(index, 0));
    const wallClocks = drawClocks(this.seed, this.swarm.load.clocks);
    const clock = new ReplicaClock(this.queue, wallClocks);
    const parts = () => this.places[index]!.parts;
    if (wallClocks.aimed) clock.aim = new PulseAim(() => this.load.expiries?.() ?? [], parts);
    clock.driftPpm = drawn.driftPpm;
    clock.skewUs = drawn.skewUs;
    const { crowdedFilters, ...constants } = this.swarm.runs;
    const own = drawn.runs.kernels;
    const kernels = crowdedFilters ? crowdFilters(own) : own;
    const computing = stream(this.seed, Stream.computing, index);
    const computeUsMax = this.swarm.trials.length === 0 ? 30_000 : 300;
    const computeUs = computing.chance(0.5) ? 0 : logarithmicRange(computing, 10, computeUsMax);
    const segmentEntries = logarithmicRange(computing, 1, 1000);
    const runs = { ...drawn.runs, ...constants, kernels, segmentEntries };
    const { pulseEntriesMax } = this.swarm.load;
    const pace = stream(this.seed, Stream.pace, index);
    const checkpointPace = {
      earlyFinishOps: logarithmicRange(pace, 1, format.checkpointInterval),
      rowsPerStep: logarithmicRange(pace, 1, 16),
    };
    const bursts = stream(this.seed, Stream.bursts);
    const burstBlocks = bursts.chance(0.3) ? logarithmicRange(pace, 2, 200) : 0;
    const replayBytesMax = bursts.chance(0.12)
      ? logarithmicRange(pace, 1000, 1_000_000)
      : undefined;
    // Most replicas scrub slowly, so that damage stays until an election or a start meets it.
    const scrub = stream(this.seed, Stream.scrub, index);
    const scrubPace = scrub.chance(0.3)
      ? {
          blocksPerSecondMin: logarithmicRange(scrub, 10, 256),
          intervalMsMin: scrub.range(1000, 10_000),
        }
      : { blocksPerSecondMin: 1, intervalMsMin: 20_000 };
    const options = {
      ...drawn,
      runs,
      pulseEntriesMax,
      checkpointPace,
      burstBlocks,
      replayBytesMax,
      scrubPace,
      format,
      fileSize,
      computeUs,
      computing,
    };
    const standby = index >= this.replicaCount;
    const placeMemory = new PlaceMemory(memory, this.layout.repliesSize);
    return new Place(index, standby, options, disk, clock, placeMemory, this);
  }

  /** A dead machine gets an empty disk, which `pacioli recover` has formatted. */
  replaceDisk(place: Place): void {
    place.disk.clear();
    place.forgetFile();
    place.disk.load(this.imageOf(place.index, place.filesLost));
    this.atlas.lose(place.index);
    this.faults.budget.onDiskLost(place);
  }

  // ── The run ──────────────────────────────────────────────────────────────────────────────────

  /** @throws {SimulationFailure} or whatever the code under test throws. */
  run(): SimulationResult {
    try {
      this.phases.begin();
      while (!this.phases.done) {
        if (!this.queue.runNext()) this.fail("nothing is going to happen any more");
        this.replicas.states.afterEvent();
        if (this.queue.nowUs > this.untilUs) this.fail("the time that it was given is over");
      }
      return this.result();
    } finally {
      const { arriving } = this.network;
      if (arriving !== null && this.trace.logging) this.deliveries.log(arriving);
      // Before the cluster was healed: all that could strike has struck.
      if (this.faults.active) this.faults.moments.end(this.nowUs);
      this.onEnd?.(this);
      for (const place of this.places) {
        if (place.state !== PlaceState.down) place.crash(false);
        place.disk.discard();
      }
    }
  }

  /** What was done until now. Ends the trace. */
  result(): SimulationResult {
    const { counters } = this.network;
    const { viewMax, committedMax } = this.replicas;
    const replicas: Counts = { ...this.replicas.counts };
    const delivered = this.deliveries.counts;
    if (this.replicaCount > 1) {
      addCounts(replicas, {
        "view changes": viewMax,
        "headers repaired (messages)": delivered[Command.headers]!,
        "prepares asked for": delivered[Command.getPrepare]!,
        "blocks repaired": delivered[Command.block]!,
        "replies asked for": delivered[Command.getReply]!,
      });
    }
    const messageFaults: Counts = {
      "messages lost": counters.lost,
      "messages doubled": counters.duplicated,
      "messages damaged": counters.corrupted,
    };
    if (this.sockets !== null) {
      const { connections, resets, refused, damaged } = this.sockets.counters;
      addCounts(messageFaults, { "connections reset": resets, "segments damaged": damaged });
      addCounts(replicas, { "connections made": connections, "connections refused": refused });
    }
    return {
      digest: this.trace.digest(),
      simulatedUs: this.queue.nowUs,
      committedOps: committedMax,
      answered: this.load.answered,
      events: this.queue.ran,
      faults: this.faultCounts,
      messageFaults,
      replicas,
      load: this.load.figures,
    };
  }

  fail(reason: string): never {
    throw new SimulationFailure(reason);
  }

  // ── What faults do ───────────────────────────────────────────────────────────────────────────

  startPlace(place: Place): void {
    this.replicas.start(place);
  }

  crash(place: Place, power: boolean, downUs: number): void {
    this.replicas.crash(place, power, downUs);
  }

  loseDisk(place: Place, downUs: number): void {
    this.replicas.loseDisk(place, downUs);
  }

  onOutage(detail: () => string): void {
    this.faults.happened("outages", null, detail);
  }

  // ── What places tell ─────────────────────────────────────────────────────────────────────────

  onComposed(place: Place, parts: ReplicaParts): void {
    this.replicas.onComposed(place, parts);
  }

  onOpened(place: Place): void {
    this.replicas.onOpened(place);
  }

  onMoved(place: Place): void {
    this.replicas.onMoved(place);
  }

  onFatal(place: Place, text: string): void {
    this.replicas.onFatal(place, text);
  }

  onDelivered(place: Place, message: Message): void {
    this.deliveries.onDelivered(place, message);
  }

  onBusLog(place: Place, text: string): void {
    this.note(place, "bus", text);
    if (/checksum/.test(text) && this.swarm.network.corruption === 0) {
      this.fail(`${place.name}: ${text}`);
    }
  }

  // ── World ────────────────────────────────────────────────────────────────────────────────────

  get nowUs(): number {
    return this.queue.nowUs;
  }

  get answered(): number {
    return this.load.answered;
  }

  get committedOps(): number {
    return this.replicas.committedMax;
  }

  get hasOldRelease(): boolean {
    const { oldLog, oldShare } = this.swarm.rollout;
    return oldLog !== null || oldShare > 0;
  }

  /** See levels/large-rows.ts. */
  get hasLargeRows(): boolean {
    return this.swarm.runs.origin.transfers > 0;
  }

  get enough(): boolean {
    return this.phases.enough;
  }

  get nightUntilUs(): number {
    return this.phases.nightUntilUs;
  }

  random(name: string): Prng {
    let random = this.randoms.get(name);
    if (random === undefined) {
      random = stream(this.seed, name);
      this.randoms.set(name, random);
    }
    return random;
  }

  after(delayUs: number, callback: () => void): void {
    this.callbacks.after(delayUs, callback);
  }

  sendToReplica(client: number, replica: number, message: Uint8Array): void {
    this.deliveries.send(client, replica, message);
  }

  clientSockets(client: number): BusIo | null {
    return this.deliveries.clientSockets(client);
  }

  onClient(client: Queue): void {
    this.canary?.installClient?.(client);
  }

  note(who: string | Place, event: string, detail?: string | (() => string)): void {
    if (!this.trace.logging) return;
    const text = typeof detail === "function" ? detail() : (detail ?? "");
    this.trace.log(typeof who === "string" ? who : who.name, event, text);
  }

  digest(kind: number, a: number, b: number, c: number): void {
    this.trace.record(Kind.load + kind, a, b, c);
  }

  replica(index: number): ReplicaView {
    return new View(this.places[index]!, () => this.queue.runNext());
  }
}

/** What becomes of the moments in which faults are drawn: nothing, unless something is left out. */
function tapeUse(options: SimulationOptions): TapeUse | null {
  const { overrides, record, tape } = options;
  const { cuts } = overrides;
  if (!isCut(cuts)) return record === undefined ? null : { kind: "record", tape: record };
  const { faults, earlier = 0 } = cuts;
  const kept = new Set(faults?.numbers);
  const keeps = (fault: number): boolean => faults === undefined || kept.has(fault);
  const whole = tape ?? recordTape(options);
  return { kind: "replay", tape: whole, keeps, earlierUs: 1e6 * earlier };
}

/** Runs the whole seed for its faults. If it fails, those up to then are all that there are. */
function recordTape({ seed, overrides, createLoad, canary }: SimulationOptions): Tape {
  const tape = new Tape();
  const whole = { ...overrides, cuts: undefined };
  const options = { seed, overrides: whole, createLoad, canary, onLog: null, record: tape };
  try {
    new Simulation(options).run();
  } catch {
    // Why it failed, a run without cuts says.
  }
  return tape;
}
