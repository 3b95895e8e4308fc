// @module-tag quick
import { expect, test } from "vitest";
import { distinctTextsMax, RepeatFilter, repeatIntervalMs } from "./repeat-filter.ts";

test("each text passes once per interval, with the number of its repeats", () => {
  const filter = new RepeatFilter();
  expect(filter.filter("a", 0)).toBe("a");
  expect(filter.filter("a", 1)).toBe(null);
  expect(filter.filter("b", 2)).toBe("b");
  expect(filter.filter("a", repeatIntervalMs - 1)).toBe(null);
  expect(filter.filter("a", repeatIntervalMs)).toBe("a (and 2 more since it was last logged)");
  expect(filter.filter("a", 2 * repeatIntervalMs)).toBe("a");
});

test("texts that all differ are limited too, and do not keep later ones out", () => {
  const filter = new RepeatFilter();
  for (const nowMs of [0, repeatIntervalMs]) {
    const lines = Array.from({ length: 1000 }, (_, at) => filter.filter(`${nowMs} ${at}`, nowMs));
    expect(lines.filter((line) => line !== null)).toHaveLength(distinctTextsMax);
  }
});
