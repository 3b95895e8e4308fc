/** Damaged blocks are repaired from another replica, and only the right blocks are accepted. */
import { describe, expect, test } from "vitest";
import { blockSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { BlockRead } from "../../src/storage/grid/peer-reads.ts";
import { repairsMin } from "../../src/storage/grid/repair-queue.ts";
import { Scrubber } from "../../src/storage/scrubber.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { memoryBuffer } from "../wal/memory-file-io.ts";
import type { Donor } from "./donor.ts";
import { load, machine, pair, run, sameBlocks, synced } from "./repair-worlds.ts";
import { clusterId, World } from "./world.ts";

function flipAll(world: World, random: Prng): number[] {
  const addresses = world.liveAddresses();
  for (const address of addresses) {
    const at = world.engine.grid.fileOffset(address) + random.below(blockSize);
    world.file.flip(at, random.below(8));
  }
  return addresses;
}

describe("a start and the reads after it", () => {
  test("repair every block, when all are damaged", () => {
    const { donor, world, other } = pair(1, 12);
    const addresses = flipAll(world, new Prng(5));
    expect(addresses.length).toBeGreaterThan(30);
    world.reopen();
    world.checkAll();
    world.file.settle();
    expect([...donor.everWanted].sort((a, b) => a - b)).toEqual(addresses.sort((a, b) => a - b));
    // A merge that reads ahead may meet a block that somebody else is having repaired.
    expect(donor.wants).toBeLessThan(addresses.length + 5);
    expect(world.damaged).toEqual([]);
    expect(world.engine.summary().blocksRepaired).toBe(donor.wants);
    expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
    sameBlocks(world, other);
  });

  test("go on from memory while the block is still being written", () => {
    const { donor, world } = pair(2, 12);
    const table = world.engine.transfers;
    const address = table.refs.address(0);
    world.reopen();
    world.file.flip(world.engine.grid.fileOffset(address) + 1000, 1);
    world.file.onIdle = () => false;
    const rows = Uint32Array.of(0, 9);
    const target = new Uint32Array(2 * table.rowWords);
    let done = false;
    world.engine.fetch(world.engine.transfers, rows, 2, target, () => {
      done = true;
    });
    while (world.file.tick());
    expect(done).toBe(false);
    expect(donor.deliver()).toBe(true);
    expect(done).toBe(true);
    expect(world.integrity().damaged.length).toBe(0); // Its reads are queued behind the write.
  });

  test("never take another block for the one that is wanted", () => {
    const { donor, world } = pair(3, 12);
    const { grid } = world.engine;
    const rows = world.engine.transfers.refs.address(1);
    const good = donor.content(rows);
    world.reopen();
    world.file.flip(grid.fileOffset(rows), 0);
    world.file.onIdle = () => false;
    const target = new Uint32Array(world.engine.transfers.rowWords);
    let done = false;
    world.engine.fetch(world.engine.transfers, Uint32Array.of(600), 1, target, () => {
      done = true;
    });
    while (world.file.tick());
    expect([...donor.wanted.keys()]).toEqual([rows]);
    const writes = world.file.writes;

    const random = new Prng(9);
    for (const address of world.liveAddresses()) {
      if (address !== rows) expect(donor.offer(rows, donor.content(address))).toBe(false);
      expect(donor.offer(address, donor.content(address)), `${address}`).toBe(address === rows);
      if (address === rows) break;
      for (let flips = 0; flips < 8; flips += 1) {
        const bad = good.slice();
        const at = random.below(blockSize);
        bad[at] = bad[at]! ^ (1 << random.below(8));
        expect(donor.offer(rows, bad)).toBe(false);
      }
    }
    expect(done).toBe(true);
    world.file.settle();
    expect(world.file.writes).toBe(writes + 1);
    expect(donor.content(rows)).toEqual(world.file.peek(grid.fileOffset(rows), blockSize));
  });

  test("refuse the blocks of another cluster, whatever the reference says", () => {
    const { donor, world, other } = pair(4, 8);
    const options = { ...world.options(), cluster: clusterId.map((word) => word + 1) };
    const engine = new StorageEngine(options);
    donor.attach(engine);
    engine.open(other.durable.root, () => {
      throw new Error("opened");
    });
    while (world.file.tick() && donor.wanted.size === 0);
    const [address] = [...donor.wanted.keys()];
    expect(donor.offer(address!, donor.content(address!))).toBe(false);
  });
});

describe("a block that is repaired while the log goes on", () => {
  /** A damaged block that a freeze lets go, found by the scrubber and not delivered. */
  function wantedAndLetGo(seed: number): { donor: Donor; world: World; address: number } {
    const { donor, world } = pair(seed, 12);
    world.file.onIdle = () => false;
    const address = world.engine.state.append[0]!.tailRef[0]!;
    world.file.flip(world.engine.grid.fileOffset(address) + 77, 2);
    const scrubber = new Scrubber(world.engine, () => {
      throw new Error("nobody repairs it");
    });
    scrubber.begin(1);
    while (scrubber.running) {
      scrubber.read(1);
      while (world.file.tick());
    }
    expect([...donor.wanted.keys()]).toEqual([address]);
    return { donor, world, address };
  }

  test("is not written over the block that has its address now", () => {
    const { donor, world, address } = wantedAndLetGo(10);
    const old = donor.content(address);
    run(world, 24);
    expect(donor.forgotten).toEqual([address]);
    expect(donor.offer(address, old)).toBe(false);
    world.file.settle();
    expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
  });

  test("has been written before its address is written again", () => {
    const { donor, world, address } = wantedAndLetGo(11);
    run(world, 19); // Let go by the freeze at 16, free at 20.
    expect(donor.deliver()).toBe(true);
    const { grid } = world.engine;
    const held = world.file.hold(grid.fileOffset(address));
    // When all of the next checkpoint but this block has been written.
    world.file.onIdle = () => world.op === 23 && held.release();
    run(world, 23);
    expect(held.released).toBe(true);
    expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
    world.crash();
    expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
  });

  test("is durable with the checkpoint that refers to it", () => {
    const { donor, world } = pair(12, 10);
    world.file.onIdle = () => false;
    const address = world.engine.transfers.refs.address(0);
    world.file.flip(world.engine.grid.fileOffset(address) + 9, 2);
    const scrubber = new Scrubber(world.engine, () => {});
    scrubber.begin(1);
    while (donor.wanted.size === 0) {
      scrubber.read(1);
      while (world.file.tick());
    }
    while (world.op < 12) world.step(); // Frozen.
    expect(donor.deliver()).toBe(true);
    const held = world.file.hold(world.engine.grid.fileOffset(address));
    world.file.onIdle = () => held.release();
    world.finishCheckpoint();
    world.file.crash();
    expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
  });

  test("stands in line when too many are damaged", () => {
    const { donor, world } = pair(13, 40);
    world.reopen();
    const addresses = world.engine.transfers.refs;
    expect(addresses.length).toBeGreaterThan(20);
    flipAll(world, new Prng(3));
    world.file.onIdle = () => false;
    const scrubber = new Scrubber(world.engine, () => {});
    scrubber.begin(1);
    while (donor.wanted.size < repairsMin) {
      scrubber.read(1);
      while (world.file.tick());
    }
    world.file.onIdle = () => donor.deliver();
    world.checkAll();
    expect(donor.wantedMax).toBe(repairsMin);
  });
});

describe("reads for other replicas", () => {
  test("hand on a block that is asked for by its checksum, and no other", () => {
    const world = run(new World(load, machine(60)), 12);
    const { grid, transfers } = world.engine;
    const buffer = memoryBuffer(blockSize + 4096);
    const results: boolean[] = [];
    const read = new BlockRead(world.engine, (found) => results.push(found));
    const ref = new Uint32Array(5);
    transfers.refs.copy(0, ref, 0);
    const ask = (address: number): boolean => {
      const started = read.start(address, ref, 1, buffer, 4096);
      while (world.file.tick());
      return started;
    };
    expect(ask(ref[0]!)).toBe(true);
    expect(results).toEqual([true]);
    const at = grid.fileOffset(ref[0]!);
    expect(Buffer.compare(buffer.bytes.subarray(4096), world.file.peek(at, blockSize))).toBe(0);

    expect(ask(ref[0]! + 1)).toBe(true); // Another block.
    expect(ask(19_999)).toBe(true); // Beyond the file.
    expect(ask(0)).toBe(false);
    expect(ask(20_001)).toBe(false);
    expect(ask(2 ** 40)).toBe(false);
    ref[1] = ref[1]! ^ 1;
    expect(ask(ref[0]!)).toBe(true);
    ref[1] = ref[1]! ^ 1;
    world.file.flip(at + 5000, 1);
    expect(ask(ref[0]!)).toBe(true);
    expect(results).toEqual([true, false, false, false, false]);
  });
});

describe("quiesce", () => {
  test("ends everything that is in flight and starts nothing more", sweep, () => {
    const twin = run(new World(load, machine(70)), 20);
    let busy = 0;
    for (let seed = 0; seed < sized(5, 25); seed += 1) {
      const world = new World(load, { ...machine(seed), ticksMax: 2 });
      const random = new Prng(seed);
      const until = 6 + random.below(12);
      while (world.op < until) world.step();
      const { engine } = world;
      if (random.chance(0.5)) engine.checkpointWrite(() => {});
      const target = new Uint32Array(64 * 32);
      if (random.chance(0.5)) {
        const rows = Uint32Array.from({ length: 64 }, (_, at) => at * 20);
        engine.fetch(engine.transfers, rows, 64, target, () => {
          throw new Error("called back after the end");
        });
      }
      if (!world.file.idle) busy += 1;
      let quiet = false;
      engine.quiesce(() => {
        quiet = true;
        expect(world.file.idle).toBe(true);
      });
      while (world.file.tick());
      expect(quiet).toBe(true);
      const writes = world.file.writes;
      // The owner may not have heard of it.
      engine.compact(world.op + 1, () => {
        throw new Error("called back after the end");
      });
      expect(world.file.idle).toBe(true);
      expect(world.file.writes).toBe(writes);
      world.reopen();
      world.checkAll();
      run(world, 20);
      expect(world.durable.root).toEqual(twin.durable.root);
    }
    expect(busy).toBeGreaterThan(sized(1, 8));
  });

  test("also while a start waits for blocks", sweep, () => {
    const other = run(new World(load, machine(71)), 12);
    for (let ticks = 0; ; ticks += sized(35, 5)) {
      const { donor, world } = synced(other, ticks);
      const engine = new StorageEngine(world.options());
      donor.attach(engine);
      let opened = false;
      engine.open(other.durable.root, () => {
        opened = true;
      });
      for (let tick = 0; tick < ticks; tick += 1) world.file.tick();
      if (opened) break;
      let quiet = false;
      engine.quiesce(() => {
        quiet = true;
      });
      world.file.onIdle = () => false;
      while (world.file.tick());
      expect(quiet).toBe(true);
      for (const address of donor.wanted.keys()) {
        expect(donor.offer(address, donor.content(address))).toBe(false);
      }
      world.file.onIdle = () => donor.deliver();
      world.reopenSynced();
      sameBlocks(world, other);
    }
  });
});
