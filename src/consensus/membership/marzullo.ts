/**
 * Marzullo's algorithm: given one interval per source, finds the smallest interval that the most sources agree on. As
 * long as the correct sources are the largest group that agrees, a wrong source can only narrow the result.
 *
 * There are few sources, so nothing is sorted. The result begins where one of their intervals begins, and ends where
 * the first of the overlapping intervals ends.
 */
import { assert } from "../../core/assert.ts";

export class Agreement {
  /** Sources whose intervals hold all of [lower, upper]; 0 without any source. */
  sources = 0;
  lower = 0;
  upper = 0;

  /**
   * Finds the agreement of the first `count` intervals. Of several parts shared by equally many,
   * the narrowest is taken, then the lowest.
   * @param lowers - Where each interval begins.
   * @param uppers - Where it ends, itself included; not below its beginning.
   */
  find(lowers: Float64Array, uppers: Float64Array, count: number): void {
    assert(count <= Math.min(lowers.length, uppers.length), "every source has an interval");
    this.sources = 0;
    this.lower = 0;
    this.upper = 0;
    for (let index = 0; index < count; index += 1) {
      const lower = lowers[index]!;
      assert(lower <= uppers[index]!, "an interval is not empty");
      let sources = 0;
      let upper = Number.POSITIVE_INFINITY;
      for (let other = 0; other < count; other += 1) {
        if (lowers[other]! > lower || uppers[other]! < lower) continue;
        sources += 1;
        if (uppers[other]! < upper) upper = uppers[other]!;
      }
      if (sources < this.sources) continue;
      const narrower = upper - lower < this.upper - this.lower;
      const asNarrow = upper - lower === this.upper - this.lower;
      if (sources > this.sources || narrower || (asNarrow && lower < this.lower)) {
        this.sources = sources;
        this.lower = lower;
        this.upper = upper;
      }
    }
  }
}
