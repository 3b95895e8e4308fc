/**
 * The place of one replica: a machine with a disk and clocks, on which a process runs, is paused,
 * dies and is started again. The process is the production code from `composeReplica` down, of the release that
 * its start was given. Today's `Driver` runs every release.
 *
 *          start                  opened
 *   down ─────────▶ opening ─────────────▶ up
 *     ▲                │                    │
 *     └──── crash ─────┴────────────────────┘      (`pause` holds back everything meanwhile)
 *
 * Whatever an incarnation still had under way is dropped with it: disk operations die on the disk,
 * packets with their connections, callbacks by `generation`.
 */

import type { MessageBus } from "../../src/bus/message-bus.ts";
import type { Message, MessagePool } from "../../src/bus/message-pool.ts";
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { ScrubPace } from "../../src/consensus/repair/scrub-schedule.ts";
import type { Replica } from "../../src/consensus/replica.ts";
import type { ReplicaBus } from "../../src/consensus/replica-bus.ts";
import { assert } from "../../src/core/assert.ts";
import { tickMs } from "../../src/core/limits.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { Names } from "../../src/dial/names.ts";
import type { Completion, IoBuffer } from "../../src/io/io.ts";
import {
  type ChecksumImplementation,
  useChecksumImplementation,
} from "../../src/native/kernels/checksum.ts";
import { portableRowKernels } from "../../src/native/kernels/row-kernels.ts";
import { ownRelease } from "../../src/protocol/release.ts";
import type { MemoryOptions } from "../../src/server/compose.ts";
import { Driver } from "../../src/server/driver.ts";
import type { RunOptions } from "../../src/storage/runs/options.ts";
import { DataFileLayout, type FormatOptions } from "../../src/wal/data-file.ts";
import type { Superblock } from "../../src/wal/superblock.ts";
import type { SocketAddress } from "../../src/wire/addresses.ts";
import { garblingMemory } from "../support/garbling-memory.ts";
import type { ReplicaClock } from "./clock.ts";
import { Computing } from "./computing.ts";
import type { SimulatedDisk } from "./disk.ts";
import { DiskIo } from "./disk-io.ts";
import { type Callbacks, type EventQueue, SimulatedEvent } from "./event-queue.ts";
import { Volume } from "./file-growth.ts";
import { type Launch, thisRelease } from "./levels/release.ts";
import type { PlaceMemory } from "./memory.ts";
import type { Network, Packet, Receiver } from "./network.ts";
import { largeReserve, PacketBus, smallReserve } from "./packet-bus.ts";
import type { SocketHost } from "./socket-state.ts";
import { hostOf, portOf, type Sockets } from "./sockets.ts";

export const PlaceState = { down: 0, opening: 1, up: 2 } as const;

export interface PlaceOptions {
  readonly format: FormatOptions;
  readonly memory: MemoryOptions;
  readonly runs: Partial<RunOptions>;
  readonly pulseEntriesMax: number | undefined;
  readonly checkpointPace: { readonly earlyFinishOps: number; readonly rowsPerStep: number };
  readonly burstBlocks: number;
  readonly replayBytesMax?: number | undefined;
  readonly scrubPace: ScrubPace;
  readonly grouping: boolean;
  readonly longPrepareSize: number;
  readonly checksum: ChecksumImplementation;
  /** From a message or a completion to the loop turn that acts on it. Microseconds. */
  readonly turnUs: number;
  readonly fileSize: number;
  /** The mean duration of a task in the process's compute thread; 0 if it has none. Microseconds. */
  readonly computeUs: number;
  readonly computing: Prng;
}

/** The simulation, as its places see it. */
export interface PlaceOwner {
  readonly queue: EventQueue;
  readonly callbacks: Callbacks;
  readonly network: Network;
  /** Byte streams under the real message bus; null: packets. */
  readonly sockets: Sockets | null;
  /** Replicas and standbys: network ends from here on are clients. */
  readonly replicaTotal: number;
  onComposed(place: Place, parts: ReplicaParts): void;
  onOpened(place: Place): void;
  /** The real bus has delivered a message. */
  onDelivered(place: Place, message: Message): void;
  /** The real bus has closed a connection over what arrived on it. */
  onBusLog(place: Place, text: string): void;
  /** Its superblock has moved to a checkpoint of the cluster, so the replica must be reopened. */
  onMoved(place: Place): void;
  /** The process cannot go on. */
  onFatal(place: Place, text: string): void;
  crash(place: Place, power: boolean, downUs: number): void;
  note(place: Place, event: string, detail: string): void;
  fail(reason: string): never;
}

