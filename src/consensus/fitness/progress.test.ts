// @module-tag quick
/** Whose disks decide how long a stuck primary keeps its view. */
import { expect, test } from "vitest";
import { Progress } from "./progress.ts";

/** Replica 0 of five has been stuck for 20 s beside replica 1, whose disk takes 2 s. Then fast replicas return. */
function givesUpAfterReturnOf(returned: number): boolean {
  let answering = 0b10;
  let votes = 0;
  const parts = {
    followers: {
      answering: () => answering,
      fastestDiskMs: (followers: number) => (followers === 0b10 ? 2000 : 0),
    },
    primary: { isIdle: false, obstacle: () => "" },
    pulses: { paused: false },
    reads: { checkStalled: () => false },
    state: { commitMin: 0, quorums: { replication: 3, viewChange: 3 } },
    viewChange: { vote: () => (votes += 1) },
    watch: { pingSoon: () => {} },
  };
  const progress = new Progress(parts as never, { log: () => {}, warn: () => {} });
  for (let tick = 0; tick < 2000; tick += 1) progress.tick(true);
  expect(votes).toBe(0);
  answering |= returned;
  progress.tick(true);
  return votes > 0;
}

test("a primary that waits for slow disks stays when fewer than a quorum of replicas return", () => {
  expect(givesUpAfterReturnOf(0b01100)).toBe(false);
});

test("it gives up when those that return could serve by themselves", () => {
  expect(givesUpAfterReturnOf(0b11100)).toBe(true);
});
