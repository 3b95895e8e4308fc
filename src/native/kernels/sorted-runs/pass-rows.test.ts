// @module-tag quick
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { implementations } from "../../../../test/support/run-entries.ts";
import { u64WriteNumber } from "../../../core/u128.ts";

/** Entries of these rows, behind `at` words of garbage. */
function entries(rows: readonly number[], entryWords: number, at: number): Uint32Array {
  const words = new Uint32Array(at + rows.length * entryWords).fill(0xdead_beef);
  for (const [index, row] of rows.entries()) u64WriteNumber(words, at + index * entryWords, row);
  return words;
}

const rows = fc
  .record({
    first: fc.constantFrom(0, 0, 7, 2 ** 32 - 20, 2 ** 32 + 7),
    steps: fc.array(fc.constantFrom(1, 1, 1, 2, 3), { minLength: 1, maxLength: 60 }),
  })
  .map(({ first, steps }) => {
    const list: number[] = [first];
    for (const step of steps) list.push(list[list.length - 1]! + step);
    return list;
  });

describe.each(implementations)("%s", (_, kernels) => {
  test("passes rows up to the first that both lists have, or up to the end of one", async () => {
    const drawn = fc.record({
      a: rows,
      b: rows,
      words: fc.tuple(fc.constantFrom(4, 6), fc.constantFrom(4, 6)),
      at: fc.tuple(fc.nat(3), fc.nat(3)),
      ascending: fc.boolean(),
    });
    await fc.assert(
      fc.property(drawn, ({ a, b, words, at, ascending }) => {
        const common = a.filter((row) => b.includes(row));
        const ends = ascending ? [a.at(-1)! + 1, b.at(-1)! + 1] : [a[0]! - 1, b[0]! - 1];
        const end = ascending ? Math.min(...ends) : Math.max(...ends);
        const first = ascending ? common[0] : common.at(-1);
        const passed = kernels.passRows(
          entries(a, words[0], at[0]),
          at[0],
          a.length,
          words[0],
          entries(b, words[1], at[1]),
          at[1],
          b.length,
          words[1],
          ascending,
        );
        expect(passed).toBe(first ?? end);
      }),
      { numRuns: 1000, seed: 5 },
    );
  });

  test("refuses ranges without entries, outside the arrays, and other sizes of entries", () => {
    const words = new Uint32Array(24);
    const pass = (at: number, count: number, size: number) =>
      kernels.passRows(words, 0, 1, 4, words, at, count, size, true);
    expect(pass(0, 4, 6)).toBe(0);
    expect(() => pass(0, 0, 6)).toThrow();
    expect(() => pass(0, 5, 6)).toThrow();
    expect(() => pass(1, 4, 6)).toThrow();
    expect(() => pass(0, 1, 5)).toThrow();
    expect(() => pass(-4, 1, 4)).toThrow();
    expect(() => pass(0, 2 ** 53, 4)).toThrow();
  });
});
