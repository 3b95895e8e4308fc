/** Idle pulses put the newest rows of books into complete runs. The twin never restarts, and writes the same blocks. */
import { expect, test } from "vitest";
import { coveringBars } from "../../src/storage/runs/index-group.ts";
import { BookOperation, second } from "../reference/books/wire.ts";
import { Operation } from "../reference/operations.ts";
import { chartItem, entryItem, one, times } from "./items.ts";
import { Rig } from "./rig.ts";

const barOps = 2;

function openRig(level: number) {
  const rig = new Rig(1, { cutRows: 1000, twin: true, level });
  const pulse = () => rig.submit(Operation.pulse, new Uint8Array(0));
  const post = (round: number, count: number, fields = {}) =>
    rig.send(
      BookOperation.post,
      ...times(count, (key) => entryItem(`${round} ${key}`, [one], fields)),
    );
  rig.send(BookOperation.change, chartItem());
  pulse();
  return { rig, pulse, post, uncovered: () => rig.harness.store.books.uncoveredCells };
}

test("idle pulses cover all rows again and again, and merges keep up across restarts", () => {
  const { rig, pulse, post, uncovered } = openRig(5);
  for (let round = 0; round < 40; round += 1) {
    post(round, round % 7 === 6 ? 250 : 10);
    expect(uncovered()).toBeGreaterThan(0);
    for (let op = 0; op < coveringBars * barOps; op += 1) {
      pulse();
      if (rig.random.chance(0.1)) rig.restart();
    }
    expect(uncovered()).toBe(0);
    expect(post(rig.random.below(round + 1), 1)).toEqual(["exists"]);
  }
  rig.compareAll();
});

test.each([
  ["at level 4", 4, 10],
  ["for a few cells", 5, 0],
])("idle pulses write no runs %s", (_, level, entries) => {
  const { rig, pulse, post } = openRig(level);
  if (entries > 0) post(0, entries);
  times(20, pulse);
  expect(rig.harness.store.books.keys.cut).toBe(0);
});

test("pulses that expire holds write no runs", () => {
  const { rig, post } = openRig(5);
  for (let round = 0; round < 20; round += 1) {
    post(round, 1, { hold: true, seconds: 1 });
    rig.sleep(2n * second);
  }
  expect(rig.harness.store.books.keys.cut).toBe(0);
});

test("a pulse that works on the totals of groups is not idle", () => {
  const { rig, pulse, post } = openRig(4);
  const padding = () => rig.harness.store.engine["group"].padding;
  post(0, 10);
  rig.raise(5);
  pulse();
  expect(padding()).toBe(0);
  pulse();
  expect(padding()).toBeGreaterThan(0);
});
