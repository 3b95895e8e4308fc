/**
 * A replica's clocks: both run a little too fast or too slow, and the wall clock is off and may
 * jump. Monotonic time survives a restart of the process, as the kernel's does. It begins again at a reboot.
 */
import { u64AddNumber } from "../../src/core/u128.ts";
import type { Time } from "../../src/io/io.ts";
import type { EventQueue } from "./event-queue.ts";
import type { PulseAim } from "./pulse-aim.ts";
import { Stream, stream } from "./streams.ts";

/** The wall clocks of one seed. */
export interface WallClocks {
  /** The reading of a correct clock at the start, less `skewUsMax`: nanoseconds, whole seconds. */
  readonly baseNs: bigint;
  /** How coarse they are. Microseconds. */
  readonly stepUs: number;
  /**
   * If not 0, the clocks stop this many nanoseconds before each multiple of 2^32 ns, for `stoppedNs`. The timestamps of
   * a batch then cross from one upper word to the next.
   */
  readonly borderNs: number;
  /** Coarse clocks are shifted so that pulses meet expiries (pulse-aim.ts). */
  readonly aimed: boolean;
  /** The timestamps of a pulse cross a multiple of 2^32 ns (pulse-border.ts). */
  readonly pulseBorder: boolean;
}

export type GivenClocks = Partial<Omit<WallClocks, "baseNs">>;

const stoppedNs = 1_000_000_000;

/** In this century, with a fine clock. */
export const usualClocks: WallClocks = {
  baseNs: 1_700_000_000_000_000_000n,
  stepUs: 1,
  borderNs: 0,
  aimed: false,
  pulseBorder: false,
};

/** So late that some timeouts end after the last time that there is. */
const lateBaseNs = 7_000_000_000_000_000_000n;

/** The reading of a correct wall clock with full resolution. Nanoseconds. */
export function rightTime({ baseNs }: WallClocks, nowUs: number): bigint {
  return baseNs + BigInt(nowUs + skewUsMax) * 1000n;
}

/**
 * Some seeds have clocks that show whole seconds: events and expiries meet at the same nanosecond then. Some begin in
 * the year 2191.
 */
export function drawClocks(seed: bigint, given?: GivenClocks): WallClocks {
  const random = stream(seed, Stream.clock);
  const baseNs = random.chance(0.1) ? lateBaseNs : usualClocks.baseNs;
  const stepUs = random.chance(0.35) ? 1_000_000 : 1;
  const borderNs = stepUs === 1 && random.chance(0.2) ? random.range(1, 8) : 0;
  const aimed = stepUs > 1 && random.chance(0.25);
  const pulseBorder = stepUs === 1 && borderNs === 0 && random.chance(0.3);
  return { baseNs, stepUs, borderNs, aimed, pulseBorder, ...given };
}

/** Skew and jumps together stay below it, to either side. Microseconds. */
export const skewUsMax = 86_400_000_000;

export class ReplicaClock implements Time {
  /** How fast it runs: parts per million too fast, negative for too slow. */
  driftPpm = 0;
  /** How far the wall clock is ahead. Microseconds, may be negative. */
  skewUs = 0;
  aim: PulseAim | null = null;
  readonly pulseBorder: boolean;
  /** What the monotonic clock adds to local time. Microseconds. */
  private uptimeOffsetUs = 1_000_000;
  private readonly baseLow: number;
  private readonly baseHigh: number;
  private readonly stepUs: number;
  private readonly borderNs: number;

  constructor(
    private readonly queue: EventQueue,
    { baseNs, stepUs, borderNs, pulseBorder }: WallClocks = usualClocks,
  ) {
    this.baseLow = Number(baseNs & 0xffff_ffffn);
    this.baseHigh = Number(baseNs >> 32n);
    this.stepUs = stepUs;
    this.borderNs = borderNs;
    this.pulseBorder = pulseBorder;
  }

  private localUs(): number {
    const now = this.queue.nowUs;
    return now + Math.floor((now * this.driftPpm) / 1_000_000);
  }

  /** The machine has been up for so long. */
  reboot(uptimeUs: number): void {
    this.uptimeOffsetUs = uptimeUs - this.localUs();
  }

  monotonicNs(target: Uint32Array, at: number): void {
    u64AddNumber(target, at, 0, 0, (this.localUs() + this.uptimeOffsetUs) * 1000);
  }

  wallNs(target: Uint32Array, at: number): void {
    const us = this.localUs() + skewUsMax + this.skewUs;
    u64AddNumber(target, at, this.baseLow, this.baseHigh, (us - (us % this.stepUs)) * 1000);
    if (this.aim !== null) {
      const reading = this.aim.reading((BigInt(target[at + 1]!) << 32n) | BigInt(target[at]!));
      target[at] = Number(reading & 0xffff_ffffn);
      target[at + 1] = Number(reading >> 32n);
    }
    if (this.borderNs === 0) return;
    const low = target[at]!;
    const stopAt = 2 ** 32 - this.borderNs;
    if (low >= stoppedNs && low < stopAt) return;
    if (low < stoppedNs) target[at + 1]! -= 1;
    target[at] = stopAt;
  }

  monotonicMs(): number {
    return Math.floor((this.localUs() + this.uptimeOffsetUs) / 1000);
  }

  /** Computing takes no simulated time, so all the time of a pause is lost. */
  computedMs(): number {
    return 0;
  }

  /** Local microseconds as the queue counts them, for timers of the replica's. */
  toQueueUs(localUs: number): number {
    return Math.max(1, localUs - Math.floor((localUs * this.driftPpm) / 1_000_000));
  }
}
