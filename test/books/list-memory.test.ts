// @module-tag quick
/** What lists remember has limits. Beyond them, a list may skip less, but never a record that it needs. */
import { expect, test } from "vitest";
import type { Disk } from "../../src/ledger/books/disk.ts";
import { HoldCensus } from "../../src/ledger/books/hold-census.ts";
import { NameGaps } from "../../src/ledger/books/name-gaps.ts";
import type { Page } from "../../src/ledger/books/page.ts";

const cells = 2 ** 22;

function pageAt(row: number): Page {
  const page = { cells, row, from: 0, through: 10, step: 1 };
  const moveTo = (from: number, to: number) => void Object.assign(page, { from, row: to });
  return Object.assign(page, { moveTo }) as Page;
}

test.each([
  [2 ** 20, true],
  [2 ** 20 + 1, false],
])("a census of %i holds lets a list skip the rows between them: %s", (holds, skips) => {
  const census = new HoldCensus(cells);
  for (let hold = 0; hold < holds; hold += 1) census.add(0, 2 * hold);
  census.sort();
  const last = 2 * (holds - 1);
  const page = pageAt(last - 1);
  expect([census.skip(page), page.from, page.row]).toEqual([skips, 0, skips ? last : last - 1]);
});

function openGaps() {
  const page = pageAt(0);
  const gaps = new NameGaps({ chunkRows: (rows: number) => rows } as Disk, page);
  const skipFrom = (row: number): number => {
    page.moveTo(0, row);
    gaps.skip();
    return page.row;
  };
  return { gaps, skipFrom };
}

test("one gap too many drops the one with the fewest records, and joins no others", () => {
  const { gaps, skipFrom } = openGaps();
  const firsts = Array.from({ length: 1025 }, (_, at) => 100 * at);
  gaps.begin([1]);
  for (const first of firsts) gaps.add(first, first + 50, first === 700 ? 20 : 30);
  expect(firsts.map(skipFrom)).toEqual(firsts.map((first) => (first === 700 ? 700 : first + 50)));
  expect(firsts.filter((first) => skipFrom(first + 50) !== first + 50)).toEqual([]);
});

test("one list too many drops the one that was used longest ago, and no list gets another's gaps", () => {
  const { gaps, skipFrom } = openGaps();
  const lists = Array.from({ length: 65 }, (_, at) => at);
  for (const list of lists) {
    gaps.begin([0]);
    gaps.begin([list]).add(0, 100 + list, 20);
  }
  const skipped = lists.map((list) => {
    gaps.begin([list]);
    return skipFrom(0);
  });
  expect(skipped).toEqual(lists.map((list) => (list === 1 ? 0 : 100 + list)));
});
