/** Gives a test the simulator's recorded seed for a canary or a situation (test/simulator/seeds/). */
import { createJobs } from "../simulator/jobs.ts";
import { type Finding, find, type Goal, searchSeedsMax } from "../simulator/seeds/search.ts";
import { goals, goalsInCi, readSeeds } from "../simulator/seeds/table.ts";
import { isNightly } from "./sweeps.ts";

/** Runs the seed, and up to nine others. If all miss, CI fails; nightly and release runs warn, and search on. */
export function runRecordedSeed(name: string): Promise<Finding> {
  const goal = goals.find((each) => each.name === name);
  if (goal === undefined) throw new Error(`there is no canary or situation '${name}'`);
  if (!isNightly && !goalsInCi.includes(name)) {
    throw new Error(`add '${name}' to goalsInCi in test/simulator/seeds/table.ts`);
  }
  return confirmSeed(goal, readSeeds().get(name), isNightly ? "search" : "fail");
}

export async function confirmSeed(
  goal: Goal,
  likelySeed: bigint | undefined,
  ifStale: "fail" | "search",
): Promise<Finding> {
  const onStale = (why: string): void => {
    const advice = `${goal.name}: ${why}\nRun: npm run build && npm run pacioli -- simulate --canaries --record`;
    if (ifStale === "fail") throw new Error(`${advice} --ci`);
    console.warn(`${advice} --canary=${goal.name}`);
  };
  if (likelySeed === undefined) onStale("no seed is recorded");
  const finding = await find(createJobs(1)[0]!, goal, { likelySeed, onStale });
  if (finding === null)
    throw new Error(`${goal.name}: a seed shows a real bug, or none of ${searchSeedsMax} finds it`);
  return finding;
}
