/**
 * Real replicas, each with the real `BackupSource`, on the machines and the network of the main simulator. A cluster
 * begins with given data files and reports every committed op to its history.
 */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { u64AddNumber } from "../../../src/core/u128.ts";
import type { FileIo } from "../../../src/io/io.ts";
import { BackupSource } from "../../../src/server/backup-source/backup-source.ts";
import { spoolBytesMin } from "../../../src/server/backup-source/spool.ts";
import { type ComposeOptions, composeReplica } from "../../../src/server/compose.ts";
import type { FormatOptions } from "../../../src/wal/data-file.ts";
import { headerOp } from "../../../src/wal/headers.ts";
import { ReplicaClock } from "../clock.ts";
import type { Callbacks, EventQueue } from "../event-queue.ts";
import { thisRelease } from "../levels/release.ts";
import { Network, type Receiver } from "../network.ts";
import { Place, type PlaceOwner, PlaceState } from "../place.ts";
import { createDisk, fileSizeOf, type Image, memoryFor, smallMemory } from "./data-files.ts";
import type { History } from "./history.ts";
import { fail, type Loop } from "./loop.ts";
import type { World } from "./world.ts";

export const clientCount = 2;
const sideFile = 1;

const links = {
  delayMinUs: 50,
  delayMeanUs: 300,
  loss: 0,
  duplication: 0,
  reordering: 0,
  corruption: 0,
  linkMessagesMax: 64,
};

export class Cluster implements PlaceOwner {
  readonly queue: EventQueue;
  readonly callbacks: Callbacks;
  readonly network: Network;
  readonly sockets = null;
  readonly replicaTotal: number;
  readonly places: Place[];
  readonly sources: BackupSource[] = [];
  /** The replicas, then the clients. */
  readonly receivers: Receiver[] = [];
  readonly fail = fail;
  ended = false;
  /** Up to this op, clients take no breaks and no backup starts. */
  rushUntilOp = 0;
  private view: number | null = null;

  constructor(
    private readonly world: World,
    loop: Loop,
    readonly history: History,
    images: readonly Image[],
    random: Prng,
    /** The further images are those of standbys. */
    replicaCount = images.length,
  ) {
    this.queue = loop.queue;
    this.callbacks = loop.callbacks;
    this.replicaTotal = images.length;
    this.network = new Network(
      loop.queue,
      random,
      links,
      this.receivers,
      images.length + clientCount,
    );
    this.places = images.map((image, replica) => {
      const place = this.createPlace(loop, { ...world.format, replica, replicaCount }, random);
      for (const [sector, words] of image) place.disk.overwrite(sector, words);
      return place;
    });
    this.receivers.push(...this.places);
    for (const place of this.places) place.start();
  }

  get isRushing(): boolean {
    return this.history.head < this.rushUntilOp;
  }

  get primary(): Place | undefined {
    return this.places.find(({ parts }) => parts?.replica.isNormalPrimary);
  }

  crash(place: Place, power: boolean, downUs: number): void {
    if (place.state === PlaceState.down) return;
    place.crash(power);
    this.callbacks.after(downUs, () => {
      if (!this.ended) place.start();
    });
  }

  end(): void {
    if (this.ended) return;
    this.ended = true;
    for (const place of this.places) {
      if (place.state !== PlaceState.down) place.crash(false);
      place.disk.discard();
    }
  }

  private createPlace(loop: Loop, format: FormatOptions, random: Prng): Place {
    const options = {
      format,
      memory: smallMemory,
      runs: { roundIds: 128, segmentEntries: 1000, ...this.world.runs },
      pulseEntriesMax: undefined,
      checkpointPace: {
        earlyFinishOps: random.range(1, format.checkpointInterval),
        rowsPerStep: 16,
      },
      burstBlocks: 0,
      scrubPace: { blocksPerSecondMin: 2, intervalMsMin: 20_000 },
      grouping: true,
      longPrepareSize: 1024,
      checksum: this.world.checksum,
      turnUs: 50,
      fileSize: fileSizeOf(format),
      computeUs: 0,
      computing: random,
    };
    const disk = createDisk(loop, random, format, (completion) => place.complete(completion));
    const clock = new FineClock(loop.queue);
    const place: Place = new Place(
      format.replica,
      format.replica >= format.replicaCount,
      options,
      disk,
      clock,
      memoryFor(format),
      this,
    );
    const release = {
      ...thisRelease,
      composeReplica: (given: ComposeOptions) => this.compose(place, given),
    };
    place.launch = { ...place.launch, release };
    return place;
  }

