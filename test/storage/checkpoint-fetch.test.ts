/** A state sync that goes on to newer checkpoints, as it has to while the cluster is under load. */
import { describe, expect, test, vi } from "vitest";
import { CheckpointFetch } from "../../src/storage/checkpoint/checkpoint-fetch.ts";
import { RefCursor, visitAll } from "../../src/storage/checkpoint/ref-cursor.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { BlockRequest } from "../../src/storage/grid/block-reader.ts";
import { Grid } from "../../src/storage/grid/grid.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { Donor } from "./donor.ts";
import { type Load, type Machine, World } from "./world.ts";

const load: Load = { seed: 23, interval: 4, rowsMax: 700, touchesMax: 30, accountsMax: 3000 };

function machine(seed: number): Machine {
  return { seed, cacheBytes: 0, pageCopyBytes: 1 << 20, recentBlocks: 0, ticksMax: 3 };
}

/** Nothing is in flight, and the last checkpoint is durable. */
function run(world: World, op: number): void {
  while (world.op < op) world.step();
  world.finishCheckpoint();
  world.file.settle();
}

/** Address and checksum of every block of the last checkpoint. */
function references(world: World): Set<string> {
  const cursor = new RefCursor(world.engine.state, visitAll);
  const request = new BlockRequest();
  const refs = new Set<string>();
  while (cursor.next(request)) refs.add(request.ref.join(" "));
  return refs;
}

function addressesOf(refs: Iterable<string>): number[] {
  return [...refs].map((ref) => Number(ref.split(" ")[0])).sort((a, b) => a - b);
}

/** One that has nothing, and gets its blocks from `other`. */
function follower(other: World, seed: number) {
  const donor = new Donor(other, seed);
  const world = new World(load, machine(seed), {}, donor.attach);
  world.file.onIdle = () => donor.deliver();
  const engine = new StorageEngine(world.options());
  donor.attach(engine);
  const fetch = new CheckpointFetch(engine.grid, engine.state.indexes.constants);
  return { donor, world, fetch };
}

/** All of the checkpoint is there, durably, and the replica goes on like the other one. */
function expectWhole(world: World, other: World): void {
  world.file.crash();
  expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
  world.reopen();
  world.checkAll();
  run(world, other.op + 8);
  run(other, other.op + 8);
  expect(world.durable.root).toEqual(other.durable.root);
}

test("a fetch reports how much of the checkpoint it has", () => {
  const other = new World(load, machine(1));
  run(other, 24);
  const { donor, world, fetch } = follower(other, 2);
  const percents: number[] = [];
  world.file.onIdle = () => {
    percents.push(fetch.percent);
    return donor.deliver();
  };
  world.durable = other.durable;
  world.fetchWith(fetch, 1);
  expect(percents[0]).toBe(0);
  expect(percents).toEqual([...percents].sort((a, b) => a - b));
  expect(fetch.percent).toBeGreaterThan(50);
  expect(fetch.percent).toBeLessThan(100);
});

describe("the next checkpoint", () => {
  test("costs what it has changed: nothing else is read or fetched", () => {
    const other = new World(load, machine(1));
    run(other, 24);
    const { donor, world, fetch } = follower(other, 2);
    world.durable = other.durable;
    world.fetchWith(fetch, 1);
    expect([...donor.everWanted].sort((a, b) => a - b)).toEqual(addressesOf(references(other)));

    for (const op of [28, 36]) {
      const before = references(other);
      run(other, op);
      const changed = [...references(other)].filter((ref) => !before.has(ref));
      expect(changed.length).toBeLessThan(references(other).size);
      world.durable = other.durable;
      donor.everWanted.clear();
      const read = vi.spyOn(Grid.prototype, "read");
      world.fetchWith(fetch, 1);
      const addresses = read.mock.calls.map(([, , , address]) => address);
      read.mockRestore();
      expect(addresses.sort((a, b) => a - b)).toEqual(addressesOf(changed));
      expect([...donor.everWanted].sort((a, b) => a - b)).toEqual(addressesOf(changed));
    }
    expectWhole(world, other);
  });

  test("may be begun at any moment of the one before", sweep, () => {
    let abandoned = 0;
    for (let steps = 0; ; steps += sized(111, 37)) {
      const other = new World(load, machine(3));
      run(other, 8);
      const { donor, world, fetch } = follower(other, steps);
      const own = steps % 2 === 0 ? 0 : 4;
      if (own > 0) run(world, own);
      world.durable = other.durable;
      world.file.protectedBlocks = new Map();
      let done = false;
      fetch.run(world.durable.root, own + 1, () => {
        done = true;
      });
      for (let step = 0; step < steps && !done; step += 1) {
        if (!world.file.tick()) donor.deliver();
      }
      if (done) break;
      // The next one has some runs of this one; a later one none, and its blocks lie where those of this one did.
      run(other, abandoned % 2 === 0 ? 12 : 20);
      if (fetch.reading) {
        abandoned += 1;
        let idle = false;
        fetch.abandon(() => {
          idle = true;
        });
        world.file.onIdle = () => false;
        world.file.until(() => idle);
        expect(world.file.idle).toBe(true);
        expect(donor.wanted.size).toBe(0);
        world.file.onIdle = () => donor.deliver();
      } else {
        world.file.until(() => done);
      }
      world.durable = other.durable;
      world.fetchWith(fetch, own + 1);
      expectWhole(world, other);
    }
    expect(abandoned).toBeGreaterThan(sized(1, 3));
  });
});
