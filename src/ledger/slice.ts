/**
 * Queries run in slices, so that ops need not wait for them. A slice ends after a fixed number of steps, even if work
 * remains. Steps are counted, not timed, because the ledger has no clock.
 */

/** How a slice ended. */
export const Progress = {
  /** The answer is complete. */
  done: 0,
  /** The steps are used up. The query can continue at any time. */
  more: 1,
  /** A read is in flight. A callback reports its end. */
  reading: 2,
  /** The query needs accounts, so it continues between two ops (`QueryRun.visit`). */
  line: 3,
} as const;

/** Steps per slice. A step is one index seek, about 0.2 µs. A slice takes less than 0.2 ms. */
export const sliceSteps = 384;

/** Other costs, in steps: starting a filter; fetching, checking and copying one row. */
export const filterSteps = 32;
export const rowSteps = 0.5;
