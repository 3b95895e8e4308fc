/**
 * What a replica knows about the health of its own machine. It reads the gauges on every tick, names an ailment for the
 * operator, and as a follower reports to its primary.
 *
 * Invariants:
 * - A follower reports only after it has heard its primary, so a report proves that messages pass both ways.
 * - A replica that was slow *rests*: its primary gives way to it only in an emergency. Each time that it has given way
 *   itself within an hour, its rest doubles, and so does its idea of an emergency. Leadership therefore settles, even
 *   if the trouble follows the primary.
 * - Nothing here bears on safety. A wrong figure can cause or prevent a view change, and no more.
 */
import { tickMs } from "../../core/limits.ts";
import { FitnessFields, FitnessFlag } from "../../wire/fitness-message.ts";
import type { Ailment } from "../../wire/status-message.ts";
import type { ConsensusParts } from "../parts.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import {
  repetitionTicks,
  reportTicks,
  restDoublingsMax,
  restTicks,
  timelessTicks,
} from "../timeouts.ts";
import { DiskGauge, ProcessorGauge, QueueWait } from "./gauges.ts";

/** Each ailment as a clause about the replica. */
export const ailmentText: Readonly<Record<Ailment, string>> = {
  slow_disk: "has a slow disk; check its health, its I/O quota, and other programs that use it",
  starved: "gets too little processor time; check its CPU quota, swapping, and other programs",
};

/** Compaction and the scrubber may queue up for this long without harm, unless an op or a read waits. */
const backgroundMsMax = 1500;

type Parts = Pick<
  ConsensusParts,
  "clock" | "execution" | "follower" | "peers" | "primary" | "state" | "viewChange" | "watch"
>;
type Options = Pick<ReplicaOptions, "ioAgeMs" | "log" | "time" | "warn">;

export class Fitness {
  readonly disk = new DiskGauge();
  readonly processor = new ProcessorGauge();
  /** What the gauges have shown within the last 30 s. */
  ailment: Ailment | null = null;
  /** The disk has no room for the data file to grow. The server sets this. */
  lacksRoom = false;
  private readonly state: ReplicaState;
  private readonly journalWait = new QueueWait();
  private readonly superblockWait = new QueueWait();
  private readonly fields = new FitnessFields();
  /** The ailments that the log has named since the replica was last well. */
  private readonly logged = new Set<Ailment>();
  private writesThen = 0;
  private executedThen = 0;
  /** For how long work has waited here without an op being executed. */
  private stuckMs = 0;
  private ticks = 0;
  /** The ticks at which these last happened, or will. */
  private ailedAt = 0;
  private gaveWayAt = Number.NEGATIVE_INFINITY;
  private restedAt = 0;
  private reportedAt = 0;
  private knewTimeAt = 0;
  private doublings = 0;
  private primaryHeard = false;

  constructor(
    private readonly parts: Parts,
    private readonly options: Options,
  ) {
    this.state = parts.state;
  }

  /** A heartbeat or a new prepare has come from the primary of this view. */
  hearPrimary(): void {
    this.primaryHeard = true;
  }

  /** This replica has given up its view because it was slow. */
  gaveWay(): void {
    const repeated = this.ticks - this.gaveWayAt < repetitionTicks;
    this.doublings = repeated ? Math.min(this.doublings + 1, restDoublingsMax) : 0;
    this.gaveWayAt = this.ticks;
    this.restedAt = this.ticks + restTicks * 2 ** this.doublings;
  }

  /** One wait for the disk of this length is an emergency: 1 s, or up to 4 s if this replica keeps giving way. */
  get hungMs(): number {
    const repeated = this.ticks - this.gaveWayAt < repetitionTicks;
    return 1000 * 2 ** (repeated ? Math.min(this.doublings + 1, 2) : 0);
  }

  /** Every 10 ms, in a cluster of several. */
  tick(): void {
    this.ticks += 1;
    if (this.parts.clock.synchronized) this.knewTimeAt = this.ticks;
    this.readGauges();
    this.diagnose();
    if (this.primaryHeard && this.ticks - this.reportedAt >= reportTicks) this.report();
  }

  private readGauges(): void {
    const { journal, superblock, commitMin } = this.state;
    const { time } = this.options;
    const isIdle = this.parts.execution.idle && this.parts.primary.isIdle;
    this.stuckMs = isIdle || commitMin !== this.executedThen ? 0 : this.stuckMs + tickMs;
    this.executedThen = commitMin;
    const ageMs = this.options.ioAgeMs();
    const waitMs = Math.max(
      this.journalWait.tick(journal.prepareWrites, journal.writesInFlight),
      this.superblockWait.tick(superblock.steps, Number(superblock.busy)),
      Math.min(ageMs, this.stuckMs),
      ageMs - backgroundMsMax,
    );
    // A series of I/Os counts only while ops wait. Followers do not share the reads, so their disks would look faster.
    const opsWaitMs = this.parts.primary.isIdle ? 0 : this.stuckMs;
    this.disk.tick(waitMs, opsWaitMs, journal.prepareWrites !== this.writesThen);
    this.writesThen = journal.prepareWrites;
    if (time.computedMs !== undefined) this.processor.tick(time.monotonicMs(), time.computedMs());
  }

  /** The ailment that the gauges show at this tick. */
  get symptom(): Ailment | null {
    if (this.disk.isSlow) return "slow_disk";
    return this.processor.isStarved ? "starved" : null;
  }

  private diagnose(): void {
    const { symptom, ailment } = this;
    if (symptom !== null) {
      if (!this.logged.has(symptom))
        this.options.warn(`this replica ${ailmentText[symptom]}`, "replica_slow");
      this.logged.add(symptom);
      this.ailment = symptom;
      this.ailedAt = this.ticks;
    } else if (ailment !== null && this.ticks - this.ailedAt >= restTicks) {
      this.ailment = null;
      this.logged.clear();
      this.options.log("this replica has not been slow for 30 s");
    }
  }

  private report(): void {
    const { state, fields } = this;
    this.primaryHeard = false;
    this.reportedAt = this.ticks;
    if (state.isPrimary || state.isStandby) return;
    const { superblock } = state;
    const votes = state.isNormalFollower && !superblock.recovering;
    const open = state.stateOpen && !superblock.syncing && !superblock.recovering;
    const resting = this.ailment !== null || this.ticks < this.restedAt;
    fields.flags =
      (votes ? FitnessFlag.votes : 0) |
      (open ? FitnessFlag.open : 0) |
      (votes && open && this.parts.follower.hasCaughtUp ? FitnessFlag.mayLead : 0) |
      (this.lacksRoom ? FitnessFlag.lacksRoom : 0) |
      (this.knewTimeAt === this.ticks ? FitnessFlag.hasTime : 0) |
      (this.ticks - this.knewTimeAt > timelessTicks ? FitnessFlag.lacksTime : 0) |
      (resting ? FitnessFlag.resting : 0);
    // No journal write renews the peak during an election.
    fields.diskMs =
      state.status === Status.viewChange
        ? Math.max(this.parts.viewChange.patience.longestStepMs, this.disk.waitMs)
        : this.disk.peakMs;
    fields.lostMs = this.processor.peakMs;
    fields.lag = state.commitMax - state.commitMin;
    fields.opAcknowledgedMax = this.parts.follower.opAcknowledgedMax;
    fields.reaches = 0;
    for (let peer = 0; peer < state.replicaCount; peer += 1) {
      if (this.parts.watch.answersPings(peer)) fields.reaches |= 1 << peer;
    }
    this.parts.peers.fitness(fields);
  }
}
