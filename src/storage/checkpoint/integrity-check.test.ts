import { expect, test } from "vitest";
import type { BlockRequest } from "../grid/block-reader.ts";
import { FreeSet } from "../grid/free-set.ts";
import { compareWithFreeSet } from "./integrity-check.ts";

/** Refers to the blocks from 1 to `last`, one by one, then to those in `others`. */
function problems(freeSet: FreeSet, last: number, others: readonly number[] = []): string[] {
  const found: string[] = [];
  let given = 0;
  const next = (request: BlockRequest): boolean => {
    given += 1;
    if (given > last + others.length) return false;
    request.ref[0] = given <= last ? given : others[given - last - 1]!;
    return true;
  };
  compareWithFreeSet({ next }, freeSet, found);
  return found;
}

function blocksInUse(count: number): FreeSet {
  const freeSet = new FreeSet(count);
  for (let block = 0; block < count; block += 1) freeSet.acquire();
  return freeSet;
}

test("references to more than 1 TiB of blocks are compared with the free set", () => {
  const blocks = 2 ** 24 + 1;
  expect(problems(blocksInUse(blocks), blocks)).toEqual([]);
});

test("contradictions between references and the free set are named", () => {
  expect(problems(blocksInUse(100), 97, [5, 200])).toEqual([
    "block 5 is referred to twice",
    "block 200 is in use, but free in the free set",
    "2 blocks are in use, but nothing refers to them",
  ]);
});
