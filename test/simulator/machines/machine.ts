/** A machine has an address of its own, a disk with one data file, and a service that runs it. */

import { InvariantError } from "../../../src/core/assert.ts";
import type { Completion } from "../../../src/io/io.ts";
import { DataFileLayout } from "../../../src/wal/data-file.ts";
import { defaultPort, type SocketAddress } from "../../../src/wire/addresses.ts";
import { fileSizeOf, smallMemory } from "../backup/data-files.ts";
import { fail, second } from "../backup/loop.ts";
import { ReplicaClock } from "../clock.ts";
import { SimulatedDisk } from "../disk.ts";
import { PlaceMemory } from "../memory.ts";
import { Place, PlaceState } from "../place.ts";
import { memory, pool } from "../simulation.ts";
import { hostOf } from "../sockets.ts";
import { logarithmicRange } from "../streams.ts";
import type { FileRecord } from "./file-record.ts";
import type { Site } from "./site.ts";

/** An entry of `--addresses`. The operator may point it at another machine, and each dial resolves it again. */
export class HostName implements SocketAddress {
  readonly host: string;
  readonly port = defaultPort;

  constructor(
    private readonly site: Site,
    public machine: Machine,
  ) {
    this.host = `ledger-${machine.end}`;
    this.pointAt(machine);
  }

  pointAt(machine: Machine): void {
    this.machine = machine;
    this.site.nameService.records.set(this.host, [hostOf(machine.end)]);
  }
}

export class Machine extends Place {
  override readonly name: string;
  /** The list in its service's command. */
  hosts: readonly HostName[] = [];
  /** Its service manager starts the replica whenever it has stopped. */
  enabled = false;
  /** Why its last process gave up, and how many in a row did. */
  lastWords: string | null = null;
  failures = 0;
  /** By replica: when a ping or a pong last came from it. */
  readonly heardUs: number[] = [];

  constructor(
    private readonly site: Site,
    private readonly address: number,
    public file: FileRecord,
  ) {
    const { world, queue } = site;
    const random = world.random("machines");
    const format = { ...world.format, replica: file.replica };
    const fileSize = fileSizeOf(format);
    const options = {
      format,
      memory: smallMemory,
      runs: { roundIds: 128, segmentEntries: 1000 },
      pulseEntriesMax: undefined,
      checkpointPace: {
        earlyFinishOps: random.range(1, format.checkpointInterval),
        rowsPerStep: 16,
      },
      burstBlocks: 0,
      scrubPace: { blocksPerSecondMin: 1, intervalMsMin: 20_000 },
      grouping: true,
      longPrepareSize: 1024,
      checksum: world.checksum,
      turnUs: 50,
      fileSize,
      computeUs: 0,
      computing: random,
    };
    const complete = (completion: Completion): void => site.machines[address]!.complete(completion);
    const disk = new SimulatedDisk(
      queue,
      pool,
      random,
      { complete, onRewritten() {}, fail },
      fileSize,
    );
    const writeUs = logarithmicRange(random, 100, 5000);
    disk.timing = { readUs: writeUs, writeUs, syncUs: 2 * writeUs };
    const clock = new ReplicaClock(queue);
    clock.skewUs = random.range(-second / 10, second / 10);
    const ownMemory = new PlaceMemory(memory, new DataFileLayout(format).repliesSize);
    super(file.replica, false, options, disk, clock, ownMemory, site);
    this.name = `r${file.replica}.m${address}`;
  }

  override get end(): number {
    return this.address;
  }

  protected override get addresses(): readonly SocketAddress[] {
    return this.hosts;
  }

  get isDown(): boolean {
    return this.state === PlaceState.down;
  }

  override start(): void {
    this.names = this.site.nameService.namesFor(this, this.hasMoved ? this.names : undefined);
    super.start();
  }

  override complete(completion: Completion): void {
    // Only the operator's commands use the disk of a stopped replica.
    if (this.isDown) this.site.world.loop.wake();
    try {
      super.complete(completion);
    } catch (error) {
      this.die(error);
    }
  }

  override turn(): void {
    try {
      super.turn();
    } catch (error) {
      this.die(error);
    }
  }

  override tick(): void {
    try {
      super.tick();
    } catch (error) {
      this.die(error);
    }
  }

  /** After an excused loss, a failed assertion ends only its process. What the next process does is still checked. */
  private die(error: unknown): void {
    if (!(error instanceof InvariantError) || !this.site.judge.excusesAssertion(this, error))
      throw error;
    this.site.exit(this, error.message);
  }
}
