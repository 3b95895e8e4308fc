// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { casesWith, needs } from "../../../test/support/systems.ts";
import { loadAddon } from "../addon.ts";
import { groupRows, portableDifferenceKernels } from "./row-differences.ts";

const both = [portableDifferenceKernels, ...casesWith("addon", loadAddon()!)];
const garbage = 0xdead_beef;
const word = fc.constantFrom(0, 1, 2 ** 31, 2 ** 32 - 1);
const step = fc.tuple(fc.nat(10), fc.array(fc.tuple(fc.nat(31), word), { maxLength: 40 }));
const drawnRows = fc.array(step, { maxLength: groupRows, size: "max" }).map((steps) => {
  const rows = new Uint32Array(32 * steps.length);
  for (const [row, [back, changes]] of steps.entries()) {
    if (back <= row) rows.copyWithin(32 * row, 32 * (row - back), 32 * (row - back + 1));
    for (const [at, value] of changes) rows[32 * row + at] = value;
  }
  return rows;
});

test.each(both)(
  "a row names its nearest equal, and stores the words that differ (%#)",
  (kernels) => {
    const rows = new Uint32Array(4 * 32)
      .fill(7, 0, 2)
      .fill(5, 63, 64)
      .fill(7, 64, 66)
      .fill(7, 96, 99);
    const code = new Uint32Array(30);
    const used = kernels.writeDifferences(code, 0, 30, rows, 0, 4);
    expect([...code.subarray(0, used)]).toEqual([
      0x1200,
      ...Array(12).fill(0),
      3,
      7,
      7,
      2 ** 31,
      5,
      0,
      4,
      7,
    ]);
  },
);

test(
  "both write the same words, keep to their room, and read the rows back",
  needs("addon"),
  async () => {
    await fc.assert(
      fc.property(drawnRows, fc.nat(3), (rows, at) => {
        const count = rows.length / 32;
        const codes = both.map((kernels) => {
          const code = new Uint32Array(3400).fill(garbage);
          const used = kernels.writeDifferences(code, at, 3390, rows, 0, count);
          const read = new Uint32Array(at + rows.length + 1).fill(garbage);
          expect(kernels.readDifferences(code, at, used, read, at, count)).toBe(true);
          expect(read.join()).toBe([...Array(at).fill(garbage), ...rows, garbage].join());
          expect(kernels.readDifferences(code, at, used - 1, read, at, count)).toBe(count === 0);
          const short = new Uint32Array(used).fill(garbage);
          expect(kernels.writeDifferences(short, 0, used - 1, rows, 0, count)).toBe(-1);
          expect(short.at(-1)).toBe(garbage);
          return code.join();
        });
        expect(codes[1]).toBe(codes[0]);
      }),
      { numRuns: 100, seed: 3 },
    );
  },
);

test("both read any words in the same way", needs("addon"), async () => {
  const code = fc.array(fc.oneof(word, fc.nat(0x222), fc.nat()), { maxLength: 90, size: "max" });
  await fc.assert(
    fc.property(code, fc.nat(4), (words, count) => {
      const [portable, native] = both.map((kernels) => {
        const rows = new Uint32Array(32 * count);
        return [
          kernels.readDifferences(Uint32Array.from(words), 0, words.length, rows, 0, count),
          ...rows,
        ];
      });
      expect(native).toEqual(portable);
    }),
    { numRuns: 300, seed: 4 },
  );
});

test.each(both)("ranges that leave their arrays or overlap are refused (%#)", (kernels) => {
  const memory = new Uint32Array(200 * 32);
  const code = new Uint32Array(20);
  for (const kernel of [kernels.writeDifferences, kernels.readDifferences]) {
    expect(() => kernel(code, 1, 20, memory, 0, 1)).toThrow();
    expect(() => kernel(code, 0, 20, memory, memory.length - 31, 1)).toThrow();
    expect(() => kernel(code, 0, 20, memory, 0, groupRows + 1)).toThrow();
    expect(() => kernel(memory, 31, 20, memory, 0, 1)).toThrow();
  }
});
