/** A small world without caches, for tests that damage its blocks. */
import { type Load, type Machine, World } from "./world.ts";

export const load: Load = {
  seed: 11,
  interval: 4,
  rowsMax: 1200,
  touchesMax: 30,
  accountsMax: 600,
};
export const machine: Machine = {
  seed: 3,
  cacheBytes: 0,
  pageCopyBytes: 1 << 20,
  recentBlocks: 0,
  ticksMax: 3,
};

/** Several checkpoints, the last of them durable, nothing in flight. */
export function settled(): World {
  const world = new World(load, machine);
  while (world.op < 12) world.step();
  world.finishCheckpoint();
  world.file.settle();
  return world;
}
