// @module-tag quick
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { implementations } from "../../../../test/support/run-entries.ts";

const garbage = 0xdead_beef;
const word = fc.constantFrom(0, 0, 0, 0, 1, 0x1_0000, 0x8000_0001, 0xffff_ffff);
const mask = fc.constantFrom(-1, 0, 0xffff, 0xffff_ffff);

describe.each(implementations)("%s", (_, kernels) => {
  test("writes an entry for each key that is not zero, and nothing else", async () => {
    const drawn = fc.record({
      records: fc.array(fc.array(word, { minLength: 9, maxLength: 9 }), { maxLength: 40 }),
      entryWords: fc.constantFrom(4, 6),
      firstRow: fc.constantFrom(0, 7, 2 ** 32 - 3, 2 ** 53 - 41),
      at: fc.nat(5),
      targetAt: fc.nat(3),
      masks: fc.tuple(mask, mask),
    });
    await fc.assert(
      fc.property(drawn, ({ records, entryWords, firstRow, at, targetAt, masks }) => {
        const entries = records.flatMap((record, index) => {
          const key = record
            .slice(at, at + entryWords - 2)
            .map((value, place) => value & (masks[place] ?? -1));
          const row = firstRow + index;
          return key.some(Boolean) ? [[row % 2 ** 32, Math.floor(row / 2 ** 32), ...key]] : [];
        });
        const target = new Uint32Array(targetAt + records.length * entryWords).fill(garbage);
        const expected = target.slice();
        expected.set(entries.flat(), targetAt);
        const source = Uint32Array.from([...records.flat(), ...Array(at).fill(garbage)]);
        const column = [source, at, 9, records.length, ...masks] as const;
        const written = kernels.columnEntries(target, targetAt, entryWords, firstRow, ...column);
        expect(written).toBe(entries.length);
        expect(target).toEqual(expected);
      }),
      { numRuns: 500, seed: 5 },
    );
  });

  test("refuses ranges that leave their arrays or overlap, and writes nothing then", () => {
    const memory = new Uint32Array(64).fill(1);
    const good = {
      target: memory.subarray(0, 18),
      targetAt: 0,
      entryWords: 6,
      firstRow: 0,
      at: 0,
      stride: 21,
      count: 3,
    };
    const call = (change: Partial<typeof good>): number => {
      const { target, targetAt, entryWords, firstRow, at, stride, count } = { ...good, ...change };
      const column = [memory.subarray(18), at, stride, count, -1, -1] as const;
      return kernels.columnEntries(target, targetAt, entryWords, firstRow, ...column);
    };
    for (const change of [
      { targetAt: 1 },
      { targetAt: -1 },
      { target: memory, targetAt: 1 },
      { entryWords: 5 },
      { firstRow: -1 },
      { firstRow: 2 ** 53 - 3 },
      { at: 1 },
      { at: 0.5 },
      { stride: 22 },
      { stride: -1 },
      { stride: 1, count: 4 },
      { target: new Uint32Array(6 * 4097), stride: 2 ** 52, count: 4097 },
    ]) {
      expect(() => call(change)).toThrow();
    }
    expect(memory).toEqual(new Uint32Array(64).fill(1));
    expect(call({})).toBe(3);
    expect(call({ entryWords: 4, at: 2 })).toBe(3);
  });
});
