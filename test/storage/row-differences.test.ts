/** From format level 5 on, blocks of books store their rows by differences, and from level 9 on in bytes. */
import { expect, test } from "vitest";
import {
  type FormatLevel,
  formatLevel,
  levelLatest,
  levelOfBooks,
  settingsOf,
} from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { portableRowKernels } from "../../src/native/kernels/row-kernels.ts";
import { idMark, ledgerFirst } from "../../src/protocol/books/plain-ids.ts";
import { transferRecord } from "../../src/protocol/records.ts";
import { byByteDifferences, byDifferences } from "../../src/storage/format.ts";
import type { StorageOptions } from "../../src/storage/options.ts";
import type { AppendTable } from "../../src/storage/tables/append-table.ts";
import { World } from "./world.ts";

/** Each row changes some words of one shortly before. Their number varies by stretch, and with it the sheets that fit. */
function drawRows(seed: number, count: number, plainFrom = 6000, plainEnd = 12_000): Uint32Array {
  const random = new Prng(seed);
  const rows = new Uint32Array(32 * count);
  for (let row = 0, changes = 0; row < count; row += 1) {
    if (row % 4500 === 0) changes = [5, 1, 1, 60, 17, 10][row / 4500] ?? 1;
    const from = row - random.range(1, 4);
    if (from >= 0) rows.copyWithin(32 * row, 32 * from, 32 * from + 32);
    // The first stretch of an even seed is so narrow that level 4 leaves several sheets open.
    const width = row < 4500 && seed % 2 === 0 ? 8 : 32;
    for (let change = 0; change < changes; change += 1)
      rows[32 * row + random.below(width)] = random.u32();
  }
  // Narrow plain transfers interrupt the lines of books, so that this table changes between its two forms.
  for (let row = 0; row < count; row += 1) {
    const isPlain = row >= plainFrom && row < plainEnd;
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

/** A letter for each block of several sheets: it omits words, or has differences in words or bytes. */
function formsOf(blocks: [sheets: number, omitted: number][]): string {
  const letters: Record<number, string> = { [byDifferences]: "d", [byByteDifferences]: "b" };
  return blocks.map(([sheets, omitted]) => (sheets > 1 ? (letters[omitted] ?? "o") : "")).join("");
}

const levelOfWords = formatLevel(8)!;

/**
 * Writes the rows to cells, postings, transfers, balances and sums. `seed` decides the sizes of ops, restarts, caches and
 * reads. Each raise comes after so many rows.
 */
function write(
  rows: Uint32Array,
  plan: readonly [row: number, level: FormatLevel][],
  seed: number,
  options: Partial<StorageOptions> = {},
) {
  const left = [...plan];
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
    world.engine.balances,
    ...(world.engine.settings.level.keepsTotals ? [world.engine.books.sums] : []),
  ];
  const wait = (start: (onDone: () => void) => boolean): void => {
    let done = false;
    done = start(() => (done = true)) || done;
    world.file.until(() => done);
  };
  // Balances do not show that they are of lines.
  const balances = rows.map((word, at) => (at % 32 < 4 || at % 32 > 9 ? 0 : word));
  const rowsOf = (table: AppendTable) => (table === world.engine.balances ? balances : rows);
  const check = (table: AppendTable, wanted: number[]): void => {
    const written = rowsOf(table);
    const found = new Uint32Array(32 * wanted.length);
    wait((onDone) => world.engine.fetch(table, wanted, wanted.length, found, onDone));
    const wrong = found.findIndex(
      (word, at) => word !== written[32 * wanted[at >>> 5]! + (at & 31)],
    );
    expect(wrong).toBe(-1);
  };
  let packedTails = 0;
  const restart = (): void => {
    if (world.engine.books.cells.tailRows() > 510) packedTails += 1;
    world.op += 1;
    wait((onDone) => world.engine.compact(world.op, onDone));
    world.checkpoint();
    world.finishCheckpoint();
    world.reopen();
  };
  world.engine.configure(settingsOf(levelOfBooks));
  for (let row = 0; row < rows.length / 32;) {
    // The op that raises the level adds no rows.
    const raises = row === left[0]?.[0];
    if (raises && seed % 2 === 0) restart();
    if (raises) world.engine.configure(settingsOf(left.shift()![1]));
    const most = raises ? 0 : random.range(1, random.chance(0.5) ? 60 : 2000);
    const end = Math.min(row + most, left[0]?.[0] ?? rows.length / 32);
    for (const table of tables()) {
      for (let next = row; next < end; next += 1) {
        const from = 32 * table.append();
        table.tailWords.set(rowsOf(table).subarray(from, from + 32), table.tailAt);
      }
    }
    row = end;
    world.op += 1;
    wait((onDone) => world.engine.compact(world.op, onDone));
    if (raises || random.chance(0.3)) restart();
    for (const table of tables()) {
      const { count } = table;
      if (count === 0) continue;
      const first = random.below(count);
      check(
        table,
        Array.from({ length: 20 }, () => random.below(count)),
      );
      check(
        table,
        Array.from({ length: Math.min(700, count - first) }, (_, at) => first + at),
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
    const plan: [number, FormatLevel][] = [[1800, levelOfWords]];
    const blocks = write(rows, plan, seed);
    expect(write(rows, plan, seed + 1, { rowKernels: portableRowKernels })).toEqual(blocks);
    const [cells, , transfers] = blocks;
    expect(formsOf(transfers!)).toMatch(/do+d/);
    expect(cells!.slice(0, 3)).toEqual(Array(3).fill([1, 0]));
    expect(
      cells!.every(([sheets, omitted]) => omitted === (sheets === 1 ? 0 : byDifferences)),
    ).toBe(true);
    expect(cells!.slice(3).map(([sheets]) => sheets)).toEqual(expect.arrayContaining([1, 2, 3, 8]));
  },
);

test.each([
  ["from level 4", 2, [[1800, levelLatest]], /^b+$/],
  [
    "while blocks of words are open",
    5,
    [
      [600, levelOfWords],
      [4400, levelLatest],
    ],
    /^d+b+$/,
  ],
] as [string, number, [number, FormatLevel][], RegExp][])(
  "differences in bytes survive restarts and a raise %s, and their blocks depend only on the rows",
  (_, seed, plan, cellForms) => {
    const rows = drawRows(seed, 57_000, 27_000, 42_000);
    const blocks = write(rows, plan, seed);
    expect(write(rows, plan, seed + 1, { rowKernels: portableRowKernels })).toEqual(blocks);
    const [cells, , transfers, balances, sums] = blocks;
    expect(formsOf(cells!)).toMatch(cellForms);
    expect(formsOf(sums!)).toMatch(/^b+$/);
    expect(cells!.slice(3).map(([sheets]) => sheets)).toEqual(expect.arrayContaining([1, 2, 16]));
    // The plain transfers in between keep their form, and so do their balances.
    expect(formsOf(transfers!)).toMatch(/b+o+b+$/);
    expect(formsOf(balances!)).toMatch(/^o+b+o+b+$/);
  },
);
