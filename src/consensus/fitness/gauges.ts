/**
 * Two measures of a replica's own machine: how long it waits for its disk, and how much time its process loses. Each has
 * a *peak*, which replicas compare, and a *strain*, which says whether the trouble lasts.
 *
 * Invariants:
 * - The disk is timed in ticks, so a paused process never blames its disk.
 * - Time in which the process computes is not lost. Load follows the primary, so another one would do no better.
 * - One hiccup below a second is no lasting trouble, on either gauge.
 */
import { tickMs } from "../../core/limits.ts";

/** A wait for the disk counts as slow from this length on. */
export const slowDiskMs = 200;

/** While work stands still, waits of this length that follow each other count as one. */
const serialMsMin = 40;

/** The span over which a peak is taken. The peak covers the last whole span and the current one. */
const spanMs = 1000;

/** Rises while more than a share of all time is bad, and falls otherwise. */
class Strain {
  private ms = 0;

  constructor(
    private readonly share: number,
    private readonly highMs: number,
  ) {}

  add(badMs: number, elapsedMs: number): void {
    const ms = this.ms + badMs - this.share * elapsedMs;
    // The ceiling lets it fall soon after the trouble ends.
    this.ms = Math.min(Math.max(ms, 0), 1.25 * this.highMs);
  }

  get isHigh(): boolean {
    return this.ms >= this.highMs;
  }
}

/** Times one queue of I/O by its counters: how long it takes to finish as much as it had begun at some tick. */
export class QueueWait {
  ms = 0;
  private awaited = 0;

  tick(begun: number, inFlight: number): number {
    const waits = inFlight > 0 && begun - inFlight < this.awaited;
    this.ms = waits ? this.ms + tickMs : 0;
    if (!waits) this.awaited = begun;
    return this.ms;
  }
}

/** Times work that stands still behind I/Os in a row, such as those of a checkpoint. Each alone may look harmless. */
class SerialWait {
  private ms = 0;
  private sinceLongMs = Number.POSITIVE_INFINITY;

  /** @param stuckMs - For how long work has waited, for whatever reason. */
  tick(waitMs: number, stuckMs: number): number {
    this.sinceLongMs = waitMs >= serialMsMin ? 0 : this.sinceLongMs + tickMs;
    // The next I/O needs that long to prove slow, and may begin a tick late.
    const continues = this.sinceLongMs <= serialMsMin + tickMs;
    this.ms = continues ? Math.min(Math.max(this.ms + tickMs, waitMs), stuckMs) : 0;
    return this.ms;
  }
}

/** What an idle disk keeps of its peak. A longer wait was a hang, which has ended. */
const idlePeakMsMax = 1000;

export class DiskGauge {
  /** The present wait. */
  waitMs = 0;
  /** The same, or the whole series to which it belongs. Replicas compare single waits, because their work differs. */
  delayMs = 0;
  /** The delay has become slow at this tick. */
  turnedSlow = false;
  private readonly serial = new SerialWait();
  private readonly strain = new Strain(1 / 4, 750);
  private peakNowMs = 0;
  private peakBeforeMs = 0;
  private ageMs = 0;
  private idleMs = 0;
  private used = false;
  /** The peak is from before an idle time, and the first write since has not ended. */
  private retrying = false;

  /** @param wrote - A write has begun since the last tick. An idle disk keeps its peak until the next write ends. */
  tick(waitMs: number, stuckMs: number, wrote: boolean): void {
    const delayMs = Math.max(waitMs, this.serial.tick(waitMs, stuckMs));
    this.turnedSlow = this.delayMs < slowDiskMs && delayMs >= slowDiskMs;
    this.delayMs = delayMs;
    this.waitMs = waitMs;
    // A wait that turns out to be slow counts from its start.
    const badMs = this.turnedSlow ? slowDiskMs : delayMs >= slowDiskMs ? tickMs : 0;
    this.strain.add(badMs, tickMs);
    if (this.retrying && waitMs === 0) {
      this.peakBeforeMs = 0;
      this.retrying = false;
    } else if (wrote && this.idleMs >= spanMs) {
      // The new span below moves the whole peak out of the way.
      this.peakNowMs = this.peakMs;
      this.ageMs = spanMs;
      this.retrying = true;
    }
    this.used ||= wrote;
    this.ageMs += tickMs;
    if (this.ageMs >= spanMs && this.used) {
      this.peakBeforeMs = this.peakNowMs;
      this.peakNowMs = 0;
      this.ageMs = 0;
      this.used = false;
    }
    this.peakNowMs = Math.max(this.peakNowMs, waitMs);
    this.idleMs = waitMs === 0 && !wrote ? this.idleMs + tickMs : 0;
    if (this.idleMs !== spanMs) return;
    this.peakNowMs = Math.min(this.peakNowMs, idlePeakMsMax);
    this.peakBeforeMs = Math.min(this.peakBeforeMs, idlePeakMsMax);
  }

  get peakMs(): number {
    return Math.max(this.peakBeforeMs, this.peakNowMs);
  }

  /** It has been slow for about a second, and still is. */
  get isSlow(): boolean {
    return this.strain.isHigh && this.delayMs >= slowDiskMs;
  }
}

/** A longer gap between two ticks strains no more than this one. A whole cluster may have been paused. */
const gapMsMax = 250;

export class ProcessorGauge {
  private readonly strain = new Strain(2 / 3, 250);
  private lastMs = Number.NaN;
  private lastComputedMs = 0;
  private lostNowMs = 0;
  private lostBeforeMs = 0;
  private ageMs = 0;

  /** @param computedMs - The processor time of the process so far. */
  tick(nowMs: number, computedMs: number): void {
    const gapMs = nowMs - this.lastMs;
    const lostMs = Math.max(0, gapMs - Math.max(tickMs, computedMs - this.lastComputedMs));
    this.lastMs = nowMs;
    this.lastComputedMs = computedMs;
    if (!(gapMs > 0)) return;
    const weight = Math.min(1, gapMsMax / gapMs);
    this.strain.add(weight * lostMs, weight * gapMs);
    this.lostNowMs += lostMs;
    this.ageMs += gapMs;
    if (this.ageMs < spanMs) return;
    this.lostBeforeMs = (this.lostNowMs * spanMs) / this.ageMs;
    this.lostNowMs = 0;
    this.ageMs = 0;
  }

  /** Of a second. */
  get peakMs(): number {
    return Math.round(Math.max(this.lostBeforeMs, this.lostNowMs));
  }

  /** It has lost more than two thirds of its time for about a second. */
  get isStarved(): boolean {
    return this.strain.isHigh;
  }
}
