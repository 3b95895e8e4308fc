/** What lookups load and what the cache keeps, on runs of full blocks laid out by hand. */

import { describe, expect, test } from "vitest";
import { RunLayout } from "../../../test/storage/run-layout.ts";
import { Prng } from "../../core/prng.ts";
import { sliceRowWords, sliceWords } from "../../native/kernels/sorted-runs/filter-slices.ts";
import { runKernels } from "../../native/kernels/sorted-runs/kernels.ts";
import { filterIdsMax } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { positionZero } from "./cut-position.ts";
import { slicesOf } from "./filter-cache.ts";
import { IdFinder } from "./id-finder.ts";
import { IndexId } from "./options.ts";
import type { Run } from "./run.ts";

const sliceBytes = sliceWords * 4;

/** Runs on disk, oldest first, with an empty cache as after a start. */
class Ledger {
  readonly layout: RunLayout;
  readonly runs: Run[] = [];
  readonly ids: number[][] = [];
  readonly finder: IdFinder;
  private readonly random = new Prng(3);

  /** @param shape - Level and blocks of each run. */
  constructor(
    shape: readonly [number, number][],
    slices: number,
    { ordered = false, repairs = false } = {},
  ) {
    const filterCacheBytes = slices * sliceBytes;
    const layout = new RunLayout(1, filterIdsMax, {
      kernels: runKernels(),
      repairs,
      filterCacheBytes,
    });
    const index = layout.index(IndexId.ids);
    const at = () => ({ ...positionZero, transfers: this.ids.length, usedUpIds: 0, accounts: 0 });
    for (const [level, blocks] of shape) {
      const first = at();
      const entries = Array.from({ length: blocks * filterIdsMax }, () => {
        const row = this.ids.length;
        this.ids.push(ordered ? [0, 0, 0, row] : this.randomId());
        return { row, key: this.ids[row]! };
      });
      layout.addRun(index, level, first, at(), entries);
      this.runs.push(index.level(level).at(-1)!);
      layout.filters.release(this.runs.at(-1)!);
    }
    layout.write();
    this.layout = layout;
    this.finder = new IdFinder(index, layout.options, layout.fetcher, layout.filters);
  }

  randomId(): number[] {
    return [this.random.u32(), this.random.u32(), this.random.u32(), this.random.u32()];
  }

  newIds(count: number): number[][] {
    return Array.from({ length: count }, () => this.randomId());
  }

  begin(ids: readonly number[][], found: Float64Array, onDone: () => void): boolean {
    const offsets = Uint32Array.from(ids.keys(), (at) => at * 4);
    return this.finder.find(Uint32Array.from(ids.flat()), offsets, ids.length, found, onDone);
  }

  /** The references, and the number of reads. */
  find(ids: readonly number[][]): { found: number[]; reads: number } {
    const { file } = this.layout;
    const before = file.reads;
    const found = new Float64Array(ids.length);
    this.layout.wait((onDone) => this.begin(ids, found, onDone));
    return { found: [...found], reads: file.reads - before };
  }

  /** Per run: the slices in memory. */
  get slices(): number[] {
    return this.runs.map((run) => run.filterSlices);
  }
}

test("the first lookup of random ids reads each filter block once, instead of the entries", () => {
  const ledger = new Ledger(
    [
      [1, 15],
      [0, 4],
    ],
    1000,
  );
  const ids = ledger.newIds(300);
  expect(ledger.find(ids)).toEqual({ found: ids.map(() => 0), reads: 3 + 1 });
  expect(ledger.slices).toEqual([60, 16]);
  expect(ledger.find(ledger.newIds(300)).reads).toBe(0);
});

test("lookups of existing time-ordered ids load no filter, and an absent id loads only its own block", () => {
  const ledger = new Ledger(
    [
      [1, 15],
      [0, 4],
    ],
    1000,
    { ordered: true },
  );
  const rows = Array.from({ length: 100 }, (_, at) => at * 500);
  for (let again = 0; again < 2; again += 1) {
    expect(ledger.find(rows.map((row) => ledger.ids[row]!)).found).toEqual(
      rows.map((row) => row + 1),
    );
  }
  expect(ledger.slices).toEqual([0, 0]);
  for (const low of [1, 2]) ledger.find([[low, 0, 0, 8 * filterIdsMax]]);
  expect(ledger.slices).toEqual([28, 0]);
  expect([6, 7, 13, 14].map((block) => slicesOf(ledger.runs[0]!, block))).toEqual([0, 4, 4, 0]);
});

