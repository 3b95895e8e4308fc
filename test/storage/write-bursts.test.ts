/** Blocks that are held back and written in bursts. After the first tick, only the tests that say so give another. */
import { expect, test } from "vitest";
import { postponedTicks } from "../../src/storage/grid/write-bursts.ts";
import { type RunLoad, RunWorld } from "./run-world.ts";

const load: RunLoad = {
  seed: 5,
  barOps: 2,
  cutRows: 16,
  blockEntriesShort: 8,
  blockEntriesLong: 6,
  rowsMax: 9,
  interval: 8,
  keys: 6,
  ascending: false,
};
const machine = { seed: 5, ticksMax: 30, writeBlocks: 128, portable: false, computes: false };

function ticked(...given: ConstructorParameters<typeof RunWorld>): RunWorld {
  const world = new RunWorld(...given);
  world.engine.tick();
  return world;
}

/** Executes an op, and lets the disk finish. Returns the blocks that have an address but were not written. */
function heldAfterOp(world: RunWorld): number {
  world.step();
  world.file.settle();
  return world.engine.grid.freeSet.acquiredCount - world.file.writes;
}

test("blocks wait until a burst is due, and then all are written", () => {
  const world = ticked({ ...load, interval: 1000 }, machine, { burstBlocks: 24 });
  const held = Array.from({ length: 40 }, () => heldAfterOp(world));
  expect(Math.max(...held)).toBeGreaterThan(12);
  expect(Math.max(...held)).toBeLessThan(24);
  const falls = held.filter((blocks, op) => blocks < held[op - 1]!);
  expect(falls.length).toBeGreaterThan(2);
  expect(new Set(falls)).toEqual(new Set([0]));
});

test.each([false, true])("a tick writes them without another op; the next is long: %s", (long) => {
  const world = ticked({ ...load, interval: 1000 }, machine, { burstBlocks: 1000 });
  while (world.op < 80 && heldAfterOp(world) < 80);
  expect(world.file.inFlightMax).toBe(0);
  world.engine.tick();
  // The grid takes 64 at a time. The next op must not hold back the rest.
  expect(world.file.inFlightMax).toBe(64);
  if (long) world.engine.beforeLongOp();
  world.addOp();
  world.endOp();
  world.file.settle();
  expect(world.file.writes).toBe(world.engine.grid.freeSet.acquiredCount);
});

test.each([4, 128])(
  "no op or checkpoint waits for a tick, with %i write buffers",
  (writeBlocks) => {
    const plain = new RunWorld(load, machine);
    const world = ticked(load, { ...machine, writeBlocks }, { burstBlocks: 1000 });
    for (const each of [plain, world]) {
      each.until(40);
      each.finishCheckpoint();
    }
    world.crash();
    world.checkAll();
    expect(world.op).toBe(40);
    expect(world.digests).toEqual(plain.digests);
    expect(world.damaged).toEqual([]);
  },
);

test("an op that needs room in a table's ring does not wait for a tick", () => {
  const large = { ...load, rowsMax: 400, cutRows: 1_000_000, interval: 1000 };
  const world = ticked(large, machine, { burstBlocks: 1000 });
  world.until(40);
  expect(world.engine.transfers.writtenBelow).toBeGreaterThan(4);
  expect(world.waits).toBeGreaterThan(0);
});

test("nothing is held before the first tick", () => {
  const world = new RunWorld({ ...load, interval: 1000 }, machine, { burstBlocks: 1000 });
  for (let op = 1; op <= 20; op += 1) expect(heldAfterOp(world)).toBe(0);
  expect(world.file.writes).toBeGreaterThan(10);
});

test("an op does not hold back a checkpoint that waited for the file to grow", () => {
  let grown: ((result: number) => void) | undefined;
  const world = ticked({ ...load, interval: 1000 }, machine, {
    burstBlocks: 1000,
    extend: (_bytes, onDone) => {
      grown = onDone;
    },
  });
  const { engine, file } = world;
  world.until(2);
  engine.freeze(2, []);
  let written = false;
  engine.checkpointWrite(() => {
    written = true;
  });
  const before = engine.grid.freeSet.acquiredCount;
  while (engine.grid.freeSet.acquiredCount === before) world.step();
  expect(file.inFlightMax).toBe(0);
  grown!(0);
  file.settle();
  expect(written).toBe(true);
});

/** Executes long ops until one leaves more than a burst unwritten. */
function postponed(): { world: RunWorld; held(): number } {
  const world = ticked({ ...load, interval: 1000 }, machine, { burstBlocks: 2 });
  do world.engine.beforeLongOp();
  while (heldAfterOp(world) <= 2 && world.op < 40);
  const held = (): number => {
    world.file.settle();
    return world.engine.grid.freeSet.acquiredCount - world.file.writes;
  };
  expect(held()).toBeGreaterThan(2);
  return { world, held };
}

test("the burst of a long op is written before the next long op, or after a short one", () => {
  const { world, held } = postponed();
  world.engine.beforeLongOp();
  expect(held()).toBe(0);
  expect(heldAfterOp(postponed().world)).toBe(0);
});

test("without another op, the burst of a long op waits for a few ticks", () => {
  const { world, held } = postponed();
  for (let tick = 0; tick < postponedTicks; tick += 1) {
    expect(held()).toBeGreaterThan(2);
    world.engine.tick();
  }
  expect(held()).toBe(0);
});
