// @module-tag quick
import { beforeEach, expect, test } from "vitest";
import { SyncPace } from "./sync-pace.ts";

let pace: SyncPace;
let requests: number;

/** A prepare of ten requests in every tick in which none is held back. @returns how many there were. */
function load(ticks: number, catchingUp = false): number {
  let prepares = 0;
  for (let tick = 0; tick < ticks; tick += 1) {
    if (!pace.holds) {
      requests += 10;
      prepares += 1;
      pace.prepared(catchingUp);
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

test("a follower that catches up from the log leaves the load half its rate too", () => {
  const prepares = load(900, true);
  expect(prepares).toBeGreaterThanOrEqual(445);
  expect(prepares).toBeLessThan(600);
  load(30);
  expect(load(200)).toBe(200);
});

/** The cluster commits nothing for so many ticks. */
function stall(ticks: number): void {
  for (let tick = 0; tick < ticks; tick += 1) pace.tick(requests);
}

test("the load keeps half its rate although the disk stalls a third of the time", () => {
  let prepares = 0;
  for (let round = 0; round < 5; round += 1) {
    prepares += load(300, true);
    stall(150);
  }
  expect(prepares).toBeGreaterThanOrEqual((5 * 450) / 2);
  expect(prepares).toBeLessThan(5 * 300);
});

test("a slow second does not become the usual rate", () => {
  stall(70);
  load(30);
  expect(load(900, true)).toBeGreaterThanOrEqual(450);
});

test("a pause of the clients before the help begins is not made up for", () => {
  stall(200);
  load(10);
  expect(load(100, true)).toBeLessThan(70);
});
