/**
 * How long a backup waits between two rounds of questions. Work that can wait gives way to the ledger: a replica whose
 * answers take longer than its fastest ones is busy, or its disk or network is.
 *
 * A base can always wait. So can the old ops that a backup copies before its first base, as long as it keeps gaining on
 * the cluster. The log that a restore already depends on never waits.
 */

/** Pause per millisecond that a round took longer than the fastest. */
const yieldFactor = 40;
const slowdownMax = 7;

/**
 * Invariant: a round and its pause last at least as long as the rate demands. Giving way adds at most `slowdownMax`
 * times that.
 */
export class BasePace {
  /** By the size of the round, because a large one takes longer on an idle replica too. Rounds have few sizes. */
  private readonly fastestMs = new Map<number, number>();

  constructor(private readonly bytesPerSecond: number) {}

  /** The pause after a round that fetched `bytes` in `tookMs`. Milliseconds. */
  pauseMs(bytes: number, tookMs: number): number {
    const fastestMs = Math.min(this.fastestMs.get(bytes) ?? tookMs, tookMs);
    this.fastestMs.set(bytes, fastestMs);
    const dueMs = (1000 * bytes) / this.bytesPerSecond;
    const yieldMs = Math.min(yieldFactor * (tookMs - fastestMs), slowdownMax * dueMs);
    return Math.max(dueMs - tookMs, yieldMs);
  }
}

/** The oldest ops are about to be overwritten, so this much is copied at once. Bytes. */
export const catchUpFreeBytes = 32 * 2 ** 20;
/** Whatever the rate, the next pause must come before the cluster has moved far. */
export const catchUpPauseMsMax = 100;

/** Invariant: there is a pause only when fewer ops are left than at any time before, so new ops cause none. */
export class CatchUpPace {
  private readonly pace: BasePace;
  private copiedBytes = 0;
  private leftLeast = Number.POSITIVE_INFINITY;

  constructor(bytesPerSecond: number) {
    this.pace = new BasePace(bytesPerSecond);
  }

  /** @param opsLeft - How far the cluster was still ahead at its last report. */
  pauseMs(bytes: number, tookMs: number, opsLeft: number): number {
    this.copiedBytes += bytes;
    if (opsLeft >= this.leftLeast) return 0;
    this.leftLeast = opsLeft;
    if (opsLeft <= 0 || this.copiedBytes <= catchUpFreeBytes) return 0;
    return Math.min(this.pace.pauseMs(bytes, tookMs), catchUpPauseMsMax);
  }
}
