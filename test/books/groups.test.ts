/** The maintained totals of groups. The rig has the reference model judge every answer, whether sums or accounts. */
import { expect, test } from "vitest";
import { defaultReadBudgets } from "../../src/ledger/books/read-budgets.ts";
import { hasSums } from "../reference/books/reads.ts";
import {
  BookOperation,
  blankQuery,
  dayAt,
  decodeResults,
  encodeQuery,
  Kind,
  type Line,
  type Query,
  rowsMax,
  second,
} from "../reference/books/wire.ts";
import { Operation } from "../reference/operations.ts";
import { firstInCi } from "../support/sweeps.ts";
import { chartItem, entryItem, times } from "./items.ts";
import { Rig } from "./rig.ts";

const { post, change, read } = BookOperation;
const market = { bank: { type: "asset" }, "wallets:*": { type: "liability" } };

/** Whether the ledger answers with sums. */
function isSummed(rig: Rig, fields: Partial<Query> = {}): boolean {
  const query = { ...blankQuery, tags: ["sums:1"], ...fields };
  const item = { kind: Kind.listTotals, content: encodeQuery(query) };
  const [result] = decodeResults(rig.submit(read, rig.bodyOf([item])))!;
  return hasSums(result!.content, item.kind, query, 5);
}

const pulse = (rig: Rig) => rig.submit(Operation.pulse, new Uint8Array(0));

/** Returns the number of pulses. */
function catchUp(rig: Rig): number {
  let pulses = 0;
  for (; rig.harness.machine.hasBacklog; pulses += 1) pulse(rig);
  return pulses;
}

function book(rig: Rig, key: string, lines: Line[], date = 0): void {
  expect(rig.send(post, entryItem(key, lines, { date }))).toEqual(["ok"]);
}

const payment = (name: string, amount = 1n): Line => ({
  debit: "0 bank",
  credit: `0 ${name}`,
  amount,
});

test.each(firstInCi(1, [2, 1]))(
  "sums equal the accounts on any day and at any moment, seed %i",
  (seed) => {
    const rig = new Rig(seed, { twin: true, names: 12, itemsMax: 24, level: 4 });
    const { random, workload, model, harness } = rig;
    const reopen = harness.store.reopen.bind(harness.store);
    let syncs = 0;
    harness.store.reopen = () => {
      reopen();
      syncs += 1;
      harness.store.syncToNewFile(syncs);
    };
    const summed = { present: 0, past: 0 };
    for (let round = 0; round < 500; round += 1) {
      const { operation, body } = workload.next();
      // Some ops have several requests.
      rig.submit(operation, body, operation !== post || round % 4 !== 1);
      if (operation === post && round % 4 === 1)
        rig.submit(post, rig.bodyOf(workload.request(post).items));
      rig.sleep(BigInt(random.below(random.chance(0.03) ? 90_000 : 2)) * second);
      if (round === 150) rig.raise(5);
      if (round % 40 === 31) rig.restart();
      if (harness.machine.hasBacklog && random.chance(0.1)) pulse(rig);
      if (round < 145) continue;
      workload.use("main");
      const [from, through] = [workload.day(), workload.day()].sort((a, b) => a - b) as [
        number,
        number,
      ];
      const name = workload.pick(["", "", "wallets", "wallets:1", "income", "bank", "stock"]);
      const tags = [`sums:${workload.pick([1, 1, 2])}`];
      if (isSummed(rig, { name, tags: [...tags, "incoming"] })) summed.present += 1;
      if (isSummed(rig, { name, tags, from, through, knownAt: workload.moment() }))
        summed.past += 1;
    }
    rig.compareAll();
    expect(Math.min(summed.present, summed.past)).toBeGreaterThan(60);
    expect(Math.min(syncs, harness.cuts)).toBeGreaterThan(0);
    for (const what of ["backdated", "expired", "settled", "capture-part", "increase"])
      expect(model.seen.has(what), what).toBe(true);
    expect(model.byName.get("main")!.charts.length).toBeGreaterThan(2);
  },
);

test("books from level 4 are scanned while pulses build their totals, and entries go on", () => {
  const rig = new Rig(1, { cutRows: 4000, level: 4 });
  rig.send(change, chartItem(1, market));
  const today = dayAt(rig.harness.clock);
  const topUp = (key: number): void =>
    book(
      rig,
      `${key}`,
      times(1000, (at) => payment(`wallets:${(1000 * key + at) % 3000}`)),
      today - key,
    );
  for (let key = 0; key < 18; key += 1) topUp(key);
  const knownAt = rig.model.booked[11]!.time;
  expect(rig.harness.machine.hasBacklog).toBe(false);
  rig.raise(5);
  expect(isSummed(rig, { limit: 5 })).toBe(false);
  pulse(rig);
  rig.restart();
  book(rig, "meanwhile", [payment("wallets:new")]);
  expect(isSummed(rig, { limit: 5 })).toBe(false);
  expect(catchUp(rig)).toBe(2);
  expect(isSummed(rig, { tags: ["sums:1", "incoming"] })).toBe(true);
  expect(isSummed(rig, { name: "wallets", knownAt, from: today - 9, through: today - 3 })).toBe(
    true,
  );
  expect(isSummed(rig, { knownAt, tags: ["sums:1", "incoming"] })).toBe(true);
  // From now on, each request does its own share.
  for (let key = 18; key < 22; key += 1) topUp(key);
  expect(catchUp(rig)).toBe(0);
});