test("beyond the budget, large runs give up slices first, and then nothing is loaded again", () => {
  const ledger = new Ledger(
    [
      [3, 21],
      [0, 2],
    ],
    2 * 21 + 2 * 4,
  );
  const { layout } = ledger;
  for (let batch = 0; batch < 20; batch += 1) ledger.find(ledger.newIds(1000));
  // Ranks 3 and 5 of the large run come before rank 6, the small run's last slices, and those before rank 7.
  expect(ledger.slices).toEqual([42, 8]);
  for (let block = 0; block < 21; block += 1) expect(slicesOf(ledger.runs[0]!, block)).toBe(2);
  let loads = 0;
  const add = layout.filters.add.bind(layout.filters);
  layout.filters.add = (...given) => {
    loads += 1;
    add(...given);
  };
  let reads = 0;
  for (let batch = 0; batch < 10; batch += 1) reads += ledger.find(ledger.newIds(1000)).reads;
  expect(loads).toBe(0);
  // Two slices let 0.7 % pass.
  expect(reads).toBeLessThan(100);
  expect(layout.filters.sizeBytes).toBe(50 * sliceBytes);
});

test("refinements beyond the limit of a round wait for the next, and every id is found meanwhile", () => {
  const ledger = new Ledger([[1, 21]], 1000);
  const rows = Array.from({ length: 21 }, (_, block) => block * filterIdsMax);
  const lookUp = (): number[] => {
    const absent = ledger.newIds(500);
    const { found } = ledger.find([...rows.map((row) => ledger.ids[row]!), ...absent]);
    expect(found).toEqual([...rows.map((row) => row + 1), ...absent.map(() => 0)]);
    return ledger.slices;
  };
  expect([lookUp(), lookUp()].at(-1)).toEqual([4 * 21]);
  for (let slice = 0; slice < 3 * 21; slice += 1)
    ledger.layout.filters["dropSlice"](ledger.runs[0]!, slice % 21);
  Object.assign(ledger.finder["filterReads"], { refinementsMax: 1 });
  // The first lookup misses the filters. Each later one completes the seven of one block.
  expect([lookUp(), lookUp(), lookUp(), lookUp()].flat()).toEqual([21, 42, 63, 84]);
});

test("filters of equal rank do not replace each other", () => {
  const ledger = new Ledger(
    [
      [1, 14],
      [1, 7],
    ],
    10,
  );
  const held = (): string =>
    ledger.runs.map((run) => run.filterTable.filter((_, at) => at % sliceRowWords > 0)).join();
  for (let batch = 0; batch < 3; batch += 1) ledger.find(ledger.newIds(100));
  const before = held();
  ledger.find(ledger.newIds(100));
  expect(held()).toBe(before);
  expect(ledger.layout.filters.slices).toBe(10);
});

test("idle filters make room for filters that are used, whatever their rank", () => {
  const ledger = new Ledger(
    [
      [3, 7],
      [0, 7],
    ],
    28,
    { ordered: true },
  );
  const absent = (first: number): number[][] =>
    Array.from({ length: 1000 }, (_, at) => [1, 0, 0, first + at * 19]);
  for (let batch = 0; batch < 2; batch += 1) ledger.find(absent(7 * filterIdsMax));
  expect(ledger.slices).toEqual([0, 28]);
  for (let batch = 0; batch < 12; batch += 1) ledger.find(absent(0));
  expect(ledger.slices).toEqual([28, 0]);
});

describe("while a filter block is read", () => {
  function begun(repairs: boolean, damage: boolean) {
    const ledger = new Ledger(
      [
        [1, 3],
        [0, 2],
      ],
      1000,
      { repairs },
    );
    const { layout } = ledger;
    const address = ledger.runs[0]!.filterRefs.address(0);
    const sound = layout.file.peek(layout.grid.fileOffset(address), 65_536);
    if (damage) layout.file.flip(layout.grid.fileOffset(address) + 9000, 2);
    const found = new Float64Array(2);
    const state = { done: 0 };
    const onDone = (): void => {
      state.done += 1;
    };
    expect(ledger.begin([ledger.ids[5]!, ledger.ids[9000]!], found, onDone)).toBe(false);
    return { ledger, layout, address, sound, found, state };
  }

  test("damage is reported by name, and the block is never used", () => {
    const { ledger, layout, address, state } = begun(false, true);
    while (layout.file.tick());
    expect(layout.damaged.map(({ name }) => name)).toEqual([
      `grid block ${address} (transfer ids, run filters 0–2)`,
    ]);
    expect([state.done, ledger.slices[0]]).toEqual([0, 0]);
  });

  test("the lookup waits for another replica's copy", () => {
    const { ledger, layout, address, sound, found, state } = begun(true, true);
    while (layout.file.tick());
    expect([state.done, ...layout.wanted.map((block) => block.address)]).toEqual([0, address]);
    const copy = layout.file.allocate(65_536);
    copy.bytes.set(sound);
    expect(layout.grid.repairs!.offer(address, copy, 0)).toBe(true);
    while (layout.file.tick());
    expect([state.done, ...found]).toEqual([1, 6, 9001]);
    expect(ledger.slices).toEqual([12, 8]);
  });

  test("its run may be merged: the ids are found, and its filters are not kept", () => {
    const { ledger, layout, found, state } = begun(false, false);
    ledger.runs[0]!.release(layout.grid);
    layout.filters.release(ledger.runs[0]!);
    while (layout.file.tick());
    expect([state.done, ...found]).toEqual([1, 6, 9001]);
    expect(ledger.slices).toEqual([0, 8]);
    expect(layout.filters.slices).toBe(8);
  });
});
