/**
 * The time of the log: every event has a timestamp of its own, later than all before it, and it is
 * a time that some clock has shown. A prepare's requests take their timestamps from a base; the
 * base lies above the prepare before, by a nanosecond or after an op of level 4 by a microsecond. It is either
 * just that far above, or at a clock's reading that was possible when it was chosen, which is after
 * the first of its requests was sent and before it was executed.
 *
 * A pulse is stamped by the time that its primary's timer saw, or the log's; its base obeys the
 * same bounds.
 */
import type { Fail } from "./history.ts";
import type { ObservedPrepare } from "./prepare.ts";

/** The range of replicas' clock readings at one moment. Nanoseconds since the epoch. */
export interface ClockRange {
  readonly min: bigint;
  readonly max: bigint;
}

const timestampMax = (1n << 63n) - 1n;

export class Timestamps {
  /** Of the last op. */
  last = 0n;
  private gap = 1n;

  constructor(private readonly fail: Fail) {}

  /**
   * @param now - The highest possible clock reading so far.
   * @param sent - The lowest clock reading when the last of the op's requests was first sent. Null if no client sent
   *   one, or if clocks may have been set back since.
   */
  execute(prepare: ObservedPrepare, now: bigint | null, sent: bigint | null): void {
    const { op, base, timestamp } = prepare;
    const earliest = this.last + this.gap;
    if (base < earliest) {
      this.fail(`op ${op} begins at time ${base}, and op ${op - 1} ends at ${this.last}`);
    }
    if (timestamp > timestampMax) this.fail(`op ${op} has the timestamp ${timestamp}`);
    // Right above the log's own time, since no clock was ahead of it.
    const pushed = base === earliest;
    if (!pushed && now !== null && base > now) {
      this.fail(`op ${op} begins at time ${base}, and no clock shows more than ${now}`);
    }
    if (sent !== null && base < sent) {
      this.fail(`op ${op} begins at time ${base}, before its request was sent at ${sent}`);
    }
    this.last = timestamp;
    this.gap = prepare.readsSkipLog ? 1000n : 1n;
  }
}
