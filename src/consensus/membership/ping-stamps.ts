/**
 * The stamp that a ping carries and its pong repeats. It tells the sender when the ping left, and that the ping was one
 * of this start.
 *
 * The monotonic clock alone cannot tell the second, because it begins again at each boot. So a stamp is that clock plus
 * an offset that each start draws, modulo 2^64. A stamp of another start then reads as a time far outside this one.
 */
import type { Prng } from "../../core/prng.ts";
import { u64Compare } from "../../core/u128.ts";
import type { Time } from "../../io/io.ts";

export class PingStamps {
  /** Low and high word each, nanoseconds. */
  private readonly offset: Uint32Array;
  private readonly openedAt = new Uint32Array(2);
  private readonly latest = new Uint32Array(2);
  private readonly sent = new Uint32Array(2);
  private readonly now = new Uint32Array(2);

  constructor(
    private readonly time: Time,
    prng: Prng,
  ) {
    this.offset = Uint32Array.of(prng.u32(), prng.u32());
    time.monotonicNs(this.openedAt, 0);
  }

  /** Pongs for the pings so far no longer count. */
  forget(): void {
    this.time.monotonicNs(this.openedAt, 0);
  }

  /** Writes the stamp for a ping that leaves now. */
  write(target: Uint32Array): void {
    const { latest, offset } = this;
    this.time.monotonicNs(latest, 0);
    const low = latest[0]! + offset[0]!;
    target[0] = low;
    target[1] = latest[1]! + offset[1]! + (low > 0xffff_ffff ? 1 : 0);
  }

  /** When the ping with the stamp at words[at] left, or null if this start did not send it. Valid until the next call. */
  sentAt(words: Uint32Array, at: number): Uint32Array | null {
    const { sent, offset, openedAt, latest } = this;
    const low = words[at]! - offset[0]!;
    sent[0] = low;
    sent[1] = words[at + 1]! - offset[1]! - (low < 0 ? 1 : 0);
    if (u64Compare(sent[0], sent[1], openedAt[0]!, openedAt[1]!) < 0) return null;
    return u64Compare(sent[0], sent[1], latest[0]!, latest[1]!) > 0 ? null : sent;
  }

  /** Milliseconds since a result of `sentAt`. */
  msSince(sent: Uint32Array): number {
    const { now } = this;
    this.time.monotonicNs(now, 0);
    return ((now[1]! - sent[1]!) * 2 ** 32 + now[0]! - sent[0]!) / 1e6;
  }
}
