// @module-tag quick
import fc from "fast-check";
import { expect, test } from "vitest";

test("a property without a seed is tried with the same cases every time", () => {
  const [first, second] = [0, 1].map(() => {
    const cases: number[] = [];
    fc.assert(fc.property(fc.integer(), (value) => void cases.push(value)));
    return cases;
  });
  expect(first!.length).toBeGreaterThan(50);
  expect(second).toEqual(first);
});
