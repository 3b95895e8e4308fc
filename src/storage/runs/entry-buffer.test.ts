import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ascending, entriesOf, implementations } from "../../../test/support/run-entries.ts";
import { Prng } from "../../core/prng.ts";
import { BuildTask } from "../../native/kernels/sorted-runs/build-task.ts";
import { mergeInputsMax, type RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { EntryBuffer } from "./entry-buffer.ts";

const allocateWords = (count: number): Uint32Array => new Uint32Array(count).fill(0xdeadbeef);

/** Adds `count` entries with few keys; returns them as integers in the order of adding. */
function fill(buffer: EntryBuffer, count: number, random: Prng): bigint[] {
  const added: bigint[] = [];
  const entry = new Uint32Array(6);
  let row = 0;
  for (let index = 0; index < count; index += 1) {
    row += random.below(2);
    entry.fill(0);
    entry[0] = row;
    entry[2] = random.below(4);
    entry[buffer.entryWords - 1] = random.below(3);
    if (buffer.entryWords === 4) buffer.appendShort(row, 0, entry[2], entry[3]!);
    else buffer.appendLong(row, 0, entry, 2);
    added.push(...entriesOf(entry, 0, 1, buffer.entryWords));
  }
  return added;
}

function segmentEntriesOf(buffer: EntryBuffer): bigint[][] {
  return buffer.segments.map(({ words, count }) => entriesOf(words, 0, count, buffer.entryWords));
}

const row = (entry: bigint): bigint => entry & 0xffff_ffffn;

const inRows = (entries: readonly bigint[]): bigint[] =>
  [...entries].sort((a, b) => Number(row(a) - row(b)));

/** At once, or some steps of it by tasks. */
function tidy(buffer: EntryBuffer, kernels: RunKernels, random: Prng): void {
  const task = new BuildTask(kernels);
  for (let steps = random.below(20); steps > 0 && buffer.describe(task); steps -= 1) {
    expect(() => buffer.seal()).toThrow("during a task");
    task.run();
    buffer.takeOver(task);
  }
  if (random.chance(0.5)) return;
  buffer.tidy();
  expect(buffer.describe(task)).toBe(false);
}

describe.each(implementations)("%s", (_, kernels) => {
  test("a column gives the entries of its rows added one by one, wherever tails end", () => {
    const random = new Prng(9);
    const column = { recordWords: 7, keyAt: 2, lowMask: -1, highMask: -1 };
    for (let round = 0; round < 60; round += 1) {
      const entryWords = round % 2 === 0 ? 4 : 6;
      const segmentEntries = 1 + random.below(200);
      const whole = new EntryBuffer(entryWords, kernels, allocateWords, segmentEntries);
      const single = new EntryBuffer(entryWords, kernels, allocateWords, segmentEntries);
      for (let first = 0, count = 0; first < 500; first += count) {
        count = 1 + random.below(300);
        const source = Uint32Array.from({ length: 1 + count * 7 }, () => random.below(2));
        whole.appendColumn(first, count, source, 1, column);
        for (let index = 0; index < count; index += 1) {
          const key = source.subarray(3 + index * 7).subarray(0, entryWords - 2);
          if (!key.some(Boolean)) continue;
          if (entryWords === 4) single.appendShort(first + index, 0, key[0]!, key[1]!);
          else single.appendLong(first + index, 0, key, 0);
        }
      }
      expect(whole.count).toBe(single.count);
      whole.seal();
      single.seal();
      expect(segmentEntriesOf(whole)).toEqual(segmentEntriesOf(single));
    }
  });

  test("a tail that is asked for often is sorted, until it grows", () => {
    const random = new Prng(5);
    for (const entryWords of [4, 6] as const) {
      const buffer = new EntryBuffer(entryWords, kernels, allocateWords, 1000);
      const tail = fill(buffer, 500, random);
      const asked = Array.from({ length: 20 }, () => buffer.sortedTail());
      expect(asked.slice(0, 15)).toEqual(Array.from({ length: 15 }, () => null));
      for (const words of asked.slice(15)) {
        expect(entriesOf(words!, 0, tail.length, entryWords)).toEqual(ascending(tail));
      }
      const entry = new Uint32Array(6);
      if (entryWords === 4) buffer.appendShort(1000, 0, 1, 1);
      else buffer.appendLong(1000, 0, entry, 2);
      expect(buffer.sortedTail()).toBe(null);
    }
  });

  test("a segment that waits for its task is sorted for frequent readers, in memory that is reused", () => {
    const random = new Prng(6);
    let allocations = 0;
    const allocate = (count: number): Uint32Array => {
      allocations += 1;
      return allocateWords(count);
    };
    const buffer = new EntryBuffer(4, kernels, allocate, 100);
    for (let generation = 0; generation < 20; generation += 1) {
      const added = fill(buffer, 100, random);
      const segment = buffer.segments[0]!;
      const asked = Array.from({ length: 20 }, () => buffer.sortedWords(segment));
      expect(asked.findIndex((words) => words !== null)).toBe(15);
      expect(entriesOf(asked[19]!, 0, 100, 4)).toEqual(ascending(added));
      // Another thread may be reading the segment.
      expect(entriesOf(segment.words, 0, 100, 4)).toEqual(added);
      tidy(buffer, kernels, random);
      buffer.clear();
    }
    // The segment, its copy, a task's result, and scratch space.
    expect(allocations).toBeLessThanOrEqual(4);
  });

  test("segments and tail hold all entries, sorted, in the order of their rows", async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(4, 6),
        fc.nat(700),
        fc.integer({ min: 1, max: 9 }),
        fc.nat(2 ** 31),
        (entryWords, count, segmentEntries, seed) => {
          const buffer = new EntryBuffer(
            entryWords as 4 | 6,
            kernels,
            allocateWords,
            segmentEntries,
          );
          const random = new Prng(seed);
          const added = fill(buffer, count, random);
          expect(buffer.count).toBe(count);
          tidy(buffer, kernels, random);
          const { tailWords, tailCount } = buffer;
          const tail = entriesOf(tailWords, 0, tailCount, entryWords);
          expect(tail).toEqual(added.slice(count - tailCount));
          const segments = segmentEntriesOf(buffer);
          for (const [index, segment] of segments.entries()) {
            const { sorted } = buffer.segments[index]!;
            expect(segment).toEqual(sorted ? ascending(segment) : inRows(segment));
          }
          expect(ascending(segments.flat().concat(tail))).toEqual(ascending(added));
          let youngest = 0n;
          for (const segment of segments) {
            const rows = ascending(segment.map(row));
            expect(rows[0]! >= youngest).toBe(true);
            youngest = rows[rows.length - 1]!;
          }
        },
      ),
      { numRuns: 200 },
    );
  });

  test("a sealed buffer merges in one pass, and serves again once it is cleared", () => {
    const memory: number[] = [];
    const counted = (count: number): Uint32Array => {
      memory.push(count);
      return allocateWords(count);
    };
    const random = new Prng(7);
    const buffer = new EntryBuffer(4, kernels, counted, 2);
    let allocated = 0;
    // 3,070 entries of which two are sorted at a time leave three segments in five classes each.
    for (const [round, count] of [3070, 0, 1, 2046, 3069, 3070, 2046, 3070].entries()) {
      const added = fill(buffer, count, random);
      if (count !== 2046) buffer.tidy();
      buffer.seal();
      expect(() => buffer.appendShort(9_999, 0, 1, 0)).toThrow();
      expect(buffer.tailCount).toBe(0);
      expect(buffer.segments.length).toBeLessThanOrEqual(mergeInputsMax);
      const { inputs } = buffer;
      const cursors = buffer.cursors.slice();
      expect(inputs.length).toBe(buffer.segments.length);
      const target = new Uint32Array(count * 4);
      if (count > 0) expect(kernels.mergeEntries(target, 0, count, 4, inputs, cursors)).toBe(count);
      expect(entriesOf(target, 0, count, 4)).toEqual(ascending(added));
      buffer.clear();
      expect(buffer.count).toBe(0);
      if (round === 5) allocated = memory.length;
    }
    expect(memory.length).toBe(allocated);
  });
});

test("used-up ids stand beside rows; rows out of order and keys of another length are refused", () => {
  const { 1: kernels } = implementations[0]!;
  const long = new EntryBuffer(6, kernels, allocateWords, 100);
  const key = Uint32Array.of(9, 1, 2, 3, 4);
  long.appendLong(5, 0, key, 1);
  long.appendLong(2, 0x8000_0000, key, 1);
  expect(() => long.appendLong(4, 0, key, 1)).toThrow("order");
  expect(() => long.appendShort(6, 0, 1, 2)).toThrow("two words");
  expect(long.tailWords.slice(0, 12)).toEqual(
    Uint32Array.of(5, 0, 1, 2, 3, 4, 2, 0x8000_0000, 1, 2, 3, 4),
  );
  const short = new EntryBuffer(4, kernels, allocateWords, 100);
  expect(() => short.appendLong(0, 0, key, 0)).toThrow("four words");
});
