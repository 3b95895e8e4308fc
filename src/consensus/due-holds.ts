/**
 * What the primary knows of the holds of books that are due, and of the ops that will end them.
 *
 * Each op with entries begins with an expiry step (wire/expiry.ts), by which the ledger keeps
 * entries from overdue holds. The primary only chooses the step's rows. With too few, clients must send their entries again.
 *
 * Reads are no ops, so they wait. While holds fall due all the time, ops never catch up with the clock. So a read waits
 * only for the holds that were due when its round began.
 *
 * Invariant: `mayBeDue` is true if a hold is open and due after that op.
 */
import { pipelinePrepareMax } from "../core/limits.ts";
import { u64AddNumber, u64CompareAt } from "../core/u128.ts";
import type { StateMachine } from "../ledger/state-machine.ts";
import { opGapNs } from "../protocol/books/format.ts";
import { eventsMax } from "../protocol/operations.ts";
import type { PendingPrepare } from "./clients/request-queue.ts";
import type { Pipeline } from "./log/pipeline.ts";
import type { ReplicaState } from "./replica-state.ts";

/** A hold lasts a second or longer. The rest allows for the rounding of `roughNs`. */
const holdNsMin = 999_000_000;

/** Requests that leave their step fewer rows get a pulse before them. */
const stepRowsMin = eventsMax / 2;

/** Pulses for reads leave the rest of the pipeline to requests, whose steps serve reads too. */
const readPulsesBelowInFlight = pipelinePrepareMax / 2;

const roughNs = (time: Uint32Array): number => time[1]! * 2 ** 32 + time[0]!;

export class DueHolds {
  /** The queue's first item has had its pulse. It takes the time right after the last op, whose cutoff it then shares. */
  followsPulse = false;
  /** The last op of this view whose step has rows. */
  private stepOp = 0;
  /** Of the last such op or pulse. */
  private readonly cutoff = new Uint32Array(2);
  private readonly begin = new Uint32Array(2);

  constructor(
    private readonly state: ReplicaState,
    private readonly pipeline: Pipeline,
    private readonly stateMachine: StateMachine,
  ) {}

  /** The view ends. */
  reset(): void {
    this.followsPulse = false;
    this.stepOp = 0;
    this.cutoff.fill(0);
  }

  /** A step with rows has yet to execute, so the holds that are due need no pulse. */
  get areEnding(): boolean {
    return this.stepOp > this.state.commitMin;
  }

  /** Whether the next op could meet an overdue hold, at this reading of the clock. */
  meetNextOp(wall: Uint32Array): boolean {
    return this.mayBeDue(this.beginOf(wall), this.state.op);
  }

  /** For the queue's first item, which posts entries. */
  needPulseBefore(item: PendingPrepare, wall: Uint32Array): boolean {
    return eventsMax - item.rows < stepRowsMin && !this.followsPulse && this.meetNextOp(wall);
  }

  /** For the step of that item. Rows take timestamps, so it gets none while no hold can be due. */
  rowsFor(item: PendingPrepare, wall: Uint32Array): number {
    return !this.followsPulse && this.meetNextOp(wall) ? eventsMax - item.rows : 0;
  }

  /** The next op is a pulse, or has a step with rows. */
  onEnding(cutoff: Uint32Array, isStep: boolean): void {
    this.cutoff.set(cutoff);
    if (isStep) this.stepOp = this.state.op + 1;
  }

  /** The newest op posts entries, and spans so many nanoseconds. */
  onEntries(spanNs: number): void {
    const { op, lastTimestamp } = this.state;
    this.pipeline.find(op)!.deadlineNsMin = roughNs(lastTimestamp) - spanNs + holdNsMin;
  }

  /**
   * Whether a read of the state after `op` must wait.
   * @param now - The clock's reading, which is overwritten.
   * @param since - When the read began to wait, or all ones. It follows a clock that goes back, as the pulses do.
   */
  delayRead(op: number, now: Uint32Array, since: Uint32Array, isClusterTime: boolean): boolean {
    const last = this.state.lastTimestamp;
    if (u64CompareAt(now, 0, last, 0) < 0) now.set(last);
    if (u64CompareAt(now, 0, since, 0) > 0) now.set(since);
    if (isClusterTime) since.set(now);
    return this.mayBeDue(now, op);
  }

  /** The ops under way are too early for a hold that the read waits for. A pulse after them would cost a round trip. */
  needPulseForRead(since: Uint32Array): boolean {
    if (this.pipeline.length >= readPulsesBelowInFlight) return false;
    return this.stateMachine.expectsDeadline(this.cutoff, since);
  }

  /** The ledger knows only the holds of ops that have executed. Those of the others count once they could be due. */
  private mayBeDue(time: Uint32Array, throughOp: number): boolean {
    const { pipeline } = this;
    const ns = roughNs(time);
    for (let index = 0; index < pipeline.length; index += 1) {
      const { op, deadlineNsMin } = pipeline.at(index);
      if (op <= throughOp && deadlineNsMin <= ns) return true;
    }
    return this.stateMachine.holdDue(time[0]!, time[1]!);
  }

  /** Where the next op would begin, at this reading of the clock. */
  beginOf(wall: Uint32Array): Uint32Array {
    const { begin } = this;
    const last = this.state.lastTimestamp;
    u64AddNumber(begin, 0, last[0]!, last[1]!, opGapNs);
    if (u64CompareAt(wall, 0, begin, 0) > 0) begin.set(wall);
    return begin;
  }
}
