/**
 * The recorded seed of each canary and situation. `simulate --canaries --record` writes `table.json`; do not edit it.
 * The compiled simulator also reads the file in the sources, so a new seed needs no build.
 */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../../../src/service/project-root.ts";
import { backupCanaries } from "../backup/canaries.ts";
import { canaries } from "../canaries/all.ts";
import { canaryGoal } from "../canaries/finding.ts";
import type { Goal } from "./search.ts";
import { situations } from "./situations.ts";

const tablePath = join(projectRoot, "test", "simulator", "seeds", "table.json");

/** Everything that gets a seed in the table. */
export const goals: readonly Goal[] = [
  ...situations,
  ...canaries.filter(({ hasOwnTest }) => !hasOwnTest).map((canary) => canaryGoal(canary)),
  ...backupCanaries.map((canary) => canaryGoal(canary, { backup: true })),
];

/** What `--record --ci` renews. A test in CI that asks for any other seed fails. */
export const goalsInCi: readonly string[] = [
  "ack-before-durable",
  "damage-after-a-stop",
  "damaged-stays-clean",
  "deaf-primary-speaks",
  "every-end-of-a-stop",
  "filter-misses-id",
  "lose-repeated-reply",
  "mixed-with-last-release",
  "nack-outranks-copy",
  "raise-of-old-cluster",
  "read-index-too-low",
  "sync-before-last-bytes",
  "wrong-row-from-primary",
  "wrong-transfer",
];

export function readSeeds(path = tablePath): Map<string, bigint> {
  const table = JSON.parse(readFileSync(path, "utf8")) as Record<string, number>;
  return new Map(Object.entries(table).map(([name, seed]) => [name, BigInt(seed)]));
}

/** Also drops the seeds of goals that no longer exist. */
export function recordSeed(name: string, seed: bigint, path = tablePath): void {
  const seeds = readSeeds(path).set(name, seed);
  const names = goals.map((goal) => goal.name).filter((each) => seeds.has(each));
  const table = Object.fromEntries(names.sort().map((each) => [each, Number(seeds.get(each))]));
  // A test may be reading the table.
  writeFileSync(`${path}.new`, `${JSON.stringify(table, null, 2)}\n`);
  renameSync(`${path}.new`, path);
}
