import { beforeEach, expect, test } from "vitest";
import { SyncPace } from "./sync-pace.ts";

let pace: SyncPace;
let requests: number;

/** A prepare of ten requests in every tick in which none is held back. @returns how many there were. */
function load(ticks: number): number {
  let prepares = 0;
  for (let tick = 0; tick < ticks; tick += 1) {
    if (!pace.holds) {
      requests += 10;
      prepares += 1;
      pace.prepared();
    }
    pace.tick(requests);
  }
  return prepares;
}

beforeEach(() => {
  pace = new SyncPace();
  requests = 0;
  load(200);
});

test("prepares wait while a replica fetches blocks, and the load keeps half its rate", () => {
  expect(load(100)).toBe(100);
  pace.fetched(2);
  const prepares = load(900);
  expect(prepares).toBeGreaterThanOrEqual(445);
  expect(prepares).toBeLessThan(600);
  pace.fetched(2);
  expect(load(900)).toBeLessThan(600);
});

test("they wait no more when it has got no block for 10 s", () => {
  pace.fetched(2);
  load(1030);
  expect(load(200)).toBe(200);
});

test("nor when it is level, or another view begins", () => {
  pace.fetched(2);
  pace.heard(1, 0);
  pace.heard(2, 500);
  expect(load(100)).toBeLessThan(70);
  pace.heard(2, 10);
  load(30);
  expect(load(200)).toBe(200);
  pace.fetched(2);
  pace.reset();
  expect(load(100)).toBe(100);
});
