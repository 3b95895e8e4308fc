// @module-tag quick
/** Whose disks decide how long a stuck primary keeps its view. */
import { expect, test } from "vitest";
import { Progress } from "./progress.ts";

const slow = 0b10;

/** Replica 0 of five is stuck. The disk of replica 1 takes a minute, and the others count as fast. */
function stuckPrimary() {
  const now = { answering: 0, fit: 0, hasVoted: false };
  const parts = {
    followers: {
      answering: () => now.answering,
      reporting: () => now.fit,
      fastestDiskMs: (followers: number) => (followers === slow ? 60_000 : 0),
    },
    primary: { isIdle: false, obstacle: () => "" },
    pulses: { paused: false },
    reads: { checkStalled: () => false },
    state: { commitMin: 0, quorums: { replication: 3, viewChange: 3 } },
    viewChange: { vote: () => (now.hasVoted = true) },
    watch: { pingSoon: () => {} },
  };
  const progress = new Progress(parts as never, { log: () => {}, warn: () => {} });
  return function givesUpWithin(seconds: number, answering: number, fit = 0): boolean {
    Object.assign(now, { answering, fit });
    for (let tick = 0; tick < 100 * seconds; tick += 1) progress.tick(true);
    return now.hasVoted;
  };
}

test("a primary that waits for slow disks stays until a quorum of other replicas has returned", () => {
  const givesUpWithin = stuckPrimary();
  expect(givesUpWithin(20, slow)).toBe(false);
  expect(givesUpWithin(20, slow | 0b01100)).toBe(false);
  expect(givesUpWithin(0.01, slow | 0b11100)).toBe(true);
});

test("it gives up if it stays stuck beside one that has returned and could lead", () => {
  const givesUpWithin = stuckPrimary();
  expect(givesUpWithin(21, slow)).toBe(false);
  expect(givesUpWithin(1, slow | 0b100, 0b100)).toBe(false);
  expect(givesUpWithin(10, slow | 0b100, 0b100)).toBe(true);
});

test.each([
  ["a fast follower has left", slow | 0b100],
  ["no follower answered at first", 0],
])("it waits for a slow follower if %s", (_, first) => {
  const givesUpWithin = stuckPrimary();
  givesUpWithin(1, first);
  expect(givesUpWithin(20, slow)).toBe(false);
});
