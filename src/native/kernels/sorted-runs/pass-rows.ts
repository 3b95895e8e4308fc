/** Rows that two lists of entries have in common: the TypeScript equivalent of `native/sorted_runs/pass.cc`. */

import { assert } from "../../../core/assert.ts";
import { u64ReadNumber } from "../../../core/u128.ts";
import { assertEntryWords, assertRange } from "./ranges.ts";

export function passRowsPortable(
  a: Uint32Array,
  aAt: number,
  aCount: number,
  aWords: number,
  b: Uint32Array,
  bAt: number,
  bCount: number,
  bWords: number,
  ascending: boolean,
): number {
  assertEntryWords(aWords);
  assertEntryWords(bWords);
  assertRange(a, aAt, aCount, aWords);
  assertRange(b, bAt, bCount, bWords);
  assert(aCount > 0 && bCount > 0, "both ranges have entries");
  const aStep = ascending ? aWords : -aWords;
  const bStep = ascending ? bWords : -bWords;
  let aLeft = aCount;
  let bLeft = bCount;
  let aPlace = ascending ? aAt : aAt + (aCount - 1) * aWords;
  let bPlace = ascending ? bAt : bAt + (bCount - 1) * bWords;
  for (;;) {
    const aRow = u64ReadNumber(a, aPlace);
    const bRow = u64ReadNumber(b, bPlace);
    if (aRow === bRow) return aRow;
    if (aRow < bRow === ascending) {
      aLeft -= 1;
      if (aLeft === 0) return ascending ? aRow + 1 : aRow - 1;
      aPlace += aStep;
    } else {
      bLeft -= 1;
      if (bLeft === 0) return ascending ? bRow + 1 : bRow - 1;
      bPlace += bStep;
    }
  }
}
