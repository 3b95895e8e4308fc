// @module-tag quick
import { expect, test } from "vitest";
import type { Grid } from "../grid/grid.ts";
import { positionZero } from "./cut-position.ts";
import { entryWordsShort, indexFormats } from "./options.ts";
import { Run } from "./run.ts";

const first = { ...positionZero, transfers: 10, usedUpIds: 20, accounts: 30 };
const end = { ...positionZero, transfers: 11, usedUpIds: 22, accounts: 33 };
const checksum = new Uint32Array(4);

/** A run of 19 entries in the blocks 1 to 3. The last word of an entry is its most significant. */
function threeBlocks(): Run {
  const run = new Run(0, 0, entryWordsShort, 8, true, first, end);
  const fences = [
    [5, 0, 7, 0],
    [9, 0, 7, 0],
    [1, 0, 0, 0x8000_0000],
  ];
  for (const [block, fence] of fences.entries()) {
    run.reserve(block + 1);
    run.fences.set(fence, block * entryWordsShort);
    run.refs.push(block + 1, checksum, 0);
  }
  run.entries = 19;
  return run;
}

test("a run covers rows of its index's table", () => {
  for (const [index, { table }] of indexFormats.entries()) {
    const run = new Run(index, 0, entryWordsShort, 8, false, first, end);
    expect([run.firstRow, run.endRow]).toEqual([first[table], end[table]]);
  }
});

test("every block but the last is full", () => {
  const run = threeBlocks();
  expect([0, 1, 2].map((block) => run.entriesIn(block))).toEqual([8, 8, 3]);
  expect(() => run.entriesIn(3)).toThrow("the block is of the run");
});

test.each([
  [[4, 0, 7, 0], 0],
  [[5, 0, 7, 0], 1],
  [[9, 0, 7, 0], 2],
  [[99, 0, 6, 0], 0],
  [[0, 0, 0, 0x8000_0000], 2],
  [[0, 0, 0, 0xffff_ffff], 3],
])("fences are ordered by key, then row: the first above %j is %i", (entry, block) => {
  expect(threeBlocks().fenceAbove(Uint32Array.of(77, ...entry), 1)).toBe(block);
});

test("a release frees the blocks of entries and filters, and keeps the metadata", () => {
  const run = threeBlocks();
  run.filterRefs.push(9, checksum, 0);
  const freed: number[] = [];
  const freeSet = { release: (address: number) => freed.push(address) };
  run.release({ freeSet } as unknown as Grid);
  expect(freed).toEqual([1, 2, 3, 9]);
  expect([run.released, run.blocks]).toEqual([true, 3]);
});
