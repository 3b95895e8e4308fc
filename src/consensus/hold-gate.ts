/**
 * Keeps requests away from the overdue holds of books at format levels 4 to 6, where only a pulse ends such a hold. A
 * request waits until the pulses have caught up. While holds fall due all the time, they never catch up with the clock.
 * So a request that has waited takes the time right after the last pulse.
 *
 * Invariants:
 * - No op with requests begins at or after the deadline of an open hold of a book, unless pulses are paused.
 * - No request gets a time before its arrival.
 */
import type { StateMachine } from "../ledger/state-machine.ts";
import type { RequestQueue } from "./clients/request-queue.ts";
import type { DueHolds } from "./due-holds.ts";

export class HoldGate {
  /** The first items of the queue, which had arrived when the clock showed `since`. */
  waiting = 0;
  private readonly since = new Uint32Array(2);

  constructor(
    private readonly holds: DueHolds,
    private readonly queue: RequestQueue,
    private readonly stateMachine: StateMachine,
  ) {}

  /** Whether the queue's first item may become a prepare. If a hold is due at `wall`, this sets it back to `since`. */
  admits(wall: Uint32Array): boolean {
    const { since, holds } = this;
    if (!holds.meetNextOp(wall)) return true;
    if (this.waiting === 0) {
      this.waiting = this.queue.close();
      since.set(wall);
    }
    wall.set(since);
    return !holds.meetNextOp(wall);
  }

  /** After a refusal: false if the item only waits for ops that are under way. */
  needsPulse(wall: Uint32Array): boolean {
    const begin = this.holds.beginOf(wall);
    return this.stateMachine.holdDue(begin[0]!, begin[1]!);
  }

  /** The first item has left the queue. */
  onShifted(): void {
    if (this.waiting > 0) this.waiting -= 1;
  }
}