/** From the end of a read-only server to its next start. Microseconds. */
const reopenUs = 1000;

let checksumInUse: ChecksumImplementation | null = null;

/** Whose process ran last: when something is thrown, most likely there. */
export let lastRun: Place | null = null;

export class Place implements Receiver, SocketHost {
  state: number = PlaceState.down;
  /** Until then nothing runs. */
  pausedUntilUs = 0;
  /** Incarnations so far. */
  starts = 0;
  /** Changes whenever the process dies. */
  generation = 0;
  parts: ReplicaParts | null = null;
  driver: Driver | null = null;
  messageBus: MessageBus | null = null;
  /** What its process knows of host names. Undefined where there are none. */
  names: Names | undefined;
  /** A clean stop has stopped the replica, and the process is about to exit. */
  stopping = false;
  /** Of the latest start. */
  launch: Launch = { release: thisRelease, levelMax: undefined, changedPagesMax: undefined };
  /** The next start has `--new-address`. */
  hasNewAddress = false;
  /** Highest op ever executed here: whatever is executed at or below it is executed again. */
  executedMax = 0;
  /** Something was done to the machine after which the process may give up. */
  fatalAllowed = false;
  readonly volume: Volume;
  /** It has moved to a checkpoint of the cluster's, whose blocks it may not have yet. */
  syncing = false;
  /** Data files that were replaced through `recover`. */
  filesLost = 0;
  readonly name: string;

  /** A real server reopens its file within one process after a state sync, so the next start continues this one. */
  protected hasMoved = false;
  private packetBus: PacketBus | null = null;
  private readonly held: Completion[] = [];
  private readonly tickEvent: Tick;
  private readonly turnEvent: Turn;
  private readonly scratch = new Uint32Array(4);

  constructor(
    readonly index: number,
    readonly standby: boolean,
    readonly options: PlaceOptions,
    readonly disk: SimulatedDisk,
    readonly clock: ReplicaClock,
    private readonly memory: PlaceMemory,
    private readonly owner: PlaceOwner,
  ) {
    this.name = standby ? `s${index}` : `r${index}`;
    this.volume = new Volume(this, new DataFileLayout(options.format).gridAt, owner.callbacks);
    this.tickEvent = new Tick(this);
    this.turnEvent = new Turn(this);
  }

  /** Its replica is there, and hears others; it may still be opening. */
  private get running(): boolean {
    return this.parts !== null;
  }

  get paused(): boolean {
    return this.pausedUntilUs > this.owner.queue.nowUs;
  }

  // ── Life ─────────────────────────────────────────────────────────────────────────────────────

  start(): void {
    assert(this.state === PlaceState.down, "only a dead process is started");
    this.enter();
    this.state = PlaceState.opening;
    this.starts += 1;
    this.fatalAllowed = false;
    const { generation } = this;
    if (this.disk.open() < 0) {
      this.fatalAllowed = true;
      this.giveUp(generation, "earlier writes have not reached the disk");
      return;
    }
    const io = new DiskIo(this.disk, this.memory);
    const continuesStart = this.hasMoved;
    this.hasMoved = false;
    const superblock = new this.launch.release.Superblock({
      io,
      file: 0,
      release: ownRelease,
      continuesStart,
      warn: (text) => this.owner.note(this, "log", text),
      onFatal: (text) => this.giveUp(generation, text),
    });
    superblock.open((error) => {
      if (generation !== this.generation) return;
      if (error === null) this.compose(io, superblock);
      else this.giveUp(generation, error.message);
    });
  }

