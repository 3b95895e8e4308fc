/**
 * Refunds, settings that cover a branch, and packed blocks, compared as in lockstep.test.ts. The logs themselves check the
 * outcome of each scripted case. These tests check what else they reach, and that neither kernels nor restarts show.
 *
 * If a digest differs, do not update it: put the change behind a property of a new level.
 */
import { describe, expect, test } from "vitest";
import { dataFormat } from "../../src/core/data-format.ts";
import { formatLevel, settingsOf } from "../../src/core/format-level.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { bookLimits } from "../../src/protocol/books/format.ts";
import type { StorageEngine } from "../../src/storage/engine.ts";
import { runConstantsDefault, sheetsLimit } from "../../src/storage/runs/options.ts";
import { digestOf } from "./lockstep.ts";
import { plainRequestsFirst } from "./lockstep-books.ts";
import { Level9RareRequests } from "./lockstep-level-9-rare.ts";
import { PreparesRun } from "./lockstep-prepares.ts";
import { type Way, wayOf } from "./lockstep-ways.ts";

const pinned = {
  all: "881f4f2d2a1680c5056a04d82f346022",
  largest: "eb8032818e2876fba21d19a049fa4e57",
  rare: "2429a4c069e200ecc19fe6acd5fee60e",
};

const upgrades = new Map([[plainRequestsFirst - 5, settingsOf(formatLevel(4)!, 8)]]);
/** The blocks of these runs have as many entries as a server's. */
const runs = { ...runConstantsDefault, barOps: 4, cutRows: 4096 };

function run(log: keyof typeof pinned, how: Way) {
  const { options, seen } = wayOf(how, 9);
  const requests = new Level9RareRequests();
  const own = log === "all" ? { upgrades } : { engine: { ...options.engine, runs } };
  const lines = new PreparesRun({ ...options, ...own }).play(requests[log]());
  return { digest: digestOf(lines.join("\n")), requests, ...seen };
}

/** The numbers of sheets that share a block of the grid, in all runs. */
function sheetsOfRuns(engine: StorageEngine): number[] {
  const counts = new Set<number>();
  for (const { levels } of engine.indexes.group.indexes)
    for (const each of levels.flat())
      for (let block = 0; block < each.blocks; block = each.sheetsEnd(block))
        counts.add(each.sheetsEnd(block) - block);
  return [...counts];
}

describe.each(["twins", "kernels and restarts"] as const)("with %s", (how) => {
  test("the log of a raise from level 8 has its pinned digest", () => {
    const { digest, requests, kernelEntries } = run("all", how);
    expect([...requests.outcomes]).toEqual(
      expect.arrayContaining([
        "ok",
        "exceeds_original",
        "already_reversed",
        "account_frozen",
        "below_minimum",
        "above_maximum",
      ]),
    );
    expect(kernelEntries > 0).toBe(how !== "twins" && loadAddon() !== null);
    expect(digest).toBe(pinned.all);
  });

  test("the log of the largest cases has its pinned digest", () => {
    const { digest, engine } = run("largest", how);
    expect(sheetsOfRuns(engine!)).toEqual(expect.arrayContaining([1, 2, 11]));
    expect(digest).toBe(pinned.largest);
  });

  test("the log of the rare cases has its pinned digest", () => {
    expect(run("rare", how).digest).toBe(pinned.rare);
  });
});

test("the limits of reading that no log reaches are pinned", () => {
  expect(bookLimits).toMatchObject({ searchedReversals: 2000, replayedBytes: 8_388_608 });
});

test("the most sheets of a block are pinned, because no digest need show them", () => {
  expect([sheetsLimit, dataFormat.byteSheetsMax]).toEqual([16, 16]);
});

test("level 9 has the properties of level 8, and seven more", () => {
  expect(formatLevel(9)).toEqual({
    ...formatLevel(8),
    number: 9,
    fileVersion: 9,
    storesByteDifferences: true,
    netsRefunds: true,
    feedsBalances: true,
    namesObjectors: true,
    coversBranches: true,
    describesGroups: true,
    packsRuns: true,
  });
});
