/**
 * Decides when an exchange with peers, a prepare or a round of reads, may begin while earlier ones are open. Few may
 * be open. If a burst took all places, whatever arrived next would wait for a whole round trip. So the gap between two
 * beginnings grows with the number of open exchanges, until they are spread evenly over the time that one takes.
 *
 * That time is the least of the recent ones, which is mostly distance. An exchange that takes twice as long waits for a
 * processor or a disk, and more exchanges would only add to that work. Then about one begins per tick.
 *
 * Invariants:
 * - Exchanges have consecutive numbers, and end in order.
 * - It decides only when something is sent. No result depends on it.
 * - It sets no timer. Its owner asks again in each loop turn, so after a tick at the latest.
 */
import { tickMs } from "../../core/limits.ts";
import type { Time } from "../../io/io.ts";

/** A shorter wait is not worth more messages and writes. Between close replicas, nothing overlaps. */
const gapMsMin = 1;
/** A little less than a tick, so that an early tick is not missed. */
const lateGapMsMin = 0.9 * tickMs;

/** More than can be open, so that one stall does not pass for distance. */
const sampleCount = 16;

export class Spacing {
  /** Both are rings, by the number of the exchange. */
  private readonly beganMs = new Float64Array(sampleCount);
  private readonly tookMs = new Float64Array(sampleCount);
  private readonly now = new Uint32Array(2);

  constructor(
    private readonly time: Pick<Time, "monotonicNs">,
    private readonly openMax: number,
  ) {}

  began(number: number): void {
    this.beganMs[number % sampleCount] = this.nowMs();
  }

  ended(number: number): void {
    this.tookMs[number % sampleCount] = this.nowMs() - this.beganMs[number % sampleCount]!;
  }

  /** Whether another may begin, while those after `closed` are open up to `newest`. */
  allows(closed: number, newest: number): boolean {
    const { beganMs, tookMs, openMax } = this;
    const open = newest - closed;
    if (open === 0) return true;
    if (open >= openMax) return false;
    let leastMs = tookMs[0]!;
    for (let at = 1; at < sampleCount; at += 1) leastMs = Math.min(leastMs, tookMs[at]!);
    const nowMs = this.nowMs();
    const isLate = nowMs - beganMs[(closed + 1) % sampleCount]! >= 2 * leastMs;
    const evenMs = leastMs / openMax;
    const gapMs = Math.max(isLate ? lateGapMsMin : gapMsMin, (evenMs * open) / (openMax - 1));
    return nowMs - beganMs[newest % sampleCount]! >= gapMs;
  }

  /** `monotonicMs` has no fractions. */
  private nowMs(): number {
    const { now } = this;
    this.time.monotonicNs(now, 0);
    return (now[1]! * 2 ** 32 + now[0]!) / 1e6;
  }
}
