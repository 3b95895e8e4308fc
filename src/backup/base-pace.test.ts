// @module-tag quick
import { expect, test } from "vitest";
import { BasePace } from "./base-pace.ts";

// At this rate, 1,000 bytes are due every 10 ms.
const rate = 100_000;

test("an idle replica is read at the given rate", () => {
  const pace = new BasePace(rate);
  expect([2, 2, 3, 4].map((tookMs) => pace.pauseMs(1000, tookMs))).toEqual([8, 8, 7, 6]);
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
  expect([2, 5, 5000, 2].map((tookMs) => pace.pauseMs(1000, tookMs))).toEqual([8, 60, 70, 8]);
});

test("without a rate there are no pauses", () => {
  const pace = new BasePace(Number.POSITIVE_INFINITY);
  expect([2, 100].map((tookMs) => pace.pauseMs(1000, tookMs))).toEqual([0, 0]);
});
