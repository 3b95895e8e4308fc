// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";

test("a property without a seed is tried with the same cases every time", async () => {
  const tried = async () => {
    const cases: number[] = [];
    await fc.assert(fc.property(fc.integer(), (value) => void cases.push(value)));
    return cases;
  };
  const [first, second] = [await tried(), await tried()];
  expect(first.length).toBeGreaterThan(50);
  expect(second).toEqual(first);
});
