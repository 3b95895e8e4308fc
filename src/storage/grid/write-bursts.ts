/**
 * Decides when the blocks of small ops are written. A durable journal write is slower after any other write: its flush
 * also covers that data, and the file system's record of it. So blocks are held back and written in bursts, and most
 * journal writes meet a quiet disk. This changes only the timing, never what is written.
 *
 * A *long* op of a cluster can fill a burst by itself, just when the next prepare is about to arrive. That burst is
 * *postponed* until the next long op executes, so the disk writes it while the processor is busy.
 *
 * With batches of 253, bursts lower the median latency by 7 to 8 %. Making every grid write durable instead costs 11 %
 * of the throughput. Joining adjacent blocks gains nothing, because the block layer already merges their requests.
 *
 * On three replicas, postponing the blocks of a long prepare lowers the median latency by 2 to 7 %.
 *
 * Invariants:
 * - Nothing is held while an op or a checkpoint waits.
 * - A tick ends the holding, or `postponedTicks` do. A peer that needs a held block for a repair therefore gets it even
 *   if no further op comes. Nothing is held before the first tick: a single replica replays its log without ticks.
 * - Holding begins only when all earlier writes have started, so a burst runs to its end unless it waits for the file
 *   to grow.
 */

/** A server's burst: the blocks of about eight batches of 253 transfers, or of a full one. */
export const burstBlocksDefault = 24;

/** Time for a client to send its next full batch, and for a quorum to write it. */
export const postponedTicks = 5;

export class WriteBursts {
  /** No write may start. */
  holding = false;
  /** Blocks that became due since holding began. */
  private held = 0;
  private ticking = false;
  /** The op that is executing is long. */
  private long = false;
  private ticksLeft = 0;

  /** @param burstBlocks - So many blocks end the holding. With 0, nothing is ever held. */
  constructor(private readonly burstBlocks: number) {}

  /**
   * An op has made `blocks` more blocks due.
   * @param writing - Earlier writes are in flight.
   * @param saturated - More of them may wait for their turn.
   */
  add(blocks: number, writing: boolean, saturated: boolean): void {
    const { long } = this;
    this.long = false;
    if (!this.holding) {
      if ((long ? saturated : writing) || blocks === 0 || !this.ticking) return;
      this.held = 0;
      this.ticksLeft = long ? postponedTicks : 1;
    }
    this.held += blocks;
    this.holding = long || this.held < this.burstBlocks;
  }

  /** A long op is about to execute, which is a good time even for half a burst. Returns true if it ends the holding. */
  beforeLongOp(): boolean {
    this.long = this.burstBlocks > 0;
    if (!this.holding || 2 * this.held < this.burstBlocks) return false;
    this.holding = false;
    return true;
  }

  /** Returns true if it ends the holding. */
  tick(): boolean {
    this.ticking = true;
    if (!this.holding) return false;
    this.ticksLeft -= 1;
    this.holding = this.ticksLeft > 0;
    return !this.holding;
  }

  release(): void {
    this.holding = false;
  }
}
