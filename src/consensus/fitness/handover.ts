/**
 * Passes the primary's role to a chosen follower: on request, or because it has a handicap (leadership.ts).
 *
 *   on request:  keep new requests aside ─▶ answer those under way ─▶ go to the successor's view, and summon the others
 *   otherwise:   the last step alone, because the disk may never finish the second
 *
 * What follows is an ordinary view change. The requests that were kept aside then go to the new primary.
 *
 * Invariant: the successor's view is less than n above a view that has begun. A replacement file relies on that bound
 * (membership/peer-watch.ts).
 */
import { assert } from "../../core/assert.ts";
import { bitCount } from "../../core/bits.ts";
import { FitnessFlag } from "../../wire/fitness-message.ts";
import type { ConsensusParts } from "../parts.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import type { ReplicaState } from "../replica-state.ts";
import { drainTicksMax } from "../timeouts.ts";

type Parts = Pick<
  ConsensusParts,
  "followers" | "leadership" | "primary" | "requests" | "state" | "viewChange"
>;
type Options = Pick<ReplicaOptions, "log">;

export class Handover {
  private readonly state: ReplicaState;
  /** While requests are kept aside: a bit for each replica that may take over. Otherwise 0. */
  private candidates = 0;
  private drainTicks = 0;

  constructor(
    private readonly parts: Parts,
    private readonly options: Options,
  ) {
    this.state = parts.state;
  }

  /** The primary takes no new requests. */
  get isDraining(): boolean {
    return this.candidates !== 0;
  }

  /**
   * Begins a handover. Returns false if this replica is not the primary, or if no such follower could take over.
   * @param to - Default: the best follower.
   * @param isStopping - Otherwise a successor is refused if it would hand the role back.
   */
  begin(to = -1, isStopping = false): boolean {
    const { state } = this;
    if (!state.isNormalPrimary || to >= state.replicaCount) return false;
    const candidates = to === -1 ? ~0 : 1 << to;
    const successor = this.planned(candidates);
    if (successor === -1) return false;
    if (!isStopping && this.parts.leadership.wouldGiveWay(successor)) return false;
    if (!this.isDraining) this.drainTicks = 0;
    this.candidates = candidates;
    return true;
  }

  /** The followers of this replica's last view as the primary could commit without it, and are still connected. */
  get isDispensable(): boolean {
    const voters = this.parts.followers.reporting(FitnessFlag.votes);
    return bitCount(voters) >= this.state.quorums.replication;
  }

  /** This replica takes part in the election. */
  private planned(candidates: number): number {
    const { followers } = this.parts;
    const electors = followers.reporting(FitnessFlag.votes) | (1 << this.state.replica);
    return followers.successor(candidates, electors);
  }

  /** The view has ended. */
  stop(): void {
    this.candidates = 0;
  }

  /** Once per loop turn while this replica is the primary. */
  flush(): void {
    if (!this.isDraining || (this.parts.primary.owesReplies && this.drainTicks < drainTicksMax))
      return;
    const successor = this.planned(this.candidates);
    if (successor !== -1) {
      this.passTo(successor);
      return;
    }
    this.options.log("no follower can take over any more, so this replica stays the primary");
    this.stop();
    this.parts.requests.onPrimary();
  }

  /** Every 10 ms while this replica is the primary. */
  tick(): void {
    this.drainTicks += 1;
  }

  passTo(successor: number): void {
    const { view, replica, replicaCount, isNormalPrimary } = this.state;
    assert(isNormalPrimary, "a handover builds on a view that has begun");
    assert(successor !== replica, "the successor is another replica");
    const steps = (successor - replica + replicaCount) % replicaCount;
    this.parts.viewChange.summon(view + steps, `this primary hands over to replica ${successor}`);
  }
}