  private compose(place: Place, options: ComposeOptions): ReplicaParts {
    const { fileSize } = place.options;
    const { spoolOps, spoolsAlways } = this.world;
    const source = new BackupSource({
      io: this.withSideFile(options.io, fileSize),
      file: options.file,
      time: options.time,
      spoolBytes: spoolBytesMin,
      spoolsAlways,
      openSideFile: () => ({ fd: sideFile, hasRoom: () => true, close: () => {} }),
      warn: (text) => this.note(place, "log", text),
    });
    this.sources[place.index] = source;
    const parts = composeReplica({
      ...options,
      io: source.files,
      fileSize,
      extend: null,
      onCommitted: (prepare) => {
        const op = headerOp(prepare.words, 0);
        if (op > this.history.head) this.onNewOp(place, op, prepare.words[0]!);
        this.history.commit(op, prepare.bytes.subarray(0, prepare.size));
        source.onCommitted(prepare);
        // The smallest real spool would hold all ops of a seed.
        const spool = source["spool"];
        if (spool !== null) spool.first = Math.max(spool.first, op - spoolOps + 1);
      },
    });
    const tick = parts.journal.tick.bind(parts.journal);
    parts.journal.tick = () => {
      tick();
      source.tick();
    };
    return parts;
  }

  private onNewOp(place: Place, op: number, checksum: number): void {
    const { view } = place.parts!.replica;
    if (this.replicaTotal > 1 && view > (this.view ?? view)) this.world.reach("failover");
    this.view = view;
    this.note(place, "commit", `op ${op} in view ${view}, checksum ${checksum.toString(16)}`);
  }

  private withSideFile(io: FileIo, sideAt: number): FileIo {
    return {
      allocate: io.allocate.bind(io),
      sync: io.sync.bind(io),
      read: (completion, file, buffer, at, length, fileAt) => {
        if (file === sideFile) this.world.reach("block read from a side file");
        io.read(completion, file, buffer, at, length, fileAt + (file === sideFile ? sideAt : 0));
      },
      write: (completion, file, buffer, at, length, fileAt, durable) =>
        io.write(
          completion,
          file,
          buffer,
          at,
          length,
          fileAt + (file === sideFile ? sideAt : 0),
          durable,
        ),
    };
  }

  onOpened(place: Place): void {
    this.sources[place.index]!.serve(place.parts!);
  }

  onMoved(place: Place): void {
    this.world.reach("state sync");
    this.callbacks.after(0, () => this.crash(place, false, 1000));
  }

  onFatal(place: Place, text: string): void {
    fail(`${place.name} gave up: ${text}`);
  }

  note(place: Place, event: string, detail: string): void {
    // The checker's clusters have their own time.
    if (this.queue === this.world.loop.queue) this.world.note(place.name, event, detail);
  }

  onComposed(): void {}
  onDelivered(): void {}
  onBusLog(): void {}
}

/** Simulated work takes no time, but a real clock advances between an answer to the backup and the next op. */
class FineClock extends ReplicaClock {
  private lastLow = 0;
  private repeats = 0;

  override wallNs(target: Uint32Array, at: number): void {
    super.wallNs(target, at);
    this.repeats = target[at] === this.lastLow ? this.repeats + 1 : 0;
    this.lastLow = target[at]!;
    u64AddNumber(target, at, target[at]!, target[at + 1]!, this.repeats);
  }
}
