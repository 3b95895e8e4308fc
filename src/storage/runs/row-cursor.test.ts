import { describe, expect, test } from "vitest";
import { drawParts, type Entry, RunLayout } from "../../../test/storage/run-layout.ts";
import { Prng } from "../../core/prng.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { positionZero } from "./cut-position.ts";
import type { EntryBuffer } from "./entry-buffer.ts";
import { noRow, unread } from "./index-cursor.ts";
import { IndexId } from "./options.ts";
import { RowCursor } from "./row-cursor.ts";
import type { SortedIndex } from "./sorted-index.ts";

const column = { recordWords: 2, keyAt: 1, lowMask: -1, highMask: 0 };
const highKey = 0xffff_ffff;

/** An index over the rows from `firstRow` on, and each row's key. */
interface Column {
  readonly index: SortedIndex;
  readonly firstRow: number;
  readonly keys: readonly number[];
}

/** Stretches in which few keys alternate, one key stays, or all differ. */
function drawKeys(random: Prng, rows: number): number[] {
  let variety = 1;
  return Array.from({ length: rows }, () => {
    if (random.chance(0.03)) variety = [1, 2, 3, 50][random.below(4)]!;
    const key = random.below(variety);
    return key === 1 ? highKey : key + 1;
  });
}

/** Adds rows as ops do: one by one, or in columns of any length. */
function addRows(
  { index, firstRow, keys }: Column,
  first: number,
  end: number,
  random: Prng,
): void {
  const records = Uint32Array.from([...keys.flatMap((key) => [7, key]), 7]);
  for (let at = first; at < end;) {
    const count = Math.min(end - at, 1 + random.below(random.chance(0.5) ? 2 : 90));
    if (count === 1) index.addShort(firstRow + at, keys[at]!, 0);
    else index.addColumn(firstRow + at, count, records, 2 * at, column);
    at += count;
    if (random.chance(0.3)) index.active.tidy();
  }
}

function entriesOf(buffer: EntryBuffer): Entry[] {
  buffer.seal();
  return buffer.segments.flatMap(({ words, count }) =>
    Array.from({ length: count }, (_, entry) => ({
      row: u64ReadNumber(words, 4 * entry),
      key: [words[4 * entry + 2]!, words[4 * entry + 3]!],
    })),
  );
}

/** Spreads rows over runs and both generations. Some runs hold two generations, as after a merge. */
function lay(layout: RunLayout, random: Prng, firstRow: number, rows: number): Column {
  const index = layout.index(IndexId.code, 16 + random.below(40));
  index.masksFrom = firstRow + [0, random.below(rows), rows, Infinity][random.below(5) % 4]!;
  const laid = { index, firstRow, keys: drawKeys(random, rows) };
  const generation = (first: number, end: number): EntryBuffer => {
    index.active = layout.buffer(index, 16 + random.below(40));
    addRows(laid, first, end, random);
    return index.active;
  };
  const parts = drawParts(random, rows, 12);
  const active = random.chance(0.8) ? parts.pop() : undefined;
  const sealed = random.chance(0.5) ? parts.pop() : undefined;
  const cutAt = (at: number) => ({ ...positionZero, transfers: firstRow + at });
  for (const { first, end, level } of parts) {
    const middle = random.range(first, end);
    const entries = [
      ...entriesOf(generation(first, middle)),
      ...entriesOf(generation(middle, end)),
    ];
    layout.addRun(index, level, cutAt(first), cutAt(end), entries);
    if (random.chance(0.5)) layout.write();
  }
  if (sealed !== undefined) {
    index.sealed = generation(sealed.first, sealed.end);
    index.sealed.seal();
  }
  generation(active?.first ?? 0, active?.end ?? 0);
  return laid;
}

function seek(layout: RunLayout, cursor: RowCursor, target: number): number {
  for (let reads = 0; ; reads += 1) {
    const row = cursor.seek(target);
    if (row !== unread) return row;
    expect(reads).toBeLessThan(100);
    layout.wait((onDone) => cursor.read(onDone));
  }
}

const rowsWith = ({ firstRow, keys }: Column, key: number): number[] =>
  keys.flatMap((each, at) => (each === key ? [firstRow + at] : []));

