// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { bitCount, highestBit, lowestBit } from "./bits.ts";

test("bits are counted and found as in the binary digits, whatever the sign", async () => {
  const edges = fc.constantFrom(0, 1, -1, 2 ** 31, -(2 ** 31), 2 ** 32 - 1);
  await fc.assert(
    fc.property(fc.oneof(edges, fc.integer()), (word) => {
      const digits = [...(word >>> 0).toString(2)].reverse();
      expect(bitCount(word)).toBe(digits.filter((digit) => digit === "1").length);
      expect(lowestBit(word)).toBe(digits.indexOf("1"));
      expect(highestBit(word)).toBe(digits.lastIndexOf("1"));
    }),
    { numRuns: 300, seed: 1 },
  );
});
