/**
 * A packed block omits only words that are zero in all its rows. All replicas would lose the same words, and answers
 * show that only once the rows have left memory.
 */
import { packedRowWords } from "../../../src/native/kernels/row-kernels.ts";
import type { StorageEngine } from "../../../src/storage/engine.ts";
import type { AppendTable } from "../../../src/storage/tables/append-table.ts";
import type { SheetPacker } from "../../../src/storage/tables/sheet-packer.ts";
import { hit, situation } from "../reach/hits.ts";
import { watched } from "../watched.ts";
import type { Fail } from "./history.ts";

const partial = situation("packing: a checkpoint packs unsealed rows");
const sealed = situation("packing: a block of several sheets is sealed");

/** Calls back once for each packer. A table gets its own when the format level allows it. */
export function onPackers(
  storage: StorageEngine,
  onPacker: (packer: SheetPacker, table: AppendTable) => void,
): void {
  for (const table of [storage.transfers, storage.balances]) {
    if (table["packer"] !== null) onPacker(table["packer"], table);
    let isNew = false;
    table.configure = watched(table.configure, {
      before: () => {
        isNew = table["packer"] === null;
      },
      after: () => {
        if (isNew && table["packer"] !== null) onPacker(table["packer"], table);
      },
    });
  }
}

export function watchPackedWords(who: string, storage: StorageEngine, fail: Fail): void {
  onPackers(storage, (packer, table) => {
    const { rowsPerSheet } = table;
    packer.pack = watched(packer.pack, {
      after: (omitted, target, _blockAt, first, end) => {
        hit(target === packer.buffer.words ? sealed : partial);
        for (let row = first * rowsPerSheet; row < end; row += 1) {
          const at =
            table.rowsAt(Math.floor(row / rowsPerSheet)) + (row % rowsPerSheet) * packedRowWords;
          for (let word = 0; word < packedRowWords; word += 1) {
            if ((omitted & (1 << word)) === 0 || table.tailWords[at + word] === 0) continue;
            fail(`${who} packs table ${table.id} without word ${word}, which row ${row} uses`);
          }
        }
      },
    });
  });
}
