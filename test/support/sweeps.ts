/**
 * Sweeps (thousands of crash points, every flipped bit) have two sizes. CI tries a sample: always the same cases, and
 * some of each kind. `npm run test:release` tries them all. The size does not depend on the file's tier (tiers.ts).
 *
 *     test("a power cut at any write loses nothing", sweep, () => {
 *       for (let seed = 1; seed <= sized(5, 50); seed += 1) …
 *     });
 *
 * Leave only repetitions out of the sample: every behaviour needs a test in CI.
 * To run the whole sweeps of one file: `npm run test:release -- test/replica/crash.test.ts`.
 */
import { test } from "vitest";

/** scripts/test.mjs sets it. */
const whole = process.env["PACIOLI_WHOLE_SWEEPS"] === "1";

/** Options for a test, or a group of tests, that has two sizes. `--tagsFilter=sweep` selects these. */
export const sweep = { tags: ["sweep"] };

/** One size in the sample, another in the whole sweep. */
export function sized<Size>(part: Size, all: Size): Size {
  return whole ? all : part;
}

/** In the sample every nth case from the given one on; all of them in the whole sweep. */
export function everyNth<Case>(n: number, cases: readonly Case[], first = 0): readonly Case[] {
  return whole ? cases : cases.filter((_, index) => index % n === first % n);
}

/** `everyNth` of the seeds 1 to `count`. */
export function everyNthSeed(n: number, count: number): readonly number[] {
  const seeds = Array.from({ length: count }, (_, index) => index + 1);
  return everyNth(n, seeds);
}

/** A test of `npm run test:release` only: an expensive variant of something that CI covers. */
export function releaseTest(name: string, body: () => void | Promise<void>): void {
  if (whole) test(name, sweep, body);
}
