/** Worlds that get their blocks from another world, for the tests of repair and state sync. */
import { expect } from "vitest";
import { blockSize } from "../../src/core/limits.ts";
import { Donor } from "./donor.ts";
import { type Load, type Machine, World } from "./world.ts";

export const load: Load = {
  seed: 21,
  interval: 4,
  rowsMax: 1200,
  touchesMax: 30,
  accountsMax: 600,
};

export function machine(seed: number): Machine {
  return { seed, cacheBytes: 0, pageCopyBytes: 1 << 20, recentBlocks: 0, ticksMax: 3 };
}

/** Several checkpoints, the last of them durable, nothing in flight. */
export function run(world: World, op: number): World {
  while (world.op < op) world.step();
  world.finishCheckpoint();
  world.file.settle();
  return world;
}

/** A world whose blocks come from another one when they are damaged. */
export function pair(seed: number, op: number): { donor: Donor; world: World; other: World } {
  const other = run(new World(load, machine(seed + 100)), op);
  const donor = new Donor(other, seed);
  const world = new World(load, machine(seed), {}, donor.attach);
  world.file.onIdle = () => donor.deliver();
  return { donor, world: run(world, op), other };
}

/** A world that has nothing, moved to the other's checkpoint. */
export function synced(other: World, seed: number): { donor: Donor; world: World } {
  const donor = new Donor(other, seed);
  const world = new World(load, machine(seed), {}, donor.attach);
  world.file.onIdle = () => donor.deliver();
  world.durable = other.durable;
  return { donor, world };
}

export function sameBlocks(a: World, b: World): void {
  expect(a.liveAddresses()).toEqual(b.liveAddresses());
  for (const address of a.liveAddresses()) {
    const at = a.engine.grid.fileOffset(address);
    const same = Buffer.compare(a.file.peek(at, blockSize), b.file.peek(at, blockSize)) === 0;
    expect(same, `block ${address} is the same`).toBe(true);
  }
}
