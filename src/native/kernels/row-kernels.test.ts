// @module-tag quick
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { casesWith } from "../../../test/support/systems.ts";
import { loadAddon } from "../addon.ts";
import { portableRowKernels, unpackRow } from "./row-kernels.ts";

const garbage = 0xdead_beef;
/** A row as the places and values of its words that are not zero. */
const sparseRow = fc.array(fc.tuple(fc.nat(31), fc.constantFrom(1, 2 ** 31, 2 ** 32 - 1)), {
  maxLength: 5,
});
const drawnRows = fc.array(sparseRow, { maxLength: 12 }).map((rows) =>
  rows.map((set) => {
    const row = Array<number>(32).fill(0);
    for (const [word, value] of set) row[word] = value;
    return row;
  }),
);
const wordsOf = (set: number): number[] =>
  Array.from({ length: 32 }, (_, word) => word).filter((word) => (set >>> word) & 1);

describe.each([
  ["portable", portableRowKernels] as const,
  ...casesWith("addon", ["native", loadAddon()!]),
])("%s", (_, kernels) => {
  test("finds the words in use, and packs rows so that they unpack unchanged", async () => {
    const extra = fc.oneof(fc.constantFrom(1, -1, 1 << 31), fc.integer());
    await fc.assert(
      fc.property(drawnRows, fc.nat(3), fc.nat(3), extra, (rows, at, targetAt, more) => {
        const source = Uint32Array.of(...Array(at).fill(garbage), ...rows.flat(), garbage);
        const used = kernels.usedWords(source, at, rows.length);
        expect(used).toBe(used | 0);
        expect(wordsOf(used)).toEqual(wordsOf(-1).filter((word) => rows.some((row) => row[word])));

        const stored = used | more || 1;
        const packed = rows.map((row) => wordsOf(stored).map((word) => row[word]!));
        const target = new Uint32Array(targetAt + packed.flat().length + 1).fill(garbage);
        kernels.packRows(target, targetAt, source, at, rows.length, stored);
        expect([...target]).toEqual([...Array(targetAt).fill(garbage), ...packed.flat(), garbage]);

        for (const [index, row] of packed.entries()) {
          const whole = new Uint32Array(34).fill(garbage);
          whole.set(row, 1);
          unpackRow(whole, 1, stored);
          expect([...whole]).toEqual([garbage, ...rows[index]!, garbage]);
        }
      }),
      { numRuns: 300, seed: 3 },
    );
  });

  test("refuses ranges that leave their arrays or overlap, and writes nothing then", () => {
    const memory = Uint32Array.from({ length: 70 }, (_, word) => word);
    const before = memory.slice();
    const rows = memory.subarray(6);
    const good = { target: memory.subarray(0, 6), targetAt: 0, at: 0, count: 2, stored: 7 };
    const pack = (change: Partial<typeof good>): void => {
      const { target, targetAt, at, count, stored } = { ...good, ...change };
      kernels.packRows(target, targetAt, rows, at, count, stored);
    };
    const ranges = [{ at: 1 }, { at: -1 }, { at: 0.5 }, { count: 3 }, { count: 2 ** 52 }];
    for (const change of ranges) {
      const { at, count } = { ...good, ...change };
      expect(() => kernels.usedWords(rows, at, count)).toThrow();
    }
    const targets = [{ targetAt: 1 }, { targetAt: -1 }, { target: memory, targetAt: 1 }];
    for (const change of [...ranges, ...targets, { stored: 15 }, { stored: 0 }]) {
      expect(() => pack(change)).toThrow();
    }
    expect(memory).toEqual(before);
    pack({});
    expect([...memory.subarray(0, 7)]).toEqual([6, 7, 8, 38, 39, 40, 6]);
  });
});
