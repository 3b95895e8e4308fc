/**
 * The engine without a disk, for tests. It runs the same replica, journal and storage as over a data file, so results
 * are the same. The file lives in memory and ends with the ledger. Nothing is durable, and there is nothing to recover.
 */

import { realSetImmediate } from "../client/real-timers.ts";
import { openReplica, type ReplicaParts } from "../consensus/open-replica.ts";
import { blockSize, pipelinePrepareMax, tickMs } from "../core/limits.ts";
import { u64AddNumber } from "../core/u128.ts";
import { Completion } from "../io/io.ts";
import { ownRelease } from "../protocol/release.ts";
import { composeReplica, type MemoryOptions } from "../server/compose.ts";
import { Driver } from "../server/driver.ts";
import { developmentPreset, type FormatOptions } from "../wal/data-file.ts";
import { formatDataFile } from "../wal/format.ts";
import { Superblock } from "../wal/superblock.ts";
import type { Engine, EngineEvents } from "./engine.ts";
import { LocalBus } from "./local-bus.ts";
import type { MemoryClock } from "./memory-clock.ts";
import { type FileImage, MemoryIo } from "./memory-io.ts";

/** Bytes that accounts, transfers and indexes may take: more than any machine's memory. */
const gridBytesMax = 2 ** 40;

/** Small, because allocating takes time and the file is in memory anyway. */
const memory: MemoryOptions = {
  cacheGridBytes: 1024 * 1024,
  cacheAccountsBytes: 0,
  recentBlocks: 0,
  pageCopyBytes: 64 * 1024 * 1024,
  runWriteBlocks: 32,
  messagesLarge: 2 * pipelinePrepareMax,
  repliesLarge: 4,
  messagesSmall: 64,
};

/** Cached image of a formatted file. All in-memory ledgers start from it. */
let formatted: FileImage | undefined;

export class MemoryEngine implements Engine {
  private readonly io = new MemoryIo(formatted);
  private readonly tick = new Completion(({ result }) => {
    if (result === 0) this.onTick();
  });
  private parts: ReplicaParts | null = null;
  private driver: Driver | null = null;
  private stopping = false;
  private readonly dueBy = new Uint32Array(2);
  /** The clock at the last request, and the furthest that a write has been ahead of it. */
  private readonly lastWall = new Uint32Array(2);
  private aheadNs = 999_999;
  private isExpiring = false;

  /** @param levelMax - Default: the latest level. */
  constructor(
    private readonly clock: MemoryClock,
    private readonly events: EngineEvents,
    private readonly levelMax?: number,
  ) {
    this.io.start(() => this.driver?.flush());
    if (formatted !== undefined) {
      this.openSuperblock();
      return;
    }
    const format: FormatOptions = {
      ...developmentPreset,
      // One client, plus the sessions that it may leave behind when it renews its session.
      clientsMax: 4,
      cluster: new Uint32Array(4),
      replica: 0,
      replicaCount: 1,
    };
    formatDataFile(this.io, this.io.file, format, ownRelease, (error) => {
      if (error !== null) {
        this.end(error.message);
        return;
      }
      formatted = this.io.image();
      this.openSuperblock();
    });
  }

  private openSuperblock(): void {
    const superblock = new Superblock({
      io: this.io,
      file: this.io.file,
      release: ownRelease,
      warn: (text) => this.events.onWarning(text),
      onFatal: (text) => this.end(text),
    });
    superblock.open((error) => {
      if (error === null) this.open(superblock);
      else this.end(error.message);
    });
  }

  private open(superblock: Superblock): void {
    if (this.stopping) return;
    let bus: LocalBus | null = null;
    const parts = composeReplica({
      io: this.io,
      file: this.io.file,
      fileSize: gridBytesMax,
      time: this.clock,
      superblock,
      createBus: (pool, replica) => {
        bus = new LocalBus(this.io, pool, replica, (held) => this.io.hold(held));
        bus.isReady = () => this.expireDue();
        return bus;
      },
      memory,
      levels: { max: this.levelMax },
      grouping: true,
      journalTicks: true,
      // Memory does not rot.
      scrubPace: { blocksPerSecondMin: 0, intervalMsMin: Number.POSITIVE_INFINITY },
      allocateWords: (count) => this.io.allocate(count * 4).words,
      sparseMemory: null,
      extend: null,
      gridBlocksMax: gridBytesMax / blockSize,
      log: () => {},
      warn: (text) => this.events.onWarning(text),
      onMoved: () => {},
      onFatal: (text) => this.end(text),
    });
    this.parts = parts;
    this.driver = new Driver({
      parts,
      time: this.clock,
      space: null,
      makesUpTicks: false,
      tickNetwork: () => {},
      isStopping: () => this.stopping,
      log: () => {},
    });
    openReplica(parts, (error) => {
      if (error !== null) {
        this.end(error);
      } else if (!this.stopping) {
        this.driver!.opened();
        this.io.timeout(this.tick, tickMs);
        // There is nothing to save, so a program may exit without closing the ledger, as a failing test does.
        this.io.hold(false);
        this.events.onOpened(bus!, superblock.formatOptions.cluster);
      }
    });
  }

  /**
   * Logs one pulse after another until no hold is due, and then returns true. A server lets requests pass meanwhile.
   *
   * Due is whatever ends within the clock's millisecond. While the clock stands, each write takes the next nanoseconds,
   * so a hold of 60 s ends slightly more than 60,000 ms later. After a thousand writes that is more than a
   * millisecond, which is then added. Each pulse takes nanoseconds too, and so gets there.
   */
  private expireDue(): boolean {
    const { replica, stateMachine } = this.parts!;
    if (replica.commitMin < replica.op) return false;
    const { dueBy, lastWall } = this;
    const { lastTimestamp: last } = replica;
    const aheadNs = (last[1]! - lastWall[1]!) * 2 ** 32 + last[0]! - lastWall[0]!;
    if (!this.isExpiring && lastWall[1] !== 0) this.aheadNs = Math.max(this.aheadNs, aheadNs);
    this.clock.wallNs(lastWall, 0);
    u64AddNumber(dueBy, 0, lastWall[0]!, lastWall[1]!, this.aheadNs);
    this.isExpiring = stateMachine.pulseDue(dueBy[0]!, dueBy[1]!);
    if (!this.isExpiring) return true;
    replica.pulses.fillTo(replica.op + 1);
    return false;
  }

  private onTick(): void {
    if (this.stopping) return;
    this.io.timeout(this.tick, tickMs);
    this.driver!.tick();
  }

  backups(): null {
    return null;
  }

  awaitsCopies(): boolean {
    return this.parts!.stateMachine.awaitsCopies;
  }

  stop(): void {
    this.end(null);
  }

  private end(error: string | null): void {
    if (this.stopping) return;
    this.stopping = true;
    this.parts?.replica.stop();
    this.io.stop();
    realSetImmediate(() => {
      this.io.release();
      this.events.onStopped(error);
    });
  }
}
