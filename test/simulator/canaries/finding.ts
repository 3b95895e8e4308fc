/**
 * Decides whether a seed finds a canary. A failure alone proves nothing: the canary's patch may be broken, or the seed
 * may fail anyway. So a checker or an assertion must object, and the same seed must pass without the canary.
 */
import { InvariantError } from "../../../src/core/assert.ts";
import type { Goal } from "../seeds/search.ts";
import { SimulationFailure } from "../simulation.ts";
import { drawSwarm, type SwarmOverrides } from "../swarm.ts";
import type { Canary } from "./canary.ts";

const objections: readonly string[] = [SimulationFailure.name, InvariantError.name];

/** The kind of seed that a canary runs in. A search and a single seed use the same, so `--seed` repeats a find. */
export function overridesFor(
  { replicasMin, overrides }: Omit<Canary, "install">,
  given: SwarmOverrides,
): SwarmOverrides {
  const replicas = Math.max(replicasMin, given.replicas ?? replicasMin);
  const without = [...new Set([...(given.without ?? []), ...(overrides?.without ?? [])])];
  return { ...given, replicas, ...overrides, without };
}

export function canaryGoal(canary: Omit<Canary, "install">, given: SwarmOverrides = {}): Goal {
  const { name, what, objection } = canary;
  const overrides = overridesFor(canary, given);
  return {
    name,
    what,
    async attempt(seed, job) {
      // Most seeds cannot show a bug in our client, and a search need not run them.
      if (canary.installClient !== undefined && drawSwarm(seed, overrides).load.programs === 0)
        return { found: false, text: "it does not run our client" };
      const { failure } = await job.run(seed, { overrides, canary: name, twice: false });
      if (failure === null) return { found: false, text: "it passes with the canary" };
      if (!objections.includes(failure.name) || objection?.test(failure.message) === false) {
        return { found: false, text: `it fails for another reason: ${failure.message}` };
      }
      const control = await job.run(seed, { overrides, canary: undefined, twice: false });
      if (control.failure === null) return { found: true, text: failure.message };
      const text = `it fails without the canary too: ${control.failure.message}`;
      return { found: false, text, isRealBug: true };
    },
  };
}
