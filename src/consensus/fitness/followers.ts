/**
 * What a primary knows about its followers: which of them answer, what they last reported, and which would lead best.
 *
 * Invariants:
 * - Only a message that answers one of the primary's counts as contact, because a link may work in one direction. A
 *   follower that has voted against the primary may acknowledge what it got from a peer, so that is no answer.
 * - A report counts for half a second, and only in the view in which it was sent.
 */
import type { Message } from "../../bus/message-pool.ts";
import { bitCount } from "../../core/bits.ts";
import { pipelinePrepareMax } from "../../core/limits.ts";
import { FitnessFields, FitnessFlag, readFitness } from "../../wire/fitness-message.ts";
import { frame } from "../../wire/header.ts";
import type { ReplicaState } from "../replica-state.ts";
import { reportValidTicks } from "../timeouts.ts";

/** Under load, a follower that keeps up is this many ops behind at times. */
const lagUsual = 2 * pipelinePrepareMax;

export class Followers {
  private readonly reports: readonly FitnessFields[];
  /** By replica: the ticks of its last answer and of its last report. */
  private readonly answeredAt: Float64Array;
  private readonly reportedAt: Float64Array;
  private readonly lagMax: number;
  private ticks = 0;
  /** A bit for each follower that has voted to leave the view since its last answer. */
  private dissenters = 0;

  constructor(
    private readonly state: ReplicaState,
    checkpointInterval: number,
  ) {
    this.reports = Array.from({ length: state.replicaCount }, () => new FitnessFields());
    this.answeredAt = new Float64Array(state.replicaCount);
    this.reportedAt = new Float64Array(state.replicaCount);
    this.lagMax = Math.max(lagUsual, checkpointInterval);
    this.reset();
  }

  /** A log is chosen, or its view begins. The election was contact enough. */
  reset(): void {
    this.answeredAt.fill(this.ticks);
    this.dissenters = 0;
    this.reportedAt.fill(Number.NEGATIVE_INFINITY);
  }

  /** Every 10 ms while this replica is the primary and has chosen its log. */
  tick(): void {
    this.ticks += 1;
  }

  onAnswer(replica: number): void {
    if (replica >= this.state.replicaCount) return;
    this.answeredAt[replica] = this.ticks;
    this.dissenters &= ~(1 << replica);
  }

  onAcknowledgement(replica: number): void {
    if ((this.dissenters & (1 << replica)) === 0) this.onAnswer(replica);
  }

  onVote({ bytes, words }: Message): void {
    if (words[frame.word.view] === this.state.view)
      this.dissenters |= 1 << bytes[frame.at.replica]!;
  }

  onReport({ bytes, words }: Message): void {
    if (words[frame.word.view] !== this.state.view) return;
    const from = bytes[frame.at.replica]!;
    readFitness(words, this.reports[from]!);
    this.reportedAt[from] = this.ticks;
    this.onAnswer(from);
  }

  /** The connection to a replica has ended, so it may be gone. */
  onLost(replica: number): void {
    if (replica < this.state.replicaCount) this.reportedAt[replica] = Number.NEGATIVE_INFINITY;
  }

  /** A bit for each follower that has answered within so many ticks. */
  answering(ticks: number): number {
    let bits = 0;
    for (let replica = 0; replica < this.state.replicaCount; replica += 1) {
      if (this.ticks - this.answeredAt[replica]! <= ticks) bits |= 1 << replica;
    }
    return bits & ~(1 << this.state.replica);
  }

  /**
   * A bit for each follower whose report has all of some flags and none of others, and is within these limits.
   * Flags are bits of `FitnessFlag`.
   */
  reporting(all: number, none = 0, diskMsMax = Infinity, lostMsMax = Infinity): number {
    let bits = 0;
    for (let replica = 0; replica < this.state.replicaCount; replica += 1) {
      const { flags, diskMs, lostMs } = this.reports[replica]!;
      if (!this.isFresh(replica) || (flags & (all | none)) !== all) continue;
      if (diskMs <= diskMsMax && lostMs <= lostMsMax) bits |= 1 << replica;
    }
    return bits;
  }

  /** The flag of a follower that counts. Until the view begins, none is in normal operation. */
  get takesPart(): number {
    return this.state.isNormalPrimary ? FitnessFlag.votes : FitnessFlag.open;
  }

  /** A bit for each follower that reports reaching so many of these replicas, itself included. */
  reaching(replicas: number, count: number): number {
    let bits = 0;
    for (let replica = 0; replica < this.state.replicaCount; replica += 1) {
      const reached = replicas & (this.reports[replica]!.reaches | (1 << replica));
      if (this.isFresh(replica) && bitCount(reached) >= count) bits |= 1 << replica;
    }
    return bits;
  }

  /** A bit for each follower whose last report is less than so many ticks old. */
  reportedWithin(ticks: number): number {
    let bits = 0;
    for (let replica = 0; replica < this.state.replicaCount; replica += 1) {
      if (this.ticks - this.reportedAt[replica]! < ticks) bits |= 1 << replica;
    }
    return bits;
  }

  /** What a follower has reported within the last half second, or null. */
  reportOf(replica: number): Readonly<FitnessFields> | null {
    return this.isFresh(replica) ? this.reports[replica]! : null;
  }

  private isFresh(replica: number): boolean {
    return this.ticks - this.reportedAt[replica]! <= reportValidTicks;
  }

  /** The shortest wait for a disk among these followers. One without a report counts as fast. 0 if there are none. */
  fastestDiskMs(followers: number): number {
    let fastest = followers === 0 ? 0 : Infinity;
    for (let replica = 0; replica < this.state.replicaCount; replica += 1) {
      if ((followers & (1 << replica)) === 0) continue;
      fastest = Math.min(fastest, this.isFresh(replica) ? this.reports[replica]!.diskMs : 0);
    }
    return fastest;
  }

  /**
   * The candidate that would lead best, or −1 if none could. Between equals, the one whose turn comes first.
   * @param electors - The replicas from which it must gather a quorum.
   */
  successor(candidates: number, electors: number): number {
    const { replica: own, replicaCount, quorums, isNormalPrimary } = this.state;
    const mayLead = this.reporting(isNormalPrimary ? FitnessFlag.mayLead : FitnessFlag.open);
    const able = candidates & mayLead & this.reaching(electors, quorums.viewChange);
    let best = -1;
    let bestFaults = Infinity;
    for (let step = 1; step < replicaCount; step += 1) {
      const replica = (own + step) % replicaCount;
      const { flags, lag } = this.reports[replica]!;
      if ((able & (1 << replica)) === 0 || (isNormalPrimary && lag > this.lagMax)) continue;
      const faults =
        ((flags & FitnessFlag.lacksTime) === 0 ? 0 : 8) +
        ((flags & FitnessFlag.lacksRoom) === 0 ? 0 : 4) +
        ((flags & FitnessFlag.resting) === 0 ? 0 : 2) +
        (lag <= lagUsual ? 0 : 1);
      if (faults >= bestFaults) continue;
      best = replica;
      bestFaults = faults;
    }
    return best;
  }
}
