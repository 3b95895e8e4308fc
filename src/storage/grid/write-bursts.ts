/**
 * Decides when the blocks of small ops are written. A durable journal write is slower after any other write: its flush
 * also covers that data, and the file system's record of it. So blocks are held back and written in bursts, and most
 * journal writes meet a quiet disk. This changes only the timing, never what is written.
 *
 * Invariants:
 * - Nothing is held while an op or a checkpoint waits.
 * - Every tick ends the holding, and nothing is held before the first: a single replica replays its log without ticks.
 *   Whoever else needs a held block, such as a peer for a repair, therefore gets it even if no further op comes.
 * - Holding begins only when no write is in flight, so a burst runs to its end unless it waits for the file to grow.
 */

/** A server's burst: the blocks of about eight batches of 253 transfers. A full batch exceeds it by itself. */
export const burstBlocksDefault = 24;

export class WriteBursts {
  /** No write may start. */
  holding = false;
  /** Blocks that became due since holding began. */
  private held = 0;
  private ticking = false;

  /** @param burstBlocks - So many blocks end the holding. With 0, nothing is ever held. */
  constructor(private readonly burstBlocks: number) {}

  /**
   * An op has made `blocks` more blocks due.
   * @param writing - Earlier writes are in flight.
   */
  add(blocks: number, writing: boolean): void {
    if (!this.holding) {
      if (writing || blocks === 0 || !this.ticking) return;
      this.held = 0;
    }
    this.held += blocks;
    this.holding = this.held < this.burstBlocks;
  }

  /** Returns true if blocks were held. */
  tick(): boolean {
    const { holding } = this;
    this.ticking = true;
    this.holding = false;
    return holding;
  }

  release(): void {
    this.holding = false;
  }
}
