/**
 * Keeps a few ops in reserve for new sessions while a follower has no open state. A syncing follower acknowledges only to
 * the end of the last commit's checkpoint interval (follower.ts), and on a full disk its sync does not end. If the log
 * rested there and another replica failed, no new client could connect, even to read. So while the others can still
 * commit without that follower, an idle primary moves the log from the end of an interval into the next.
 *
 * Invariants:
 * - It logs ordinary pulses, so nothing here bears on safety.
 * - It logs them only while a quorum with open states and room reports. Otherwise they would use up the reserve.
 *
 * That follower cannot acknowledge the last pulse. If a replica fails just then, the pulse waits like any write.
 */
import { bitCount } from "../core/bits.ts";
import { FitnessFlag } from "../wire/fitness-message.ts";
import type { ConsensusParts } from "./parts.ts";

/** The reserve is this part of an interval: 60 ops, and 3 in a development file. */
const intervalShare = 8;

/** How long the log must have rested beside such a follower: 1 s. Reports from before the rest no longer count then. */
const restTicksMin = 100;

type Parts = Pick<ConsensusParts, "followers" | "handover" | "pulses" | "state" | "watch">;

export class SessionReserve {
  /** The head at the last tick, including the pulses of that tick. */
  private op = 0;
  private restTicks = 0;

  constructor(
    private readonly parts: Parts,
    private readonly interval: number,
  ) {}

  /** Every 10 ms, in a cluster of several. */
  tick(): void {
    const { state, pulses } = this.parts;
    const lastOp = Math.ceil(state.op / this.interval) * this.interval;
    const isShort = lastOp - state.op <= Math.ceil(this.interval / intervalShare);
    this.restTicks = isShort && state.op === this.op && this.isWanted ? this.restTicks + 1 : 0;
    if (this.restTicks >= restTicksMin) pulses.fillTo(lastOp + 1);
    this.op = state.op;
  }

  private get isWanted(): boolean {
    const { followers, handover, pulses, state, watch } = this.parts;
    if (!pulses.allowed || handover.isDraining) return false;
    const able = followers.reporting(FitnessFlag.votes | FitnessFlag.open, FitnessFlag.lacksRoom);
    if (1 + bitCount(able) < state.quorums.replication) return false;
    // A syncing replica that is not needed yet only answers pings.
    const open = followers.reporting(FitnessFlag.open);
    for (let replica = 0; replica < state.replicaCount; replica += 1) {
      if ((open & (1 << replica)) === 0 && watch.answersPings(replica)) return true;
    }
    return false;
  }
}
