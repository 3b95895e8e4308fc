/**
 * Decides when an evicted client opens its next session. On a full cluster each new session evicts another, so clients
 * that came back at once would keep the cluster busy with nothing else. Two rules prevent that:
 * - A client comes back only while a call waits.
 * - The delay doubles with each session that was evicted young.
 */
import type { ClientPlatform, Timer } from "./platform.ts";

/** The delay doubles up to the maximum, plus up to 100 % of random jitter. Milliseconds. */
const delayMsMin = 50;
const delayMsMax = 10_000;
/** After a session of this age, the delay starts over. Milliseconds. */
const settledAfterMs = 60_000;

export class Comeback {
  private delayMs = delayMsMin;
  private openedAtMs: number;
  /** Null while the client has a session, or is opening one. */
  private dueAtMs: number | null = null;
  private timer: Timer | null = null;

  constructor(
    private readonly openSession: () => void,
    private readonly platform: ClientPlatform,
  ) {
    this.openedAtMs = platform.nowMs();
  }

  onEvicted(): void {
    const nowMs = this.platform.nowMs();
    if (nowMs - this.openedAtMs >= settledAfterMs) this.delayMs = delayMsMin;
    this.dueAtMs = nowMs + this.delayMs * (1 + this.platform.random());
    this.delayMs = Math.min(2 * this.delayMs, delayMsMax);
  }

  /** A call waits for a session. */
  wake(): void {
    const { platform, dueAtMs } = this;
    if (dueAtMs === null || this.timer !== null) return;
    this.timer = platform.setTimer(() => {
      this.timer = null;
      this.dueAtMs = null;
      this.openedAtMs = platform.nowMs();
      this.openSession();
    }, dueAtMs - platform.nowMs());
  }

  /** No call waits any more. */
  rest(): void {
    if (this.timer !== null) this.platform.clearTimer(this.timer);
    this.timer = null;
  }
}
