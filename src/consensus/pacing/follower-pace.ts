/**
 * Flow control: decides how long the primary delays its next prepare so that running followers can keep up. A quorum
 * commits without the slowest follower. Prepares that its connection and journal cannot take are dropped and repaired
 * later, until the journals wrap and only a state sync helps.
 *
 * A follower counts while its acknowledgements arrive and it is not too far behind for a delay to help. The delay is
 * always short: a slow follower slows the cluster but never stops it.
 *
 * A follower that returns from silence with a lag is not slow: it is catching up after a restart or `recover`.
 * sync-pace.ts handles it instead, and leaves clients half their rate.
 */
import { assert } from "../../core/assert.ts";
import { pipelinePrepareMax } from "../../core/limits.ts";
import type { ReplicaState } from "../replica-state.ts";

/** The primary ignores a follower that has been silent for this many ticks: 1 s. */
const silentTicks = 100;

/** Ticks that a prepare waits at most: 40 ms. */
const waitTicksMax = 4;

export class FollowerPace {
  /** Each replica's last executed op as of its latest acknowledgement, and the time of that acknowledgement. */
  private readonly executed: Float64Array;
  private readonly heardTicks: Float64Array;
  /** Bit per replica: it was silent, and has been behind ever since. */
  private returning = 0;
  private ticks = 0;
  /** Ops of lag for which a prepare waits one tick. */
  private readonly step: number;
  private readonly lagMax: number;

  constructor(
    private readonly state: ReplicaState,
    checkpointInterval: number,
  ) {
    this.executed = new Float64Array(state.replicaCount);
    this.heardTicks = new Float64Array(state.replicaCount).fill(-Infinity);
    this.step = Math.max(2 * pipelinePrepareMax, Math.floor(checkpointInterval / 4));
    this.lagMax = 3 * checkpointInterval;
  }

  /** A new view begins. No follower has acknowledged anything in it yet. */
  reset(): void {
    this.heardTicks.fill(-Infinity);
  }

  tick(): void {
    this.ticks += 1;
  }

  /** @param executed - What the replica had executed when it acknowledged. */
  heard(replica: number, executed: number): void {
    assert(replica < this.state.replicaCount, "the primary does not wait for standbys");
    if (this.state.commitMin - executed < this.step) this.returning &= ~(1 << replica);
    else if (this.isSilent(replica)) this.returning |= 1 << replica;
    this.executed[replica] = executed;
    this.heardTicks[replica] = this.ticks;
  }

  /** Ticks that the next prepare is to wait. */
  get waitTicks(): number {
    return Math.min(waitTicksMax, Math.floor(this.worstLag(~this.returning) / this.step));
  }

  /** In ops, of the follower that is furthest behind. It keeps growing for one that is silent. */
  get lagOfAll(): number {
    const { commitMin, replica: own, replicaCount } = this.state;
    let lowest = commitMin;
    for (let replica = 0; replica < replicaCount; replica += 1) {
      if (replica !== own) lowest = Math.min(lowest, this.executed[replica]!);
    }
    return commitMin - lowest;
  }

  /** A follower that came back is still behind. */
  get isCatchingUp(): boolean {
    return this.returning !== 0 && this.worstLag(this.returning) > 0;
  }

  private isSilent(replica: number): boolean {
    return this.ticks - this.heardTicks[replica]! > silentTicks;
  }

  /** In ops, among the followers that count. @param replicas - A bit for each one to look at. */
  private worstLag(replicas: number): number {
    const { commitMin, replica: own, replicaCount } = this.state;
    let worst = 0;
    for (let replica = 0; replica < replicaCount; replica += 1) {
      if (replica === own || (replicas & (1 << replica)) === 0 || this.isSilent(replica)) continue;
      const lag = commitMin - this.executed[replica]!;
      if (lag > worst && lag <= this.lagMax) worst = lag;
    }
    return worst;
  }
}