test("entries on many days in many groups cut rollups short, within the rows of an op", () => {
  const rig = new Rig(1, { cutRows: 4000, level: 4 });
  const names = times(300, (at) => `costs:${at}`);
  rig.send(
    change,
    chartItem(1, {
      ...market,
      ...Object.fromEntries(names.map((name) => [name, { type: "expense" }])),
    }),
  );
  const today = dayAt(rig.harness.clock);
  const days = times(12, (at) => today - 2 ** ((7 * at) % 12));
  for (const day of days)
    book(
      rig,
      `${day}`,
      names.map((name, at) => payment(name, BigInt(day + at))),
      day,
    );
  rig.raise(5);
  catchUp(rig);
  expect(rig.harness.store.books.rollups.count).toBeGreaterThan(3);
  // After a start the groups are on disk, and the scan takes over from a read that waits too often.
  rig.restart();
  Object.assign(rig.harness.readBudgets, { waitsMax: 0 });
  expect(isSummed(rig, { name: "costs", through: today - 20 })).toBe(false);
  Object.assign(rig.harness.readBudgets, { waitsMax: 10_000 });
  for (const [at, through] of days.entries()) {
    const knownAt = rig.model.booked[(5 * at) % 12]!.time;
    expect(
      isSummed(rig, {
        name: "costs",
        tags: ["sums:2"],
        from: today - 2000,
        through: Math.max(through, today - 2000),
        knownAt,
      }),
    ).toBe(true);
  }
});

test("a new prefix has totals at once, unless older accounts lie below it", () => {
  const rig = new Rig(1);
  rig.send(change, chartItem(1, market));
  book(
    rig,
    "old",
    times(20, (at) => payment(`wallets:old:${at}`)),
  );
  const rule = { type: "liability" };
  const next = chartItem(1, { ...market, "wallets:old:*": rule, "wallets:new:*": rule });
  expect(rig.send(change, { ...next, content: next.content.with(0, 1) })).toEqual(["ok"]);
  book(
    rig,
    "new",
    times(40, (at) => payment(`wallets:${at < 20 ? "new" : "old"}:${at}`)),
  );
  const names = ["wallets", "wallets:new", "wallets:old"];
  expect(names.map((name) => isSummed(rig, { name }))).toEqual([true, true, false]);
});

test("a sum beyond 128 bits is kept whole, and left to the library to add up", () => {
  const rig = new Rig(1, { cutRows: 4000 });
  rig.send(change, chartItem(1, { "a:*": { type: "asset" }, "b:*": { type: "liability" } }));
  const today = dayAt(rig.harness.clock);
  for (let key = 0; key < 66; key += 1) {
    const line = (at: number): Line => ({
      debit: `0 a:${at % 10}`,
      credit: `0 b:${at % 10}`,
      amount: 2n ** 112n - 1n,
    });
    book(rig, `${key}`, times(1000, line), today - 65 + key);
  }
  expect(isSummed(rig)).toBe(false);
  expect(isSummed(rig, { through: today - 40 })).toBe(true);
});

test("a book with more groups than the limit is scanned", () => {
  const rig = new Rig(1, { cutRows: 4000 });
  rig.send(change, chartItem(1, { ...market, "*": { type: "asset" } }));
  book(
    rig,
    "first",
    times(100, (at) => payment(`wallets:${at}`)),
  );
  const open = (key: number): void =>
    book(
      rig,
      `${key}`,
      times(1000, (at) => ({ debit: `0 d${key}-${at}`, credit: `0 c${key}-${at}`, amount: 1n })),
    );
  for (let key = 0; key < 8; key += 1) open(key);
  catchUp(rig);
  expect(isSummed(rig, { name: "wallets" })).toBe(true);
  // Choosing among so many groups counts as work, so one request cannot ask for it without end.
  const content = encodeQuery({ ...blankQuery, tags: ["sums:1"], name: "wallets" });
  const queries = times(200, () => ({ kind: Kind.listTotals, content }));
  const answered = decodeResults(rig.read(read, rig.bodyOf(queries)))!.length;
  expect(answered).toBeLessThanOrEqual(1 + (rowsMax * defaultReadBudgets.workPerRow) / 16_000);
  open(8);
  book(rig, "last", [payment("wallets")]);
  catchUp(rig);
  expect(rig.harness.store.books.groups.count).toBe(2 ** 14 + 1);
  expect(isSummed(rig, { name: "wallets" })).toBe(false);
});
