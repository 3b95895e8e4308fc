/** The soak's checker has only the latest level, so the entries before a raise must not depend on the level. */
import { expect, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { second } from "../reference/books/wire.ts";
import { ReferenceLedger } from "../reference/ledger.ts";
import { lastRelease, releasedLevel } from "../releases/modules.ts";
import { defineInModel, EntryWorkload, postToModel } from "./entries.ts";
import { toJson } from "./history.ts";

const [writes, raiseAt] = [600, 400];

/** The results of a ledger that starts at that level, and is raised on the way. */
function resultsFrom(level: number, seed: number, heedsRaise: boolean): string {
  const model = new ReferenceLedger();
  const start = 1_800_000_000n * second;
  let count = 0;
  const workload = new EntryWorkload(new Prng(seed), 0, () => heedsRaise && count < raiseAt);
  model.books.level = level;
  defineInModel(model, "main", [start, start + second]);
  const results = [];
  for (; count < writes; count += 1) {
    if (count === raiseAt) model.books.level = levelLatest.number;
    const time = start + (BigInt(count + 20) * second) / 10n;
    results.push(toJson(postToModel(model, workload.write(), time)));
  }
  return results.join("\n");
}

const dependsOnLevel = (seed: number, heedsRaise: boolean): boolean =>
  resultsFrom(releasedLevel[lastRelease], seed, heedsRaise) !==
  resultsFrom(levelLatest.number, seed, heedsRaise);

test("a raise changes no result, because the workload draws no bounce before it", () => {
  const seeds = [1, 2, 3];
  expect(seeds.filter((seed) => dependsOnLevel(seed, true))).toEqual([]);
  expect(seeds.some((seed) => dependsOnLevel(seed, false))).toBe(true);
});
