/** The filter cache in a running engine: its budget changes what is read, never what is found or written. */
import { expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { sliceWords } from "../../src/native/kernels/sorted-runs/filter-slices.ts";
import { slicesOf } from "../../src/storage/runs/filter-cache.ts";
import { IndexId } from "../../src/storage/runs/options.ts";
import { putWords } from "../support/run-entries.ts";
import { RunWorld } from "./run-world.ts";

const sliceBytes = sliceWords * 4;

function worldOf(seed: number, ascending: boolean, slices: number): RunWorld {
  const blocks = { blockEntriesShort: 60, blockEntriesLong: 4 };
  return new RunWorld(
    { seed: 5, barOps: 2, cutRows: 16, ...blocks, rowsMax: 12, interval: 8, keys: 5, ascending },
    {
      seed,
      ticksMax: 20,
      writeBlocks: seed % 2 === 0 ? 4 : 64,
      portable: seed % 3 === 0,
      computes: seed % 4 < 2,
      memory: { filterCacheBytes: slices * sliceBytes, roundIds: 32 },
    },
  );
}

/** The model's entries of the complete runs of ids, from the youngest run on. */
function entriesOf(world: RunWorld, index: number = IndexId.ids): bigint[][] {
  return world.model.indexes[index]!.levels.flatMap((runs) => runs.toReversed()).map((run) => [
    ...run.entries,
  ]);
}

/** Looks up the ids of entries, and absent ids just above them. Expects what the model has. */
function lookUp(world: RunWorld, entries: readonly bigint[], index: number = IndexId.ids): void {
  const words = new Uint32Array(entries.length * 8);
  const expected: number[] = [];
  for (const [at, entry] of entries.entries()) {
    putWords(words, at * 8, entry >> 64n, 4);
    putWords(words, at * 8 + 4, (entry >> 64n) + (100n << 32n), 4);
    const row = Number(entry & 0xffff_ffffn);
    expected.push((entry & (1n << 63n)) === 0n ? row + 1 : -1 - row, 0);
  }
  const offsets = Uint32Array.from(expected.keys(), (at) => at * 4);
  const found = new Float64Array(expected.length);
  const indexes = index === IndexId.ids ? world.engine.indexes : world.engine.accountIndexes;
  let done = false;
  done = indexes.findIds(words, offsets, found.length, found, () => {
    done = true;
  });
  world.file.until(() => done);
  expect([...found]).toEqual(expected);
}

function some(random: Prng, entries: readonly bigint[], count: number): bigint[] {
  if (entries.length === 0) return [];
  return Array.from({ length: count }, () => entries[random.below(entries.length)]!);
}

/** Addresses and checksums of all blocks of entries and filters. */
function references(world: RunWorld): string {
  return [...world.group.runs()].map((run) => `${run.refs.chunks} ${run.filterRefs.chunks}`).join();
}

test("twins with any budget find every id and write the same blocks, through restarts", () => {
  const budgets = [10_000, 0, 5, 150];
  const worlds = budgets.map((slices, at) => worldOf(at + 1, false, slices));
  const random = new Prng(1);
  for (let op = 1; op <= 90; op += 1) {
    for (const [at, world] of worlds.entries()) {
      if (at > 0 && op % 37 === 9 * at) world.crash();
      world.until(op);
      for (const index of [IndexId.ids, IndexId.accountIds]) {
        lookUp(world, some(random, entriesOf(world, index).flat(), 20), index);
      }
      expect(references(world)).toBe(references(worlds[0]!));
      const { filters } = world.group;
      expect(filters.sizeBytes).toBeLessThanOrEqual(budgets[at]! * sliceBytes);
      let held = 0;
      for (const run of world.group.runs()) {
        for (let block = 0; block < run.blocks; block += 1) held += slicesOf(run, block);
      }
      expect(filters.slices).toBe(held);
    }
  }
  for (const world of worlds) world.checkAll();
  expect(worlds.slice(1).map(({ group }) => group.filters.sizeBytes / sliceBytes)).toEqual([
    0, 5, 150,
  ]);
});

test("merges hand their filters to the cache when ids are random", () => {
  const world = worldOf(1, false, 10_000);
  const fetcher = world.engine.indexes["fetcher"];
  const findFilters = fetcher.findFilters.bind(fetcher);
  let loads = 0;
  fetcher.findFilters = (run, block) => {
    loads += 1;
    return findFilters(run, block);
  };
  const random = new Prng(2);
  while (world.engine.indexes.ids.level(2).length < 2) {
    world.step();
    lookUp(world, some(random, entriesOf(world).flat(), 60));
  }
  // Of about a hundred filter blocks. A merge may begin before lookups have touched all of its youngest input.
  expect(loads).toBeLessThan(4);
});

test("time-ordered ids keep the filters of young runs only", () => {
  const world = worldOf(1, true, 10_000);
  const { ids } = world.engine.indexes;
  let young = 0;
  while (ids.level(3).length === 0) {
    world.step();
    // The newest transfers, as a client whose clock lags would probe them. Used-up ids sort above them.
    const newest = (entriesOf(world)[0] ?? []).filter((entry) => entry >> 128n === 0n).slice(-1);
    lookUp(world, Array.from({ length: 60 }, () => newest).flat());
    for (const run of ids.level(0)) young = Math.max(young, run.filterSlices);
  }
  expect(young).toBeGreaterThan(16);
  const [oldest] = ids.level(3);
  expect(oldest!.filterSlices).toBeLessThan(oldest!.blocks / 4);
});
