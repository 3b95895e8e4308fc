// @module-tag nightly
/** Programs that use our own client, in whole clusters: their course is the seed's, and what their client says of failures is true. */
import { expect, test } from "vitest";
import { Simulation, type SimulationResult } from "../simulation.ts";
import { drawSwarm } from "../swarm.ts";
import { createLoad } from "./load.ts";

const overrides = { replicas: 3 };

function simulate(seed: bigint): SimulationResult {
  return new Simulation({ seed, overrides, createLoad, canary: null, onLog: null }).run();
}

test("programs of a seed run the same way twice, and hear of calls that failed", () => {
  const seeds: bigint[] = [];
  for (let seed = 1n; seeds.length < 3; seed += 1n) {
    if (drawSwarm(seed, overrides).load.programs > 0) seeds.push(seed);
  }
  const results = seeds.map((seed) => simulate(seed));
  expect(simulate(seeds[0]!).digest).toBe(results[0]!.digest);
  const sum = (name: string): number => {
    return results.reduce((total, { load }) => total + (load[name] ?? 0), 0);
  };
  expect(sum("calls of programs answered")).toBeGreaterThan(20);
  expect(sum("clients of programs")).toBeGreaterThan(3);
  expect(sum("calls surely not executed") + sum("calls perhaps executed")).toBeGreaterThan(0);
});
