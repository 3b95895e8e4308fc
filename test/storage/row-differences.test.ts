/** From format level 5 on, blocks of books store their rows by differences. */
import { expect, test } from "vitest";
import { levelLatest, levelOfBooks, settingsOf } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { portableRowKernels } from "../../src/native/kernels/row-kernels.ts";
import { idMark, ledgerFirst } from "../../src/protocol/books/plain-ids.ts";
import { transferRecord } from "../../src/protocol/records.ts";
import { byDifferences } from "../../src/storage/format.ts";
import type { StorageOptions } from "../../src/storage/options.ts";
import type { AppendTable } from "../../src/storage/tables/append-table.ts";
import { World } from "./world.ts";

/** Each row changes some words of one shortly before. Their number varies by stretch, and with it the sheets that fit. */
function drawRows(seed: number, count: number): Uint32Array {
  const random = new Prng(seed);
  const rows = new Uint32Array(32 * count);
  for (let row = 0, changes = 0; row < count; row += 1) {
    if (row % 4500 === 0) changes = [5, 1, 1, 60, 17, 10][row / 4500]!;
    const from = row - random.range(1, 4);
    if (from >= 0) rows.copyWithin(32 * row, 32 * from, 32 * from + 32);
    // The first stretch of an even seed is so narrow that level 4 leaves several sheets open.
    const width = row < 4500 && seed % 2 === 0 ? 8 : 32;
    for (let change = 0; change < changes; change += 1)
      rows[32 * row + random.below(width)] = random.u32();
  }
  // Narrow plain transfers interrupt the lines of books, so that this table changes between its two forms.
  for (let row = 0; row < count; row += 1) {
    const isPlain = row >= 6000 && row < 12_000;
    if (isPlain) rows.fill(0, 32 * row + 8, 32 * row + 32);
    else rows.set([0, idMark, 0, 0], 32 * row);
    if (!isPlain) rows.set([ledgerFirst, 0, 0, 0], 32 * row + transferRecord.word.ledger);
  }
  return rows;
}

function blocksOf({ refs }: AppendTable): [sheets: number, omitted: number][] {
  const blocks: [number, number][] = [];
  for (let first = 0; first < refs.length; first += blocks.at(-1)![0])
    blocks.push([refs.sheetsFrom(first), refs.omittedFrom(first)]);
  return blocks;
}

const raiseRow = 1800;

/** Writes the rows to cells, postings and transfers. `seed` decides the sizes of ops, restarts, caches and reads. */
function write(rows: Uint32Array, seed: number, options: Partial<StorageOptions> = {}) {
  const random = new Prng(seed);
  const world = new World(
    { seed, interval: 4, rowsMax: 2000, touchesMax: 0, accountsMax: 0, runs: { cutRows: 2 ** 30 } },
    { seed, cacheBytes: (seed % 2) << 22, pageCopyBytes: 1 << 20, recentBlocks: 0, ticksMax: 3 },
    options,
  );
  const tables = () => [
    world.engine.books.cells,
    world.engine.books.postings,
    world.engine.transfers,
  ];
  const wait = (start: (onDone: () => void) => boolean): void => {
    let done = false;
    done = start(() => (done = true)) || done;
    world.file.until(() => done);
  };
  const check = (table: AppendTable, wanted: number[]): void => {
    const found = new Uint32Array(32 * wanted.length);
    wait((onDone) => world.engine.fetch(table, wanted, wanted.length, found, onDone));
    const wrong = found.findIndex((word, at) => word !== rows[32 * wanted[at >>> 5]! + (at & 31)]);
    expect(wrong).toBe(-1);
  };
  let packedTails = 0;
  world.engine.configure(settingsOf(levelOfBooks));
  for (let row = 0; row < rows.length / 32; ) {
    // The op that raises the level adds no rows.
    const raises = row === raiseRow && world.engine.settings.level !== levelLatest;
    if (raises) world.engine.configure(settingsOf(levelLatest));
    const most = raises ? 0 : random.range(1, random.chance(0.5) ? 60 : 2000);
    const end = Math.min(row + most, row < raiseRow ? raiseRow : rows.length / 32);
    for (const table of tables()) {
      for (let next = row; next < end; next += 1) {
        table.append();
        table.tailWords.set(rows.subarray(32 * next, 32 * next + 32), table.tailAt);
      }
    }
    row = end;
    world.op += 1;
    wait((onDone) => world.engine.compact(world.op, onDone));
    if (raises || random.chance(0.3)) {
      if (world.engine.books.cells.tailRows() > 510) packedTails += 1;
      world.checkpoint();
      world.finishCheckpoint();
      world.reopen();
    }
    for (const table of tables()) {
      const first = random.below(row);
      check(
        table,
        Array.from({ length: 20 }, () => random.below(row)),
      );
      check(
        table,
        Array.from({ length: Math.min(700, row - first) }, (_, at) => first + at),
      );
    }
  }
  for (const table of tables())
    check(
      table,
      Array.from({ length: table.count }, (_, row) => row),
    );
  expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
  expect(packedTails).toBeGreaterThan(0);
  return tables().map(blocksOf);
}

test.each([2, 5])(
  "rows survive the raise and restarts, and blocks depend only on them, seed %i",
  (seed) => {
    const rows = drawRows(seed, 27_000);
    const blocks = write(rows, seed);
    expect(write(rows, seed + 1, { rowKernels: portableRowKernels })).toEqual(blocks);
    const [cells, , transfers] = blocks;
    const packed = transfers!.filter(([sheets]) => sheets > 1);
    const forms = packed.map(([, omitted]) => (omitted === byDifferences ? "d" : "o")).join("");
    expect(forms).toMatch(/do+d/);
    expect(cells!.slice(0, 3)).toEqual(Array(3).fill([1, 0]));
    expect(
      cells!.every(([sheets, omitted]) => omitted === (sheets === 1 ? 0 : byDifferences)),
    ).toBe(true);
    expect(cells!.slice(3).map(([sheets]) => sheets)).toEqual(expect.arrayContaining([1, 2, 3, 8]));
  },
);
