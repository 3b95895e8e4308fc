/** Seeds with mixed releases run the real feb387d, and find what only it can. */
import { expect, test } from "vitest";
import { runSeed, type SeedReport } from "../seed-run.ts";
import type { SwarmOverrides } from "../swarm.ts";
import { largeRowsSituation } from "./large-rows.ts";

function run(seed: bigint, overrides: SwarmOverrides, canary?: string): SeedReport {
  return runSeed(seed, { overrides: { replicas: 3, ...overrides }, canary, twice: false });
}

test("a cluster follows primaries of both releases, goes back, and is raised", () => {
  const without = ["night", "themes", "lost-head", "rebuild-gap", "echo", "books"];
  const { failure, result, coverage } = run(2n, { mixed: true, without });
  expect(failure).toBe(null);
  expect(result!.replicas["ops at level 1"]).toBeGreaterThan(10);
  expect(result!.replicas["ops at level 5"]).toBeGreaterThan(10);
  for (const situation of [
    "this release executes an op of an old primary",
    "the old release executes an op of a new primary",
    "the old release opens a file after this one",
  ]) {
    expect(coverage[`levels: ${situation}`], situation).toBeGreaterThan(0);
  }
  // A mixed seed cannot reach it, so it must not report it as missed.
  expect(Object.keys(coverage)).not.toContain(largeRowsSituation);
});

test("a layout that changes without a new level is found, and only with the old release", () => {
  const canary = "layout-without-level";
  // In some seeds a replica refuses the changed checkpoint before two checkpoints are compared.
  const differs = (seed: bigint): boolean =>
    /has checkpoint \w+ at op \d+, others have/.test(
      run(seed, { mixed: true }, canary).failure?.message ?? "",
    );
  expect([1n, 2n, 3n, 4n, 5n].some(differs)).toBe(true);

  // This seed stays at level 1 for a while, held by `--level-max` alone.
  const alone = run(21n, { without: ["night"] }, canary);
  expect(alone.failure).toBe(null);
  expect(alone.coverage[largeRowsSituation]).toBe(0);
  expect(alone.result!.replicas["starts of the old release"]).toBe(undefined);
  expect(alone.result!.replicas["ops at level 1"]).toBeGreaterThan(20);
});
