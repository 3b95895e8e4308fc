/**
 * Decides when a primary falls silent, so that its followers elect another. This covers what no handover can: the
 * primary knows nothing about its followers, or does not know why it is stuck.
 *
 *   cut off   no quorum has answered for 0.7 s. It asks them with pings first, and speaks again once they answer.
 *   stuck     work has waited for 10 s without progress. It also votes to leave the view.
 *
 * Invariant: slow disks alone never make it give up. Its patience grows with the wait of its fastest follower.
 */
import { bitCount } from "../../core/bits.ts";
import { tickMs } from "../../core/limits.ts";
import { FitnessFlag } from "../../wire/fitness-message.ts";
import type { ConsensusParts } from "../parts.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import type { ReplicaState } from "../replica-state.ts";
import { cutOffTicks, doubtPingTicks, doubtTicks, stalledTicks } from "../timeouts.ts";

/** A follower's first acknowledgement in a view takes up to 12 I/Os in a row, and executing the op some more. */
const serialWaitsMax = 16;

type Parts = Pick<
  ConsensusParts,
  "followers" | "primary" | "pulses" | "reads" | "state" | "viewChange" | "watch"
>;

export class Progress {
  /** Ticks without progress while there is work, or without cluster time. */
  ticksStuck = 0;
  isCutOff = false;
  private hasGivenUp = false;
  private readonly state: ReplicaState;
  private executedThen = 0;
  private ticksInDoubt = 0;
  /** A bit for each follower that has answered ever since this primary got stuck, or since it was found fit to lead. */
  private witnesses = 0;

  constructor(
    private readonly parts: Parts,
    private readonly options: Pick<ReplicaOptions, "log" | "warn">,
  ) {
    this.state = parts.state;
  }

  /** A view begins. */
  reset(): void {
    this.ticksStuck = 0;
    this.ticksInDoubt = 0;
    this.isCutOff = false;
    this.hasGivenUp = false;
  }

  get isSilent(): boolean {
    return this.isCutOff || this.hasGivenUp;
  }

  /** Every 10 ms while this replica is the primary of a cluster of several. */
  tick(clockKnown: boolean): void {
    this.watchContact();
    this.watchWork(clockKnown);
  }

  private hasQuorum(ticks: number): boolean {
    return 1 + bitCount(this.parts.followers.answering(ticks)) >= this.state.quorums.replication;
  }

  private watchContact(): void {
    this.ticksInDoubt = this.hasQuorum(doubtTicks) ? 0 : this.ticksInDoubt + 1;
    if (this.ticksInDoubt % doubtPingTicks === 1) this.parts.watch.pingSoon();
    if (this.isCutOff !== this.hasQuorum(cutOffTicks)) return;
    this.isCutOff = !this.isCutOff;
    if (!this.isCutOff) {
      this.options.log("enough followers answer again");
      return;
    }
    this.options.warn(
      "too few followers answer this primary; it falls silent, so that they can elect another",
      "primary_cut_off",
    );
  }

  private watchWork(clockKnown: boolean): void {
    const { followers, primary, pulses, reads, viewChange } = this.parts;
    const { commitMin } = this.state;
    // Ops that wait for disk space would wait in the next view too, and there they would hold up all reads.
    const idle = !reads.checkStalled() && (primary.isIdle || pulses.paused);
    const moves = idle || commitMin !== this.executedThen;
    this.executedThen = commitMin;
    if (moves && clockKnown) {
      if (this.hasGivenUp) viewChange.withdraw();
      this.hasGivenUp = false;
      this.ticksStuck = 0;
      return;
    }
    const answering = followers.answering(cutOffTicks);
    this.witnesses = this.ticksStuck === 0 ? answering : this.witnesses & answering;
    // The wait of a hung disk grows for ever, so its follower must not remain the only witness.
    if (this.ticksStuck % stalledTicks === 0)
      this.witnesses |= followers.reporting(FitnessFlag.mayLead);
    this.ticksStuck += 1;
    if (this.ticksStuck === stalledTicks) {
      const text = `this primary has made no progress for 10 s: ${primary.obstacle(clockKnown)}`;
      this.options.warn(text, "primary_stalled");
    }
    if (this.hasGivenUp) return;
    // The disk of one that has just returned says nothing about the wait so far. But a quorum of such could serve.
    const returned = bitCount(answering & ~this.witnesses);
    const countsAll = this.witnesses === 0 || returned >= this.state.quorums.viewChange;
    const diskTicks = followers.fastestDiskMs(countsAll ? answering : this.witnesses) / tickMs;
    if (this.ticksStuck < stalledTicks + serialWaitsMax * diskTicks) return;
    this.hasGivenUp = true;
    this.options.log("giving up as the primary");
    viewChange.vote();
  }
}
