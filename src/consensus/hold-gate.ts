/**
 * Keeps requests away from the overdue holds of books. Only a pulse ends such a hold, and one pulse ends a few thousand.
 * So a request waits until the pulses have caught up, and then sees no hold beyond its deadline.
 *
 * While holds fall due all the time, pulses never catch up with the clock. So a request that has waited takes the time
 * right after the last pulse, and a read waits only for the holds that were due when its round began.
 *
 * Invariants:
 * - No op with requests begins at or after the deadline of an open hold of a book, unless pulses are paused.
 * - No request gets a time before its arrival.
 */
import { u64AddNumber, u64CompareAt } from "../core/u128.ts";
import type { StateMachine } from "../ledger/state-machine.ts";
import { opGapNs } from "../protocol/books/format.ts";
import type { RequestQueue } from "./clients/request-queue.ts";
import type { Pipeline } from "./log/pipeline.ts";
import type { ReplicaState } from "./replica-state.ts";

/** A hold lasts a second or longer. The rest allows for the rounding of `roughNs`. */
const holdNsMin = 999_000_000;

const roughNs = (time: Uint32Array): number => time[1]! * 2 ** 32 + time[0]!;

export class HoldGate {
  /** The first items of the queue, which had arrived when the clock showed `since`. */
  waiting = 0;
  private readonly since = new Uint32Array(2);
  private readonly begin = new Uint32Array(2);

  constructor(
    private readonly state: ReplicaState,
    private readonly queue: RequestQueue,
    private readonly pipeline: Pipeline,
    private readonly stateMachine: StateMachine,
  ) {}

  /** Whether the queue's first item may become a prepare. If a hold is due at `wall`, this sets it back to `since`. */
  admits(wall: Uint32Array): boolean {
    const { since, state } = this;
    if (!this.mayBeDue(this.beginOf(wall), state.op)) return true;
    if (this.waiting === 0) {
      this.waiting = this.queue.close();
      since.set(wall);
    }
    wall.set(since);
    return !this.mayBeDue(this.beginOf(wall), state.op);
  }

  /** After a refusal: false if the item only waits for ops that are under way. */
  needsPulse(wall: Uint32Array): boolean {
    const begin = this.beginOf(wall);
    return this.stateMachine.holdDue(begin[0]!, begin[1]!);
  }

  /** The first item has left the queue. */
  onShifted(): void {
    if (this.waiting > 0) this.waiting -= 1;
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
  delaysRead(op: number, now: Uint32Array, since: Uint32Array, isClusterTime: boolean): boolean {
    const last = this.state.lastTimestamp;
    if (u64CompareAt(now, 0, last, 0) < 0) now.set(last);
    if (u64CompareAt(now, 0, since, 0) > 0) now.set(since);
    if (isClusterTime) since.set(now);
    return this.mayBeDue(now, op);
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
  private beginOf(wall: Uint32Array): Uint32Array {
    const { begin } = this;
    const last = this.state.lastTimestamp;
    u64AddNumber(begin, 0, last[0]!, last[1]!, opGapNs);
    if (u64CompareAt(wall, 0, begin, 0) > 0) begin.set(wall);
    return begin;
  }
}
