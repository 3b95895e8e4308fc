// @module-tag quick
import { expect, test } from "vitest";
import { Prng } from "../../core/prng.ts";
import { RowSlots } from "./row-slots.ts";
import { allocateOnHeap } from "./slabs.ts";

test.each([1, 1000, 2 ** 16])("rows at a distance of %d keep slots of their own", (distance) => {
  const random = new Prng(distance);
  const slots = new RowSlots(allocateOnHeap);
  const model = new Map<number, number>();
  let most = 0;
  for (let index = 0; index < 20_000; index += 1) {
    const row = index * distance;
    if (slots.find(row) !== -1) expect.fail(`row ${row} has a slot before it gets one`);
    model.set(row, slots.take(row));
    most = Math.max(most, model.size);
    // Thousands of rows, then few, and again.
    let leaving = random.below(index % 8000 < 5000 ? 2 : 5);
    for (const [old, slot] of model) {
      if (leaving === 0) break;
      leaving -= 1;
      if (slots.find(old) !== slot) expect.fail(`row ${old} has lost its slot`);
      slots.release(slot);
      model.delete(old);
      if (slots.find(old) !== -1) expect.fail(`row ${old} has a slot after it gave it back`);
    }
  }
  expect(new Set(model.values()).size).toBe(model.size);
  for (const [row, slot] of model) expect(slots.find(row)).toBe(slot);
  expect(most).toBeGreaterThan(2000);
  expect(Math.max(...model.values())).toBeLessThan(most);
});
