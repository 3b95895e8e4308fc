/**
 * Makes up for the ticks that a starting replica misses. A loop turn has one tick at most, and opening and replay take
 * 20 ms to a second for each turn. Its heartbeats as a new primary, and its attempts to connect, would come many times
 * too late. Its peers would then begin one election after another.
 *
 * Invariants:
 * - Ticks never run ahead of the clock.
 * - A turn has at most a fifth of the ticks after which a follower votes, so several turns read messages before that.
 * - Once a replica has led or caught up, nothing is made up for. Its slow ticks then make it patient under overload.
 */
import { tickMs } from "../core/limits.ts";
import type { Time } from "../io/io.ts";

const missedMax = 9;

interface Watched {
  readonly replicaCount: number;
  readonly isNormalPrimary: boolean;
  readonly follower: { readonly hasCaughtUp: boolean };
}

export class MissedTicks {
  private lastTickMs = Number.POSITIVE_INFINITY;
  private started: boolean;

  constructor(
    private readonly replica: Watched,
    private readonly time: Pick<Time, "monotonicMs">,
  ) {
    this.started = replica.replicaCount === 1;
  }

  /** In every tick. Returns how many more are due now. */
  count(): number {
    this.started ||= this.replica.isNormalPrimary || this.replica.follower.hasCaughtUp;
    if (this.started) return 0;
    const nowMs = this.time.monotonicMs();
    const missed = Math.floor((nowMs - this.lastTickMs) / tickMs) - 1;
    this.lastTickMs = nowMs;
    return Math.max(0, Math.min(missedMax, missed));
  }
}
