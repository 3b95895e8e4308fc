/** Recording keeps the table tidy, and a stale seed says how to renew it. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { confirmSeed } from "../../support/recorded-seed.ts";
import { createJobs } from "../jobs.ts";
import { find } from "./search.ts";
import { goals, goalsInCi, readSeeds, recordSeed } from "./table.ts";

test("every recorded seed belongs to one canary or situation", () => {
  const names = goals.map(({ name }) => name);
  expect(new Set(names).size).toBe(names.length);
  expect([...readSeeds().keys(), ...goalsInCi].filter((name) => !names.includes(name))).toEqual([]);
});

test("recording replaces one seed, sorts the table and drops unknown names", () => {
  const folder = mkdtempSync(join(tmpdir(), "pacioli-seeds-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "table.json");
  writeFileSync(path, JSON.stringify({ "wrong-transfer": 6, removed: 2, "forget-view": 3 }));
  recordSeed("forget-view", 9n, path);
  expect([...readSeeds(path)]).toEqual([
    ["forget-view", 9n],
    ["wrong-transfer", 6n],
  ]);
});

/** A goal that only one seed finds. Seed 13 has a real bug. */
function goalOf(finder: bigint) {
  const tried: bigint[] = [];
  const attempt = (seed: bigint) => {
    tried.push(seed);
    const isRealBug = seed === 13n;
    return { found: seed === finder, text: isRealBug ? "it fails" : "it passes", isRealBug };
  };
  return { name: "bug", what: "", attempt, tried };
}

test("in CI, nine other seeds may stand in for the recorded one", async () => {
  expect((await confirmSeed(goalOf(9n), 17n, "fail")).seed).toBe(9n);
});

test.each([
  ["a stale seed", 17n, 10, "10 seeds miss it, first seed 17: it passes"],
  ["a missing seed", undefined, 0, "no seed is recorded"],
  ["a real bug", 13n, 1, "seed 13: it fails"],
])("in CI, %s ends the search, and the error names the command", async (_, seed, tries, why) => {
  const goal = goalOf(10n);
  await expect(confirmSeed(goal, seed, "fail")).rejects.toThrow(
    new RegExp(`^bug: ${why}\n.* simulate --canaries --record --ci$`),
  );
  expect(goal.tried).toHaveLength(tries);
});

test("a search goes on after a stale seed, unless it only checks", async () => {
  const [job] = createJobs(1);
  expect((await find(job!, goalOf(10n), { likelySeed: 17n }))?.seed).toBe(10n);
  expect(await find(job!, goalOf(10n), { likelySeed: 17n, endsIfStale: true })).toBeNull();
});

test("no search goes on after a real bug, so a later seed cannot hide it", async () => {
  const goal = goalOf(14n);
  expect(await find(createJobs(1)[0]!, goal, {})).toBeNull();
  expect(goal.tried.at(-1)).toBe(13n);
});
