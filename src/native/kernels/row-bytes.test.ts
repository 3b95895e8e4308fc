// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { casesWith, needs } from "../../../test/support/systems.ts";
import { Prng } from "../../core/prng.ts";
import { loadAddon } from "../addon.ts";
import { type ByteKernels, portableByteKernels, progressWords, spareWords } from "./row-bytes.ts";
import { groupRows } from "./row-differences.ts";

const both = [portableByteKernels, ...casesWith("addon", loadAddon()!)];
const garbage = 0xdead_beef;
const room = groupRows * spareWords;

/** Both sides of each change in the length of a number. */
const edges = [0, 7, 8, 15, 16, 23, 24, 31].flatMap((bit) =>
  [2 ** bit - 1, 2 ** bit, -(2 ** bit), -(2 ** bit) - 1].map((number) => number >>> 0),
);
const number = fc.oneof(fc.constantFrom(...edges), fc.nat(2 ** 32 - 1));
const change = fc.tuple(fc.array(fc.nat(31), { maxLength: 4 }), fc.boolean(), number);
const step = fc.tuple(fc.nat(10), fc.array(change, { maxLength: 12 }));
const drawnRows = fc.array(step, { maxLength: groupRows, size: "max" }).map((steps) => {
  const rows = new Uint32Array(32 * steps.length);
  for (const [row, [back, changes]] of steps.entries()) {
    if (back <= row) rows.copyWithin(32 * row, 32 * (row - back), 32 * (row - back + 1));
    for (const [words, adds, value] of changes) {
      for (const word of words) rows[32 * row + word] = (adds ? rows[32 * row + word]! : 0) + value;
    }
  }
  return rows;
});

/** Encodes the rows in steps that end at `counts`, and checks that nothing outside the room changes. */
function encode(kernels: ByteKernels, rows: Uint32Array, counts: number[] = [], words = room) {
  const code = new Uint32Array(words + 3).fill(garbage).subarray(1);
  const progress = new Uint32Array(progressWords).fill(garbage, 2);
  let used = 0;
  for (const count of [...counts, rows.length / 32])
    used = kernels.writeByteDifferences(code, 1, words, rows, 0, count, progress);
  expect([code[0], code.at(-1)]).toEqual([garbage, garbage]);
  return code.slice(1, 1 + used);
}

/** Null if the code is refused. */
function decode(kernels: ByteKernels, code: Uint32Array, count: number): string | null {
  const rows = new Uint32Array(32 * count + 2).fill(garbage);
  const isSound = kernels.readByteDifferences(code, 0, code.length, rows, 1, count);
  expect([rows[0], rows.at(-1)]).toEqual([garbage, garbage]);
  return isSound ? rows.subarray(1, -1).join() : null;
}

test.each(both)(
  "each word takes the shortest kind, and a set repeats its base's (%#)",
  (kernels) => {
    const rows = new Uint32Array(3 * 32);
    const first = [0x1234_5678, 0x1234_5678, 0x80, 0x1234_5678, 0x7f_ffff, 9, 9, 9];
    for (const row of [0, 1, 2]) rows.set(first, 32 * row);
    rows[31] = rows[63] = rows[95] = 2 ** 32 - 1;
    rows.set([0x1234_5677, 0x1234_5677, 0, 5], 32);
    rows.set([0x1234_5676, 0x1234_5676, 1, 6], 64);
    const bytes = Buffer.from(encode(kernels, rows).buffer).toString("hex");
    expect(bytes).toBe(
      [
        ["90", "ff80", "0452130001", "78563412", "8000", "ffff7f", "09", "ff"],
        ["91", "0f00", "0198", "ff", "05"],
        ["01", "0101", "ff", "01"],
        ["00000000", "00"],
      ]
        .flat()
        .join(""),
    );
  },
);

