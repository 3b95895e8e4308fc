/**
 * Situations for levels/mixed.test.ts. A seed serves if it reaches the situation. One that fails where it must pass
 * has found a real bug, so it ends the search.
 */
import { levelLatest, levelServed } from "../../../src/core/format-level.ts";
import { largeRowsSituation } from "../levels/large-rows.ts";
import { runSeed, type SeedReport } from "../seed-run.ts";
import type { SwarmOverrides } from "../swarm.ts";
import { type Goal, reachesAll } from "./search.ts";

function runPassing(seed: bigint, overrides: SwarmOverrides): SeedReport {
  const report = runSeed(seed, { overrides, canary: undefined, twice: false });
  if (report.failure === null) return report;
  throw new Error(
    `seed ${seed} with ${JSON.stringify(overrides)} fails: ${report.failure.message}`,
  );
}

/** @param exceeds - By situation or count: the number that the seed must exceed. */
function goal(
  name: string,
  what: string,
  kind: SwarmOverrides,
  exceeds: Readonly<Record<string, number>>,
): Goal {
  const overrides = { ...kind, without: ["night", "themes", "lost-head", "rebuild-gap", "echo"] };
  return {
    name,
    what,
    attempt(seed) {
      const { coverage, result } = runPassing(seed, overrides);
      // A mixed seed cannot reach it, so it must not report it as missed.
      if (largeRowsSituation in coverage !== (kind.mixed !== true))
        throw new Error(`seed ${seed} counts large rows wrongly`);
      const counts = { ...coverage, ...result!.replicas };
      return reachesAll(Object.keys(exceeds), (key) => (counts[key] ?? 0) > exceeds[key]!);
    },
  };
}

function raiseOfOldLog(name: string, replicas: number, level: number, gapOps: number): Goal {
  return goal(
    name,
    `this release replays a log of level ${level} in ${replicas} replicas, and dies while it raises that`,
    { replicas, rollout: { oldLog: { level, endShare: 0.3, gapOps }, oldShare: 0, beginShare: 0 } },
    {
      [`ops at level ${level}`]: 10,
      [`ops at level ${levelLatest.number}`]: 10,
      "levels: this release executes a request of an old log": 0,
      "levels: a process dies while it raises its file": 0,
    },
  );
}

export const mixedReleases: readonly Goal[] = [
  goal(
    "mixed-with-last-release",
    "primaries of the last release and of this one lead, a member goes back, and the level is raised",
    // Many restarts in a long trial let both releases lead.
    { replicas: 3, mixed: true, rollout: { oldLog: null, beginShare: 0.5, restartOps: 8 } },
    {
      [`ops at level ${levelServed.number}`]: 10,
      [`ops at level ${levelLatest.number}`]: 10,
      "levels: this release executes an op of an old primary": 0,
      "levels: the old release executes an op of a new primary": 0,
      "levels: the old release opens a file after this one": 0,
    },
  ),
  raiseOfOldLog("raise-of-old-cluster", 3, 3, 2),
  raiseOfOldLog("raise-of-old-server", 1, 5, 0),
];
