/** Packed runs with blocks of a server's size, whose stretches pack well, badly or not at all. */
import { describe, expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { blockHeaderWords, blockWords, partSize } from "../../src/storage/format.ts";
import { positionZero } from "../../src/storage/runs/cut-position.ts";
import { IdFinder } from "../../src/storage/runs/id-finder.ts";
import { IndexCursor, noRow, unread } from "../../src/storage/runs/index-cursor.ts";
import { IndexId, runConstantsDefault } from "../../src/storage/runs/options.ts";
import { RangeCursor } from "../../src/storage/runs/range-cursor.ts";
import { entryAt, implementations } from "../support/run-entries.ts";
import { type Entry, entryOf, RunLayout } from "./run-layout.ts";
import { nextBlock } from "./sheet-model.ts";

const rowsMax = 2 ** 40;

/** Sorted entries. Each stretch has a key of its own in the highest word, and so many random bits in its other words. */
function drawSorted(random: Prng, keyWords: number, blockEntries: number, isUnique: boolean) {
  const entries: Entry[] = [];
  for (const [stretch, bits] of [0, 0, 32, 5, 12, 0, 18].entries()) {
    const count = Math.floor(blockEntries * (1 + random.below(20) / 10));
    for (let at = 0; at < count; at += 1) {
      const key = Array.from({ length: keyWords }, () => random.below(2 ** bits));
      key[keyWords - 1] = stretch;
      if (isUnique) key[0] = at;
      const high = bits === 32 ? random.below(255) : 0;
      entries.push({
        row: high * 2 ** 32 + random.below(2 ** Math.max(0, bits - 14)) * 2 ** 14 + at,
        key,
      });
    }
  }
  return entries
    .map((entry) => ({
      ...entry,
      value: entryAt(Uint32Array.from(entryOf(entry)), 0, keyWords + 2),
    }))
    .sort((a, b) => (a.value < b.value ? -1 : 1));
}

/** One packed run, with addresses beyond 16 TiB. */
function lay(id: number, seed: number, kernels: (typeof implementations)[number][1]) {
  const random = new Prng(seed);
  const isShort = id === IndexId.recordTerms;
  const { blockEntriesShort, blockEntriesLong } = runConstantsDefault;
  const blockEntries = isShort ? blockEntriesShort : blockEntriesLong;
  const layout = new RunLayout(seed, blockEntries, {
    kernels,
    filterCacheBytes: 0,
    taken: 2 ** 28,
  });
  layout.packs = () => true;
  const index = layout.index(id);
  const entries = drawSorted(random, index.keyWords, blockEntries, id === IndexId.ids);
  layout.addRun(
    index,
    0,
    positionZero,
    { ...positionZero, transfers: rowsMax, cells: rowsMax },
    entries,
  );
  layout.write();
  return { random, layout, index, entries, run: index.levels[0]![0]! };
}

function seek(layout: RunLayout, cursor: IndexCursor, target: number): number {
  for (let reads = 0; reads <= 2; reads += 1) {
    const row = cursor.seek(target);
    if (row !== unread) return row;
    layout.wait((onDone) => cursor.read(onDone));
  }
  throw new Error("a search reads at most twice");
}

describe.each(implementations)("%s", (_, kernels) => {
  test.each([IndexId.recordTerms, IndexId.ids])("the blocks of index %i are the model's", (id) => {
    const { layout, entries, run } = lay(id, 1, kernels);
    const model = { ...run, entries: entries.map(({ value }) => value) };
    const sheets: number[] = [];
    for (let first = 0; first < run.blocks; first += sheets.at(-1)!) {
      const expected = nextBlock(model, first, run.blocks, true)!;
      const address = run.refs.address(first);
      const stored = layout.file.peek(layout.grid.fileOffset(address), 4 * blockWords);
      expect(address).toBeGreaterThan(2 ** 28);
      expect(run.sheetsEnd(first)).toBe(first + expected.sheets);
      const payload = new Uint32Array(stored.buffer).subarray(blockHeaderWords);
      expect(payload.findIndex((word, at) => word !== expected.payload[at])).toBe(-1);
      sheets.push(expected.sheets);
    }
    expect(sheets).toContain(1);
    expect(sheets.filter((count) => count > 1).length).toBeGreaterThan(1);
  });

  test.each([IndexId.recordTerms, IndexId.userData128])(
    "a walk in index %i gives the rows of its key, step by step and in leaps",
    (id) => {
      const { random, layout, index, entries } = lay(id, 2, kernels);
      const cursor = new IndexCursor(layout.fetcher);
      for (let walk = 0; walk < 40; walk += 1) {
        const { key } = entries[random.below(entries.length)]!;
        const isOwn = (entry: Entry) => entry.key.every((word, at) => word === key[at]);
        const rows = entries.filter(isOwn).map(({ row }) => row);
        const ascending = random.chance(0.5);
        if (!ascending) rows.reverse();
        const leap = [1, 1, 40, 700][walk % 4]!;
        cursor.open(index, Uint32Array.from(key), 0, ascending, ascending ? 0 : rowsMax);
        const wanted: number[] = [];
        for (let at = 0; at < rows.length; at += 1 + random.below(leap)) wanted.push(rows[at]!);
        expect(wanted.map((row) => seek(layout, cursor, row))).toEqual(wanted);
        const beyond = rows.at(-1)! + (ascending ? 1 : -1);
        if (beyond >= 0) expect(seek(layout, cursor, beyond)).toBe(noRow);
      }
    },
  );

  test("a range gives the entries in order from any start, up and down", () => {
    const { random, layout, index, entries, run } = lay(IndexId.recordTerms, 3, kernels);
    const cursor = new RangeCursor(layout.fetcher);
    const [rows, keys] = [new Float64Array(500), new Uint32Array(1000)];
    for (let walk = 0; walk < 60; walk += 1) {
      const border = run.blockEntries * random.below(run.blocks) + 32 * random.below(3);
      const drawn = walk % 2 === 0 ? random.below(entries.length) : border - 1 + random.below(3);
      const start = Math.max(0, Math.min(entries.length - 1, drawn));
      const step = random.chance(0.5) ? 1 : -1;
      const after = step > 0 ? entries.slice(start) : entries.slice(0, start + 1).reverse();
      const expected = after.slice(0, walk < 6 ? undefined : 700).map(({ row }) => row);
      cursor.open(index, Uint32Array.from(entries[start]!.key), 0, entries[start]!.row, step);
      const found: number[] = [];
      for (let count = 1; count !== 0 && found.length < expected.length;) {
        count = cursor.take(rows, keys, Math.min(500, expected.length - found.length));
        if (count === unread) layout.wait((onDone) => cursor.read(onDone));
        else found.push(...rows.subarray(0, count));
      }
      expect(found.join()).toBe(expected.join());
    }
  });

  test("every id is found and its neighbour is not, alone and among many", () => {
    const { random, layout, index, entries } = lay(IndexId.ids, 4, kernels);
    const finder = new IdFinder(index, layout.options, layout.fetcher, layout.filters);
    for (const count of [...Array<number>(300).fill(1), 2, 5, 900, 900]) {
      const asked = Array.from({ length: count }, () => {
        const { key, row } = entries[random.below(entries.length)]!;
        return random.chance(0.7) ? { key, row } : { key: key.with(0, key[0]! + 2 ** 20), row: -1 };
      });
      const words = Uint32Array.from(asked.flatMap(({ key }) => key));
      const offsets = Uint32Array.from(asked.keys(), (at) => 4 * at);
      const found = new Float64Array(count);
      layout.wait((onDone) => finder.find(words, offsets, count, found, onDone));
      expect([...found]).toEqual(asked.map(({ row }) => row + 1));
    }
  });
});

describe("a lookup in a sheet", () => {
  function denseIds(repairs: boolean) {
    const layout = new RunLayout(1, runConstantsDefault.blockEntriesLong, { repairs });
    layout.packs = () => true;
    const index = layout.index(IndexId.ids);
    const entries = Array.from({ length: 20_000 }, (_, row) => ({ row, key: [row, 0, 0, 9] }));
    layout.addRun(index, 0, positionZero, { ...positionZero, transfers: entries.length }, entries);
    layout.write();
    const finder = new IdFinder(index, layout.options, layout.fetcher, layout.filters);
    const found = new Float64Array(1);
    const find = (row: number, onDone: () => void) =>
      finder.find(Uint32Array.of(row, 0, 0, 9), Uint32Array.of(0), 1, found, onDone);
    return { layout, run: index.levels[0]![0]!, found, find };
  }

  test("reads one part, which then serves the ids of other sheets too", () => {
    const { layout, run, found, find } = denseIds(false);
    expect([run.blocks, run.sheetsEnd(0)]).toEqual([8, 8]);
    const before = layout.file.readBytes;
    layout.wait((onDone) => find(3500, onDone));
    expect(layout.file.readBytes - before).toBe(partSize);
    expect([find(2600, () => {}), found[0]]).toEqual([true, 2601]);
  });

  test.each([false, true])("never serves a damaged part, with a peer: %s", (repairs) => {
    const { layout, run, found, find } = denseIds(repairs);
    const address = run.refs.address(0);
    const copy = layout.file.allocate(4 * blockWords);
    copy.bytes.set(layout.file.peek(layout.grid.fileOffset(address), 4 * blockWords));
    layout.file.flip(layout.grid.fileOffset(address) + partSize + 1, 2);
    let calls = 0;
    expect(find(3500, () => calls++)).toBe(false);
    while (layout.file.tick());
    expect([calls, found[0], layout.damaged.length]).toEqual([0, 0, repairs ? 0 : 1]);
    if (!repairs) return;
    expect(layout.grid.repairs!.offer(address, copy, 0)).toBe(true);
    expect([calls, found[0]]).toEqual([1, 3501]);
  });
});
