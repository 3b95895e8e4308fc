/** Holds a block's filter against its ids, wherever the filter is: in its filter block, not written yet, or cached. */
import { assert } from "../../src/core/assert.ts";
import {
  cutSlice,
  indexInPiece,
  pieceOf,
  sliceRowWords,
  sliceWords,
} from "../../src/native/kernels/sorted-runs/filter-slices.ts";
import { entryKeyAt } from "../../src/native/kernels/sorted-runs/run-kernels.ts";
import { slicesOf } from "../../src/storage/runs/filter-cache.ts";
import type { IndexGroup } from "../../src/storage/runs/index-group.ts";
import type { Run } from "../../src/storage/runs/run.ts";

const slice = new Uint32Array(sliceWords);

/**
 * @param entries - The block's entries begin at entries[entriesAt].
 * @param written - The filter is at written[writtenAt]; null if it is in no filter block yet.
 */
export function checkFilter(
  group: IndexGroup,
  run: Run,
  block: number,
  entries: Uint32Array,
  entriesAt: number,
  written: Uint32Array | null,
  writtenAt: number,
): void {
  const { kernels, filterSeed } = group.options;
  const filters = written ?? run.newFilters;
  const at = written === null ? group.builder.filterAt(run, block) : writtenAt;
  for (let entry = 0; entry < run.entriesIn(block); entry += 1) {
    const idAt = entriesAt + entry * run.entryWords + entryKeyAt;
    const known = kernels.probeFilter(filters, at, entries, idAt, filterSeed);
    assert(known, "a filter knows the ids of its block");
  }
  for (let number = 0; number < slicesOf(run, block); number += 1) {
    cutSlice(slice, 0, filters, at, number);
    const place = run.filterTable[block * sliceRowWords + 1 + number]!;
    const cached = group.filters.pieces[pieceOf(place)]!.subarray(indexInPiece(place) * sliceWords);
    assert(
      slice.every((word, index) => word === cached[index]),
      "a cached slice is its filter's",
    );
  }
}
