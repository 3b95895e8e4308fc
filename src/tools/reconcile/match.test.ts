/** The matcher against a search through all pairings, and its invariants on arbitrary input. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { byDay, excessOf, filtered, type Group, type Item, isWithin } from "./items.ts";
import { match } from "./match.ts";

type Given = Partial<Item> & { day: number; reverses?: string | undefined };

function groupOf(rows: readonly Given[], entries: readonly Given[]): Group {
  const usual = { units: 5n, memo: "", references: [], mentions: [] };
  return {
    rows: rows.map((row, line) => ({ ...usual, line, reference: "", ...row })).sort(byDay),
    entries: entries
      .map((entry, at) => ({ ...usual, key: `e${at}`, reverses: undefined, ...entry }))
      .sort(byDay),
  };
}

const itemsOf = (groups: readonly Group[]): Item[] =>
  groups.flatMap(({ rows, entries }) => [...rows, ...entries]);

/** By augmenting paths, which know nothing of the order of days. */
function mostPairs({ rows, entries }: Group, days: number): number {
  const owners = new Map<Item, Item>();
  const place = (row: Item, seen: Set<Item>): boolean =>
    entries.some((entry) => {
      if (seen.has(entry) || Math.abs(entry.day - row.day) > days) return false;
      if (owners.has(entry) && !place(owners.get(entry)!, seen.add(entry))) return false;
      owners.set(entry, row);
      return true;
    });
  return rows.filter((row) => place(row, new Set())).length;
}

test("of equal amounts, exactly those are in doubt that could be left over", async () => {
  const side = fc.array(fc.record({ day: fc.nat(14) }), { maxLength: 8 });
  await fc.assert(
    fc.property(side, side, fc.nat(3), (rows, entries, days) => {
      const all = groupOf(rows, entries);
      const { byAmount, ambiguous, left } = match(all, { from: 0, through: 14 }, days);
      const most = mostPairs(all, days);
      const reach = mostPairs(all, 0) === most ? 0 : days;
      const spare = itemsOf([all]).filter(
        (item) =>
          mostPairs(
            filtered(all, (other) => other !== item),
            reach,
          ) === most,
      );
      const rivals = ambiguous.flatMap(({ rows, entries }): Item[] =>
        rows.length > entries.length ? rows : entries,
      );
      expect(new Set([...rivals, ...itemsOf([left])])).toEqual(new Set(spare));
      expect(
        [...byAmount, ...ambiguous].reduce((sum, group) => sum + mostPairs(group, reach), 0),
      ).toBe(most);
      expect(
        mostPairs({ ...all, rows: left.rows }, reach) +
          mostPairs({ ...all, entries: left.entries }, reach),
      ).toBe(0);
    }),
    { seed: 1, numRuns: 500 },
  );
});

test("nothing is used twice, matches have equal sums, and no money goes missing", async () => {
  const texts = fc.array(fc.constantFrom("a", "b", "c"), { maxLength: 2 });
  const item = fc.record({
    day: fc.nat(12),
    units: fc.constantFrom(1n, 2n, -1n, -2n),
    references: texts,
    mentions: texts.map((values) =>
      values.map((value) => ({ kind: "", value, weight: "word" as const })),
    ),
    target: fc.nat(12),
  });
  const period = { from: 3, through: 9 };
  const excess = (group: Group) => excessOf(filtered(group, (each) => isWithin(each, period)));
  await fc.assert(
    fc.property(fc.array(item), fc.array(item), (rows, entries) => {
      const all = groupOf(
        rows,
        entries.map((entry, at) => ({
          ...entry,
          reverses: entry.target < at ? `e${entry.target}` : undefined,
        })),
      );
      const { byReference, byAmount, differing, ambiguous, left } = match(all, period, 3);
      const groups = [...byReference, ...byAmount, ...differing, ...ambiguous, left];
      expect(new Set(itemsOf(groups)).size).toBe(itemsOf(groups).length);
      expect([...byReference, ...byAmount].filter((group) => excessOf(group) !== 0n)).toEqual([]);
      expect(groups.reduce((sum, group) => sum + excess(group), 0n)).toBe(excess(all));
    }),
    { seed: 2, numRuns: 500 },
  );
});

test("last month's daily payments do not stand in for one that is missing", () => {
  const daily = Array.from({ length: 40 }, (_, day) => ({ day }));
  const all = groupOf(daily.slice(5, 35), daily.toSpliced(20, 1));
  const { left, ambiguous } = match(all, { from: 5, through: 34 }, 5);
  expect([left, ambiguous]).toMatchObject([{ rows: [{ day: 20 }], entries: [] }, []]);
});

test.each([[[]], [["rent"]]])(
  "ten times as many equal items with the references %j are looked at ten times as often",
  (references) => {
    const looksAt = (count: number): number => {
      const items = Array.from({ length: count }, (_, at) => ({ day: at % 4, references }));
      const all = groupOf(
        items,
        items.slice(count / 2).map((item) => ({ ...item, day: item.day + 4 })),
      );
      let looks = 0;
      for (const item of itemsOf([all])) {
        const { day } = item;
        Object.defineProperty(item, "day", {
          get() {
            looks += 1;
            return day;
          },
        });
      }
      expect(match(all, { from: 0, through: 9 }, 5).ambiguous).toHaveLength(1);
      return looks;
    };
    expect(looksAt(4000)).toBeLessThan(11 * looksAt(400));
  },
);
