/**
 * Situations for levels/mixed.test.ts. A seed serves if it reaches the situation. One that fails where it must pass
 * has found a real bug, so it ends the search.
 */
import { levelLatest } from "../../../src/core/format-level.ts";
import { lastRelease, releasedLevel } from "../../releases/modules.ts";
import { largeRowsSituation } from "../levels/large-rows.ts";
import type { RolloutPlan } from "../levels/rollout.ts";
import { runSeed, type SeedReport } from "../seed-run.ts";
import { drawSwarm, type SwarmOverrides } from "../swarm.ts";
import { type Goal, reachesAll } from "./search.ts";

const otherRollout = { found: false, text: "it draws another rollout" };

function runPassing(seed: bigint, overrides: SwarmOverrides, canary?: string): SeedReport {
  const report = runSeed(seed, { overrides, canary, twice: false });
  if (report.failure === null) return report;
  const options = JSON.stringify({ ...overrides, canary });
  throw new Error(`seed ${seed} with ${options} fails: ${report.failure.message}`);
}

function mixedWith(
  name: string,
  release: NonNullable<RolloutPlan["oldRelease"]>,
  without: readonly string[] = [],
): Goal {
  const overrides = {
    replicas: 3,
    mixed: true,
    // Many restarts in a long trial let both releases lead.
    rollout: { oldRelease: release, halfwayOps: 0, beginShare: 0.5, restartOps: 8 },
    without: ["night", "themes", "lost-head", "rebuild-gap", "echo", ...without],
  };
  return {
    name,
    what: `primaries of ${release} and of this release lead, a member goes back, and the level is raised`,
    attempt(seed) {
      const { coverage, result } = runPassing(seed, overrides);
      // A mixed seed cannot reach it, so it must not report it as missed.
      if (largeRowsSituation in coverage) throw new Error(`seed ${seed} counts large rows`);
      const counts = { ...coverage, ...result!.replicas };
      const exceeds: Record<string, number> = {
        [`starts of ${release}`]: 0,
        [`ops at level ${releasedLevel[release]}`]: 10,
        [`ops at level ${levelLatest.number}`]: 10,
        "levels: this release executes an op of an old primary": 0,
        "levels: the old release executes an op of a new primary": 0,
        "levels: the old release opens a file after this one": 0,
      };
      return reachesAll(Object.keys(exceeds), (key) => (counts[key] ?? 0) > exceeds[key]!);
    },
  };
}

const canary = "layout-without-level";

const layoutBesideRelease: Goal = {
  name: "layout-beside-release",
  what: `the canary ${canary} gives another checkpoint than feb387d`,
  attempt(seed) {
    const overrides = { replicas: 3, mixed: true };
    if (drawSwarm(seed, overrides).rollout.oldRelease !== "feb387d") return otherRollout;
    const text = runSeed(seed, { overrides, canary, twice: false }).failure?.message ?? "it passes";
    // In some seeds, a replica refuses the changed checkpoint before two checkpoints are compared.
    return { found: /has checkpoint \w+ at op \d+, others have/.test(text), text };
  },
};

const layoutAlone: Goal = {
  name: "layout-alone",
  what: `--level-max alone holds a cluster with the canary ${canary} at level 1`,
  attempt(seed) {
    const overrides = { replicas: 3, without: ["night"] };
    const { oldRelease, beginShare } = drawSwarm(seed, overrides).rollout;
    if (oldRelease !== null || beginShare === 0) return otherRollout;
    const { coverage, result } = runPassing(seed, overrides, canary);
    if (coverage[largeRowsSituation] !== 0)
      throw new Error(`seed ${seed} does not count large rows as missed`);
    const ops = result!.replicas["ops at level 1"] ?? 0;
    return { found: ops > 20, text: `it passes with ${ops} ops at level 1` };
  },
};

export const mixedReleases: readonly Goal[] = [
  mixedWith("mixed-with-feb387d", "feb387d", ["books"]),
  mixedWith("mixed-with-0514db22", "0514db22"),
  mixedWith("mixed-with-6217dd75", "6217dd75"),
  mixedWith("mixed-with-9fd79128", "9fd79128"),
  mixedWith("mixed-with-last-release", lastRelease),
  layoutBesideRelease,
  layoutAlone,
];
