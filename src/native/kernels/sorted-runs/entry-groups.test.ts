// @module-tag quick
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { groupOf } from "../../../../test/storage/sheet-model.ts";
import { entriesOf, implementations, portable } from "../../../../test/support/run-entries.ts";
import { Prng } from "../../../core/prng.ts";
import { compareEntry, groupEntries, groupWords, readEntry } from "./entry-groups.ts";

/** Each word has a width and a base of its own. Values sit at the ends of their range, which may wrap around. */
const drawn = fc
  .record({
    entryWords: fc.constantFrom(4, 6),
    count: fc.oneof(fc.nat(100), fc.constantFrom(1, 31, 32, 33)),
    widths: fc.array(fc.nat(32), { minLength: 6, maxLength: 6 }),
    base: fc.constantFrom(0, 1, 2 ** 31 - 2, 2 ** 31, 2 ** 32 - 3, 2 ** 32 - 1),
    seed: fc.nat(2 ** 31),
  })
  .map(({ entryWords, count, widths, base, seed }) => {
    const random = new Prng(seed);
    const entries = Uint32Array.from({ length: 1 + count * entryWords }, (_, at) => {
      const range = 2 ** widths[at % entryWords]!;
      return base + [0, range - 1, random.below(range)][random.below(3)]!;
    });
    const values = entriesOf(entries, 1, count, entryWords);
    const groups = Array.from({ length: Math.ceil(count / groupEntries) }, (_, group) =>
      groupOf(values.slice(group * groupEntries, (group + 1) * groupEntries), entryWords),
    );
    return { entryWords, count, entries, values, code: groups.flat(), random };
  });

describe.each(implementations)("%s", (_, kernels) => {
  test("entries are packed as the format says, within their room, and come back unchanged", async () => {
    await fc.assert(
      fc.property(drawn, ({ entryWords, count, entries, code }) => {
        const target = new Uint32Array(code.length + 4).fill(7);
        const pack = (room: number) =>
          kernels.packEntries(target, 2, room, entries, 1, count, entryWords);
        if (count > 0) expect(pack(code.length - 1)).toBe(-1);
        expect([...target.subarray(-3)]).toEqual([7, 7, 7]);
        expect(pack(code.length)).toBe(code.length);
        expect([...target]).toEqual([7, 7, ...code, 7, 7]);

        const back = new Uint32Array(entries.length + 1).fill(7);
        const unpack = (room: number) =>
          kernels.unpackEntries(target, 2, room, back, 1, count, entryWords);
        if (count > 0) expect(unpack(code.length - 1)).toBe(false);
        expect(unpack(code.length)).toBe(true);
        expect([...back]).toEqual([7, ...entries.subarray(1), 7]);
      }),
      { numRuns: 300 },
    );
  });

  test("damaged groups are refused or decoded as by the twin, and nothing beyond the entries is written", async () => {
    let refused = 0;
    await fc.assert(
      fc.property(drawn, ({ entryWords, count, code, random }) => {
        fc.pre(count > 0);
        const damaged = Uint32Array.from(code);
        const at = random.chance(0.5) ? 0 : random.below(code.length);
        damaged[at]! ^= 1 << random.below(32);
        const [own, twin] = [kernels, portable].map(({ unpackEntries }) => {
          const back = new Uint32Array(count * entryWords + 2).fill(7);
          const isSound = unpackEntries(damaged, 0, code.length, back, 1, count, entryWords);
          expect([back[0], back.at(-1)]).toEqual([7, 7]);
          return isSound ? back : null;
        });
        expect(own).toEqual(twin);
        if (own === null) refused += 1;
      }),
      { numRuns: 300 },
    );
    expect(refused).toBeGreaterThan(30);
  });

  test("a range outside its array, and an overlap, are errors", () => {
    const words = new Uint32Array(40);
    const other = new Uint32Array(8);
    for (const kernel of [kernels.packEntries, kernels.unpackEntries]) {
      expect(() => kernel(words, 1, 40, other, 0, 2, 4)).toThrow();
      expect(() => kernel(words, 0, 40, other, 1, 2, 4)).toThrow();
      expect(() => kernel(words, 0, 20, words, 19, 2, 4)).toThrow();
      expect(() => kernel(words, 0, 40, other, 0, 1, 5)).toThrow();
    }
  });
});

test("any entry of a group is read and compared without the others", async () => {
  await fc.assert(
    fc.property(drawn, ({ entryWords, count, entries, values, code, random }) => {
      const words = Uint32Array.from(code);
      const entry = new Uint32Array(entryWords);
      let at = 0;
      for (let index = 0; index < count; index += 1) {
        const place = index % groupEntries;
        readEntry(words, at, entryWords, place, entry, 0);
        expect(entriesOf(entry, 0, 1, entryWords)).toEqual([values[index]]);
        const other = random.below(count);
        const lowest = 2 * random.below(2);
        const shift = BigInt(32 * lowest);
        const order = Math.sign(Number((values[index]! >> shift) - (values[other]! >> shift)));
        const otherAt = 1 + other * entryWords;
        expect(compareEntry(words, at, entryWords, place, entries, otherAt, lowest)).toBe(order);
        if (place === groupEntries - 1 || index === count - 1)
          at += groupWords(words, at, entryWords);
      }
      expect(at).toBe(code.length);
    }),
    { numRuns: 100 },
  );
});
