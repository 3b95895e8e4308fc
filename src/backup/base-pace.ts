/**
 * How long the copy of a base waits between two rounds of questions. Unlike the log, a base can wait, so it gives way
 * to the ledger: a replica whose answers take longer than its fastest ones is busy, or its disk or network is.
 *
 * Invariant: a round and its pause last at least as long as the rate demands. Giving way adds at most seven times that.
 */

/** Rounds differ by this much on an idle machine too. */
const jitterMs = 2;
/** Pause per further millisecond that a round took longer than the fastest. */
const yieldFactor = 60;
const slowdownMax = 7;

export class BasePace {
  /** By the size of the round, because a large one takes longer on an idle replica too. Rounds have few sizes. */
  private readonly fastestMs = new Map<number, number>();

  constructor(private readonly bytesPerSecond: number) {}

  /** The pause after a round that fetched `bytes` in `tookMs`. Milliseconds. */
  pauseMs(bytes: number, tookMs: number): number {
    const fastestMs = Math.min(this.fastestMs.get(bytes) ?? tookMs, tookMs);
    this.fastestMs.set(bytes, fastestMs);
    const dueMs = (1000 * bytes) / this.bytesPerSecond;
    const lateMs = Math.max(0, tookMs - fastestMs - jitterMs);
    const yieldMs = Math.min(yieldFactor * lateMs, slowdownMax * dueMs);
    return Math.max(dueMs - tookMs, yieldMs);
  }
}
