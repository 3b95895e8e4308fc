/** A state sync fetches the blocks of a checkpoint that the file lacks. */
import { describe, expect, test, vi } from "vitest";
import { CheckpointFetch } from "../../src/storage/checkpoint/checkpoint-fetch.ts";
import { RefCursor, Visit } from "../../src/storage/checkpoint/ref-cursor.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { BlockRequest } from "../../src/storage/grid/block-reader.ts";
import { Grid } from "../../src/storage/grid/grid.ts";
import { repairsMin } from "../../src/storage/grid/repair-queue.ts";
import { ReusedMemory } from "../support/reused-memory.ts";
import { everyNth, sized, sweep } from "../support/sweeps.ts";
import { Crash } from "../wal/memory-file-io.ts";
import { Donor } from "./donor.ts";
import { load, machine, run, sameBlocks, synced } from "./repair-worlds.ts";
import { type Load, World } from "./world.ts";

/** As a state sync does: from then on the superblock refers to the other's checkpoint. */
function moveTo(world: World, other: World): void {
  world.durable = other.durable;
  world.file.protectedBlocks = new Map();
}

/** Gets what a world may lack of its checkpoint, and says which blocks were read for that. */
function fetchBefore(
  world: World,
  donor: Donor,
  opMin: number,
  fetch = fetchOf(world, donor),
): { addresses: Set<number>; fetch: CheckpointFetch } {
  const read = vi.spyOn(Grid.prototype, "read");
  world.fetchWith(fetch, opMin);
  const addresses = new Set(read.mock.calls.map(([, , , address]) => address));
  read.mockRestore();
  return { addresses, fetch };
}

/** Over an engine that is not open. */
function fetchOf(world: World, donor: Donor): CheckpointFetch {
  const engine = new StorageEngine(world.options());
  donor.attach(engine);
  return new CheckpointFetch(engine.grid, engine.state.indexes.constants);
}

/** Address and checksum of the blocks that the checkpoint refers to. */
function references(world: World, visit: number): string[] {
  const cursor = new RefCursor(world.engine.state, visit);
  const request = new BlockRequest();
  const refs: string[] = [];
  while (cursor.next(request)) refs.push(request.ref.join(" "));
  return refs;
}

describe("a state sync", () => {
  test("fetches what is missing, many blocks at once, and goes on like the others", () => {
    const other = run(new World(load, machine(50)), 16);
    const { donor, world } = synced(other, 7);
    world.reopenSynced();
    expect(donor.wantedMax).toBe(repairsMin);
    expect(donor.wants).toBe(world.liveAddresses().length);
    world.file.crash(); // All of it is durable.
    expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
    sameBlocks(world, other);
    donor.wants = 0;
    world.reopen();
    world.checkAll();
    run(world, 40);
    expect(donor.wants).toBe(0);
    run(other, 40);
    expect(world.durable.root).toEqual(other.durable.root);
    sameBlocks(world, other);
  });

  test("keeps the blocks that are here already", () => {
    const other = run(new World(load, machine(51)), 12);
    const { donor, world } = synced(other, 8);
    world.reopenSynced();
    const first = donor.wants;
    run(other, 24);
    world.durable = other.durable;
    world.reopenSynced();
    const live = world.liveAddresses().length;
    expect(donor.wants - first).toBeLessThan(live);
    expect(donor.wants - first).toBeGreaterThan(0);
    expect(world.engine.summary().blocksRepaired).toBe(donor.wants - first);
    sameBlocks(world, other);
  });

  test("does not read what it had with its own checkpoint", sweep, () => {
    let notRead = 0;
    for (const seed of everyNth(4, [60, 61, 62, 63, 64, 65])) {
      const other = run(new World(load, machine(seed)), 24);
      const donor = new Donor(other, seed);
      const world = run(new World(load, machine(seed), {}, donor.attach), 8 + 4 * (seed % 3));
      world.file.onIdle = () => donor.deliver();
      const own = world.durable.op;
      const ownRows = new Set(references(world, Visit.rows));
      const ownRuns = new Set(references(world, Visit.runs));
      moveTo(world, other);
      const { addresses, fetch } = fetchBefore(world, donor, own + 1);
      expect(donor.wants).toBeGreaterThan(0);
      world.reopen();
      const ofBefore = (visit: number, before: Set<string>): number[] =>
        references(world, visit)
          .filter((ref) => before.has(ref))
          .map((ref) => Number(ref.split(" ")[0]));
      const old = ofBefore(Visit.rows, ownRows);
      const oldRuns = ofBefore(Visit.runs, ownRuns);
      // Halving looks at some of them, and at the first that it has not, before it knows the border.
      const looks = old.filter((address) => addresses.has(address)).length;
      expect(looks).toBeLessThanOrEqual(8 * world.engine.state.append.length);
      expect(looks).toBeLessThan(old.length / 2);
      notRead += oldRuns.filter((address) => !addresses.has(address)).length;
      expect(fetch.reading).toBe(false);
      world.file.crash();
      expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
      sameBlocks(world, other);
      run(world, 40);
      run(other, 40);
      expect(world.durable.root).toEqual(other.durable.root);
    }
    expect(notRead, "blocks of runs").toBeGreaterThan(sized(10, 50));
  });

  test("finds what is missing wherever its own checkpoint ends", () => {
    const little: Load = { ...load, rowsMax: 600 };
    const other = run(new World(little, machine(71)), 24);
    for (let own = 0; own <= 20; own += 4) {
      const donor = new Donor(other, own);
      const world = new World(little, machine(71), {}, donor.attach);
      if (own > 0) run(world, own);
      expect(world.durable.op).toBe(own);
      world.file.onIdle = () => donor.deliver();
      moveTo(world, other);
      world.reopenSynced(own + 1);
      world.file.crash();
      sameBlocks(world, other);
    }
  });

  test("survives a power cut at any moment", sweep, () => {
    const little: Load = { ...load, rowsMax: 600 };
    const other = run(new World(little, machine(52)), 8);
    let cuts = 0;
    const memory = new ReusedMemory();
    for (let failAt = 0; ; failAt += sized(11, 1)) {
      const donor = new Donor(other, failAt);
      const world = new World(little, machine(failAt), {}, donor.attach, memory);
      world.file.onIdle = () => donor.deliver();
      world.durable = other.durable;
      world.file.ticksUntilFailure = failAt;
      try {
        world.reopenSynced();
        break;
      } catch (error) {
        if (!(error instanceof Crash)) throw error;
      }
      cuts += 1;
      world.file.ticksUntilFailure = -1;
      world.file.crash();
      world.reopenSynced();
      world.file.crash();
      expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
      sameBlocks(world, other);
    }
    expect(cuts).toBeGreaterThan(sized(3, 30));
  });

  test("grows the file before it writes", () => {
    const other = run(new World(load, machine(53)), 40);
    const donor = new Donor(other, 1);
    const pending: (() => void)[] = [];
    const world: World = new World(
      load,
      machine(53),
      {
        extend: (gridBytes, onDone) => {
          pending.push(() => {
            world.file.extend(8192 + gridBytes);
            onDone(0);
          });
        },
      },
      donor.attach,
    );
    world.file.fixedLength = true;
    world.file.onIdle = () => {
      const grow = pending.shift();
      grow?.();
      return grow !== undefined || donor.deliver();
    };
    world.durable = other.durable;
    world.reopenSynced();
    sameBlocks(world, other);
  });
});
