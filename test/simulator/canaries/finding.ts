/**
 * Decides whether a seed finds a canary. A failure alone proves nothing: the canary's patch may be broken, or the seed
 * may fail anyway. So a checker or an assertion must object, and the same seed must pass without the canary.
 */
import { InvariantError } from "../../../src/core/assert.ts";
import { runSeed } from "../seed-run.ts";
import { SimulationFailure } from "../simulation.ts";
import type { SwarmOverrides } from "../swarm.ts";

const objections: readonly string[] = [SimulationFailure.name, InvariantError.name];

/** @returns The objection, or null if this seed does not find the canary. */
export function finding(canary: string, seed: bigint, overrides: SwarmOverrides): string | null {
  const { failure } = runSeed(seed, { overrides, canary, twice: false });
  if (failure === null || !objections.includes(failure.name)) return null;
  const control = runSeed(seed, { overrides, canary: undefined, twice: false });
  return control.failure === null ? failure.message : null;
}
