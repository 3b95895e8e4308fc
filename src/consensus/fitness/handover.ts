/**
 * Passes the primary's role to a chosen follower: on request, or because this machine is much worse than a quorum of
 * the others.
 *
 *   on request:  keep new requests aside ─▶ answer those under way ─▶ go to the successor's view, and summon the others
 *   when sick:   the last step alone, because the disk may never finish the second
 *
 * What follows is an ordinary view change. The requests that were kept aside then go to the new primary.
 *
 * Invariants:
 * - The successor's view is less than n above a view that has begun. A replacement file relies on that bound
 *   (membership/peer-watch.ts).
 * - A slow primary stays unless its followers could elect and commit without it, on much better machines.
 */
import { assert } from "../../core/assert.ts";
import { bitCount } from "../../core/bits.ts";
import { FitnessFlag } from "../../wire/fitness-message.ts";
import type { ConsensusParts } from "../parts.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import type { ReplicaState } from "../replica-state.ts";
import { drainTicksMax, fullTicksMax, pingedTicks } from "../timeouts.ts";
import { slowDiskMs } from "./gauges.ts";

/** "Much better": a follower waits or loses at most this share of the primary's time. */
const betterShare = 1 / 4;

type Parts = Pick<
  ConsensusParts,
  "fitness" | "followers" | "primary" | "pulses" | "requests" | "state" | "viewChange"
>;
type Options = Pick<ReplicaOptions, "log" | "warn">;

export class Handover {
  private readonly state: ReplicaState;
  /** While requests are kept aside: a bit for each replica that may take over. Otherwise 0. */
  private candidates = 0;
  private drainTicks = 0;
  /** For how long this primary has lacked room while a quorum of followers had some. */
  private fullTicks = 0;
  private starvedTicks = 0;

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
   */
  begin(to = -1): boolean {
    const { state } = this;
    if (!state.isNormalPrimary || to >= state.replicaCount) return false;
    const candidates = to === -1 ? ~0 : 1 << to;
    if (this.planned(candidates) === -1) return false;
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
    this.fullTicks = 0;
    this.starvedTicks = 0;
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
    const { fitness, followers, primary, pulses } = this.parts;
    const { disk, processor, symptom } = fitness;
    this.drainTicks += 1;
    this.starvedTicks = symptom === "starved" ? this.starvedTicks + 1 : 0;
    // Idle followers know nothing about their disks, which may be just as slow. A pulse tries them all.
    const writesNothing = primary.isIdle && this.state.journal.writesInFlight === 0;
    if (disk.waitMs === slowDiskMs && writesNothing) pulses.fillTo(this.state.op + 1);
    const withRoom = fitness.lacksRoom ? this.successorWithRoom() : -1;
    this.fullTicks = withRoom === -1 ? 0 : this.fullTicks + 1;
    const unfit = FitnessFlag.resting | FitnessFlag.lacksRoom;
    if (this.fullTicks >= fullTicksMax) {
      this.giveWay(withRoom, "its disk is full");
    } else if (symptom === "slow_disk") {
      // In an emergency any faster follower is better. Even a full one answers reads.
      const shunned = disk.waitMs >= fitness.hungMs ? 0 : unfit;
      const why = "its disk is much slower than those of the followers";
      this.giveWayTo(
        followers.reporting(FitnessFlag.votes, shunned, betterShare * disk.peakMs),
        why,
      );
    } else if (symptom === "starved") {
      const why = "it gets much less processor time than the followers";
      const lostMsMax = betterShare * processor.peakMs;
      const faster = followers.reporting(FitnessFlag.votes, unfit, Infinity, lostMsMax);
      // Ticks are slow now, so a report that counts as fresh may be from before the followers were starved too.
      this.giveWayTo(faster & followers.reportedWithin(this.starvedTicks), why);
    }
  }

  /**
   * −1 unless enough followers have room to commit. Full replicas still vote. A follower that answers but sends no reports
   * runs an earlier release, which stops when it is full.
   */
  private successorWithRoom(): number {
    const { followers } = this.parts;
    const answering = followers.answering(pingedTicks);
    const earlier = answering & ~followers.reporting(0);
    const withRoom = followers.reporting(FitnessFlag.votes, FitnessFlag.lacksRoom);
    if (bitCount(withRoom | earlier) < this.state.quorums.replication) return -1;
    const successor = followers.successor(withRoom, answering | (1 << this.state.replica));
    // Otherwise the highest of the earlier ones, or −1.
    return successor === -1 ? 31 - Math.clz32(earlier) : successor;
  }

  /** Does nothing unless these followers are a quorum. @param faster - A bit for each. */
  private giveWayTo(faster: number, why: string): void {
    const { fitness, followers } = this.parts;
    const successor = followers.successor(faster, faster);
    if (successor === -1) return;
    fitness.gaveWay();
    this.giveWay(successor, why);
  }

  private giveWay(successor: number, why: string): void {
    this.options.warn(`this primary gives way to replica ${successor}: ${why}`, "primary_gave_way");
    this.passTo(successor);
  }

  private passTo(successor: number): void {
    const { view, replica, replicaCount, isNormalPrimary } = this.state;
    assert(isNormalPrimary, "a handover builds on a view that has begun");
    assert(successor !== replica, "the successor is another replica");
    const steps = (successor - replica + replicaCount) % replicaCount;
    this.parts.viewChange.summon(view + steps, `this primary hands over to replica ${successor}`);
  }
}
