/** Rows are read with the parts of blocks that they stand in: what that takes, and what damage does. */
import { describe, expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { blockHeaderWords, partSize, partsPerBlock } from "../../src/storage/format.ts";
import { partsMin } from "../../src/storage/grid/part-reader.ts";
import { recentTransferBytes } from "../../src/storage/options.ts";
import { Donor } from "./donor.ts";
import { type Load, type Machine, World } from "./world.ts";

const load: Load = { seed: 31, interval: 4, rowsMax: 1200, touchesMax: 30, accountsMax: 600 };

function machine(seed: number, cacheBytes: number): Machine {
  return { seed, cacheBytes, pageCopyBytes: 1 << 20, recentBlocks: 0, ticksMax: 3 };
}

/** A world with nothing in memory. */
function opened(seed: number, donor?: Donor, cacheBytes = 0): World {
  const world = new World(load, machine(seed, cacheBytes), {}, donor?.attach);
  while (world.op < 8) world.step();
  world.finishCheckpoint();
  world.file.settle();
  world.reopen();
  if (donor !== undefined) world.file.onIdle = () => donor.deliver();
  return world;
}

/** Two tables; and a row of each part of the second block, the first one first. */
const transfers = 0;
const balances = 1;
const rowWords = 32;
const rowsPerBlock = 510;

function rowIn(part: number): number {
  const at = Math.max((part * partSize) / 4 - blockHeaderWords, 0) / rowWords;
  return rowsPerBlock + Math.ceil(at) + 1;
}

function readsOf(world: World, rows: readonly number[]): { reads: number; bytes: number } {
  const { reads, readBytes } = world.file;
  world.fetch(transfers, Uint32Array.from(rows));
  return { reads: world.file.reads - reads, bytes: world.file.readBytes - readBytes };
}

/** Byte offset in the file of the middle of a part of the second block. */
function middleOf(world: World, part: number): number {
  const { grid, transfers: table } = world.engine;
  return grid.fileOffset(table.refs.address(1)) + (part + 0.5) * partSize;
}

test("a large cache keeps the newest transfers, within its budget", () => {
  const mebibyte = 2 ** 20;
  const keepsFirstRow = (cacheBytes: number): boolean => {
    const world = new World(load, machine(1, cacheBytes));
    while (world.engine.transfers.count < 12 * rowsPerBlock) world.step();
    world.file.settle();
    const partsBytes = world.engine["partCache"].slots * partSize;
    expect(2 * partsBytes + recentTransferBytes(cacheBytes)).toBe(cacheBytes);
    return world.engine.transfers.locate(0) >= 0 && readsOf(world, [0, rowIn(3)]).reads === 0;
  };
  expect([keepsFirstRow(128 * mebibyte), keepsFirstRow(160 * mebibyte)]).toEqual([false, true]);
  const sizes = [1, 159, 1024, 256 * 1024].map((size) => recentTransferBytes(size * mebibyte));
  expect(sizes).toEqual([0, 0, 256 * mebibyte, 1024 * mebibyte]);
});

test("rows in memory that only begin and end like a scan come in the order asked for", () => {
  const world = new World(load, machine(1, 160 * 2 ** 20));
  const { engine } = world;
  while (engine.transfers.count < 2 * rowsPerBlock) world.step();
  const fetch = (rows: number[]): number[] => {
    const words = new Uint32Array(rows.length * rowWords);
    expect(engine.fetch(engine.transfers, rows, rows.length, words, null)).toBe(true);
    return [...words];
  };
  const rows = Array.from({ length: 300 }, (_, index) => rowsPerBlock - 100 + index);
  rows[50] = 7;
  expect(fetch(rows)).toEqual(rows.flatMap((row) => fetch([row])));
});

describe("what is read", () => {
  test("is the part of a row, once the checksums of its block are known", () => {
    const world = opened(1);
    expect(readsOf(world, [rowIn(6)])).toEqual({ reads: 1, bytes: 7 * partSize });
    expect(readsOf(world, [rowIn(3)])).toEqual({ reads: 1, bytes: partSize });
    expect(readsOf(world, [rowIn(6), rowIn(3) + 5])).toEqual({ reads: 0, bytes: 0 });
    expect(readsOf(world, [rowIn(0)])).toEqual({ reads: 1, bytes: partSize });
  });

  test("is one stretch of a block, however many rows of it are wanted", () => {
    const world = opened(2);
    expect(readsOf(world, [rowIn(2), rowIn(0), rowIn(1)])).toEqual({
      reads: 1,
      bytes: 3 * partSize,
    });
    const all = Array.from({ length: rowsPerBlock }, (_, row) => row);
    expect(readsOf(world, all)).toEqual({ reads: 1, bytes: partsPerBlock * partSize });
  });

  test("stays in memory as a row when its part does not, and a scan of all rows leaves it there", () => {
    const world = opened(3, undefined, 1 << 18);
    const { sealedBlocks, opFirstRow } = world.engine.transfers;
    const rows: number[] = [];
    for (let block = 0; block < sealedBlocks; block += 1) {
      for (let part = 0; part < partsPerBlock; part += 1) {
        rows.push(rowIn(part) + (block - 1) * rowsPerBlock);
      }
    }
    expect(readsOf(world, rows).reads).toBeGreaterThan(0);
    // There is no room for the parts of both tables.
    expect(2 * rows.length).toBeGreaterThan(partsMin);
    const all = Uint32Array.from({ length: opFirstRow }, (_, row) => row);
    world.fetch(transfers, all);
    world.fetch(balances, all);
    expect(readsOf(world, rows).reads).toBe(0);
  });

  test("needs no checksums from the disk for blocks that this process wrote", () => {
    const world = opened(3, undefined, 1 << 20);
    const sealed = world.engine.transfers.sealedBlocks;
    while (world.engine.transfers.sealedBlocks < sealed + 18) world.step();
    world.file.settle();
    // The load may have read some of its parts.
    const reads = [1, 2, 3, 4, 5, 6, 7]
      .map((part) => readsOf(world, [sealed * rowsPerBlock + rowIn(part)]))
      .filter((read) => read.reads > 0);
    expect(reads.length).toBeGreaterThan(0);
    for (const read of reads) expect(read).toEqual({ reads: 1, bytes: partSize });
  });

  test("is right for rows of every table, in any order, with any cache", () => {
    const world = opened(4);
    const random = new Prng(9);
    for (const [index, table] of world.appendTables().entries()) {
      if (table.count === 0) continue;
      for (let times = 0; times < 20; times += 1) {
        const count = 1 + random.below(times < 10 ? 3 : 200);
        world.fetch(
          index,
          Uint32Array.from({ length: count }, () => random.below(table.count)),
        );
      }
    }
  });
});

describe.each([
  ["known", true],
  ["unknown", false],
])("damage in a part, the checksums of its block being %s", (_, known) => {
  function damaged(world: World, part: number): void {
    if (known) readsOf(world, [rowIn(1)]);
    world.file.flip(middleOf(world, part), 3);
  }

  test("is named, and its rows are not served; those of other parts are", () => {
    const world = opened(5);
    damaged(world, 6);
    world.fetch(transfers, Uint32Array.of(rowIn(3), rowIn(5)));
    expect(world.damaged).toEqual([]);
    const { engine, file } = world;
    const target = new Uint32Array(rowWords);
    let served = engine.fetch(engine.transfers, Uint32Array.of(rowIn(6)), 1, target, () => {
      served = true;
    });
    while (file.tick());
    expect(served).toBe(false);
    expect(target.every((word) => word === 0)).toBe(true);
    expect(world.damaged.map(({ name, reason }) => [name, reason])).toEqual([
      [
        `grid block ${engine.transfers.refs.address(1)} (transfers rows 510–1019)`,
        "checksum mismatch",
      ],
    ]);
  });

  test("does not matter to a row behind it", () => {
    const world = opened(5);
    damaged(world, 3);
    world.fetch(transfers, Uint32Array.of(rowIn(6)));
    expect(world.damaged).toEqual([]);
  });

  test("is repaired from another replica", () => {
    const donor = new Donor(opened(6), 1);
    const world = opened(7, donor);
    damaged(world, 6);
    world.fetch(transfers, Uint32Array.of(rowIn(6)));
    expect([...donor.everWanted]).toEqual([world.engine.transfers.refs.address(1)]);
    world.file.settle();
    expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
  });
});

test("a part of another block is not taken for the one that is wanted", () => {
  const world = opened(8);
  readsOf(world, [rowIn(1)]);
  const { grid, balances } = world.engine;
  const from = grid.fileOffset(balances.refs.address(1)) + 4 * partSize;
  world.file.copyWithin(from, middleOf(world, 4) - partSize / 2, partSize);
  const { engine, file } = world;
  const target = new Uint32Array(rowWords);
  expect(engine.fetch(engine.transfers, Uint32Array.of(rowIn(4)), 1, target, () => {})).toBe(false);
  while (file.tick());
  expect(target.every((word) => word === 0)).toBe(true);
  expect(world.damaged.map(({ reason }) => reason)).toEqual(["checksum mismatch"]);
});
