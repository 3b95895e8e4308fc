/** Seeds with mixed releases run the real code of a release, and find what only that can. */
import { expect, test } from "vitest";
import { levelLatest } from "../../../src/core/format-level.ts";
import { lastRelease, releasedLevel } from "../../releases/modules.ts";
import { nightlyTest } from "../../support/sweeps.ts";
import { runSeed, type SeedReport } from "../seed-run.ts";
import type { SwarmOverrides } from "../swarm.ts";
import { largeRowsSituation } from "./large-rows.ts";

function run(seed: bigint, overrides: SwarmOverrides, canary?: string): SeedReport {
  return runSeed(seed, { overrides: { replicas: 3, ...overrides }, canary, twice: false });
}

function expectMixing({ coverage }: SeedReport): void {
  for (const situation of [
    "this release executes an op of an old primary",
    "the old release executes an op of a new primary",
    "the old release opens a file after this one",
  ]) {
    expect(coverage[`levels: ${situation}`], situation).toBeGreaterThan(0);
  }
  // A mixed seed cannot reach it, so it must not report it as missed.
  expect(Object.keys(coverage)).not.toContain(largeRowsSituation);
}

const without = ["night", "themes", "lost-head", "rebuild-gap", "echo"];

nightlyTest(
  "a cluster follows primaries of feb387d and this release, goes back, and is raised",
  () => {
    const report = run(4n, { mixed: true, without: [...without, "books"] });
    expect(report.failure).toBe(null);
    const { replicas } = report.result!;
    expect(replicas["starts of feb387d"]).toBeGreaterThan(0);
    expect(replicas["ops at level 1"]).toBeGreaterThan(10);
    expect(replicas[`ops at level ${levelLatest.number}`]).toBeGreaterThan(10);
    expectMixing(report);
  },
);

test("a cluster follows primaries of 0514db22 and this release at level 5, and goes back", () => {
  const report = run(2n, { mixed: true, without });
  expect(report.failure).toBe(null);
  const { replicas } = report.result!;
  expect(replicas["starts of 0514db22"]).toBeGreaterThan(0);
  expect(replicas["ops at level 5"]).toBeGreaterThan(10);
  expectMixing(report);
});

// In CI, some of the fixed seeds run the last release.
nightlyTest("a cluster follows primaries of the last release and this one, and goes back", () => {
  const report = run(23n, { mixed: true, without });
  expect(report.failure).toBe(null);
  const { replicas } = report.result!;
  expect(replicas[`starts of ${lastRelease}`]).toBeGreaterThan(0);
  for (const level of [releasedLevel[lastRelease], levelLatest.number])
    expect(replicas[`ops at level ${level}`]).toBeGreaterThan(10);
  expectMixing(report);
});

nightlyTest(
  "a layout that changes without a new level is found, and only with the old release",
  () => {
    const canary = "layout-without-level";
    // These seeds run feb387d. In some, a replica refuses the changed checkpoint before two checkpoints are compared.
    const differs = (seed: bigint): boolean =>
      /has checkpoint \w+ at op \d+, others have/.test(
        run(seed, { mixed: true }, canary).failure?.message ?? "",
      );
    expect([4n, 6n, 8n, 11n, 13n].some(differs)).toBe(true);

    // This seed stays at level 1 for a while, held by `--level-max` alone.
    const alone = run(21n, { without: ["night"] }, canary);
    expect(alone.failure).toBe(null);
    expect(alone.coverage[largeRowsSituation]).toBe(0);
    expect(alone.result!.replicas["starts of the old release"]).toBe(undefined);
    expect(alone.result!.replicas["ops at level 1"]).toBeGreaterThan(20);
  },
);
