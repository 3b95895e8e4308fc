// @module-tag quick
import { expect, test } from "vitest";
import { MissedTicks } from "./missed-ticks.ts";

function starting(replicaCount = 3) {
  const replica = { replicaCount, isNormalPrimary: false, follower: { hasCaughtUp: false } };
  let nowMs = 5000;
  const missed = new MissedTicks(replica, { monotonicMs: () => nowMs });
  const after = (ms: number): number => {
    nowMs += ms;
    return missed.count();
  };
  expect(after(0)).toBe(0);
  return { replica, after };
}

test("a starting replica gets the ticks of a long turn, up to a limit", () => {
  expect([9, 19, 20, 55, 3000, 10].map(starting().after)).toEqual([0, 0, 1, 4, 9, 0]);
});

test("one that has caught up or led gets none, also in later elections", () => {
  const follower = starting();
  follower.replica.follower.hasCaughtUp = true;
  expect(follower.after(100)).toBe(0);
  const primary = starting();
  primary.replica.isNormalPrimary = true;
  expect(primary.after(100)).toBe(0);
  primary.replica.isNormalPrimary = false;
  expect(primary.after(100)).toBe(0);
});

test("a single server gets none", () => {
  expect(starting(1).after(100)).toBe(0);
});
