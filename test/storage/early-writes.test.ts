/** Changed pages beyond the budget are written before the checkpoint, at the same addresses on every replica. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { levelLatest, settingsOf } from "../../src/core/format-level.ts";
import { pageSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { pagesPerBlock } from "../../src/storage/format.ts";
import { garblingMemory } from "../support/garbling-memory.ts";
import { ReusedMemory } from "../support/reused-memory.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { Donor } from "./donor.ts";
import { type Load, type Machine, World } from "./world.ts";

const budget = (pages: number) => settingsOf(levelLatest, pages);
const options = { opRowsMax: 200_000 };

function machine(seed: number): Machine {
  return {
    seed,
    cacheBytes: 0,
    pageCopyBytes: (seed % 5) * 81_920,
    recentBlocks: 0,
    ticksMax: seed % 7,
  };
}

function load(seed: number, upgrades: Load["upgrades"] = {}): Load {
  return { seed, interval: 6, rowsMax: 30, touchesMax: 60, accountsMax: 20_000, upgrades };
}

/** Op 1 adds the accounts. They are in a checkpoint at the end, because only `step` can be replayed. */
function start(world: World, pages: number): World {
  world.addAccounts(pages * 32);
  while (world.op < world.load.interval) world.step();
  world.finishCheckpoint();
  return world;
}

function changedPages({ engine }: World): number {
  return engine.accounts.changedPages + engine.pendingStatus.changedPages;
}

test("replicas agree, whatever their caches, timing and restarts", sweep, async () => {
  let early = 0;
  let moved = 0;
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 1_000_000 }), (seed) => {
      const random = new Prng(seed);
      const raise = random.range(7, 14);
      const upgrades = {
        [raise]: budget(random.range(1, 70)),
        [raise + 15]: budget(random.range(1, 70)),
      };
      const world = start(new World(load(seed, upgrades), machine(seed), options), 400);
      const twin = start(new World(world.load, machine(seed + 1), options), 400);
      while (world.op < 54) {
        world.step();
        twin.step();
        expect(changedPages(world)).toBe(changedPages(twin));
        if (world.op >= raise)
          expect(changedPages(world)).toBeLessThanOrEqual(world.engine.settings.changedPagesMax);
        if (random.chance(0.12)) world.crash();
      }
      for (const one of [world, twin]) {
        one.finishCheckpoint();
        one.checkAll();
        expect(one.integrity()).toMatchObject({ problems: [], damaged: [] });
      }
      expect(world.roots).toEqual(twin.roots);
      early += twin.engine.grid.counters.pagesWrittenEarly;
      moved += twin.engine.grid.counters.pagesMoved;
    }),
    { numRuns: sized(1, 5), seed: 21 },
  );
  expect(early).toBeGreaterThan(200);
  expect(moved, "blocks of early writes were emptied").toBeGreaterThan(0);
});

test("power fails at every completion around the raise", sweep, () => {
  const little = { ...load(4, { 2: budget(3) }), interval: 3, rowsMax: 150, accountsMax: 600 };
  const ops = 10;
  const twin = new World(little, machine(2));
  expect(twin.tryUntil(ops)).toBe(true);
  expect(twin.engine.grid.counters.pagesWrittenEarly).toBeGreaterThan(20);
  const memory = new ReusedMemory();
  let crashes = 0;
  for (let failAt = 0; ; failAt += sized(7, 1)) {
    const world = new World(little, machine(failAt), {}, () => {}, memory);
    world.file.ticksUntilFailure = failAt;
    if (world.tryUntil(ops)) break;
    crashes += 1;
    world.crash();
    expect(world.tryUntil(ops)).toBe(true);
    expect(world.roots.get(9)).toEqual(twin.roots.get(9));
    expect(world.damaged).toEqual([]);
  }
  expect(crashes).toBeGreaterThan(5);
});

test("a surplus beyond the limit of one op is written by the next ones, also across a crash", () => {
  const pagesMax = 2 * pagesPerBlock;
  const shrink: Donor["attach"] = (engine) => void Object.assign(engine["early"], { pagesMax });
  const lowered = { ...load(7, { 32: budget(10) }), interval: 20, touchesMax: 20 };
  const [world, twin] = [1, 2].map((seed) =>
    start(new World(lowered, machine(seed), options, shrink), 400),
  ) as [World, World];
  const written: number[] = [];
  while (world.op < 40) {
    const { counters } = twin.engine.grid;
    const before = counters.pagesWrittenEarly;
    world.step();
    twin.step();
    written.push(counters.pagesWrittenEarly - before);
    if (world.op === 33) world.crash();
    expect(changedPages(world)).toBe(changedPages(twin));
  }
  expect(written.filter((pages) => pages > 0).slice(0, 3)).toEqual([pagesMax, pagesMax, pagesMax]);
  for (const one of [world, twin]) one.finishCheckpoint();
  world.checkAll();
  expect(world.roots).toEqual(twin.roots);
});

function uncached(upgrades: Load["upgrades"], attach?: Donor["attach"]): World {
  const pageCache = { limitBytes: 0, memory: garblingMemory((count) => new Uint32Array(count)) };
  const long = { ...load(9, upgrades), interval: 60, rowsMax: 3 };
  const world = new World(long, machine(3), { ...options, pageCache }, attach);
  world.addAccounts(1500 * 32);
  while (world.op < 50) world.step();
  return world;
}

test("memory follows the budget, not the number of accounts that changed", () => {
  expect(uncached({}).engine.summary().pagesInMemory).toBeGreaterThan(1500);
  const world = uncached({ 2: budget(40) });
  // The budget, and what one op touches.
  expect(world.engine.summary().pagesInMemory).toBeLessThan(40 + 2 * 60);
  expect(world.engine.state.op, "without a checkpoint").toBe(0);
  world.checkAll();
});

test("a damaged block of early writes is repaired from another replica", () => {
  const upgrades = { 2: budget(40) };
  const donor = new Donor(uncached(upgrades), 1);
  const world = uncached(upgrades, donor.attach);
  world.file.onIdle = () => donor.deliver();
  const { accounts, grid } = world.engine;
  const page = Array.from({ length: 1500 }, (_, at) => at).find((at) => accounts.isAbsent(at))!;
  const ref = new Uint32Array(5);
  const unit = accounts.locate(page, ref);
  world.file.flip(grid.fileOffset(ref[0]!) + unit * pageSize + 5, 1);
  world.checkAll();
  expect([...donor.everWanted]).toEqual([ref[0]]);
});

test("page blocks stay near twice their minimum", () => {
  const world = start(new World(load(5, { 2: budget(15) }), machine(4), options), 600);
  while (world.op < 120) world.step();
  const { pageBlocks, pagesLive } = world.engine.summary();
  expect(pageBlocks).toBeLessThan((2.2 * pagesLive) / pagesPerBlock + 16);
});

test("the first checkpoint at level 2 rewrites a page index of several blocks", () => {
  const quiet = { ...load(6, { 8: budget(10_000) }), touchesMax: 0, accountsMax: 0 };
  // Two index blocks at level 1, and three at level 2.
  const world = start(new World(quiet, machine(4), options), 6200);
  expect(world.engine.state.paged[0]!.indexRefs.length).toBe(2);
  while (world.op < 12) world.step();
  world.finishCheckpoint();
  world.reopen();
  expect(world.engine.settings).toEqual(budget(10_000));
  expect(world.engine.state.paged[0]!.indexRefs.length).toBe(3);
  expect(world.engine.accounts.complete).toBe(true);
  expect(world.integrity()).toMatchObject({ problems: [], damaged: [] });
});