describe.each([0, 2 ** 20 - 100, 2 ** 32 - 205, 2 ** 40 - 600])("from row %i on", (firstRow) => {
  test("a walk finds the rows of its key, among single entries and masks", () => {
    for (let seed = 0; seed < 25; seed += 1) {
      const random = new Prng(seed);
      const layout = new RunLayout(seed, 1 + random.below(9));
      const rows = 1 + random.below(600);
      const laid = lay(layout, random, firstRow, rows);
      const cursor = new RowCursor(layout.fetcher);
      for (let walk = 0; walk < 24; walk += 1) {
        const key = [1, highKey, 3, 9, 99][random.below(5)]!;
        const step = random.chance(0.5) ? 1 : -1;
        const all = step === 1 ? rowsWith(laid, key) : rowsWith(laid, key).reverse();
        const end = step === 1 ? 0 : rows - 1;
        let target = firstRow + (random.chance(0.4) ? end : random.below(rows));
        cursor.open(laid.index, Uint32Array.of(5, key, 0), 1, step === 1, target);
        const found: number[] = [];
        const expected: number[] = [];
        while (target >= firstRow && expected.at(-1) !== noRow) {
          found.push(seek(layout, cursor, target));
          expected.push(all.find((row) => step * (row - target) >= 0) ?? noRow);
          // Asks again, goes to the row, behind it, or leaps.
          const from = random.chance(0.1) ? target : expected.at(-1)!;
          target =
            from + step * (random.chance(0.7) ? 1 : random.below(random.chance(0.5) ? 4 : 80));
        }
        expect(found).toEqual(expected);
      }
    }
  });

  test("two walks pass rows that only one of them has, and no other", () => {
    let passed = 0;
    for (let seed = 0; seed < 40; seed += 1) {
      const random = new Prng(seed);
      const layout = new RunLayout(seed, 1 + random.below(200));
      const rows = 1 + random.below(600);
      const columns = [0, 1].map(() => lay(layout, random, firstRow, rows));
      const [first, second] = [new RowCursor(layout.fetcher), new RowCursor(layout.fetcher)];
      // The same cursors walk twice, so what they remember of the first walk must not show.
      for (const keys of [
        [1, highKey],
        [3, 1],
      ]) {
        const step = random.chance(0.5) ? 1 : -1;
        const start = firstRow + (step === 1 ? 0 : rows - 1);
        for (const [at, cursor] of [first, second].entries()) {
          cursor.open(columns[at]!.index, Uint32Array.of(keys[at]!, 0), 0, step === 1, start);
        }
        const common: number[] = [];
        for (let target = start; target >= firstRow;) {
          const one = seek(layout, first, target);
          const other = one === noRow ? noRow : seek(layout, second, target);
          if (other === noRow) break;
          if (one === other) common.push(one);
          target = one === other ? one + step : step * Math.max(step * one, step * other);
          const next = first.pass(second);
          if (next === unread || step * (next - target) <= 0) continue;
          if (Math.min(one, other) >= columns[0]!.index.masksFrom) passed += 1;
          target = next;
        }
        const [these, those] = columns.map((laid, at) => rowsWith(laid, keys[at]!));
        const expected = these!.filter((row) => those!.includes(row));
        expect(common).toEqual(step === 1 ? expected : expected.reverse());
      }
    }
    expect(passed).toBeGreaterThan(30);
  });

  test("a generation has one entry per key and span, however its rows were added", () => {
    for (let seed = 0; seed < 20; seed += 1) {
      const random = new Prng(seed);
      const index = new RunLayout(seed, 9).index(IndexId.ledger, 16 + random.below(30));
      index.masksFrom = firstRow + random.below(40);
      const keys = drawKeys(random, 500);
      addRows({ index, firstRow, keys }, 0, keys.length, random);
      const expected = new Map<string, number>();
      for (const [at, key] of keys.entries()) {
        const row = firstRow + at;
        const masked = row >= index.masksFrom;
        const name = masked ? `${key},1 ${Math.floor(row / 16)}` : `${key},0 ${row}`;
        const before = expected.get(name) ?? Math.floor(row / 16) * 65_536;
        expected.set(name, masked ? before + 2 ** (row % 16) : row);
      }
      const lines = [...expected].map(([name, row]) => `${name.split(" ")[0]} ${row}`);
      const entries = entriesOf(index.active).map(({ key, row }) => `${key} ${row}`);
      expect(entries.sort()).toEqual(lines.sort());
      expect(index.active.count).toBe(lines.length);
    }
  });
});

test("a row that only changes a mask shows in the sorted copy of the tail", () => {
  const layout = new RunLayout(1, 9);
  const index = layout.index(IndexId.ledger, 64);
  index.masksFrom = 0;
  const cursor = new RowCursor(layout.fetcher);
  for (let row = 0; row < 5; row += 1) {
    index.addShort(row, 1, 0);
    for (let filter = 0; filter < 20; filter += 1) {
      cursor.open(index, Uint32Array.of(1, 0), 0, false, 9);
      expect(cursor.seek(9)).toBe(row);
    }
  }
});

test("the estimate counts rows, not masks", () => {
  const layout = new RunLayout(1, 50);
  const index = layout.index(IndexId.ledger, 64);
  index.masksFrom = 0;
  const laid = { index, firstRow: 0, keys: Array<number>(16_000).fill(1) };
  const random = new Prng(1);
  addRows(laid, 0, 8000, random);
  const end = { ...positionZero, transfers: 8000 };
  layout.addRun(index, 0, positionZero, end, entriesOf(index.active));
  index.active = layout.buffer(index, 64);
  addRows(laid, 8000, 16_000, random);
  const cursor = new RowCursor(layout.fetcher);
  cursor.open(index, Uint32Array.of(1, 0), 0, true, 0);
  expect(cursor.estimate).toBe(16_000);
});

test("a buffer that is reused within a span starts new entries", () => {
  const index = new RunLayout(1, 9).index(IndexId.ledger, 64);
  index.masksFrom = 0;
  index.addShort(15, 1, 0);
  index.addShort(16, 1, 0);
  index.active.clear();
  index.addShort(17, 1, 0);
  index.addShort(18, 1, 0);
  expect(entriesOf(index.active)).toEqual([{ row: 65_536 + 0b110, key: [1, 1] }]);
});
