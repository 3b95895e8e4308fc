/** Searches for a seed that finds a canary, or that reaches a situation which a test needs. */
import type { Job } from "../jobs.ts";

/** Every goal must be found within this many seeds. */
export const searchSeedsMax = 200;
/** Most changes only move a goal to another seed. So a recorded seed is stale only if so many miss it, itself included. */
export const seedsBeforeStale = 10;

export interface Goal {
  /** Its key in the table of seeds. */
  readonly name: string;
  readonly what: string;
  attempt(seed: bigint, job: Job): Attempt | Promise<Attempt>;
}

export interface Attempt {
  readonly found: boolean;
  /** What the seed has shown, or why it does not serve. */
  readonly text: string;
  /** The seed fails without a planted bug, which no other seed may hide. */
  readonly isRealBug?: boolean;
}

export function reachesAll<Step>(
  steps: readonly Step[],
  reaches: (step: Step) => boolean,
): Attempt {
  const missed = steps.filter((step) => !reaches(step));
  const found = missed.length === 0;
  return { found, text: found ? "reached" : `it misses ${missed.join(" and ")}` };
}

export interface Finding {
  readonly seed: bigint;
  /** Of the seed in its search. `firstSeed` has position 1. */
  readonly position: number;
  readonly text: string;
}

export interface Search {
  readonly firstSeed?: bigint | undefined;
  readonly seeds?: number;
  /** Tried before the others, if it is one of them. */
  readonly likelySeed?: bigint | undefined;
  /** Called after `seedsBeforeStale` misses, and at once for a real bug, which ends every search. */
  onStale?(why: string): void;
  /** The search also ends after those misses. */
  readonly endsIfStale?: boolean | undefined;
}

/** @returns Null if none of the seeds finds the goal, or if one shows a real bug first. */
export async function find(job: Job, goal: Goal, search: Search): Promise<Finding | null> {
  const { firstSeed = 1n, likelySeed } = search;
  const seeds = Array.from({ length: search.seeds ?? searchSeedsMax }, (_, index) =>
    BigInt.asUintN(64, firstSeed + BigInt(index)),
  );
  const misses: string[] = [];
  for (const seed of new Set([...seeds.filter((each) => each === likelySeed), ...seeds])) {
    const { found, text, isRealBug } = await goal.attempt(seed, job);
    if (found) return { seed, position: seeds.indexOf(seed) + 1, text };
    misses.push(`seed ${seed}: ${text}`);
    if (!isRealBug && misses.length !== seedsBeforeStale) continue;
    search.onStale?.(
      isRealBug ? misses.at(-1)! : `${misses.length} seeds miss it, first ${misses[0]}`,
    );
    if (isRealBug || search.endsIfStale) break;
  }
  return null;
}