test.each(both)(
  "rows come back, from an encoding that no size of steps changes (%#)",
  async (kernels) => {
    await fc.assert(
      fc.property(drawnRows, fc.array(fc.nat(groupRows)), fc.nat(), (rows, cuts, seed) => {
        const count = rows.length / 32;
        const code = encode(portableByteKernels, rows);
        const counts = cuts.filter((cut) => cut <= count).sort((a, b) => a - b);
        expect(encode(kernels, rows, counts).join()).toBe(code.join());
        expect(decode(kernels, code, count)).toBe(rows.join());
        const some = seed % (count + 1);
        expect(decode(kernels, code, some)).toBe(rows.subarray(0, 32 * some).join());
        expect(decode(kernels, code.subarray(0, -1), count)).toBe(count === 0 ? "" : null);
      }),
      { numRuns: 150, seed: 3 },
    );
  },
);

test.each(both)("random rows come back, or say that they outgrew their room (%#)", (kernels) => {
  const random = new Prng(1);
  const rows = Uint32Array.from({ length: 32 * groupRows }, () => random.u32());
  expect(decode(kernels, encode(kernels, rows), groupRows)).toBe(rows.join());
  for (let words = 1; words < 200; words += 1) {
    const code = encode(kernels, rows, [1, 3, 50], words);
    expect(code.length).toBeGreaterThan(words - spareWords);
    expect(code).toEqual(encode(portableByteKernels, rows, [], words));
  }
});

test("both refuse or read a damaged group in the same way", needs("addon"), async () => {
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 });
  const outcomes = new Set<boolean>();
  await fc.assert(
    fc.property(drawnRows, damage, fc.nat(3), fc.nat(3), (rows, bytes, cut, more) => {
      const whole = encode(portableByteKernels, rows);
      const view = new Uint8Array(whole.buffer);
      for (const [at, byte] of bytes) view[at % view.length] = byte;
      const code = whole.slice(0, Math.max(0, whole.length - (cut === 3 ? 1 + more : 0)));
      const count = Math.min(groupRows, rows.length / 32 + (cut === 2 ? more : 0));
      const [portable, native] = both.map((kernels) => decode(kernels, code, count));
      expect(native).toBe(portable);
      outcomes.add(portable === null);
    }),
    { numRuns: 300, seed: 4 },
  );
  expect(outcomes.size).toBe(2);
});

test.each(both)("no bytes make a read leave its room (%#)", async (kernels) => {
  const byte = fc.oneof(fc.constantFrom(0, 0x11, 0x44, 0xf0, 0xf1, 0xff), fc.nat(255));
  await fc.assert(
    fc.property(fc.array(byte, { maxLength: 40 }), fc.nat(4), (bytes, count) => {
      const words = bytes.length >>> 2;
      const [zeros, ones] = [0, 255].map((beyond) => {
        const memory = new Uint8Array(400).fill(beyond);
        memory.set(bytes.slice(0, 4 * words));
        return decode(kernels, new Uint32Array(memory.buffer, 0, words), count);
      });
      expect(ones).toBe(zeros);
    }),
    { numRuns: 2000, seed: 5 },
  );
});

test.each(both)("wrong ranges and wrong progress are refused (%#)", (kernels) => {
  const memory = new Uint32Array(200 * 32);
  const code = new Uint32Array(50);
  const progress = (...words: number[]) =>
    Uint32Array.from({ length: progressWords }, (_, at) => words[at] ?? 0);
  const { writeByteDifferences: write, readByteDifferences: read } = kernels;
  const writeNew: typeof read = (...ranges) => write(...ranges, progress()) > 0;
  for (const kernel of [writeNew, read]) {
    expect(() => kernel(code, 0, 50, memory, 0, 1)).not.toThrow();
    expect(() => kernel(code, 1, 50, memory, 0, 1)).toThrow();
    expect(() => kernel(code, 0, 50, memory, memory.length - 31, 1)).toThrow();
    expect(() => kernel(code, 0, 50, memory, 0, groupRows + 1)).toThrow();
    expect(() => kernel(memory, 31, 50, memory, 0, 1)).toThrow();
  }
  for (const wrong of [progress(2), progress(1, 197), progress().subarray(1)])
    expect(() => write(code, 0, 50, memory, 0, 1, wrong)).toThrow();
});
