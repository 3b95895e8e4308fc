/**
 * The time of a ledger in memory, which a test may set: the option `now`, or else `Date.now`, faked or not.
 *
 *   a call reads the clock ─▶ its request is sent, and the engine's time moves to that reading ─▶ due holds expire
 *
 * Invariants:
 * - A request executes at the time of its call, however far the clock has moved since. So it agrees with the "today"
 *   that a book has written into it.
 * - From the first write on, the time never goes back. Before that the engine stays at 0, so a test may open a ledger
 *   first and choose a past date afterwards.
 * - The engine never sees a bad reading: the call that made it fails.
 */
import { performance } from "node:perf_hooks";
import { shown } from "../client/fields.ts";
import type { CallClock } from "../client/queue.ts";
import type { Time } from "../io/io.ts";
import { systemTime, writeProduct } from "../native/system/clocks.ts";

const nsPerMs = 1_000_000;
/** Timestamps stay below 2^63 ns, which is in April of that year. */
const endMs = Date.UTC(2262, 0, 1);
/** A machine's own clock may be corrected by this much without a warning. */
const correctionMsMax = 1000;

const isTime = (value: unknown): value is number =>
  typeof value === "number" && value >= 0 && value < endMs;

/** A mock of `Date.now` that was reset returns nothing, and the test may not care about time at all. */
function dateNow(): number {
  const ms = Date.now();
  return isTime(ms) ? ms : performance.timeOrigin + performance.now();
}

export class MemoryClock implements CallClock, Time {
  private readonly system = systemTime();
  private readonly callMs = new WeakMap<object, number>();
  private latestMs = 0;
  private engineMs = 0;
  private written = false;
  private warned = false;

  /** @throws {TypeError} if the first reading is bad. */
  constructor(private readonly now: () => unknown = dateNow) {
    this.nowMs();
  }

  nowMs(): number {
    const { now } = this;
    const reading = now();
    if (!isTime(reading)) {
      const allowed = "milliseconds since 1970, as Date.now() does, up to the year 2261";
      throw new TypeError(`now must return ${allowed}, got ${shown(reading)}`);
    }
    if (!this.written || reading > this.latestMs) this.latestMs = Math.floor(reading);
    else if (reading < this.latestMs - correctionMsMax) this.warnOfPast(reading);
    return this.latestMs;
  }

  private warnOfPast(readingMs: number): void {
    if (this.warned) return;
    this.warned = true;
    const [past, latest] = [readingMs, this.latestMs].map((ms) => new Date(ms).toISOString());
    process.emitWarning(
      `the clock went back to ${past}, but a ledger in memory stays at ${latest}; ` +
        "choose the time before the first write, or open a new ledger",
      "PacioliWarning",
    );
  }

  onCall(call: object, writes: boolean): void {
    const ms = this.nowMs();
    this.written ||= writes;
    if (this.written) this.callMs.set(call, ms);
  }

  onSend(lastCall: object): void {
    this.engineMs = Math.max(this.engineMs, this.callMs.get(lastCall) ?? 0);
  }

  wallNs(target: Uint32Array, at: number): void {
    writeProduct(target, at, this.engineMs, nsPerMs, 0);
  }

  monotonicNs(target: Uint32Array, at: number): void {
    this.system.monotonicNs(target, at);
  }

  monotonicMs(): number {
    return this.system.monotonicMs();
  }
}
