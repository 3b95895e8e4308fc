// @module-tag quick
import { expect, test } from "vitest";
import { Prng } from "../../core/prng.ts";
import { pageWords } from "../format.ts";
import { PageCopies } from "./page-copies.ts";

test("copies keep their content, whenever memory is added", () => {
  const limit = 1000;
  let allocated = 0;
  const copies = new PageCopies(limit, (count) => {
    allocated += count;
    return new Uint32Array(count);
  });
  const random = new Prng(1);
  const source = new Uint32Array(pageWords);
  const target = new Uint32Array(pageWords);
  const taken = new Map<number, number>();
  for (let step = 1; step <= 4000; step += 1) {
    if (random.chance(0.1)) copies.growAhead(random.below(2 * limit));
    const giving = step > 3000 || random.chance(0.4);
    const first = taken.entries().next();
    if (giving && first.done !== true) {
      const [copy, content] = first.value;
      copies.give(copy, target, 0);
      taken.delete(copy);
      expect([target[0], target[pageWords - 1]]).toEqual([content, content]);
    } else if (step <= 3000) {
      source.fill(step);
      const copy = copies.take(source, 0);
      expect(taken.has(copy)).toBe(false);
      taken.set(copy, step);
    }
    expect(copies.inUse).toBe(taken.size);
  }
  expect(taken.size).toBe(0);
  expect(copies.inUseMax).toBeGreaterThan(256);
  expect(allocated).toBeLessThanOrEqual(limit * pageWords);
});

test("memory is got ahead for what will be needed, within the limit", () => {
  let allocated = 0;
  const copies = new PageCopies(600, (count) => {
    allocated += count / pageWords;
    return new Uint32Array(count);
  });
  for (let op = 0; op < 10; op += 1) copies.growAhead(255);
  expect(allocated).toBe(0);
  copies.growAhead(300);
  expect(allocated).toBe(256);
  for (let op = 0; op < 10; op += 1) copies.growAhead(5000);
  expect(allocated).toBe(512);
});
