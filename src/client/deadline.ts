/**
 * Timeouts that tolerate a blocked event loop. Node.js runs timers before it reads from sockets, so after a long
 * computation a plain timer would fail a call whose reply is already waiting in the kernel.
 *
 *   time is over ──on time─▶ what has arrived is read ──▶ passed
 *         └─late: the program computed─▶ as much time again, once ─▶ (the same)
 */

import type { ClientPlatform, Timer } from "./platform.ts";

/** A timer that fires later than this was delayed by the application. Milliseconds. */
const lateMs = 10;
/** Minimum extra time after such a delay: the call may still have to connect. Milliseconds. */
const againMsMin = 250;

export class Deadline {
  private timer: Timer | null = null;
  private cancelled = false;
  private repeated = false;

  /** @param onPassed - Not called after `cancel`. */
  constructor(
    waitMs: number,
    private readonly onPassed: () => void,
    private readonly platform: ClientPlatform,
  ) {
    this.wait(waitMs);
  }

  cancel(): void {
    this.cancelled = true;
    if (this.timer !== null) this.platform.clearTimer(this.timer);
  }

  private wait(waitMs: number): void {
    const { platform } = this;
    const untilMs = platform.nowMs() + waitMs;
    this.timer = platform.setTimer(() => this.timeOver(platform.nowMs() - untilMs), waitMs);
  }

  private timeOver(late: number): void {
    this.timer = null;
    if (late > lateMs && !this.repeated) {
      this.repeated = true;
      this.wait(Math.max(late, againMsMin));
    } else {
      this.platform.afterReading(() => {
        if (!this.cancelled) this.onPassed();
      });
    }
  }
}
