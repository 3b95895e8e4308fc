/**
 * The library of books and the client against real replicas, in seeded and simulated time (seeds/run.ts).
 * `PACIOLI_BOOKS_SEED` runs one seed, or a range such as `1-500`, in place of the usual ones.
 */
import { expect, onTestFinished, test, vi } from "vitest";
import { lastRelease } from "../releases/modules.ts";
import { firstInCi, isNightly, sized, sweep } from "../support/sweeps.ts";
import { canaries } from "./seeds/canaries.ts";
import { runSeed } from "./seeds/run.ts";

// A seed replaces the clock and the timers of its process, and a search runs up to ten.
vi.setConfig({ testTimeout: 300_000 });

function seeds(inCi: number, nightly: number, whole: number): number[] {
  const usual = [1, sized(isNightly ? nightly : inCi, whole)];
  const [first = 1, last = first] =
    process.env["PACIOLI_BOOKS_SEED"]?.split("-").map(Number) ?? usual;
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

test.each(seeds(1, 30, 300))("the client keeps its promises in seed %i", sweep, async (seed) => {
  expect((await runSeed(seed)).rules.get("success")).toBeGreaterThan(0);
});

test.each(seeds(1, 10, 100))(
  "so it does with servers of the last release in seed %i",
  sweep,
  async (seed) => {
    expect((await runSeed(seed, lastRelease)).rules.get("success")).toBeGreaterThan(0);
  },
);

test.each(firstInCi(1, canaries))("ten seeds find that $what", sweep, async (canary) => {
  onTestFinished(canary.install());
  const search = async (): Promise<void> => {
    for (const seed of new Set([canary.likelySeed, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10]))
      await runSeed(seed);
  };
  await expect(search()).rejects.toThrow(canary.objection);
});
