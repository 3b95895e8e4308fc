// @module-tag quick
import { expect, test } from "vitest";
import { Prng } from "../../core/prng.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import type { AccountType } from "../../protocol/books/format.ts";
import { Rules } from "../../protocol/books/rules.ts";
import { isUnder } from "../input.ts";
import { branchesOf } from "./branches.ts";

function chartOf(types: Record<string, AccountType>): Chart {
  const accounts = Object.fromEntries(
    Object.entries(types).map(([name, type]) => [name, { type }]),
  );
  return { zone: "UTC", currencies: { EUR: 2 }, accounts };
}

test("the branches of income leave out the wallets, also those beside and below an income account", () => {
  const chart = chartOf({
    "wallets:*": "liability",
    "wallets:house": "income",
    "sales:books": "income",
    "sales:music:*": "income",
    fees: "income",
    "fees:owed:*": "liability",
  });
  expect(branchesOf(chart, ["income"], "")).toEqual([
    { name: "sales", exact: false },
    { name: "wallets:house", exact: true },
    { name: "fees", exact: true },
  ]);
  expect(branchesOf(chart, ["income"], "wallets:7")).toEqual([]);
});

test("in random charts, each name of the type lies in exactly one branch", () => {
  const random = new Prng(1);
  const draw = (parts: string): string =>
    Array.from({ length: random.range(1, 3) }, () => parts[random.below(parts.length)]).join(":");
  let found = 0;
  for (let round = 0; round < 200; round += 1) {
    const rules = Array.from({ length: 6 }, () => [
      draw("aabb*"),
      random.chance(0.5) ? "income" : "asset",
    ]);
    const chart = chartOf(Object.fromEntries(rules));
    const under = random.chance(0.5) ? "" : draw("ab");
    const branches = branchesOf(chart, ["income"], under);
    for (let names = 0; names < 20; names += 1) {
      const name = draw("aabbc");
      if (new Rules(chart).of(name)?.type !== "income") continue;
      const around = branches.filter((branch) =>
        branch.exact ? branch.name === name : isUnder(name, branch.name),
      );
      expect(around.length, `${name} in ${rules}`).toBe(isUnder(name, under) ? 1 : 0);
      found += around.length;
    }
  }
  expect(found).toBeGreaterThan(200);
});
