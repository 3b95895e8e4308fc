/**
 * Drives a composed replica: its ticks, its loop turns, its disk space and its wind-down. The server, the simulator and
 * the clusters of tests all run this one driver. Its owner supplies the loop, the time and the file's growth.
 *
 *   compose ─▶ new Driver ─▶ open ─▶ opened() ─▶ beginWindDown() ─▶ tick() returns true ─▶ the owner stops the replica
 *
 * Invariants:
 * - It is deterministic: it uses no system clock, timer, randomness or promise.
 * - Whatever outside `consensus` decides who leads, who votes or which write waits belongs here, not in an owner.
 * - A single server logs no pulse until it knows that the disk has space for the writes.
 * - A wind-down begins at most once, and only for an open replica that is not read-only.
 */
import type { Message } from "../bus/message-pool.ts";
import type { ReplicaParts } from "../consensus/open-replica.ts";
import { assert } from "../core/assert.ts";
import { blockSize } from "../core/limits.ts";
import type { Log } from "../core/log.ts";
import type { Time } from "../io/io.ts";
import { ClusterRoom } from "./cluster-room.ts";
import { FullDisk } from "./full-disk.ts";
import type { FileGrowth } from "./grid-growth.ts";
import { MissedTicks } from "./missed-ticks.ts";
import { WindDown, type WindDownOptions } from "./wind-down.ts";

export interface DiskSpace {
  /** Of the data file, for the log. */
  readonly path: string;
  readonly growth: FileGrowth;
  /** A read-only single server has space again, and must be reopened. Null: it never turns read-only. */
  readonly onRoom: (() => void) | null;
  /** Growing failed for a reason other than lack of space. */
  readonly onFatal: (text: string) => void;
}

export interface DriverOptions {
  readonly parts: ReplicaParts;
  readonly time: Pick<Time, "monotonicMs">;
  /** Null if the file never grows. */
  readonly space: DiskSpace | null;
  /** A single server with `space` adds no pulse to its log, also not at its stop. It is open only to be backed up. */
  readonly logsNothing?: boolean | undefined;
  /** Whether a starting replica gets the ticks that `time` shows it has missed. */
  readonly makesUpTicks: boolean;
  /** Follows each tick of the replica, also one that is made up for. */
  readonly tickNetwork: () => void;
  /** Whether the owner has stopped the replica. That can happen during any call. */
  readonly isStopping: () => boolean;
  readonly log: Log;
}

export class Driver {
  private readonly missedTicks: MissedTicks | null;
  /** Null in a cluster of one. */
  private readonly room: ClusterRoom | null = null;
  /** Null while the disk has space, and always in a cluster of several replicas. */
  private fullDisk: FullDisk | null = null;
  private windDown: WindDown | null = null;
  private isOpen = false;

  /** Call it before the replica begins to open. */
  constructor(private readonly options: DriverOptions) {
    const { parts, time, space, log } = options;
    const { replica } = parts;
    this.missedTicks = options.makesUpTicks ? new MissedTicks(replica, time) : null;
    if (space === null) return;
    if (replica.replicaCount === 1) replica.pulses.paused = true;
    else this.room = new ClusterRoom({ ...space, parts: () => parts, log });
  }

  /** For the replica's health. */
  get servesOnlyReads(): boolean {
    return this.room?.servesOnlyReads ?? this.fullDisk !== null;
  }

  get windsDown(): boolean {
    return this.windDown !== null;
  }

  /** See `StorageOptions.extend`. */
  extend(gridBytes: number, onDone: (result: number) => void): void {
    const { space } = this.options;
    assert(space !== null, "the file can grow");
    (this.room ?? space.growth).extend(gridBytes, onDone);
  }

  /** Whether to pass this message to the replica. */
  takes(message: Message): boolean {
    return this.room?.takes(message) ?? true;
  }

  /** The replica has opened, so the size of its grid is known. */
  opened(): void {
    const { space } = this.options;
    this.isOpen = true;
    if (this.room !== null) this.room.opened();
    else if (space !== null) this.openedAlone(space);
  }

  private openedAlone({ path, growth, onRoom, onFatal }: DiskSpace): void {
    const { parts, log, isStopping } = this.options;
    const hasRoom = growth.opened(parts.storage.summary().blocksHigh * blockSize);
    if (this.options.logsNothing) return;
    if (hasRoom || onRoom === null) {
      parts.replica.pulses.paused = false;
      parts.replica.primary.pulseIfDue();
      return;
    }
    this.fullDisk = new FullDisk({
      path,
      log: (text) => log("error", text, "disk_full"),
      probe: (onDone) => growth.probe(onDone),
      onFatal,
      onRoom: () => {
        if (isStopping()) return;
        log("info", "disk space is available again: reopening the data file");
        onRoom();
      },
    });
  }

  /** Once per loop turn. Returns true if the loop must turn again without waiting. */
  flush(): boolean {
    const more = this.options.parts.replica.flush();
    this.windDown?.flush();
    if (!this.options.isStopping()) this.room?.flush();
    return more;
  }

  /** Every 10 ms, until the replica is stopped. Returns true when the wind-down has ended. */
  tick(): boolean {
    const { parts, tickNetwork, isStopping } = this.options;
    parts.replica.tick();
    parts.journal.tick();
    tickNetwork();
    for (let left = this.missedTicks?.count() ?? 0; left > 0 && !isStopping(); left -= 1) {
      parts.replica.tick(true);
      tickNetwork();
    }
    this.fullDisk?.tick();
    this.room?.tick();
    parts.replica.port.writesWait = this.servesOnlyReads;
    return this.windDown?.tick() ?? false;
  }

  /** Begins a clean stop. Returns false if the owner should stop the replica at once. */
  beginWindDown(
    stop: Pick<WindDownOptions, "copiedOp" | "expectsBackup" | "replayBytesMin">,
  ): boolean {
    assert(this.windDown === null, "a wind-down begins once");
    if (!this.isOpen || this.fullDisk !== null || this.options.logsNothing) return false;
    const { parts, time, space, log } = this.options;
    this.windDown = WindDown.begin({
      ...stop,
      parts,
      nowMs: () => time.monotonicMs(),
      roomBytes: (gridBytes) => space?.growth.roomBytes(gridBytes) ?? Number.POSITIVE_INFINITY,
      log: (text) => log("info", text),
    });
    return this.windsDown;
  }
}
