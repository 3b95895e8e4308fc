// @module-tag quick
import { expect, test } from "vitest";
import { u64WriteNumber } from "../../core/u128.ts";
import { Spacing } from "./spacing.ts";

/** Begins an exchange whenever it may, for two seconds. Describes the second one. */
function saturate(takesUs: (number: number, nowUs: number) => number) {
  let nowUs = 0;
  const spacing = new Spacing(
    { monotonicNs: (words, at) => u64WriteNumber(words, at, 1000 * nowUs) },
    8,
  );
  const endsUs: number[] = [];
  const gapsUs: number[] = [];
  let [closed, lastUs, openMax] = [0, 0, 0];
  for (; nowUs < 2e6; nowUs += 125) {
    while (closed < endsUs.length && endsUs[closed]! <= nowUs) spacing.ended(++closed);
    if (!spacing.allows(closed, endsUs.length)) continue;
    spacing.began(endsUs.push(nowUs + takesUs(endsUs.length, nowUs)));
    if (nowUs >= 1e6) {
      gapsUs.push(nowUs - lastUs);
      openMax = Math.max(openMax, endsUs.length - closed);
    }
    lastUs = nowUs;
  }
  return { openMax, gapUsMin: Math.min(...gapsUs), gapUsMax: Math.max(...gapsUs) };
}

test("between close replicas, one exchange is open at a time", () => {
  expect(saturate(() => 875).openMax).toBe(1);
});

test("a round trip of 2 ms is shared by two", () => {
  expect(saturate(() => 2000)).toEqual({ openMax: 2, gapUsMin: 1000, gapUsMax: 1000 });
});

test.each([10, 40, 200])("exchanges of %d ms are spread over that time", (ms) => {
  const { openMax, gapUsMax } = saturate(() => 1000 * ms);
  expect(openMax).toBe(8);
  expect(gapUsMax).toBeLessThanOrEqual((1000 * ms) / 5);
});

test("a close peer that is mostly busy does not pass for a distant one", () => {
  expect(saturate((number) => (number % 10 === 0 ? 250 : 6000)).openMax).toBe(1);
});

test("without answers, one begins per tick until all places are taken", () => {
  const stalled = saturate((_, nowUs) => (nowUs < 999_000 ? 250 : Number.POSITIVE_INFINITY));
  expect(stalled).toEqual({ openMax: 8, gapUsMin: 9000, gapUsMax: 9000 });
});
