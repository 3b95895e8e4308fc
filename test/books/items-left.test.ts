/** `reversible` and `remaining` name the items that are really left. */
import { expect, test } from "vitest";
import type { Entry, Line, NewEntry } from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { ada, all, bob, line, openShop, watchedBooks } from "./shop.ts";

/** "Lamp 30, 5" has one line with a memo and one without. */
const linesOf = (text: string): Line[] =>
  text.split(", ").map((item) => {
    const [amount, memo] = item.split(" ").reverse();
    return { ...line("bank", bob, Number(amount)), ...(memo && { memo }) };
  });
const swapped = (lines: readonly Line[]): Line[] =>
  lines.map((each) => ({ ...each, debit: each.credit, credit: each.debit }));
const figureOf = ({ amount }: Line): number => Number.parseFloat(amount);
const leftOf = (entry: Entry | undefined): Line[] => entry!.reversible ?? entry!.remaining!;
const textOf = (entry: Entry | undefined): string =>
  leftOf(entry)
    .map((each) => `${each.memo ?? ""} ${figureOf(each)}`.trim())
    .join(", ");

/** A change that begins with "+" is an increase. */
function changeOf(key: string, isHold: boolean, text: string): NewEntry {
  const lines = linesOf(text.replace("+", ""));
  if (!isHold) return { reverses: key, lines: swapped(lines) };
  return { settles: key, action: text.startsWith("+") ? "increase" : "capture-part", lines };
}

const cases: [lines: string, changes: string[], left: string][] = [
  ["Lamp 30, Chair 80", ["Chair 80"], "Lamp 30, Chair 0"],
  ["Lamp 30, Chair 80", ["Chair 5, Lamp 10", "Chair 20"], "Lamp 20, Chair 55"],
  ["Lamp 30, Chair 40, Chair 40", ["Chair 50"], "Lamp 30, Chair 0, Chair 30"],
  ["Lamp 30, Chair 80", ["80"], "0, 30"],
  ["Lamp 30, Chair 80", ["Goodwill 10"], "20, 80"],
  ["Lamp 30, Chair 80", ["Goodwill 0", "Chair 1"], "Lamp 30, Chair 79"],
  ["Lamp 30, Chair 80", ["10", "Chair 80"], "Lamp 20, Chair 0"],
  ["Lamp 30, Chair 80, Desk 50", ["Chair 80", "10"], "20, Chair 0, 50"],
  ["Lamp 30, Lamp 30", ["40"], "Lamp 0, Lamp 20"],
  ["10, Tip 5", ["10"], "0, Tip 5"],
  ["10, Tip 5", ["Tip 5"], "10, Tip 0"],
  ["10, Tip 5", ["Goodwill 5"], "5, 5"],
  ["5, Lamp 30", ["30"], "0, 5"],
  ["Tip 5, 10", ["5"], "0, 10"],
  ["Room 90, Spa 20", ["+Spa 10"], "Room 90, Spa 30"],
  ["Room 90, Spa 20", ["+Spa 10", "Room 10"], "Room 80, Spa 30"],
  ["Room 90, Spa 20", ["Spa 20", "+10"], "100, 0"],
  ["90, Spa 20", ["+10"], "100, Spa 20"],
  ["Room 90", ["+10"], "Room 100"],
  ["Room 10, Room 10, Spa 5", ["Room 15", "+Room 5"], "Room 5, Room 5, Spa 5"],
];

