/**
 * The reads between two ops. No op executes while one of them waits for the disk, so they give way once a committed op
 * is waiting:
 *
 *   a list or the feed ─▶ ends its page          a sum of groups ─▶ is postponed, and starts again after the op
 *   the reads behind it ─▶ stay in their queue
 *
 * Invariants:
 * - It decides only where pages end and when reads run, so replicas may differ.
 * - After each op, one read may wait `waitsMin` times (books/read-budgets.ts). A large op has kept the reads waiting, so
 *   they then get more.
 * - The waits of a postponed read add up over its attempts. So it reaches its limits even if no cache keeps anything.
 */

/** Executing so many bytes of a prepare takes about as long as one wait for a cloud volume. */
const bytesPerWait = 32 * 1024;

/** Independent items that are read together. A write's own I/O queues behind theirs, so they are few near an op. */
const togetherMin = 16;
export const togetherMax = 64;

export class ReadTurn {
  /** Whether a committed op waits for the read in progress. Never for a read that is an op itself. */
  opWaits = (): boolean => false;
  /** Of the earlier attempts of the read in progress. */
  earlierWaits = 0;
  /** Of the read that was postponed, or 0. */
  private postponedWaits = 0;
  private waits = 0;
  private share = 0;

  /** After an op whose prepare had this size. */
  begin(prepareBytes: number): void {
    this.waits = 0;
    this.share = Math.floor(prepareBytes / bytesPerWait);
  }

  countWait(): void {
    this.waits += 1;
  }

  /** A committed op goes next. */
  get isOver(): boolean {
    return this.waits > this.share;
  }

  get together(): number {
    return Math.min(togetherMax, togetherMin + 2 * this.waits);
  }

  /** Before each attempt. A postponed read goes before all others. */
  beginRead(): void {
    this.earlierWaits = this.postponedWaits;
    this.postponedWaits = 0;
  }

  /** @param waits - Of all its attempts, at least 1. */
  postpone(waits: number): void {
    this.postponedWaits = waits;
  }

  /** Returns false if the read was postponed. */
  endRead(): boolean {
    this.earlierWaits = 0;
    return this.postponedWaits === 0;
  }
}
