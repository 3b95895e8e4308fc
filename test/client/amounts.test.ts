// @module-tag quick
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { formatAmount, parseAmount } from "../../src/client/amounts.ts";
import { amount_max } from "../../src/client/records.ts";

describe("amounts", () => {
  test("every amount comes back at every scale", async () => {
    await fc.assert(
      fc.property(fc.bigInt(0n, amount_max), fc.integer({ min: 0, max: 38 }), (amount, scale) => {
        const text = formatAmount(amount, scale);
        expect(parseAmount(text, scale)).toBe(amount);
        expect(formatAmount(-amount, scale)).toBe(amount === 0n ? text : `-${text}`);
      }),
    );
  });

  test.each<[string, number, bigint]>([
    ["12.5", 2, 1250n],
    ["12.500", 2, 1250n],
    ["0012", 0, 12n],
    ["0.00000001", 8, 1n],
    ["0", 2, 0n],
    [`${amount_max}`, 0, amount_max],
  ])("'%s' at scale %i", (text, scale, amount) => {
    expect(parseAmount(text, scale)).toBe(amount);
  });

  test.each<[bigint, number, string]>([
    [5n, 2, "0.05"],
    [0n, 2, "0.00"],
    [-5n, 1, "-0.5"],
    [1250n, 0, "1250"],
  ])("%i at scale %i is written", (amount, scale, text) => {
    expect(formatAmount(amount, scale)).toBe(text);
  });

  test.each([
    ["12.345", 2],
    ["", 2],
    [".5", 2],
    ["5.", 2],
    ["1,000", 2],
    ["1e3", 2],
    ["-1", 2],
    [" 1", 2],
    ["١٢", 2],
    [`${amount_max + 1n}`, 0],
    [`${amount_max}`, 1],
    ["9".repeat(61), 0],
    ["1", -1],
    ["1", 39],
    ["1", 1.5],
  ])("'%s' at scale %d is refused", (text, scale) => {
    expect(() => parseAmount(text, scale)).toThrow(RangeError);
  });

  test("numbers are refused on both ways", () => {
    expect(() => formatAmount(12.5 as never, 2)).toThrow(TypeError);
    expect(() => parseAmount(12.5 as never, 2)).toThrow(TypeError);
  });
});
