/** Only equal references mark the sheets of a run, so the integrity check compares them with the block's own header. */
import { expect, test } from "vitest";
import { levelFirst, levelLatest, settingsOf } from "../../src/core/format-level.ts";
import { refWords } from "../../src/storage/format.ts";
import { load, machine, run } from "./repair-worlds.ts";
import { World } from "./world.ts";

test.each([
  ["plain", levelFirst],
  ["packed", levelLatest],
])("a %s block that its run also names in place of the next one is reported", (form, level) => {
  const world = run(new World({ ...load, upgrades: { 1: settingsOf(level) } }, machine(1)), 12);
  expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
  world.bulkAppend(0, 0);
  const wrong = [...world.engine.indexes.ids.runs()].find(
    (one) => one.complete && one.sheetsEnd(0) < one.blocks,
  )!;
  const next = wrong.sheetsEnd(0);
  expect(next > 1).toBe(form === "packed");
  const ref = new Uint32Array(refWords);
  wrong.refs.copy(0, ref, 0);
  world.engine.grid.freeSet.release(wrong.refs.address(next));
  for (let block = wrong.sheetsEnd(next) - 1; block >= next; block -= 1)
    wrong.refs.set(block, ref[0]!, ref, 1);
  wrong.changed = true;
  world.checkpoint();
  world.finishCheckpoint();
  expect(world.integrity().problems).toEqual([
    expect.stringMatching(
      /^grid block \d+ \(.*, run block 0\) does not hold the expected entries$/,
    ),
  ]);
});
