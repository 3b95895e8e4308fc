/** Filters laid out as the probe kernels take them. */
import {
  cutSlice,
  filterSlices,
  slicePlace,
  sliceRowWords,
  sliceWords,
} from "../../src/native/kernels/sorted-runs/filter-slices.ts";
import { filterWords } from "../../src/native/kernels/sorted-runs/run-kernels.ts";

/**
 * Cuts consecutive filters into a new piece, which is added to `pieces`. Returns their table.
 * @param slicesOf - How many slices a block's filter keeps.
 * @param tableAt - Where the table begins in the array.
 */
export function sliceFilters(
  filters: Uint32Array,
  pieces: Uint32Array[],
  slicesOf: (block: number) => number = () => filterSlices,
  tableAt = 0,
): Uint32Array {
  const blocks = filters.length / filterWords;
  const table = new Uint32Array(tableAt + blocks * sliceRowWords);
  const piece = new Uint32Array(filters.length);
  for (let block = 0; block < blocks; block += 1) {
    for (let slice = 0; slice < slicesOf(block); slice += 1) {
      const index = block * filterSlices + slice;
      cutSlice(piece, index * sliceWords, filters, block * filterWords, slice);
      table[tableAt + block * sliceRowWords + 1 + slice] = slicePlace(pieces.length, index);
    }
  }
  pieces.push(piece);
  return table;
}
