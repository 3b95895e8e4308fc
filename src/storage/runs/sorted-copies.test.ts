// @module-tag quick
import { expect, test } from "vitest";
import { portableRunKernels } from "../../native/kernels/sorted-runs/kernels.ts";
import { SortedCopies } from "./sorted-copies.ts";

test("a copy is sorted, and is made again only for another part", () => {
  let sorts = 0;
  const kernels: typeof portableRunKernels = {
    ...portableRunKernels,
    sortEntries: (...call) => {
      sorts += 1;
      portableRunKernels.sortEntries(...call);
    },
  };
  const copies = new SortedCopies();
  /** The rows, by key, of entries with these keys and consecutive rows. */
  const rowsOf = (firstRow: number, keys: readonly number[]): number[] => {
    const words = Uint32Array.from(keys.flatMap((key, index) => [firstRow + index, 0, key, 0]));
    copies.begin(kernels);
    const sorted = copies.of(words, 0, keys.length);
    return keys.map((_, index) => sorted[4 * index]!);
  };
  expect(rowsOf(0, [7, 5, 7])).toEqual([1, 0, 2]);
  expect(rowsOf(0, [7, 5, 7])).toEqual([1, 0, 2]);
  expect(sorts).toBe(1);
  expect(rowsOf(0, [7, 5, 7, 1])).toEqual([3, 1, 0, 2]);
  expect(rowsOf(4, [4, 3, 2, 1])).toEqual([7, 6, 5, 4]);
});
