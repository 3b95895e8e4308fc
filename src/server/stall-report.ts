/**
 * Reports the two causes of a failover that only the affected replica can see: its disk finishes no write, or its
 * process did not run. To its peers, both look like silence.
 *
 * Invariants:
 * - It only reads the replica, once per tick.
 * - The disk is timed in ticks, so a paused process never blames its disk.
 */
import { tickMs } from "../core/limits.ts";
import type { Log } from "../core/log.ts";
import type { Time } from "../io/io.ts";

/** Until a stalled disk is reported, and between reports. Ticks of 10 ms. */
const patienceTicks = 200;
const repeatTicks = 6000;
/** Followers wait about this long for a primary. */
const pauseMsMin = 500;

interface Watched {
  readonly journal: { readonly prepareWrites: number; readonly writesInFlight: number };
  readonly superblock: { readonly busy: boolean; readonly sequence: number };
  readonly replica: { readonly replicaCount: number };
}

export class StallReport {
  private finished = 0;
  private ticksStalled = 0;
  private lastTickMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly parts: Watched,
    private readonly time: Pick<Time, "monotonicMs">,
    private readonly log: Log,
  ) {}

  /** Every 10 ms. */
  tick(): void {
    if (this.parts.replica.replicaCount > 1) this.watchProcess();
    this.watchDisk();
  }

  private watchProcess(): void {
    const nowMs = this.time.monotonicMs();
    const pauseMs = nowMs - this.lastTickMs;
    this.lastTickMs = nowMs;
    if (pauseMs < pauseMsMin) return;
    const text = `this process was paused or busy for ${seconds(pauseMs)}, so its peers heard nothing from it`;
    this.log("warn", text, "replica_paused");
  }

  private watchDisk(): void {
    const { journal, superblock } = this.parts;
    const finished = journal.prepareWrites - journal.writesInFlight + superblock.sequence;
    if (finished !== this.finished || (journal.writesInFlight === 0 && !superblock.busy)) {
      if (this.ticksStalled >= patienceTicks) {
        this.log("info", `the disk writes again after ${seconds(this.ticksStalled * tickMs)}`);
      }
      this.finished = finished;
      this.ticksStalled = 0;
      return;
    }
    this.ticksStalled += 1;
    if (this.ticksStalled % repeatTicks !== patienceTicks) return;
    const text = `writes have waited ${seconds(this.ticksStalled * tickMs)} for this replica's disk`;
    this.log("warn", `${text}; check the disk and the system log`, "disk_stalled");
  }
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
