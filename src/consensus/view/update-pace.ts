/**
 * Says how long an election may take on disks like this replica's, from the steps of its superblock updates.
 *
 * An election is three updates in a row, and may find one under way. Every quorum of votes includes a disk as slow as
 * the slowest that the fastest quorum needs. If each replica allows for its own disk, the fastest quorum therefore has
 * the time to elect one of its own, however slow the disks are.
 *
 * Invariant: the longest step does not count. A disk that has hung once is not slow, and must not delay the next vote.
 */

/** Six updates of five steps each. */
const serialStepsMax = 30;

export class UpdatePace {
  private step = -1;
  private stepTicks = 0;
  private longestTicks = 0;
  private secondTicks = 0;

  /** Another election begins. */
  reset(): void {
    this.longestTicks = 0;
    this.secondTicks = 0;
  }

  /** Every 10 ms during a view change. @param step - The number of the superblock's present step, or −1 for none. */
  tick(step: number): void {
    if (step !== this.step) {
      this.secondTicks = Math.max(this.secondTicks, Math.min(this.stepTicks, this.longestTicks));
      this.longestTicks = Math.max(this.longestTicks, this.stepTicks);
      this.step = step;
      this.stepTicks = 0;
    }
    if (step !== -1) this.stepTicks += 1;
  }

  get electionTicks(): number {
    return serialStepsMax * this.secondTicks;
  }
}
