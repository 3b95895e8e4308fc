import { describe, expect, test } from "vitest";
import { drawParts, type Entry, RunLayout } from "../../../test/storage/run-layout.ts";
import { implementations } from "../../../test/support/run-entries.ts";
import { Prng } from "../../core/prng.ts";
import { sliceWords } from "../../native/kernels/sorted-runs/filter-slices.ts";
import { probeRunsMax } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { positionZero } from "./cut-position.ts";
import { IdFinder } from "./id-finder.ts";
import { IndexId } from "./options.ts";
import type { SortedIndex } from "./sorted-index.ts";

interface Ids {
  readonly layout: RunLayout;
  readonly index: SortedIndex;
  /** Every id that a run has, as text, with its reference. */
  readonly references: ReadonlyMap<string, number>;
  readonly known: readonly number[][];
}

/** Runs of random ids, some of them used up, in random levels. */
function lay(random: Prng, layout: RunLayout, rows: number, runsMax: number): Ids {
  const index = layout.index(IndexId.ids);
  const references = new Map<string, number>();
  const known: number[][] = [];
  let usedUp = 0;
  for (const { first, end, level } of drawParts(random, rows, runsMax)) {
    const entries: Entry[] = [];
    const usedUpIds = usedUp;
    for (let row = first; row < end; row += 1) {
      const key = drawId(random);
      if (references.has(key.join())) continue;
      known.push(key);
      if (random.chance(0.2)) {
        entries.push({ row: usedUp, key, usedUp: true });
        references.set(key.join(), -1 - usedUp);
        usedUp += 1;
      } else {
        entries.push({ row, key });
        references.set(key.join(), row + 1);
      }
    }
    layout.addRun(
      index,
      level,
      { ...positionZero, transfers: first, usedUpIds, accounts: 0 },
      { ...positionZero, transfers: end, usedUpIds: usedUp, accounts: 0 },
      entries,
    );
    if (random.chance(0.4)) layout.write();
  }
  return { layout, index, references, known };
}

/** Sequential ones among them, and such that differ in one word only. */
function drawId(random: Prng): number[] {
  const id = [0, 0, 0, 0];
  if (random.chance(0.5)) id[random.below(4)] = 1 + random.below(400);
  else for (let word = 0; word < 4; word += 1) id[word] = random.below(2 ** 32);
  return id;
}

/** Asks for ids, known and unknown ones, some twice; expects what the map has. */
function ask(random: Prng, { layout, references, known }: Ids, finder: IdFinder): void {
  const count = random.below(120);
  const words = new Uint32Array(count * 6 + 6);
  const offsets = new Uint32Array(count + 3);
  const asked: number[][] = [];
  for (let at = 0; at < count; at += 1) {
    const id =
      known.length > 0 && random.chance(0.6) ? known[random.below(known.length)]! : drawId(random);
    asked.push(id);
    offsets[at] = at * 6 + 1;
    words.set(id, at * 6 + 1);
  }
  const found = new Float64Array(count + 1).fill(77);
  layout.wait((onDone) => finder.find(words, offsets, count, found, onDone));
  expect([...found.subarray(0, count)]).toEqual(asked.map((id) => references.get(id.join()) ?? 0));
  expect(found[count]).toBe(77);
}

describe.each(implementations)("%s", (_, kernels) => {
  test.each(Array.from({ length: 20 }, (_, seed) => seed))(
    "finds every id in the run that has it, and no other (seed %i)",
    (seed) => {
      const random = new Prng(seed);
      // No filters, a few slices, or all.
      const filterCacheBytes = [0, 3, 40, 10_000][seed % 4]! * sliceWords * 4;
      const layout = new RunLayout(seed, 1 + random.below(12), { kernels, filterCacheBytes });
      const ids = lay(random, layout, random.below(400), 12);
      // With room for few ids or candidates a lookup takes several rounds.
      const room = random.chance(0.5) ? probeRunsMax + random.below(20) : undefined;
      const roundIds = random.chance(0.5) ? 1 + random.below(60) : 120;
      const finder = new IdFinder(
        ids.index,
        { ...layout.options, roundIds },
        layout.fetcher,
        layout.filters,
        room,
      );
      for (let order = 0; order < 12; order += 1) {
        ask(random, ids, finder);
        if (order === 6) layout.write();
      }
      expect(layout.damaged).toEqual([]);
    },
  );
});

