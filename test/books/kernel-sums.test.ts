import { expect, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import {
  amountMax,
  BookOperation,
  decodeResults,
  type Item,
  Kind,
  type Line,
  second,
  text,
} from "../reference/books/wire.ts";
import { firstInCi } from "../support/sweeps.ts";
import { chartItem, guarded, listOf, one, times } from "./items.ts";
import { move, openPair, Pair } from "./kernel-pair.ts";

const { change } = BookOperation;

function define(pair: Pair, shared: object): void {
  const { rig } = pair;
  const { chart, charts } = rig.model.byName.get("main")!;
  const json = JSON.stringify({ ...chart, shared });
  const item = { kind: Kind.chart, content: [charts.length, ...text(json)] };
  expect(decodeResults(pair.submit(change, rig.bodyOf([item])))![0]!.status).toBe("ok");
}

/** Declares the branches, counts their accounts, and puts their limits in force. */
function share(pair: Pair, shared: Record<string, object>): void {
  const sides = Object.keys(shared).map((name) => [name, { side: "debit", counting: true }]);
  define(pair, Object.fromEntries(sides));
  pair.rig.send(change, { kind: Kind.count, content: [256] });
  define(pair, shared);
}

/** Most entries suit the kernel, and meet each other in a few branches with narrow limits. */
function denseEntries(pair: Pair): () => Item {
  const { random, workload, model } = pair.rig;
  const names = ["a", "b", "c", "w:1", "w:2", "w:1:x", "l:1"];
  const name = (): string => {
    const known = workload.pick(random.chance(0.5) ? names.slice(-8) : names);
    if (random.chance(0.85)) return known;
    const above = random.chance(0.5) ? [] : known.split(":", 4);
    names.push([...above, `n${names.length}`].join(":"));
    return names.at(-1)!;
  };
  return () => {
    const currency = random.chance(0.9) ? 0 : 1;
    const lines = times(random.range(1, 2), (): Line => {
      const amount = BigInt(random.below(6));
      return { debit: `${currency} ${name()}`, credit: `${currency} ${name()}`, amount };
    });
    const open = [...model.openHolds];
    if (open.length > 0 && random.chance(0.1)) {
      const link = workload.pick(open).entry.key;
      return pair.entry(random.chance(0.7) ? [] : lines, { settles: true, link });
    }
    const hold = random.chance(0.15);
    const [min, max] = [-BigInt(random.below(40)), BigInt(random.below(40))];
    return pair.entry(lines, {
      hold,
      seconds: hold ? workload.pick([0, 5, 500]) : 0,
      date: random.chance(0.05) ? pair.today - random.below(3) : 0,
      ...(random.chance(0.35) ? guarded(lines, lines[0]!.debit, min, max) : {}),
    });
  };
}

test.each(
  firstInCi(1, [
    [1, 8],
    [2, 8],
    [3, 6],
    [6, 7],
  ]),
)("lists, new accounts, guards and sums in a small book of seed %i, at level %i", (seed, level) => {
  const pair = new Pair(seed, level);
  const { rig } = pair;
  const { random } = rig;
  const accounts = { "*": { type: "asset" }, "l:*": { type: "liability", min: "-9" } };
  rig.send(change, chartItem(2, accounts));
  const entry = denseEntries(pair);
  const sharing = (outer: object, inner: object) =>
    define(pair, { w: { side: "debit", ...outer }, "w:*": { side: "credit", ...inner } });
  for (let count = 1; count <= 200; count += 1) {
    const items = times(random.range(1, 8), () =>
      random.chance(0.4) ? listOf(...times(random.range(2, 4), entry)) : [entry()],
    );
    pair.post(items.flat(), random.chance(0.4) ? { rows: random.range(2, 30) } : {});
    if (count % 40 === 0) rig.sleep(10n * second);
    if (count % 70 === 0) rig.restart();
    if (level < 8 || count < 60 || count > 120) continue;
    if (count === 60) sharing({ counting: true }, { counting: true });
    if (count % 6 === 0) rig.send(change, { kind: Kind.count, content: [count < 120 ? 2 : 256] });
    if (count === 120) sharing({ min: "-30", max: "30" }, { min: "-15" });
  }
  pair.compare();
  expect(Math.min(pair.byKernel.listed, pair.byKernel.opened)).toBeGreaterThan(20);
});

test("the kernel books up to the limits of nested sums, with holds and their ends", () => {
  const pair = openPair();
  const everyAccount = () =>
    pair.entry(["w:1:x", "w:1:y", "w:2:x"].flatMap((name) => move(name, "b", 0n)));
  pair.post([everyAccount()]);
  const [early] = pair.holds(1, move("w:1:x", "b"));
  share(pair, { w: { side: "debit", max: "9" }, "w:*": { side: "debit", min: "-2", max: "5" } });
  // The twin brings a new chart to each account and sum.
  pair.post([everyAccount()]);
  const steps: [Item, string][] = [
    [pair.entry(move("w:1:y", "b", 4n)), "ok"],
    [pair.entry(move("w:1:x", "b")), "above_maximum"],
    [pair.entry([], early), "ok"],
    [pair.entry(move("w:1:x", "w:1:y", 99n)), "ok"],
    [pair.entry(move("w:2:x", "b", 4n), { hold: true }), "ok"],
    [pair.entry(move("w:2:x", "b")), "above_maximum"],
    [pair.entry(move("b", "w:1:x", 6n)), "ok"],
    [pair.entry(move("b", "w:1:y"), { hold: true }), "ok"],
    [pair.entry(move("b", "w:1:y")), "below_minimum"],
  ];
  expect(pair.post(steps.map(([item]) => item))).toEqual([steps.map(([, status]) => status), 6]);
  // Two entries pass the limit only together, and a new account needs the names of its sums.
  const half = () => pair.entry(move("w:1:x", "b", 4n));
  expect(pair.post([...listOf(half(), half()), pair.entry(move("w:3", "b"))])).toEqual([
    ["other_refused", "above_maximum", "ok"],
    0,
  ]);
  pair.compare();
});

test("the kernel leaves a guard on a shared branch to its twin, but not one on an account in it", () => {
  const pair = openPair();
  pair.post([pair.entry(move("w:1", "a", 0n))]);
  share(pair, { a: { side: "debit" }, w: { side: "debit" } });
  pair.post([pair.entry([...move("w:1", "a", 0n), { ...one, amount: 0n }])]);
  const guarding = (name: string) =>
    pair.entry(move(name, "b"), guarded(move(name, "b"), `0 ${name}`, 1n));
  expect(pair.post([guarding("a")])).toEqual([["ok"], 0]);
  expect(pair.post([guarding("w:1")])).toEqual([["ok"], 1]);
  pair.compare();
});

test("the kernel leaves a sum to its twin before that outgrows 128 bits", () => {
  const pair = openPair();
  const names = times(12, (index) => `w:${index}`);
  const entry = (index: number, amount: bigint) =>
    pair.entry(times(64, () => move(names[index]!, `b:${index}`, amount)[0]!));
  pair.post(times(12, (index) => entry(index, 0n)));
  share(pair, { w: { side: "debit" } });
  pair.post(times(12, (index) => entry(index, 0n)));
  const [statuses, byKernel] = pair.post(times(40, (index) => entry(index % 12, amountMax)));
  expect([new Set(statuses), byKernel]).toEqual([new Set(["ok"]), 33]);
  pair.compare();
});

test("the kernel books a list whole, and leaves no trace of one whose last entry it cannot take", () => {
  const pair = openPair(levelLatest.number, {
    a: { type: "asset", max: "5" },
    "*": { type: "asset" },
  });
  const [hold] = pair.holds(1);
  const list = (last: Item, name: string) =>
    listOf(pair.entry([one]), pair.entry(move(name, "b")), pair.entry([], hold), last);
  const refused = [...times(3, () => "other_refused"), "above_maximum"];
  const alone = () => pair.entry([{ ...one, amount: 0n }]);
  expect(pair.post([alone(), ...list(pair.entry(move("a", "b", 4n)), "n:1"), alone()])).toEqual([
    ["ok", ...refused, "ok"],
    2,
  ]);
  expect(pair.post(list(pair.entry(move("a", "b", 3n)), "n:1"))).toEqual([times(4, () => "ok"), 4]);
  const late = pair.entry([{ ...one, amount: 0n }], { date: pair.today - 1 });
  expect(pair.post(listOf(alone(), late))).toEqual([["ok", "ok"], 0]);
  // A list that lacks an entry is none.
  expect(pair.post(listOf(alone(), alone(), alone()).slice(0, 2))).toEqual([
    ["malformed", "malformed"],
    0,
  ]);
  pair.compare();
});

test("a list that the kernel takes back leaves no deadline, and one that is spent or torn books nothing", () => {
  const pair = openPair(levelLatest.number, {
    a: { type: "asset", max: "50" },
    "*": { type: "asset" },
  });
  const alone = () => pair.entry([one]);
  const expiring = pair.entry([one], { hold: true, seconds: 5 });
  expect(pair.post([alone(), ...listOf(expiring, pair.entry(move("a", "b", 99n)))])).toEqual([
    ["ok", "other_refused", "above_maximum"],
    1,
  ]);
  const torn = [listOf(alone(), alone())[0]!, ...listOf(alone(), alone())];
  expect(pair.post(torn)).toEqual([["malformed", "ok", "ok"], 2]);
  const holds = pair.holds(6, [one], { memo: "m".repeat(1800) });
  const releases = holds.map((hold) => pair.entry([], { ...hold, hasLines: true }));
  expect(pair.post(listOf(...releases), { rows: 20 })).toEqual([[], 0]);
  expect(pair.post(listOf(...releases.slice(1)), { rows: 20 })[1]).toBe(5);
  pair.compare();
});

test("the kernel touches the pages of sums, and of every entry of a list", () => {
  const pair = openPair();
  const open = (prefix: string) =>
    pair.post(times(70, (index) => pair.entry(move(`${prefix}${index}`, "b"))));
  const alone = () => pair.entry([one]);
  const inSum = () => pair.entry(move("w:1", "b"));
  const far = () => pair.entry(move("n35", "b"));
  pair.post([inSum()]);
  open("n");
  share(pair, { w: { side: "debit" } });
  open("m");
  pair.post([alone(), inSum(), far()]);
  // After a checkpoint, the first entry touches the page of "a", "b" and "w:1" alone.
  pair.compare();
  expect(pair.post([alone(), inSum(), ...listOf(far(), alone())])[1]).toBe(4);
  pair.compare();
});

test("a sum that a count has begun gets its limits from the twin", () => {
  const pair = openPair();
  const { rig } = pair;
  define(pair, { a: { side: "debit", counting: true } });
  const twice = () => pair.post(times(2, () => pair.entry(move("a", "b", 0n))));
  expect(twice()).toEqual([["ok", "ok"], 1]);
  rig.send(change, { kind: Kind.count, content: [256] });
  expect(twice()).toEqual([["ok", "ok"], 1]);
  pair.compare();
});

test("the kernel opens no account once sums have filled the room, nor for a late entry", () => {
  const pair = openPair();
  const late = pair.entry(move("n", "b"), { date: pair.today - 1 });
  expect(pair.post([late])).toEqual([["ok"], 0]);
  const patterns = times(4, (depth) => [`w${":*".repeat(1 + depth)}`, { side: "debit" }]);
  share(pair, Object.fromEntries(patterns));
  pair.post([pair.entry([one])]);
  const withSums = (n: number) => pair.entry(move(`w:${n}:x:x:x`, `w:-${n}:x:x:x`));
  const items = [withSums(1), withSums(2), pair.entry(move("m", "b"))];
  expect(pair.post(items, { rows: 20 })).toEqual([["ok", "ok"], 0]);
  pair.compare();
});

test("a list gets a call of its own if it fits no other, and goes to the twin if it fits none", () => {
  const pair = openPair();
  const list = (size: number) => listOf(...times(size, () => pair.entry([one])));
  expect(pair.post([...list(100), ...list(128), ...list(129), ...list(2)])[1]).toBe(230);
  const long = (size: number) =>
    listOf(...times(size, () => pair.entry([one], { memo: "m".repeat(4000) })));
  expect(pair.post([...long(20), ...long(20), ...long(40)])[1]).toBe(40);
  pair.compare();
});
