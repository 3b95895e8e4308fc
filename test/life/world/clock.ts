/**
 * The time of a life. Everything in this process, servers and commands included, sees the real clocks plus an offset.
 * A life begins at a fixed date, and lets hours pass without waiting.
 *
 * Invariants: the wall clock and the monotonic clock jump together, so no server takes a jump for a wrong clock.
 * Timers keep real time. A process has one such clock at a time.
 */
import { systemTime } from "../../../src/native/system/clocks.ts";
import { hourMs, startMs } from "../model/calls.ts";

type Time = ReturnType<typeof systemTime>;

export class Clock {
  private readonly real = { now: Date.now, time: systemTime() };
  private readonly shared: Time = Object.getPrototypeOf(this.real.time);
  private readonly originals = { wallNs: this.shared.wallNs, monotonicNs: this.shared.monotonicNs };
  private readonly startOffsetMs = startMs - Date.now();
  private passedMs = 0;

  constructor() {
    const { real, shared, originals } = this;
    // Without the addon, the servers' wall clock is `Date.now`, which has the offset already.
    const followsDate = shared === Object.getPrototypeOf(systemTime(true));
    Date.now = () => real.now() + this.startOffsetMs + this.passedMs;
    shared.wallNs = (target, at) => {
      originals.wallNs.call(real.time, target, at);
      if (!followsDate) addMs(target, at, this.startOffsetMs + this.passedMs);
    };
    shared.monotonicNs = (target, at) => {
      originals.monotonicNs.call(real.time, target, at);
      addMs(target, at, this.passedMs);
    };
  }

  setHour(hour: number): void {
    this.passedMs = hour * hourMs;
  }

  nowNs(): bigint {
    const words = new Uint32Array(2);
    this.real.time.wallNs(words, 0);
    return read(words, 0);
  }

  close(): void {
    Date.now = this.real.now;
    Object.assign(this.shared, this.originals);
  }
}

const read = (words: Uint32Array, at: number): bigint =>
  (BigInt(words[at + 1]!) << 32n) | BigInt(words[at]!);

function addMs(words: Uint32Array, at: number, ms: number): void {
  const sum = read(words, at) + BigInt(ms) * 1_000_000n;
  words[at] = Number(sum & 0xffff_ffffn);
  words[at + 1] = Number(sum >> 32n);
}
