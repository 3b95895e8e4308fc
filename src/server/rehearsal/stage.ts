/**
 * A throwaway cluster of three in this process, and the clients that load it (audience.ts). Its replicas are put together
 * like a server's, over rings in memory. So one rehearsal runs the code of both the primary and the followers.
 *
 *   format ─▶ assemble ─▶ open ─▶ elect a primary, raise the level ─▶ play the load ─▶ `step` returns false
 *
 * Invariants:
 * - It shares only code with the server. It gets no path, address, log or meter of the server's.
 * - It runs only inside `step`, and has no timer or thread. So it can be dropped between any two steps.
 */
import { openReplica } from "../../consensus/open-replica.ts";
import { assert } from "../../core/assert.ts";
import { blockSize, pipelinePrepareMax, tickMs } from "../../core/limits.ts";
import type { Log } from "../../core/log.ts";
import { Completion, type ComputeIo, type Io } from "../../io/io.ts";
import { ownRelease } from "../../protocol/release.ts";
import { DataFileLayout, defaultPreset, type FormatOptions } from "../../wal/data-file.ts";
import { formatDataFile } from "../../wal/format.ts";
import { Superblock } from "../../wal/superblock.ts";
import { type Assembly, assemble } from "../assemble.ts";
import { type MemoryOptions, memoryDevelopment } from "../compose.ts";
import { GridGrowth } from "../grid-growth.ts";
import { guardIo } from "../guarded-io.ts";
import { ReplicaMeter } from "../metrics/replica-meter.ts";
import { ServerNetwork } from "../server-network.ts";
import type { ServerOptions } from "../server-options.ts";
import { SteadyClock } from "../steady-clock.ts";
import { Audience } from "./audience.ts";
import { LentMemory, type Socket, StageClock, Switchboard } from "./make-believe.ts";
import { MemoryRing, stageFile } from "./memory-ring.ts";

/** The options of a server that decide which code it runs. */
export type Likeness = Pick<ServerOptions, "grouping" | "levels" | "meter">;

/** They exist only in the switchboard. */
const addresses = [1, 2, 3].map((port) => ({ host: "127.0.0.1", port }));
const cluster = new Uint32Array(4);
/** A short journal is quick to format, and brings checkpoints often enough for V8 to notice them. */
const preset = { ...defaultPreset, slotCount: 256, checkpointInterval: 96, clientsMax: 32 };
/** The file never has to grow. Like a real one, it is beyond V8's small integers. Bytes. */
const fileBytes = 2 ** 36;
const memory: MemoryOptions = {
  ...memoryDevelopment,
  cacheGridBytes: 32 * blockSize,
  recentBlocks: 0,
  runWriteBlocks: 32,
  messagesLarge: 2 * pipelinePrepareMax,
  repliesLarge: 4,
  messagesSmall: 64,
};
/** The time that passes in a step in which anything happens. */
const stepUs = 50;

const silence: Log = () => {};
const fail = (text: string): void => assert(false, `a rehearsal has no faults, but ${text}`);

export class Stage {
  private readonly memory = new LentMemory();
  private readonly clock = new StageClock();
  private readonly switchboard = new Switchboard(this.memory);
  private readonly rings: MemoryRing[] = [];
  /** The replicas that have opened. */
  private readonly members: { readonly assembly: Assembly; readonly network: ServerNetwork }[] = [];
  private audience: Audience | null = null;

  /** @param guarded - The server's I/O goes through `guardIo`. */
  constructor(
    private readonly like: Likeness,
    private readonly guarded: boolean,
  ) {}

  /** The requests that have been answered. */
  get answered(): number {
    return this.audience?.answered ?? 0;
  }

  /**
   * Gives each replica one turn of its loop. Returns false once the whole load has been answered.
   * @throws {MemoryError}
   */
  step(): boolean {
    const { rings, clock } = this;
    // They open one after the other, so that no step takes long.
    if (rings.length === this.members.length && rings.length < addresses.length) this.addReplica();
    this.audience ??= this.admitAudience();
    let busy = this.audience?.step() ?? false;
    for (const ring of rings) busy = ring.turn() || busy;
    if (busy) clock.nowUs += stepUs;
    else
      clock.nowUs = Math.min(clock.nowUs + tickMs * 1000, ...rings.map((ring) => ring.nextDueUs));
    return this.audience?.isDone !== true;
  }

