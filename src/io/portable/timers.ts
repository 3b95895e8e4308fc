/** Timeouts over Node's timers. Every running timer is in the map, so that a stop can cancel it. */
import { assert } from "../../core/assert.ts";
import { type Completion, Errno, type TimerIo } from "../io.ts";
import type { Completions } from "./completions.ts";

/** Node replaces a longer delay with 1 ms. Milliseconds. */
const timeoutMsMax = 0x7fff_ffff;

export class Timers implements TimerIo {
  private readonly timers = new Map<Completion, NodeJS.Timeout>();

  constructor(private readonly completions: Completions) {}

  timeout(completion: Completion, milliseconds: number): void {
    assert(milliseconds >= 0, "a delay is not negative");
    assert(milliseconds <= timeoutMsMax, "a delay is within the limit");
    if (!this.completions.begin(completion)) return;
    if (milliseconds === 0) this.completions.end(completion, 0);
    else this.timers.set(completion, setTimeout(this.onTimeout, milliseconds, completion));
  }

  private readonly onTimeout = (completion: Completion): void => {
    this.timers.delete(completion);
    this.completions.end(completion, 0);
  };

  cancelAll(): void {
    for (const [completion, timer] of this.timers) {
      clearTimeout(timer);
      this.completions.end(completion, Errno.canceled);
    }
    this.timers.clear();
  }
}