describe("ids of long blocks", () => {
  const blockEntries = 2720;
  const rows = 3 * blockEntries - 100;

  /** One run of full blocks, on disk, with no filter in memory; the id of row r is ids[r]. */
  function longRun(draw: (row: number) => number[]): {
    layout: RunLayout;
    finder: IdFinder;
    ids: readonly number[][];
  } {
    const layout = new RunLayout(1, blockEntries, { filterCacheBytes: 0 });
    const index = layout.index(IndexId.ids);
    const ids = Array.from({ length: rows }, (_, row) => draw(row));
    const end = { ...positionZero, transfers: rows, usedUpIds: 0, accounts: 0 };
    const entries = ids.map((key, row) => ({ row, key }));
    layout.addRun(
      index,
      0,
      { ...positionZero, transfers: 0, usedUpIds: 0, accounts: 0 },
      end,
      entries,
    );
    layout.write();
    return {
      layout,
      finder: new IdFinder(index, layout.options, layout.fetcher, layout.filters),
      ids,
    };
  }

  function find({ layout, finder }: ReturnType<typeof longRun>, asked: readonly number[][]) {
    const words = Uint32Array.from(asked.flat());
    const offsets = Uint32Array.from(asked.keys(), (at) => at * 4);
    const found = new Float64Array(asked.length);
    const before = layout.file.readBytes;
    layout.wait((onDone) => finder.find(words, offsets, asked.length, found, onDone));
    return { found: [...found], bytes: layout.file.readBytes - before };
  }

  const random = new Prng(7);
  const word = () => random.below(2 ** 32);
  test.each([
    ["random", 14_000, () => [word(), word(), word(), word()]],
    ["sequential", 14_000, (row: number) => [row + 1, 0, 0, 0]],
    // Most of a block within a thousandth of its range, so that guesses are of no use.
    [
      "bunched",
      120_000,
      (row: number) => [row, 0, 0, row % 50 === 0 ? word() : 5_000_000 + random.below(99)],
    ],
  ] as const)("that are %s are found, with %i bytes read for each at most", (_, bytesMax, draw) => {
    const run = longRun(draw);
    let bytes = 0;
    const singles = 150;
    for (let order = 0; order < singles; order += 1) {
      const row = random.below(rows);
      const one = find(run, [run.ids[row]!]);
      expect(one.found).toEqual([row + 1]);
      bytes += one.bytes;
    }
    expect(bytes / singles).toBeLessThan(bytesMax);
    // Some of them unknown, and many in one block.
    const drawn = Array.from({ length: 300 }, () => random.below(rows));
    const asked = drawn.map((row, at) => (at % 3 === 0 ? [1, 2, 3, word()] : run.ids[row]!));
    const expected = drawn.map((row, at) => (at % 3 === 0 ? 0 : row + 1));
    expect(find(run, asked).found).toEqual(expected);
    for (let at = 0; at < 60; at += 1) {
      expect(find(run, [asked[at]!]).found).toEqual([expected[at]]);
    }
  });
});

