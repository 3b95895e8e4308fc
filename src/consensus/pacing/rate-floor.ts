/**
 * Limits how much the primary throttles clients to help another replica: they keep half their previous rate.
 *
 * The rate counts requests, not prepares, because small requests accumulate for the next prepare while one is delayed.
 * Each accepted request earns credit, and each tick costs `share` of the usual requests per tick. The next prepare may
 * wait while credit remains. Over any longer period at least half the usual requests therefore get through, whatever
 * their kind and however many clients send them.
 */
import { assert } from "../../core/assert.ts";

/** The usual rate is measured over this many ticks without a delayed prepare: 1 s. */
const windowTicks = 100;

/** Most credit, in ticks at the usual rate. The limit is at least one request. */
const creditTicks = 4;

/** Most debt, in ticks at the usual rate. After a stall, no prepare is delayed until the debt is repaid. */
const debtTicks = 200;

/** Share of the usual rate. Above the promised half, because only short stalls are made up for. */
const share = 0.6;

/**
 * The usual rate falls by at most this factor in a window. Serving the other replica slows the cluster down by itself;
 * if a slow second became the usual rate, holding back would halve what is already low, again and again.
 */
const decay = 0.95;

export class RateFloor {
  /** Requests per tick; 0: not known. */
  private usual = 0;
  private credit = 0;
  private requests = 0;
  /** Since the window began. */
  private ticks = 0;
  private requestsThen = 0;

  /** A prepare may be held back now. */
  get mayHold(): boolean {
    return this.credit > 0;
  }

  /** The rate is not the usual one now: a prepare is held back. */
  held(): void {
    this.ticks = 0;
    this.requestsThen = this.requests;
  }

  /** No replica needs help, so idle clients cause no debt. */
  forgive(): void {
    if (this.credit < 0) this.credit = 0;
  }

  /** Forgets the usual rate, because the load may have changed. */
  reset(): void {
    this.usual = 0;
    this.credit = 0;
    this.held();
  }

  /** Every 10 ms. @param requests - Taken since the process began. */
  tick(requests: number): void {
    assert(requests >= this.requests, "the request counter never decreases");
    const taken = requests - this.requests;
    this.requests = requests;
    if (this.usual > 0) {
      const most = Math.max(1, this.usual * creditTicks);
      const credit = this.credit + taken - this.usual * share;
      this.credit = Math.min(most, Math.max(-Math.max(1, this.usual * debtTicks), credit));
    }
    this.ticks += 1;
    if (this.ticks < windowTicks) return;
    this.usual = Math.max((requests - this.requestsThen) / this.ticks, this.usual * decay);
    this.held();
  }
}