  private compose(io: DiskIo, superblock: Superblock): void {
    const { generation, options } = this;
    const { gridAt, blockSize } = new DataFileLayout(superblock.formatOptions);
    const gridBlocksMax = Math.floor((options.fileSize - gridAt) / blockSize);
    const alive = (): boolean => generation === this.generation;
    const complete = (completion: Completion): void => this.complete(completion);
    const { computing, computeUs } = options;
    const { release, levelMax, changedPagesMax } = this.launch;
    const { volume } = this;
    // The rules for full disks and missed ticks know only today's replica.
    const growth = release.name === thisRelease.name ? volume.open(io) : null;
    const parts = release.composeReplica({
      io,
      computeIo:
        computeUs === 0
          ? null
          : new Computing(computing, computeUs, this.owner.callbacks, alive, complete),
      file: 0,
      fileSize: growth?.usableBytes ?? volume.fileBytes,
      time: this.clock,
      superblock,
      createBus: (pool, replica) => this.createBus(pool, replica, superblock.sequence),
      memory: options.memory,
      runs: options.runs,
      pulseEntriesMax: options.pulseEntriesMax,
      checkpointPace: options.checkpointPace,
      burstBlocks: options.burstBlocks,
      replayBytesMax: options.replayBytesMax,
      scrubPace: options.scrubPace,
      levels: { max: levelMax, changedPagesMax },
      standbyCount: this.owner.replicaTotal - options.format.replicaCount,
      // Odd replicas use the kernels for every batch, and even ones never.
      kernelEventsMin: superblock.formatOptions.replica % 2 === 1 ? 1 : Number.POSITIVE_INFINITY,
      rowKernels: superblock.formatOptions.replica % 2 === 1 ? undefined : portableRowKernels,
      grouping: options.grouping,
      longPrepareSize: options.longPrepareSize,
      journalTicks: true,
      allocateWords: (count) => this.memory.allocateWords(count),
      allocateScratch: (count) => this.memory.allocateScratch(count),
      sparseMemory: garblingMemory((count) => this.memory.allocateWords(count)),
      extend:
        growth === null
          ? volume.extendOldRelease
          : volume.checked((gridBytes, onDone) => driver.extend(gridBytes, onDone)),
      gridBlocksMax,
      log: (text) => this.owner.note(this, "log", text),
      onMoved: () => {
        if (generation !== this.generation) return;
        this.hasMoved = true;
        this.owner.onMoved(this);
      },
      onFatal: (text) => this.giveUp(generation, text),
    });
    const driver: Driver = new Driver({
      parts,
      time: this.clock,
      space: growth && {
        path: this.name,
        growth,
        onRoom: () => this.reopen(generation),
        onFatal: (text) => this.giveUp(generation, text),
      },
      makesUpTicks: growth !== null,
      tickNetwork: () => this.messageBus?.tick(),
      isStopping: () => this.stopping,
      log: (_level, text) => this.owner.note(this, "log", text),
    });
    this.parts = parts;
    this.driver = driver;
    this.owner.onComposed(this, parts);
    if (!this.tickEvent.queued) this.scheduleTick();
    // One of several may need the others to open.
    if (options.format.replicaCount > 1) this.listen();
    release.openReplica(parts, (error) => {
      if (generation !== this.generation) return;
      if (error !== null) {
        this.giveUp(generation, error);
        return;
      }
      driver.opened();
      this.state = PlaceState.up;
      if (options.format.replicaCount === 1) this.listen();
      this.active();
      this.owner.onOpened(this);
    });
  }

  /** A read-only server has room again. Here its process ends, which is harder on it than closing the file. */
  private reopen(generation: number): void {
    this.owner.callbacks.after(0, () => {
      if (generation === this.generation) this.owner.crash(this, false, reopenUs);
    });
  }

  /** When unsure, stop: nothing is acknowledged any more. The process ends a little later. */
  private giveUp(generation: number, text: string): void {
    if (generation !== this.generation) return;
    this.parts?.replica.stop();
    this.owner.onFatal(this, text);
  }

  /** The process dies; with `power`, so does what the disk had not made stable. */
  crash(power: boolean): void {
    assert(this.state !== PlaceState.down, "a running process dies");
    this.generation += 1;
    this.state = PlaceState.down;
    this.pausedUntilUs = 0;
    this.hasMoved &&= !power;
    this.disk.crash(power);
    this.volume.close();
    this.held.length = 0;
    this.parts = null;
    this.driver = null;
    this.stopping = false;
    this.packetBus = null;
    this.messageBus = null;
    const { network, sockets } = this.owner;
    for (let end = 0; end < network.ends; end += 1) {
      if (end !== this.end) network.breakConnection(this.end, end);
    }
    sockets?.hostDown(this.end, power);
    this.memory.release();
  }

  /** The data file is another one, as long as when it was formatted. */
  forgetFile(): void {
    assert(this.state === PlaceState.down, "nobody uses the file");
    this.volume.forgetFile();
    this.syncing = false;
    this.hasMoved = false;
    this.filesLost += 1;
  }

  pause(durationUs: number): void {
    const { queue, callbacks } = this.owner;
    this.pausedUntilUs = queue.nowUs + durationUs;
    const { generation } = this;
    callbacks.after(durationUs, () => {
      if (generation === this.generation) this.resume();
    });
  }

  resume(): void {
    if (this.paused) this.owner.network.redeliver(this.end, this.pausedUntilUs);
    this.pausedUntilUs = 0;
    const held = this.held.splice(0);
    const { generation } = this;
    for (const completion of held) {
      if (generation !== this.generation) return;
      this.complete(completion);
    }
    this.active();
  }

