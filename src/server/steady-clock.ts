/**
 * The clocks of a server, with a guard against wall clock jumps. Ledger timestamps never go back. A clock that was
 * briefly a year ahead would date all later entries in that year, and no timeout would expire until then.
 *
 * The wall clock is compared with the monotonic clock, which cannot be set:
 *
 *   in step ──further apart than a correction──▶ jumped: time goes on by the monotonic clock
 *      ▲                                            │
 *      ├──────────── back where it was ─────────────┤
 *      ├── stayed there for long enough: believed ──┤
 *      └──── the machine slept for as long ─────────┘
 *
 * The wait grows with the possible damage. Following a correct clock a few seconds late is harmless, and a pause of a
 * virtual machine looks like a jump. Times that no ledger can have are never believed.
 *
 * A cluster compares its replicas' clocks (consensus/membership/cluster-clock.ts), so there a jump is only logged.
 */

import type { Log } from "../core/log.ts";
import { u64AddNumber, wordRange } from "../core/u128.ts";
import type { Time } from "../io/io.ts";

const nsPerS = 1e9;
const dayNs = 86_400 * nsPerS;

/** Steps up to this size are accepted at once and not logged, because time services make such corrections. */
export const correctionNsMax = 10 * nsPerS;
/** A jump up to `pauseNsMax` may be a suspend or a pause, and is accepted once it has lasted `pausePatienceNs`. */
const pauseNsMax = 7 * dayNs;
const pausePatienceNs = 10 * nsPerS;
/** How long any larger jump must last. */
const jumpPatienceNs = 600 * nsPerS;

/** High words of the plausible range: 2020-01-01, because no ledger is older, to 2262, when times need 64 bits. */
const earliestHigh = Math.ceil((1_577_836_800 * nsPerS) / wordRange);
const latestHigh = 0x8000_0000;

/** @param high - High word of nanoseconds since the epoch. */
export function isPlausible(high: number): boolean {
  return high >= earliestHigh && high < latestHigh;
}

interface SteadyClockOptions {
  /** A cluster of one: there is no other clock to compare with. */
  readonly alone: boolean;
  /** The machine's uptime in seconds, including suspends; NaN if unknown. Read at startup and at each jump. */
  readonly uptimeS: () => number;
  readonly log: Log;
}

export class SteadyClock implements Time {
  /** The last accepted reading of both clocks. */
  private readonly monotonic = new Uint32Array(2);
  private readonly believed = new Uint32Array(2);
  private readonly now = new Uint32Array(2);
  private readonly wall = new Uint32Array(2);
  /** The wall clock's offset from the expected time (0: in step), and how long it has lasted. Nanoseconds. */
  private jumpNs = 0;
  private lastedNs = 0;
  /** Uptime minus the monotonic clock. It changes when the monotonic clock stops during a suspend. Seconds. */
  private sleptS: number;

  constructor(
    private readonly time: Time,
    private readonly options: SteadyClockOptions,
  ) {
    time.monotonicNs(this.monotonic, 0);
    time.wallNs(this.believed, 0);
    this.sleptS = this.measureSleep();
  }

  monotonicNs(target: Uint32Array, at: number): void {
    this.time.monotonicNs(target, at);
  }

  monotonicMs(): number {
    return this.time.monotonicMs();
  }

  computedMs(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  }

  wallNs(target: Uint32Array, at: number): void {
    const { time, monotonic, now, wall, believed } = this;
    time.monotonicNs(now, 0);
    time.wallNs(wall, 0);
    const elapsedNs = differenceNs(now, monotonic);
    const jumpNs = differenceNs(wall, believed) - elapsedNs;
    monotonic.set(now);
    if (Math.abs(jumpNs) <= correctionNsMax) {
      if (this.jumpNs !== 0) this.options.log("info", "this machine's clock is back in sync");
      this.jumpNs = 0;
      believed.set(wall);
    } else if (this.believes(jumpNs, elapsedNs)) {
      believed.set(wall);
    } else {
      u64AddNumber(believed, 0, believed[0]!, believed[1]!, elapsedNs);
    }
    target[at] = believed[0]!;
    target[at + 1] = believed[1]!;
  }

  private believes(jumpNs: number, elapsedNs: number): boolean {
    const { alone, log } = this.options;
    const distance = `${durationText(jumpNs)} ${jumpNs > 0 ? "ahead" : "back"}`;
    const time = timeText(this.wall);
    if (!alone) {
      log(
        "error",
        `this machine's clock was set ${distance}, to ${time}; the cluster's time does not follow it`,
        "clock_jumped",
      );
      return true;
    }
    const plausible = isPlausible(this.wall[1]!);
    // A first or further jump restarts the wait.
    if (this.jumpNs === 0 || Math.abs(jumpNs - this.jumpNs) > correctionNsMax) {
      const sleptS = this.measureSleep();
      const awakeNs = jumpNs - (sleptS - this.sleptS) * nsPerS;
      this.sleptS = sleptS;
      if (plausible && Math.abs(awakeNs) <= correctionNsMax) {
        this.jumpNs = 0;
        return true;
      }
      this.jumpNs = jumpNs;
      this.lastedNs = 0;
      const remedy = plausible
        ? `. If that is wrong, correct it within ${durationText(patienceNs(jumpNs))}; after ` +
          "that, or after a restart, the ledger accepts the new time"
        : ", which is implausible: correct it";
      log(
        "error",
        `this machine's clock was set ${distance}, to ${time}; the ledger ignores the jump${remedy}`,
        "clock_jumped",
      );
      return false;
    }
    this.lastedNs += elapsedNs;
    if (!plausible || this.lastedNs < patienceNs(jumpNs)) return false;
    this.jumpNs = 0;
    const consequence =
      jumpNs > 0
        ? "new entries use that time, and timestamps never go back"
        : "new entries get timestamps just after the newest entry, and no timeout expires, until " +
          "the clock has passed it";
    log(
      "error",
      `this machine's clock has stayed ${distance}, so the ledger now accepts it: ${consequence}`,
      "clock_jumped",
    );
    return true;
  }

  private measureSleep(): number {
    return this.options.uptimeS() - this.time.monotonicMs() / 1000;
  }
}

function patienceNs(jumpNs: number): number {
  return Math.abs(jumpNs) <= pauseNsMax ? pausePatienceNs : jumpPatienceNs;
}

/** a − b; exact while it is below 2^53, and near enough beyond. */
export function differenceNs(a: Uint32Array, b: Uint32Array): number {
  return (a[1]! - b[1]!) * wordRange + (a[0]! - b[0]!);
}

export function timeText(words: Uint32Array): string {
  const ms = (words[1]! * wordRange + words[0]!) / 1e6;
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}

export function durationText(ns: number): string {
  const seconds = Math.abs(ns) / nsPerS;
  if (seconds < 120) return `${Math.round(seconds)} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} minutes`;
  if (seconds < 172_800) return `${Math.round(seconds / 3600)} hours`;
  return `${Math.round(seconds / 86_400)} days`;
}
