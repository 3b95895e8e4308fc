/** Recording keeps the table tidy, and a stale seed says how to renew it. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { confirmSeed } from "../../support/recorded-seed.ts";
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

test.each([
  ["stale", [7n], "seed 7 is stale: it passes"],
  ["missing", [], "no seed is recorded"],
])("in CI, a %s seed fails without a search, and names the command", async (_, recorded, why) => {
  const tried: bigint[] = [];
  const attempt = (seed: bigint) => {
    tried.push(seed);
    return { found: seed === 1n, text: "it passes" };
  };
  await expect(
    confirmSeed({ name: "bug", what: "", attempt }, recorded[0], "fail"),
  ).rejects.toThrow(new RegExp(`^bug: ${why}\n.* simulate --canaries --record --ci$`));
  expect(tried).toEqual(recorded);
});