  /** No step may follow. */
  close(): void {
    this.memory.giveBack();
  }

  private admitAudience(): Audience | null {
    if (this.members.length < addresses.length) return null;
    const { replica } = this.members[0]!.assembly.parts;
    if (replica.levels.level < replica.levels.max) return null;
    if (this.members.some(({ network }) => network.status!.health.condition !== "ready"))
      return null;
    const { switchboard } = this;
    const { view } = replica;
    const connect = (toPrimary: boolean): Socket => {
      const { port } = addresses[replica.primaryOf(toPrimary ? view : view + 1)]!;
      return switchboard.socket(switchboard.connect(port));
    };
    return new Audience(this.memory, { cluster, view, connect });
  }

  private addReplica(): void {
    const replica = this.rings.length;
    const ring = new MemoryRing(this.memory, this.clock, this.switchboard, replica + 1);
    this.rings.push(ring);
    const io = this.guarded ? guardIo(ring.io, () => true) : ring.io;
    const format: FormatOptions = { ...preset, cluster, replica, replicaCount: addresses.length };
    let assembly: Assembly | null = null;
    io.start(() => assembly?.driver.flush());
    formatDataFile(io.files, stageFile, format, ownRelease, (error) => {
      if (error !== null) fail(error.message);
      const superblock = new Superblock({
        io: io.files,
        file: stageFile,
        release: ownRelease,
        warn: fail,
        onFatal: fail,
      });
      superblock.open((error) => {
        if (error !== null) fail(error.message);
        assembly = this.open(io, superblock);
      });
    });
  }

  private open(io: Io, superblock: Superblock): Assembly {
    const time = new SteadyClock(this.clock, { alone: false, uptimeS: () => 0, log: silence });
    const options: ServerOptions = {
      path: "",
      addresses,
      standbys: [],
      backend: "uring",
      drive: "owned",
      directIo: true,
      development: true,
      reopened: true,
      cacheGridBytes: undefined,
      cacheAccountsBytes: undefined,
      grouping: this.like.grouping,
      levels: { max: this.like.levels?.max },
      meter: this.like.meter && new ReplicaMeter(this.clock),
    };
    const events = { log: silence, isStopping: () => false, onFatal: fail };
    const network = new ServerNetwork({ server: options, io, ...events });
    const { allocateWords } = this.memory;
    const assembly = assemble({
      ...events,
      options,
      io,
      file: stageFile,
      holds: null,
      superblock,
      time,
      network,
      growth: new GridGrowth({
        io: io.files,
        file: { path: "", fd: stageFile, sizeBytes: fileBytes, isDevice: true },
        gridAt: new DataFileLayout(superblock.formatOptions).gridAt,
        defer: () => fail("the file would grow"),
        onGrown: () => {},
        freeBytes: () => 0,
      }),
      resources: {
        memory,
        allocateWords,
        commitAhead: () => {},
        sparseMemory: { allocateWords, discard: () => {} },
        computeIo: computeInTurn(io),
      },
      onRoom: null,
      onMoved: () => fail("a replica has fallen behind"),
    });
    const { parts, driver, backups } = assembly;
    const tick = new Completion(() => {
      io.timers.timeout(tick, tickMs);
      driver.tick();
      backups.tick();
    });
    network.listen(parts.replica, () => io.timers.timeout(tick, tickMs));
    openReplica(parts, (error) => {
      if (error !== null) fail(error);
      backups.serve(parts);
      driver.opened();
      this.members.push({ assembly, network });
    });
    return assembly;
  }
}

/** The backend's own thread might still use the memory when it is given back. */
function computeInTurn({ timers }: Io): ComputeIo {
  return {
    compute(completion, task) {
      task.run();
      timers.timeout(completion, 0);
    },
  };
}