  /** Global switches as this machine has them. */
  private enter(): void {
    lastRun = this;
    const { checksum } = this.options;
    if (checksum === checksumInUse) return;
    if (useChecksumImplementation(checksum)) checksumInUse = checksum;
  }

  get end(): number {
    return this.index;
  }

  /** What a start is given as `--addresses`. */
  protected get addresses(): readonly SocketAddress[] {
    return Array.from({ length: this.owner.replicaTotal }, (_, index) => ({
      host: hostOf(index),
      port: portOf(index),
    }));
  }

  allocate(sizeBytes: number): IoBuffer {
    return this.memory.allocate(sizeBytes);
  }

  // ── Events ───────────────────────────────────────────────────────────────────────────────────

  /** An operation of the disk or of a socket has ended. */
  complete(completion: Completion): void {
    if (this.paused) {
      this.held.push(completion);
      return;
    }
    this.enter();
    completion.busy = false;
    completion.onDone(completion);
    this.active();
  }

  /** The loop will turn. */
  private active(): void {
    if (!this.running || this.turnEvent.queued) return;
    this.owner.queue.schedule(this.turnEvent, this.options.turnUs);
  }

  /** Internal. */
  turn(): void {
    if (!this.running || this.paused) return;
    this.enter();
    if (this.driver!.flush()) this.active();
  }

  private scheduleTick(): void {
    this.owner.queue.schedule(this.tickEvent, this.clock.toQueueUs(tickMs * 1000));
  }

  /** Internal. */
  tick(): void {
    if (!this.running) return;
    this.scheduleTick();
    if (this.paused) return;
    this.enter();
    const driver = this.driver!;
    // Connections last until the process exits.
    if (this.stopping) this.messageBus?.tick();
    else driver.tick();
    // The loop turns as soon as its completions are through; most ticks are followed by nothing.
    if (!this.turnEvent.queued && driver.flush()) this.active();
  }

  // ── Messages ─────────────────────────────────────────────────────────────────────────────────

  receive(packet: Packet): number {
    if (!this.running) return 0;
    if (this.paused) return this.pausedUntilUs - this.owner.queue.nowUs;
    this.enter();
    const againUs = this.packetBus!.receive(packet);
    this.active();
    return againUs;
  }

  /** The connection to another end breaks. */
  breakConnection(end: number): void {
    this.packetBus?.breakConnection(end);
  }

  private createBus(pool: MessagePool, replica: () => Replica, seed: number): ReplicaBus {
    const { owner } = this;
    const { cluster, clientsMax } = this.options.format;
    const { release } = this.launch;
    const takes = (message: Message): boolean => this.driver!.takes(message);
    if (owner.sockets === null) {
      const { network, replicaTotal } = owner;
      const fail = (reason: string): never => owner.fail(reason);
      const end = this.index;
      this.packetBus = new PacketBus({
        network,
        release,
        end,
        replicaTotal,
        cluster,
        pool,
        replica,
        takes,
        fail,
      });
      return this.packetBus;
    }
    const handler = {
      onMessage: (message: Message, connection: Parameters<Replica["onMessage"]>[1]) => {
        owner.onDelivered(this, message);
        if (takes(message)) replica().onMessage(message, connection);
      },
      onReplicaConnected: (peer: number) => replica().onPeerConnected(peer),
      isStranger: (peer: number) => replica().watch.isStranger(peer),
      onReplicaLost: (peer: number) => replica().onPeerLost(peer),
    };
    this.messageBus = new release.MessageBus(owner.sockets.open(this), pool, handler, {
      cluster,
      replica: this.index,
      replicaCount: owner.replicaTotal,
      hasNewAddress: this.hasNewAddress,
      connectionsMax: clientsMax + owner.replicaTotal + 2,
      largeReceivesMax: 2,
      smallReserve,
      largeReserve,
      seed,
      log: (_level, text) => owner.onBusLog(this, text),
    });
    return this.messageBus;
  }

  private listen(): void {
    const bus = this.messageBus;
    if (bus === null) return;
    bus.listen(hostOf(this.end), portOf(this.end));
    if (this.owner.replicaTotal > 1) bus.dialReplicas(this.addresses, this.names);
  }

  /** The durable id of the latest checkpoint. Valid until the next call. */
  checkpointId(): Uint32Array {
    this.parts!.superblock.copyCheckpointId(this.scratch, 0);
    return this.scratch;
  }
}

class Tick extends SimulatedEvent {
  constructor(private readonly place: Place) {
    super();
  }
  run(): void {
    this.place.tick();
  }
}

class Turn extends SimulatedEvent {
  constructor(private readonly place: Place) {
    super();
  }
  run(): void {
    this.place.turn();
  }
}
