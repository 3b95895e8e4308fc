/**
 * Finds the ids that a file may have twice, in 8 to 24 bytes per row outside the heap. One pass collects 64-bit
 * fingerprints. Only ids whose fingerprint repeats need to be remembered and compared in another pass.
 */
import { IdMap } from "../history/id-map.ts";

/** Its bits have no pattern, so ids that are made of two counters do not collide. */
const modulus = 0x9e37_79b9_7f4a_7c55n;

export class RepeatedIds {
  private prints = new BigUint64Array(1024);
  private count = 0;

  add(id: bigint): void {
    if (this.count === this.prints.length) {
      const larger = new BigUint64Array(2 * this.count);
      larger.set(this.prints);
      this.prints = larger;
    }
    this.prints[this.count++] = id % modulus;
  }

  /** Returns a test that every repeated id passes and almost no other, or null if all ids differ. */
  suspects(): ((id: bigint) => boolean) | null {
    const sorted = this.prints.subarray(0, this.count).sort();
    const repeated = new IdMap<true>();
    for (let at = 1; at < sorted.length; at += 1) {
      if (sorted[at] === sorted[at - 1]) repeated.set(sorted[at]!, true);
    }
    return repeated.size === 0 ? null : (id) => repeated.get(id % modulus) === true;
  }
}