describe("one lookup", () => {
  /** Two runs of ids 0 … 999 and 1000 … 1999 in plain blocks of ten, all on disk. */
  function twoRuns(repairs: boolean): { layout: RunLayout; index: SortedIndex } {
    const layout = new RunLayout(1, 10, { repairs });
    layout.packs = () => false;
    const index = layout.index(IndexId.ids);
    for (const first of [0, 1000]) {
      const entries: Entry[] = [];
      for (let row = first; row < first + 1000; row += 1)
        entries.push({ row, key: [row, 0, 0, 9] });
      const at = (transfers: number) => ({ ...positionZero, transfers, usedUpIds: 0, accounts: 0 });
      layout.addRun(index, 0, at(first), at(first + 1000), entries);
    }
    layout.write();
    return { layout, index };
  }

  function askFor(rows: readonly number[]): { words: Uint32Array; offsets: Uint32Array } {
    return {
      words: Uint32Array.from(rows.flatMap((row) => [row, 0, 0, 9])),
      offsets: Uint32Array.from(rows.keys(), (at) => at * 4),
    };
  }

  test("reads each block once, and all at the same time", () => {
    const { layout, index } = twoRuns(false);
    const finder = new IdFinder(index, layout.options, layout.fetcher, layout.filters);
    // Every second block of each run; of each block three ids, far apart in the request.
    const rows = [3, 9, 0].flatMap((row) =>
      Array.from({ length: 100 }, (_, block) => block * 20 + row),
    );
    const { words, offsets } = askFor(rows);
    const references = new Float64Array(rows.length);
    layout.file.inFlightMax = 0;
    let reads = 0;
    const read = layout.grid.readPart.bind(layout.grid);
    layout.grid.readPart = (...given) => {
      reads += 1;
      read(...given);
    };
    layout.wait((onDone) => finder.find(words, offsets, rows.length, references, onDone));
    expect([...references]).toEqual(rows.map((row) => row + 1));
    expect(reads).toBe(100);
    expect(layout.file.inFlightMax).toBe(100);
  });

  test("of unknown ids needs no block", () => {
    const { layout, index } = twoRuns(false);
    const finder = new IdFinder(index, layout.options, layout.fetcher, layout.filters);
    const words = Uint32Array.from([5, 0, 0, 8, 2000, 0, 0, 9, 5, 0, 0, 10]);
    const references = new Float64Array(3).fill(1);
    const done = finder.find(words, Uint32Array.of(0, 4, 8), 3, references, () => {});
    expect(done).toBe(true);
    expect([...references]).toEqual([0, 0, 0]);
  });

  test("a damaged block is reported by name and never served", () => {
    const { layout, index } = twoRuns(false);
    const finder = new IdFinder(index, layout.options, layout.fetcher, layout.filters);
    const run = index.levels[0]![1]!;
    layout.file.flip(layout.grid.fileOffset(run.refs.address(4)) + 300, 2);
    const { words, offsets } = askFor([1045, 3]);
    const references = new Float64Array(2);
    let called = false;
    const done = finder.find(words, offsets, 2, references, () => {
      called = true;
    });
    expect(done).toBe(false);
    while (layout.file.tick());
    expect(called).toBe(false);
    expect(layout.damaged.length).toBe(1);
    expect(layout.damaged[0]!.name).toContain("run block 4");
    expect(references[0]).toBe(0);
  });

  test("waits for a block that another replica has", () => {
    const { layout, index } = twoRuns(true);
    const finder = new IdFinder(index, layout.options, layout.fetcher, layout.filters);
    const run = index.levels[0]![1]!;
    const address = run.refs.address(4);
    const at = layout.grid.fileOffset(address);
    const sound = layout.file.peek(at, 65_536);
    layout.file.flip(at + 300, 2);
    const { words, offsets } = askFor([1045, 3]);
    const references = new Float64Array(2);
    let called = 0;
    const onDone = (): void => {
      called += 1;
    };
    expect(finder.find(words, offsets, 2, references, onDone)).toBe(false);
    while (layout.file.tick());
    expect(called).toBe(0);
    expect(layout.wanted.map((block) => block.address)).toEqual([address]);
    const copy = layout.file.allocate(65_536);
    copy.bytes.set(sound);
    expect(layout.grid.repairs!.offer(address, copy, 0)).toBe(true);
    expect(called).toBe(1);
    expect([...references]).toEqual([1046, 4]);
  });
});
