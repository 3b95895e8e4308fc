/** Seeds of machines pass, repeat themselves, and find the mistakes that only they can show. */
import { expect, test } from "vitest";
import { firstInCi } from "../../support/sweeps.ts";
import { canaryGoal } from "../canaries/finding.ts";
import { machineCanaries } from "../canaries/machines.ts";
import { createJobs } from "../jobs.ts";
import { isOrdinary, runAnySeed } from "../seed-run.ts";
import { find } from "../seeds/search.ts";
import type { SwarmOverrides } from "../swarm.ts";

test("a seed passes twice with one digest, and reports its starts and excuses", async () => {
  const options = { overrides: { machines: true }, canary: undefined, twice: true };
  const { failure, result, secondDigest } = await runAnySeed(1n, options);
  expect(failure).toBeNull();
  expect(secondDigest).toBe(result!.digest);
  expect(result!.load["machines: correct starts"]).toBeGreaterThan(0);
  expect(result!.load).toHaveProperty([
    "machines: losses excused: a replaced file that only a newer peer heard",
  ]);
});

test("a seed of names keeps the promise after every fault, twice with one digest", async () => {
  const options = { overrides: { names: true }, canary: undefined, twice: true };
  const { failure, result, secondDigest } = await runAnySeed(1n, options);
  expect(failure).toBeNull();
  expect(secondDigest).toBe(result!.digest);
  expect(result!.load["machines: networks healed in time"]).toBeGreaterThan(8);
});

test("one seed in five has machines, unless another kind is asked for", () => {
  const count = (overrides: SwarmOverrides, canary?: string): number =>
    Array.from({ length: 500 }, (_, seed) => BigInt(seed)).filter(
      (seed) => !isOrdinary(seed, { overrides, canary, twice: false }),
    ).length;
  expect(count({ mixed: false, without: ["rot"] })).toBeGreaterThan(75);
  expect(count({})).toBeLessThan(125);
  expect(count({ replicas: 3 })).toBe(0);
  expect(count({ without: ["machines"] })).toBe(0);
  expect(count({}, "forget-view")).toBe(0);
  expect(count({}, "anchor-not-checked")).toBe(500);
});

test.each(firstInCi(1, machineCanaries))("ten seeds find $name", async (canary) => {
  expect(await find(createJobs(1)[0]!, canaryGoal(canary), { seeds: 10 })).not.toBeNull();
});
