/**
 * The latencies of one run as a histogram, which answers as quickly after a hundred million requests as after one. The
 * load generator measures itself: sorting recorded samples would delay its next requests and look like a server pause.
 */
import { createHistogram } from "node:perf_hooks";

/** The histogram's range in nanoseconds, and the significant digits it keeps. */
const range = { lowest: 1, highest: 1e13, figures: 3 };
const nsPerMs = 1e6;

export class Latencies {
  private readonly histogram = createHistogram(range);

  get count(): number {
    return this.histogram.count;
  }

  add(milliseconds: number): void {
    this.histogram.record(Math.max(1, Math.round(milliseconds * nsPerMs)));
  }

  /**
   * The nearest-rank percentiles, in milliseconds, to a thousandth of each.
   *
   * @param shares - Above 0 and up to 1: 0.5 is the median, 1 the slowest.
   */
  percentiles(shares: readonly number[]): number[] {
    if (this.count === 0) return shares.map(() => 0);
    return shares.map((share) => this.histogram.percentile(share * 100) / nsPerMs);
  }
}
