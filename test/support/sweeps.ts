/**
 * How much of a test file runs. The answer does not depend on the file's tier (tiers.ts), and each size includes the
 * one before:
 *
 *   CI        `npm test`, `npm run test:long`   a fixed sample of each sweep
 *   nightly   `npm run test:nightly`            also `nightlyTest`, and the cases that `firstInCi` leaves out
 *   release   `npm run test:release`            also `releaseTest`, and whole sweeps
 *
 * A sweep (thousands of crash points, every flipped bit) has some cases of each kind in its sample:
 *
 *     test("a power cut at any write loses nothing", sweep, () => {
 *       for (let seed = 1; seed <= sized(5, 50); seed += 1) …
 *     });
 *
 * Every feature needs a test in CI. Leave out repetitions first, then slow variants, and last what guards stored data.
 * To run one file at a larger size: `npm run test:nightly -- test/replica/crash.test.ts`.
 */
import { type TestAPI, test } from "vitest";

/** scripts/test.mjs sets these. */
const whole = process.env["PACIOLI_WHOLE_SWEEPS"] === "1";
export const isNightly = whole || process.env["PACIOLI_NIGHTLY"] === "1";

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

/** A test of `npm run test:release` only: an expensive variant of something that the other tiers cover. */
export function releaseTest(
  name: string,
  body: () => void | Promise<void>,
  timeoutMs?: number,
): void {
  if (whole) test(name, { ...sweep, ...(timeoutMs !== undefined && { timeout: timeoutMs }) }, body);
}

/** The first `count` cases in CI, and all of them in nightly and release runs. */
export function firstInCi<const Case>(count: number, cases: readonly Case[]): readonly Case[] {
  return isNightly ? cases : cases.slice(0, count);
}

interface Declare extends Pick<TestAPI, "each"> {
  (name: string, body: () => unknown, timeoutMs?: number): void;
  (name: string, options: typeof sweep, body: () => unknown): void;
}

const leaveOut = (): void => {};

/** A test of nightly and release runs. CI does not declare it, so it does not count as skipped. */
export const nightlyTest: Declare = isNightly
  ? test
  : Object.assign(() => {}, { each: () => leaveOut });