test.each([8, 9])(
  "at level %i, a line counts for the item of its memo, and an unknown item loses its memo",
  async (levelMax) => {
    const { books } = await openShop(":memory:", { levelMax });
    // Only level 8 books a line beyond its item.
    const beyond: typeof cases =
      levelMax === 8 ? [["Lamp 30, Chair 80", ["Lamp 40"], "0, 70"]] : [];
    for (const [at, [text, changes, left]] of [...cases, ...beyond].entries()) {
      for (const isHold of changes.join().includes("+") ? [true] : [false, true]) {
        const key = `${at}-${isHold}`;
        const entry = { lines: linesOf(text), tags: { key }, ...(isHold && { hold: {} }) };
        await books.post(key, entry);
        for (const [index, change] of changes.entries())
          await books.post(`${key}-${index}`, changeOf(key, isHold, change));
        const shown = [
          await books.entry(key),
          await books.post(key, entry),
          ...(await all(books.entries({ tags: { key } }))),
          ...(await all(books.findEntries({ tags: { key } }))),
        ];
        expect(shown.map(textOf), `${text} after ${changes}`).toEqual(new Array(4).fill(left));
        expect(shown[0]!.lines).toEqual(entry.lines);
      }
    }
  },
);

test("each pair of accounts and each moment has its own items", async () => {
  const { books } = await openShop();
  const others = [
    { ...line("bank", ada, 7), memo: "Chair" },
    { ...line("bank", bob, "9 JPY"), memo: "Chair" },
  ];
  await books.post("order", { lines: [...others, ...linesOf("Lamp 30, Chair 80")] });
  const { recorded } = await books.post("first", changeOf("order", false, "Chair 7"));
  await books.post("second", changeOf("order", false, "3"));
  const then = await books.entry("order", { knownAt: recorded });
  expect(textOf(then)).toBe("Chair 7, Chair 9, Lamp 30, Chair 73");
  expect(textOf(await books.entry("order"))).toBe("Chair 7, Chair 9, 27, 73");
});

test("no memo claims a wrong amount, and what is left can always be reversed", sweep, async () => {
  const { books } = await openShop();
  const random = new Prng(378);
  const sum = (lines: readonly Line[]) => lines.reduce((total, each) => total + figureOf(each), 0);
  for (let round = 0; round < sized(60, 3000); round += 1) {
    const key = `order-${round}`;
    const real = new Map(["A", "B", "C"].map((memo) => [memo, random.range(1, 6)]));
    await books.post(key, { lines: linesOf([...real].map((item) => item.join(" ")).join(", ")) });
    const saysAll = random.chance(0.4);
    for (let step = 0; step < 2; step += 1) {
      const memo = "ABC"[random.below(3)]!;
      const amount = random.below(real.get(memo)! + 1);
      real.set(memo, real.get(memo)! - amount);
      const said = saysAll ? memo : [memo, "", "Returned"][random.below(3)];
      await books.post(`${key}-${step}`, changeOf(key, false, `${said} ${amount}`.trim()));
    }
    const left = leftOf(await books.entry(key));
    expect(sum(left)).toBe([...real.values()].reduce((a, b) => a + b));
    for (const each of left)
      if (saysAll || each.memo !== undefined) expect(figureOf(each)).toBe(real.get(each.memo!));
    await books.post(`${key}-rest`, { reverses: key, lines: swapped(left) });
    expect((await books.entry(key))!.state).toBe("reversed");
  }
});

test.each([
  [8, 6],
  [9, 1],
])(
  "at level %i, followers are read only where items are in doubt, and share their requests",
  async (levelMax, reads) => {
    const { books, world } = await watchedBooks((await openShop(":memory:", { levelMax })).ledger);
    const readsOf = async (key: string, text: string): Promise<[string, number]> => {
      await books.post(key, { lines: linesOf(text) });
      const entry = changeOf(key, false, "Chair 1");
      await books.postMany(Array.from({ length: 1000 }, (_, at) => ({ key: key + at, entry })));
      world.sent = [];
      const left = textOf(await books.entry(key));
      return [left, world.sent.filter((operation) => operation === Operation.readBook).length];
    };
    expect(await readsOf("one", "Chair 1500")).toEqual(["Chair 500", 2]);
    expect(await readsOf("two", "Lamp 30, Chair 1500")).toEqual(["Lamp 30, Chair 500", reads]);
  },
);
