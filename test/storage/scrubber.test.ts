/** A pass over the grid ends under any load, within its stated time, and misses no block. */
import { describe, expect, test } from "vitest";
import {
  ScrubSchedule,
  scrubBlocksPerSecond,
  scrubPaceDefault,
} from "../../src/consensus/repair/scrub-schedule.ts";
import { blockSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { RefCursor, visitAll } from "../../src/storage/checkpoint/ref-cursor.ts";
import type { StorageEngine } from "../../src/storage/engine.ts";
import { BlockRequest } from "../../src/storage/grid/block-reader.ts";
import { repairsMin } from "../../src/storage/grid/repair-queue.ts";
import { Scrubber } from "../../src/storage/scrubber.ts";
import { TestTime } from "../replica/harness.ts";
import { noZones } from "../replica/repair-net.ts";
import { pair } from "./repair-worlds.ts";
import { RunWorld } from "./run-world.ts";
import { settled } from "./settled-world.ts";
import type { World } from "./world.ts";

function rot(world: World, addresses: readonly number[]): void {
  for (const address of addresses) {
    world.file.flip(world.engine.grid.fileOffset(address) + (address % blockSize), 5);
  }
}

const sorted = (addresses: Iterable<number>): number[] => [...addresses].sort((a, b) => a - b);

/** Address and checksum of each block of the newest checkpoint that is on disk. */
function blocksOf({ state, grid }: StorageEngine): string[] {
  const [cursor, request] = [new RefCursor(state, visitAll), new BlockRequest()];
  const blocks: string[] = [];
  while (cursor.next(request)) {
    if (!grid.isUnwritten(request.ref[0]!)) blocks.push(request.ref.join());
  }
  return blocks;
}

describe("a pass", () => {
  test("finds a flipped bit in every block once, from the given address on and then below it", () => {
    const world = settled();
    const addresses = sorted(world.liveAddresses());
    rot(world, addresses);
    const found: number[] = [];
    // Most calls end at the limit of skipped references, without a read.
    const scrubber = new Scrubber(world.engine, (block) => found.push(block.address), 1);
    expect(scrubber.begin(addresses.at(-3)!)).toBe(addresses.length);
    while (scrubber.running) {
      scrubber.read(1);
      while (world.file.tick());
    }
    expect(sorted(found.slice(0, 3))).toEqual(addresses.slice(-3));
    expect(sorted(found)).toEqual(addresses);
  });

  test("ends although the tables grow faster than it reads, and finds an old block", () => {
    const world = settled();
    const old = world.engine.balances.refs.address(0);
    rot(world, [old]);
    const found: number[] = [];
    const scrubber = new Scrubber(world.engine, (block) => found.push(block.address));
    const blocks = scrubber.begin(1);
    const written = world.engine.grid.counters.blocksWritten;
    let reads = 0;
    for (let op = 0; op <= blocks && scrubber.running; op += 1) {
      reads += scrubber.read(1);
      world.bulkAppend(0, 1100);
      while (world.file.tick());
    }
    expect(world.engine.grid.counters.blocksWritten - written).toBeGreaterThan(reads);
    expect([scrubber.running, found]).toEqual([false, [old]]);
  });

  test("misses no block while merges replace runs, and takes no new block for damage", () => {
    const world = new RunWorld(
      {
        seed: 5,
        barOps: 2,
        cutRows: 16,
        blockEntriesShort: 8,
        blockEntriesLong: 6,
        rowsMax: 9,
        interval: 4,
        keys: 6,
        ascending: false,
      },
      { seed: 5, ticksMax: 3, writeBlocks: 128, portable: false, computes: false },
    );
    const found: string[] = [];
    const read = new Set<string>();
    const scrubber = new Scrubber(world.engine, (block) => found.push(block.name));
    Object.assign(scrubber, { received: ({ ref }: BlockRequest) => read.add(ref.join()) });
    world.until(20);
    for (let pass = 0; pass < 6; pass += 1) {
      const before = new Set(blocksOf(world.engine));
      read.clear();
      scrubber.begin(1 + 20 * pass);
      while (scrubber.running) {
        scrubber.read(8);
        world.step();
        while (world.file.tick());
      }
      const kept = blocksOf(world.engine).filter((block) => before.has(block));
      expect(kept.length).toBeLessThan(before.size);
      expect(kept.filter((block) => !read.has(block))).toEqual([]);
    }
    expect(found).toEqual([]);
  });

  test("does not take a read for damage if the address was used again meanwhile", () => {
    const world = settled();
    const { grid, state } = world.engine;
    const address = state.manifest.address(0);
    const found: number[] = [];
    const scrubber = new Scrubber(world.engine, (block) => found.push(block.address));
    const read = grid.read.bind(grid);
    let resume: (() => void) | null = null;
    grid.read = (...given) => {
      if (given[3] === address && resume === null) resume = () => read(...given);
      else read(...given);
    };
    scrubber.begin(1);
    while (resume === null) {
      scrubber.read(1);
      while (world.file.tick());
    }
    const before = world.file.peek(grid.fileOffset(address), 16);
    while (world.op < 24) world.step();
    world.file.settle();
    expect(world.file.peek(grid.fileOffset(address), 16)).not.toEqual(before);
    (resume as () => void)();
    while (world.file.tick());
    expect(found).toEqual([]);
  });

  test("waits while the repair queue is full, and so forgets no damage", () => {
    const { donor, world } = pair(13, 20);
    world.file.settle();
    world.file.onIdle = () => false;
    const addresses = world.liveAddresses();
    expect(addresses.length).toBeGreaterThan(repairsMin + 4);
    rot(world, addresses);
    const scrubber = new Scrubber(world.engine, () => {});
    scrubber.begin(1);
    const step = (): void => {
      scrubber.read(4);
      while (world.file.tick());
    };
    for (let count = 0; count < addresses.length; count += 1) step();
    expect([scrubber.running, donor.wanted.size]).toEqual([true, repairsMin]);
    while (scrubber.running) {
      donor.deliver();
      step();
    }
    expect(sorted(donor.everWanted)).toEqual(sorted(addresses));
  });
});

describe("the pace", () => {
  test.each([0.001, 0.1, 1, 16, 256])("covers %f TiB in a day, or a day per TiB", (tebibytes) => {
    const blocks = (tebibytes * 2 ** 40) / blockSize;
    const perSecond = scrubBlocksPerSecond(blocks, scrubPaceDefault);
    expect(blocks / perSecond).toBeLessThan(0.84 * 86_400 * Math.max(1, tebibytes));
    expect(perSecond * blockSize).toBeLessThanOrEqual(16 * 2 ** 20);
  });

  test.each([10, 60])(
    "is kept with a tick every %i ms, and the age counts from the pass's beginning",
    (tickMs) => {
      const world = settled();
      const time = new TestTime();
      const pace = { blocksPerSecondMin: 256, intervalMsMin: 6000 };
      const schedule = new ScrubSchedule({
        storage: world.engine,
        zones: noZones,
        time,
        prng: new Prng(1),
        pace,
        alarm: () => {},
      });
      schedule.start();
      let elapsedMs = 0;
      while (schedule.ageSeconds === null) {
        elapsedMs += tickMs;
        time.now += BigInt(tickMs) * 1_000_000n;
        schedule.tick();
        while (world.file.tick());
      }
      const passMs = elapsedMs - pace.intervalMsMin;
      const dueMs = (1000 * world.liveAddresses().length) / pace.blocksPerSecondMin;
      expect(passMs).toBeGreaterThanOrEqual(dueMs);
      expect(passMs).toBeLessThanOrEqual(dueMs + 2 * tickMs);
      expect(schedule.ageSeconds).toBe(passMs / 1000);
    },
  );
});
