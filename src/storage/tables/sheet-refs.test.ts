// @module-tag quick
import { expect, test } from "vitest";
import { indexRefs, refWords } from "../format.ts";
import { BlockRequest } from "../grid/block-reader.ts";
import { SheetRefs } from "./sheet-refs.ts";

const checksum = Uint32Array.of(1, 2, 3, 4);
const table = { id: 3, rowsPerSheet: 510 };
const narrow = ~0x8000_0111;

/** Blocks of so many sheets each, at the addresses from 1 on. */
function listOf(blocks: readonly number[]): SheetRefs {
  const refs = new SheetRefs();
  for (const [index, sheets] of blocks.entries()) {
    refs.pushBlock(index + 1, checksum, 0, sheets, sheets === 1 ? 0 : narrow);
  }
  return refs;
}

test("each sheet names its block, also across index blocks", () => {
  const blocks = [1, 2, 8, ...Array<number>(indexRefs - 12).fill(1), 5, 3, 1];
  const refs = listOf(blocks);
  const request = new BlockRequest();
  let first = 0;
  for (const [index, sheets] of blocks.entries()) {
    for (let sheet = first; sheet < first + sheets; sheet += 1) {
      refs.request(sheet, table, request);
      expect([refs.has(sheet), refs.firstOf(sheet), request.first, request.count]).toEqual([
        true,
        first,
        first * 510,
        sheets * 510,
      ]);
      expect([...request.ref]).toEqual([index + 1, ...checksum]);
    }
    expect(refs.omittedFrom(first)).toBe(sheets === 1 ? 0 : narrow);
    first += sheets;
  }
  expect(refs.address(indexRefs)).toBe(0);
  expect(refs.has(first)).toBe(false);
  expect(
    refs.countBlocks(
      () => true,
      () => true,
    ),
  ).toBe(blocks.length);
});

test.each([
  ["a first sheet without a block", 1, 0, 0],
  ["a further sheet that was not read", 3, 1, 0],
  ["a further sheet at another place", 3, 1, 1],
  ["a further sheet with a block", 3, 0, 2],
  ["a block of one packed sheet", 2, 2, 1],
  ["fewer sheets than follow", 2, 2, 2],
  ["more sheets than follow", 2, 2, 4],
  ["more sheets than the list has", 2, 2, 8],
  ["rows that do not fit", 2, 3, ~0x7ff],
  ["differences in a table without them", 2, 3, -1],
])("the count refuses %s", (_, sheet, word, value) => {
  const refs = listOf([1, 3, 1]);
  expect(
    refs.countBlocks(
      () => true,
      () => true,
    ),
  ).toBe(3);
  refs.chunks[0]![sheet * refWords + word] = value;
  expect(
    refs.countBlocks(
      (omitted) => omitted !== -1,
      () => true,
    ),
  ).toBe(-1);
});

test("the count refuses a free block, and a packed one where none may be", () => {
  expect(
    listOf([1, 3]).countBlocks(
      () => true,
      (address) => address !== 2,
    ),
  ).toBe(-1);
  expect(
    listOf([1, 3]).countBlocks(
      () => false,
      () => true,
    ),
  ).toBe(-1);
  expect(
    listOf([1, 1]).countBlocks(
      () => false,
      () => true,
    ),
  ).toBe(2);
});
