import { expect, test } from "vitest";
import { BasePace, CatchUpPace, catchUpFreeBytes, catchUpPauseMsMax } from "./pace.ts";

// At this rate, 1,000 bytes are due every 10 ms.
const rate = 100_000;

test("an idle replica is read at the given rate", () => {
  const pace = new BasePace(rate);
  expect([2, 2, 2.125].map((tookMs) => pace.pauseMs(1000, tookMs))).toEqual([8, 8, 7.875]);
});

test("a replica that is far away, but not busy, causes no pauses", () => {
  const pace = new BasePace(rate);
  expect([50, 50].map((tookMs) => pace.pauseMs(1000, tookMs))).toEqual([0, 0]);
});

test("a large round is not slow merely because a small one was faster", () => {
  const pace = new BasePace(rate);
  pace.pauseMs(100, 1);
  expect([8, 8].map((tookMs) => pace.pauseMs(1000, tookMs))).toEqual([2, 2]);
});

test("a busy replica gets longer pauses, up to a limit, until it is fast again", () => {
  const pace = new BasePace(rate);
  expect([2, 3, 5000, 2].map((tookMs) => pace.pauseMs(1000, tookMs))).toEqual([8, 40, 70, 8]);
});

test("without a rate there are no pauses", () => {
  const pace = new BasePace(Number.POSITIVE_INFINITY);
  expect([2, 100].map((tookMs) => pace.pauseMs(1000, tookMs))).toEqual([0, 0]);
});

/** It has copied its free bytes, and 100 ops are left. */
function catchingUp(bytesPerSecond = rate): CatchUpPace {
  const pace = new CatchUpPace(bytesPerSecond);
  expect(pace.pauseMs(catchUpFreeBytes, 2, 100)).toBe(0);
  return pace;
}

test("old ops are copied at the given rate, and as many as are new without a pause", () => {
  const pace = catchingUp();
  const left = [99, 98, 100, 99, 98, 97];
  expect(left.map((opsLeft) => pace.pauseMs(1000, 2, opsLeft))).toEqual([8, 8, 0, 0, 0, 8]);
});

test("a log that has caught up never pauses again", () => {
  const pace = catchingUp();
  expect([0, -3, 50, 49].map((opsLeft) => pace.pauseMs(1000, 2, opsLeft))).toEqual([0, 0, 0, 0]);
});

test("a low rate does not let the cluster run away", () => {
  expect(catchingUp(1).pauseMs(1000, 2, 99)).toBe(catchUpPauseMsMax);
});
