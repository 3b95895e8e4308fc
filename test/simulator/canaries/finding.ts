/**
 * Decides whether a seed finds a canary. A failure alone proves nothing: the canary's patch may be broken, or the seed
 * may fail anyway. So a checker or an assertion must object, and the same seed must pass without the canary.
 */
import { InvariantError } from "../../../src/core/assert.ts";
import type { Job } from "../jobs.ts";
import { SimulationFailure } from "../simulation.ts";
import type { SwarmOverrides } from "../swarm.ts";
import { canaries } from "./all.ts";

const objections: readonly string[] = [SimulationFailure.name, InvariantError.name];

/** Every canary must be found within this many seeds. */
export const canarySeedsMax = 200;

export interface Finding {
  /** The position of the seed that found the canary. `firstSeed` has position 1. */
  readonly seeds: number;
  readonly reason: string;
}

export interface Search {
  readonly canary: string;
  readonly overrides: SwarmOverrides;
  readonly firstSeed: bigint;
  readonly seeds: number;
  /** Tried before the others, if it is one of them. */
  readonly likelySeed?: bigint | undefined;
}

/** @returns The first objection, or null if none of the seeds finds the canary. */
export async function find(job: Job, search: Search): Promise<Finding | null> {
  const { canary, firstSeed, likelySeed } = search;
  const overrides = {
    ...search.overrides,
    ...canaries.find(({ name }) => name === canary)?.overrides,
  };
  const seeds = Array.from({ length: search.seeds }, (_, index) =>
    BigInt.asUintN(64, firstSeed + BigInt(index)),
  );
  for (const seed of new Set([...seeds.filter((each) => each === likelySeed), ...seeds])) {
    const { failure } = await job.run(seed, { overrides, canary, twice: false });
    if (failure === null || !objections.includes(failure.name)) continue;
    const control = await job.run(seed, { overrides, canary: undefined, twice: false });
    if (control.failure === null)
      return { seeds: seeds.indexOf(seed) + 1, reason: failure.message };
  }
  return null;
}
