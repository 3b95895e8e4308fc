/** A grid beyond 16 TiB. The free set pretends that the lower addresses are taken, and the file is sparse. */
import { expect, test } from "vitest";
import { levelFirst, levelLatest, settingsOf } from "../../src/core/format-level.ts";
import { byByteDifferences } from "../../src/storage/format.ts";
import { FatalCode } from "../../src/storage/options.ts";
import { type Load, type Machine, World } from "./world.ts";

const load: Load = { seed: 3, interval: 4, rowsMax: 900, touchesMax: 40, accountsMax: 2000 };
const machine: Machine = {
  seed: 3,
  cacheBytes: 0,
  pageCopyBytes: 1 << 20,
  recentBlocks: 0,
  ticksMax: 3,
};
/** One word of the free set below 2^28. */
const taken = 2 ** 28 - 32;

function nearlyFull(upgrades: Load["upgrades"] = {}): World {
  const world = new World({ ...load, upgrades }, machine, {
    gridBlocksMax: levelLatest.gridBlocksMax,
  });
  const words = taken / 32;
  const sets = new Uint32Array(2 * words).fill(0xffff_ffff, 0, words);
  expect(world.engine.grid.freeSet.decode(sets, 0, words)).toBe(true);
  return world;
}

test("level 1 stops at 16 TiB", () => {
  const world = nearlyFull();
  while (world.fatal.length === 0) world.step();
  expect(world.fatal).toMatchObject([{ code: FatalCode.gridFull }]);
  expect(world.engine.grid.freeSet.high).toBeLessThanOrEqual(levelFirst.gridBlocksMax);
});

test("level 2 keeps rows, pages and runs beyond it", () => {
  const world = nearlyFull({ 1: settingsOf(levelLatest, 2) });
  while (world.op < 10) world.step();
  world.finishCheckpoint();
  world.crash();
  world.checkAll();
  const { accounts, transfers } = world.engine;
  expect(accounts.refs.address(0)).toBeGreaterThan(2 ** 28);
  expect(transfers.refs.address(transfers.sealedBlocks - 1)).toBeGreaterThan(2 ** 28);
  expect(world.damaged).toEqual([]);
  expect(world.fatal).toEqual([]);
});

test("blocks of differences are read beyond it, from disk and from the cache", () => {
  const world = nearlyFull({ 1: settingsOf(levelLatest, 2) });
  while (world.op < 10) world.step();
  for (let op = 0; op < 25; op += 1) {
    const { sums } = world.engine.books;
    for (let left = load.rowsMax; left > 0; left -= 1) {
      const row = sums.append();
      sums.tailWords.fill(row, sums.tailAt, sums.tailAt + sums.rowWords);
    }
    world.step();
  }
  world.checkpoint();
  world.finishCheckpoint();
  world.reopen();
  const { sums } = world.engine.books;
  expect(sums.refs.address(0)).toBeGreaterThan(2 ** 28);
  expect(sums.refs.omittedFrom(0)).toBe(byByteDifferences);
  const found = new Uint32Array(sums.rowWords);
  for (const row of [5000, 5001, 5090, 4999, 0, sums.count - 1]) {
    let done = false;
    done = world.engine.fetch(sums, [row], 1, found, () => (done = true));
    world.file.until(() => done);
    expect([...new Set(found)]).toEqual([row]);
  }
});
