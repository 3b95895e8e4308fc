/** The random reads and changes of one op of a world. Each change goes to both the engine and the model. */

import { assert } from "../../src/core/assert.ts";
import { Prng } from "../../src/core/prng.ts";
import { positionZero } from "../../src/storage/runs/cut-position.ts";
import type { AppendTable } from "../../src/storage/tables/append-table.ts";
import type { PagedTable } from "../../src/storage/tables/paged-table.ts";
import { addEntries } from "./index-model.ts";
import type { World } from "./world.ts";
import {
  checkPagedRow,
  checkRow,
  content,
  pagedByte,
  rowShapes,
  shapedSalt,
} from "./world-model.ts";

export function changeTables(world: World, random: Prng): void {
  const { transfers, usedUpIds, accounts } = world.engine;
  const before = {
    transfers: transfers.count,
    usedUpIds: usedUpIds.count,
    accounts: accounts.count,
  };
  for (const [index, table] of world.appendTables().entries()) {
    const rows = world.model.append[index]!;
    const first = rows.length;
    // A shape lasts for some blocks.
    const phase = world.load.seed * 1000 + Math.floor(world.op / 10) * 4 + index;
    const shape = new Prng(phase).range(1, rowShapes.length - 1);
    for (let chain = random.range(1, 3); chain > 0; chain -= 1) {
      appendRows(table, rows, random.below(world.load.rowsMax / 3), () => {
        if (world.load.sparse !== true) return random.u32();
        return shapedSalt(random, random.chance(1 / 4000) ? 0 : shape);
      });
      // A chain that fails is undone.
      if (random.chance(0.3)) {
        const kept = first + random.below(rows.length - first + 1);
        table.truncate(kept);
        rows.length = kept;
      }
    }
    for (let row = first; row < rows.length; row += 1) {
      checkRow(table.foundWords, table.find(row), table.rowWords, rows[row]!, table.name);
    }
  }
  changePaged(
    world,
    0,
    random,
    Math.min(random.below(50), world.load.accountsMax - world.model.paged[0]!.length),
  );
  changePaged(world, 1, random, random.below(world.load.rowsMax));
  addEntries(world.engine, world.model.indexed, { ...positionZero, ...before });
}

export function appendRows(
  table: AppendTable,
  rows: number[],
  count: number,
  nextSalt: () => number,
): void {
  for (let left = count; left > 0; left -= 1) {
    const salt = nextSalt();
    const row = table.append();
    assert(row === rows.length, "rows are dense");
    for (let word = 0; word < table.rowWords; word += 1) {
      table.tailWords[table.tailAt + word] = content(salt, word);
    }
    rows.push(salt);
  }
}

function changePaged(world: World, index: number, random: Prng, added: number): void {
  const table = world.pagedTables()[index]!;
  const rows = world.model.paged[index]!;
  const first = rows.length;
  for (let left = added; left > 0; left -= 1) {
    const row = table.append();
    assert(row === rows.length, "rows are dense");
    rows.push(0);
    checkPagedRow(table, row, 0); // New rows are zero.
    writePagedRow(world, index, row, random.u32());
  }
  if (added > 0 && random.chance(0.3)) {
    const kept = first + random.below(added + 1);
    table.truncate(kept);
    rows.length = kept;
  }
  if (rows.length === 0) return;
  const hot = Math.max(1, Math.floor(rows.length * random.below(100) * 0.01));
  for (let left = random.below(world.load.touchesMax + 1); left > 0; left -= 1) {
    const row = random.chance(0.5) ? random.below(hot) : random.below(rows.length);
    bring(world, table, row, row + 1);
    table.touch(row);
    writePagedRow(world, index, row, random.u32());
  }
}

/** Has the rows from `first` on that are below `end` in memory. */
export function bring(world: World, table: PagedTable, first: number, end: number): void {
  if (table.complete) return;
  table.wantRange(first, end);
  let done = false;
  done = world.engine.bring(() => {
    done = true;
  });
  world.file.until(() => done);
}

export function writePagedRow(world: World, index: number, row: number, salt: number): void {
  const table = world.pagedTables()[index]!;
  const bytes = table.slabBytes[row >>> table.slabShift]!;
  const at = (row & (2 ** table.slabShift - 1)) * table.rowSize;
  for (let byte = 0; byte < table.rowSize; byte += 1) bytes[at + byte] = pagedByte(salt, byte);
  world.model.paged[index]![row] = salt;
}

export function fetchSome(world: World, random: Prng): void {
  const index = random.below(4);
  const rows = world.model.append[index]!;
  if (rows.length === 0) return;
  const wanted = Uint32Array.from({ length: random.below(300) }, () => random.below(rows.length));
  world.fetch(index, wanted);
}
