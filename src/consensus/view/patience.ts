/**
 * Decides when a replica votes against a view that has not begun.
 *
 * An election is three updates of a superblock in a row and a few round trips, and may find an update under way. Every
 * quorum of votes includes a machine as slow as the slowest that the fastest quorum needs. If each replica allows for its
 * own disk and its nearest peers, the fastest quorum therefore has the time to elect one of its own, however slow it is.
 *
 * Invariants:
 * - Only present conditions count. A replica whose disk was slow keeps trying it, so a stall that is over delays no
 *   vote. Neither do earlier elections that failed.
 * - The longest step does not count. A disk that has hung once is not slow.
 * - A primary that answers no pings, or has no vote, gets no time.
 */
import { tickMs } from "../../core/limits.ts";
import type { ConsensusParts } from "../parts.ts";
import { absentTicks, electionTicks, probeAfterTicks, probePauseTicks } from "../timeouts.ts";

/** Six updates of five steps each. */
const serialStepsMax = 30;
/** The logs, the missing headers, a missing prepare, and the new log. */
const serialRoundTripsMax = 4;

/** Half of the steps of a probe are reads, which may be fast on a disk that writes slowly. */
const stepsKept = 8;
/** A shorter step may be an accident of when the ticks fell. */
const slowStepTicks = 2;

type Parts = Pick<ConsensusParts, "state" | "watch">;

export class Patience {
  /** The ticks that the superblock's last steps took, by step number. */
  private readonly steps = new Uint32Array(stepsKept);
  private lastStep = 0;
  private ticksInView = 0;
  private ticksQuiet = 0;
  private ticksIdle = 0;

  constructor(private readonly parts: Parts) {}

  /** Another election begins. */
  reset(): void {
    this.steps.fill(0);
    this.ticksInView = 0;
    this.ticksQuiet = 0;
  }

  /** The new primary has got on. */
  hearProgress(): void {
    this.ticksQuiet = 0;
  }

  /** Every 10 ms during a view change. Returns true if the view has had its time. */
  tick(): boolean {
    const { state, watch } = this.parts;
    this.ticksInView += 1;
    this.ticksQuiet += 1;
    this.timeSteps();
    this.probe();
    if (watch.isAbsent(state.primaryOf(state.view))) return this.ticksQuiet >= absentTicks;
    const allowedMs = serialStepsMax * this.stepMs + serialRoundTripsMax * watch.quorumRoundTripMs;
    return this.ticksQuiet >= electionTicks + allowedMs / tickMs;
  }

  /** Of the last steps. Only one step of an update reads, so only this shows a disk that is slow to read. */
  get longestStepMs(): number {
    let longest = 0;
    for (const ticks of this.steps) longest = Math.max(longest, ticks);
    return longest * tickMs;
  }

  /** The second longest of the last steps. */
  get stepMs(): number {
    let longest = 0;
    let second = 0;
    for (const ticks of this.steps) {
      second = Math.max(second, Math.min(ticks, longest));
      longest = Math.max(longest, ticks);
    }
    return second * tickMs;
  }

  private get lastTwoStepsWereFast(): boolean {
    const { steps, lastStep } = this;
    const before = steps[(lastStep + stepsKept - 1) % stepsKept]!;
    return Math.max(before, steps[lastStep % stepsKept]!) < slowStepTicks;
  }

  private timeSteps(): void {
    const { steps, busy } = this.parts.state.superblock;
    const first = Math.max(this.lastStep, steps - stepsKept) + 1;
    for (let step = first; step <= steps; step += 1) this.steps[step % stepsKept] = 0;
    if (busy && steps === this.lastStep) this.steps[steps % stepsKept]! += 1;
    this.lastStep = steps;
    this.ticksIdle = busy ? 0 : this.ticksIdle + 1;
  }

  /**
   * A probe can delay an update by two steps, so an election that advances has none. Only if it lasts does a follower
   * make some, because a slow primary compares its own disk with what the followers report.
   */
  private probe(): void {
    const { superblock, isPrimary } = this.parts.state;
    const isDue =
      this.ticksQuiet >= electionTicks || (!isPrimary && this.ticksInView >= probeAfterTicks);
    // The pause lets an update in. After a fast probe, the next one delays nothing.
    if (!isDue || this.ticksIdle < (this.lastTwoStepsWereFast ? 1 : probePauseTicks)) return;
    if (this.longestStepMs >= slowStepTicks * tickMs) superblock.probe();
  }
}
