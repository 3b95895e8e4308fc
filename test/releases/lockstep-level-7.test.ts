/**
 * Sides, expiry steps, windows, evictions and the higher limits, compared as in lockstep.test.ts. The logs themselves check
 * the outcome of each scripted case. These tests check what else they reach, and that neither kernels nor restarts show.
 *
 * If a digest differs, do not update it: put the change behind a property of a new level.
 */
import { beforeAll, describe, expect, test } from "vitest";
import { formatLevel, settingsOf } from "../../src/core/format-level.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { digestOf } from "./lockstep.ts";
import { plainRequestsFirst } from "./lockstep-books.ts";
import { Level7Requests } from "./lockstep-level-7.ts";
import { PreparesRun } from "./lockstep-prepares.ts";
import { type Way, wayOf } from "./lockstep-ways.ts";

const pinned = {
  all: "a6513fb1a98bd322e19ff78b3c85e565",
  groups: "a7b8e7c102fe9c86c6be0e63fea2e18d",
  books: "0028956e33eca0af5423bcba1f6d4cc4",
};

const logs = {
  all: { upgrades: new Map([[plainRequestsFirst - 5, settingsOf(formatLevel(4)!, 8)]]) },
  groups: { cutRows: 4096 },
  books: { cutRows: 4096 },
};

/** Eight small replies, and the most bytes. */
const fullWindows = expect.arrayContaining([8 * 264, 32_768]);

function run(log: keyof typeof logs, how: Way) {
  const { options, seen } = wayOf(how, 7);
  const requests = new Level7Requests();
  /** The numbers of groups with which an op has written a rollup. */
  const rolledUp = new Set<number>();
  let rollupsBefore = 0;
  class Watched extends PreparesRun {
    protected override endOp(text: string): void {
      const { groups, rollups } = this.engine.books;
      if (rollups.count > rollupsBefore) rolledUp.add(groups.count);
      rollupsBefore = rollups.count;
      super.endOp(text);
    }
  }
  const replica = new Watched({ ...options, ...logs[log] });
  const lines = replica.play(requests[log]());
  return { lines, requests, rolledUp, windows: replica.windows, ...seen };
}

describe("guards, expiry steps and sessions", () => {
  let twins: ReturnType<typeof run>;

  beforeAll(() => {
    twins = run("all", "twins");
  });

  test("the log has its pinned digest", () => {
    expect(digestOf(twins.lines.join("\n"))).toBe(pinned.all);
  });

  test("random days book, repeat and refuse entries, and stop windows", () => {
    expect([...twins.requests.bundled]).toEqual(
      expect.arrayContaining(["ok", "exists", "expectation_failed", "hold_expired", "omitted"]),
    );
    expect(twins.requests.fates).toEqual(new Set(["answered", "stops", "skipped"]));
  });

  test("checkpoints hold full windows", () => {
    expect([...twins.windows.stored]).toEqual(fullWindows);
  });

  nightlyTest("kernels and restarts do not show, even with full windows", () => {
    const { lines, windows, kernelEntries } = run("all", "kernels and restarts");
    expect(lines).toEqual(twins.lines);
    expect([...windows.restored]).toEqual(fullWindows);
    if (loadAddon() !== null) expect(kernelEntries).toBeGreaterThan(100);
  });
});

nightlyTest("rollups on both sides of 65,536 groups have their pinned digest", () => {
  const { lines, rolledUp, engine } = run("groups", "twins");
  expect([...rolledUp]).toEqual(expect.arrayContaining([64_537, 65_536, 65_537]));
  // The new book has 2,995 groups, and an old one has gained one.
  expect(engine!.books.groups.count).toBe(64_537 + 2995 + 1);
  expect(digestOf(lines.join("\n"))).toBe(pinned.groups);
});

nightlyTest.each([
  ["groups", "kernels and restarts"],
  ["books", "twins"],
  ["books", "kernels and restarts"],
] as const)("the log of %s has its pinned digest with %s", (log, how) => {
  expect(digestOf(run(log, how).lines.join("\n"))).toBe(pinned[log]);
});

test("level 7 keeps the properties that no log of CI reaches", () => {
  expect(formatLevel(7)).toMatchObject({
    fileVersion: 7,
    booksMax: 10_000,
    chartsBytesMax: 2 ** 26,
    groupsMax: 2 ** 20,
    keepsLastCopies: true,
    countsStarts: false,
  });
});
