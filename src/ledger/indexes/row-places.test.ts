// @module-tag quick
import { expect, test } from "vitest";
import { RowPlaces } from "./row-places.ts";

test.each([0, 5, 2 ** 31, 2 ** 32 + 1, 2 ** 36 - 1, 2 ** 40])("row %i has its own place", (row) => {
  for (const shift of [15, 22]) {
    const places = new RowPlaces(shift);
    expect(places.index(row)).toBeLessThan(2 ** shift);
    expect(places.slab(row) * 2 ** shift + places.index(row)).toBe(row);
  }
});
