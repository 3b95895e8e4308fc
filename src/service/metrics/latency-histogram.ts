/** Counts durations in fixed buckets. Recording one allocates nothing; registry.ts renders the buckets when read. */

/** Inclusive upper bounds, from a write to a fast disk up to a request that waits for a view change. */
export const bucketBoundsSeconds: readonly number[] = [
  0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5,
  5, 10,
];

const boundsNs = Float64Array.from(bucketBoundsSeconds, (seconds) => Math.round(seconds * 1e9));

export class LatencyHistogram {
  /** Not cumulative. The last bucket has no upper bound. */
  readonly counts = new Float64Array(boundsNs.length + 1);
  private readonly sumNs = new Float64Array(1);

  record(durationNs: number): void {
    let bucket = 0;
    while (bucket < boundsNs.length && durationNs > boundsNs[bucket]!) bucket += 1;
    this.counts[bucket]! += 1;
    this.sumNs[0]! += durationNs;
  }

  get sumSeconds(): number {
    return this.sumNs[0]! / 1e9;
  }
}
