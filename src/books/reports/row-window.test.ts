// @module-tag quick
import { expect, test } from "vitest";
import { Prng } from "../../core/prng.ts";
import { type Amounts, type KeyedAmounts, RowWindow } from "./row-window.ts";

test("windows of any size give each row once, complete and in order", () => {
  const random = new Prng(1);
  let windows = 0;
  for (let round = 0; round < 100; round += 1) {
    const budgets = {
      runAmounts: random.range(1, 30),
      blockCharacters: random.range(1, 200),
      bytes: random.range(1, 1500),
    };
    const sums = new Map<string, Amounts>();
    const additions = Array.from({ length: random.below(150) }, () => {
      // The last two sort differently in UTF-8 and UTF-16.
      const key = `${["a", "a b", "ｚ", "𝒜"][random.below(4)]}${random.below(1 + round)}\0`;
      const slot = random.below(3);
      const units = BigInt(2 * random.below(4) - 3) << BigInt(random.below(2) * 130);
      const amounts: Amounts = sums.get(key) ?? new Map();
      sums.set(key, amounts.set(slot, (amounts.get(slot) ?? 0n) + units));
      return [key, slot, units] as const;
    });
    const rows: KeyedAmounts[] = [];
    for (let from: string | undefined = ""; from !== undefined; windows += 1) {
      const window: RowWindow = new RowWindow(from, budgets);
      for (const addition of additions) window.add(...addition);
      const count = [...window.rows()].length;
      expect(count > 0 || sums.size === 0).toBe(true);
      rows.push(...window.rows());
      from = window.end;
    }
    expect(rows).toEqual([...sums].sort(([a], [b]) => (a < b ? -1 : 1)));
  }
  expect(windows).toBeGreaterThan(300);
});

test("a window that is compacted holds its rows in one pass, however often they are added to", async () => {
  const window = new RowWindow("", { runAmounts: 10, blockCharacters: 50, bytes: 2000 });
  const keys = Array.from({ length: 40 }, (_, at) => String(100 + at));
  for (let round = 0; round < 200; round += 1) {
    for (const key of keys) window.add(key, 0, 1n);
    await window.compact();
  }
  expect(window.end).toBeUndefined();
  expect([...window.rows()]).toEqual(keys.map((key) => [key, new Map([[0, 200n]])]));
});
