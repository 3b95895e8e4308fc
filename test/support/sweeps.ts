/**
 * Long sweeps (thousands of crash points, every flipped bit) have two sizes. `npm test` tries a part
 * of the cases: always the same ones, and some of each kind. `npm run test:long` tries them all, and
 * runs nothing but sweeps.
 *
 *     test("a power cut at any write loses nothing", sweep, () => {
 *       for (let seed = 1; seed <= sized(5, 50); seed += 1) …
 *     });
 *
 * Where each case is an expensive test, `divided` and `longTest` give it to one of the two runs only.
 *
 * To run the whole sweeps of one file: `npm run test:long -- test/replica/crash.test.ts`.
 */
import { test } from "vitest";

/** The script sets it. */
const whole = process.env["PACIOLI_WHOLE_SWEEPS"] === "1";

/** Options for a test, or a group of tests, that has two sizes: only these run in `npm run test:long`. */
export const sweep = { tags: ["sweep"] };

/** One size in `npm test`, another where the whole sweep runs. */
export function sized<Size>(part: Size, all: Size): Size {
  return whole ? all : part;
}

/** In `npm test` every nth case from the given one on; all of them where the whole sweep runs. */
export function everyNth<Case>(n: number, cases: readonly Case[], first = 0): readonly Case[] {
  return whole ? cases : cases.filter((_, index) => index % n === first % n);
}

/** In `npm test` every nth case from the given one on; the other cases in `npm run test:long`. */
export function divided<Case>(n: number, cases: readonly Case[], first = 0): readonly Case[] {
  return cases.filter((_, index) => (index % n === first % n) !== whole);
}

/** Seeds 1 to `count`, `divided` between the two runs. */
export function dividedSeeds(n: number, count: number): readonly number[] {
  const seeds = Array.from({ length: count }, (_, index) => index + 1);
  return divided(n, seeds);
}

/** A test of `npm run test:long` only: an expensive variant of something that `npm test` covers. */
export function longTest(name: string, body: () => void | Promise<void>): void {
  if (whole) test(name, sweep, body);
}
