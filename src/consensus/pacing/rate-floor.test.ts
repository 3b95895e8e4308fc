// @module-tag quick
import { expect, test } from "vitest";
import { RateFloor } from "./rate-floor.ts";

/**
 * Clients that send `perTick` requests a tick when nothing holds them back, and as many as are due afterwards.
 * @returns what got through in so many ticks, with every prepare held back for as long as it may be.
 */
function through(perTick: number, ticks: number): number {
  const floor = new RateFloor();
  let taken = 0;
  let due = 0;
  for (let tick = 0; tick < 200; tick += 1) {
    due += perTick;
    taken += Math.floor(due);
    due -= Math.floor(due);
    floor.tick(taken);
  }
  const before = taken;
  for (let tick = 0; tick < ticks; tick += 1) {
    if (floor.mayHold) floor.held();
    else {
      due += perTick;
      taken += Math.floor(due);
      due -= Math.floor(due);
    }
    floor.tick(taken);
  }
  return taken - before;
}

test.each([50, 10, 1, 0.2, 0.05])("three fifths of %d requests a tick get through", (perTick) => {
  const ticks = 20_000;
  const share = through(perTick, ticks) / (perTick * ticks);
  expect(share).toBeGreaterThan(0.59);
  expect(share).toBeLessThan(0.62);
});

test("nothing is held back before the usual rate is known, or without a load", () => {
  const floor = new RateFloor();
  for (let tick = 0; tick < 99; tick += 1) {
    floor.tick(tick * 10);
    expect(floor.mayHold).toBe(false);
  }
  for (let tick = 99; tick < 300; tick += 1) floor.tick(tick * 10);
  expect(floor.mayHold).toBe(true);
  floor.reset();
  floor.tick(3000);
  expect(floor.mayHold).toBe(false);
  for (let tick = 0; tick < 300; tick += 1) floor.tick(3000);
  expect(floor.mayHold).toBe(false);
});
