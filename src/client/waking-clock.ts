/**
 * A clock that almost stops while the application blocks the event loop. No connection can open during that time, so it
 * does not count as waiting for a connection.
 */

import type { ClientPlatform } from "./platform.ts";

/** Maximum advance between two readings. A waiting caller reads the clock this often. Milliseconds. */
export const wakingMsMax = 50;

export class WakingClock {
  private nowMs = 0;
  private readAtMs: number;

  constructor(private readonly platform: ClientPlatform) {
    this.readAtMs = platform.nowMs();
  }

  read(): number {
    const atMs = this.platform.nowMs();
    this.nowMs += Math.min(atMs - this.readAtMs, wakingMsMax);
    this.readAtMs = atMs;
    return this.nowMs;
  }
}
