// @module-tag quick
import { beforeEach, expect, test } from "vitest";
import type { Time } from "../io/io.ts";
import { SteadyClock } from "./steady-clock.ts";

const second = 1_000_000_000n;
const day = 86_400n * second;
const year = 365n * day;
const start = 1_800_000_000n * second;

/** A machine whose clocks tests set. */
class Machine implements Time {
  awake = 5000n * second;
  slept = 0n;
  wall = start;

  wallNs(target: Uint32Array, at: number): void {
    write(target, at, this.wall);
  }
  monotonicNs(target: Uint32Array, at: number): void {
    write(target, at, this.awake);
  }
  monotonicMs(): number {
    return Number(this.awake / 1_000_000n);
  }
  uptimeS = (): number => Number((this.awake + this.slept) / second);
}

function write(target: Uint32Array, at: number, value: bigint): void {
  target[at] = Number(value & 0xffff_ffffn);
  target[at + 1] = Number((value >> 32n) & 0xffff_ffffn);
}

let machine: Machine;
let said: string[];
let clock: SteadyClock;

function make(alone: boolean): void {
  machine = new Machine();
  said = [];
  const { uptimeS } = machine;
  const log = (level: string, text: string): number => said.push(`${level} ${text}`);
  clock = new SteadyClock(machine, { alone, uptimeS, log });
}

function read(): bigint {
  const words = new Uint32Array(3);
  clock.wallNs(words, 1);
  return (BigInt(words[2]!) << 32n) | BigInt(words[1]!);
}

/** Time goes by, with a reading every 100 ms; what the last one says. */
function pass(duration: bigint): bigint {
  for (let passed = 0n; passed < duration; passed += second / 10n) {
    machine.awake += second / 10n;
    machine.wall += second / 10n;
    read();
  }
  return read();
}

beforeEach(() => make(true));

test("a clock in step is passed on to the nanosecond, corrections included, without a word", () => {
  machine.wall += 123n;
  expect(read()).toBe(machine.wall);
  for (let count = 0; count < 365; count += 1) {
    machine.awake += day;
    // Drift, and a step of the service that keeps the clock right.
    machine.wall += day + (count % 2 === 0 ? 3n : -4n) * second;
    expect(read()).toBe(machine.wall);
  }
  expect(said).toEqual([]);
});

test.each([
  [
    "a year ahead",
    year,
    /^error .* was set 365 days ahead, to 2028-01-15T08:00:01Z;.*within 10 minutes/,
  ],
  ["an hour ahead", 3600n * second, /^error .* 60 minutes ahead.* within 10 s/],
  ["a day back", -day, /^error .* 24 hours back, /],
  [
    "ten years back",
    -10n * year,
    /^error .* 3650 days back, to 2017-.*, which is implausible: correct it$/,
  ],
  ["into the year 2285", 258n * year, /^error .*, which is implausible: correct it$/],
] as const)("a jump %s for five seconds is told at once, and dates nothing", (_, jump, report) => {
  pass(second);
  const before = machine.wall;
  machine.wall += jump;
  expect(read()).toBe(before);
  expect(said).toHaveLength(1);
  expect(said[0]).toMatch(report);
  expect(pass(5n * second)).toBe(before + 5n * second);
  expect(said).toHaveLength(1);
  machine.wall -= jump;
  expect(pass(second)).toBe(machine.wall);
  expect(said.slice(1)).toEqual(["info this machine's clock is back in sync"]);
});

test.each([
  [
    "a pause of a virtual machine",
    6n * day,
    11n,
    /stayed 6 days ahead, so the ledger now accepts it/,
  ],
  ["a year", year, 601n, /stayed 365 days ahead, so the ledger now accepts it/],
  ["a correction back", -2n * day, 11n, /no timeout expires, until/],
] as const)("a clock that stays where it was set is believed: %s", (_, jump, patienceS, report) => {
  machine.wall += jump;
  const lagging = pass((patienceS - 2n) * second);
  expect(lagging).toBe(machine.wall - jump);
  expect(pass(2n * second)).toBe(machine.wall);
  expect(said).toHaveLength(2);
  expect(said[1]).toMatch(report);
  expect(pass(20n * second)).toBe(machine.wall);
  expect(said).toHaveLength(2);
});

test("a clock that jumps on has to stay there anew; an impossible time is never believed", () => {
  machine.wall += day;
  pass(8n * second);
  machine.wall += day;
  expect(pass(8n * second)).toBe(machine.wall - 2n * day);
  expect(said).toHaveLength(2);
  machine.wall -= 50n * year;
  const expected = machine.wall + 50n * year - 2n * day;
  expect(pass(3600n * second)).toBe(expected + 3600n * second);
});

test("after a sleep during which the monotonic clock stood still, the time is right at once", () => {
  machine.slept += 30n * day;
  machine.wall += 30n * day;
  expect(read()).toBe(machine.wall);
  expect(said).toEqual([]);
  // The same without a sleep is a jump.
  machine.wall += 30n * day;
  expect(read()).toBe(machine.wall - 30n * day);
  expect(said).toHaveLength(1);
});

test("where nobody tells of a sleep, the time is right soon after it", () => {
  machine = new Machine();
  clock = new SteadyClock(machine, { alone: true, uptimeS: () => Number.NaN, log: () => {} });
  machine.slept += day / 2n;
  machine.wall += day / 2n;
  expect(read()).toBe(machine.wall - day / 2n);
  expect(pass(11n * second)).toBe(machine.wall);
});

test("in a cluster a jump is reported once, and left to the agreement of its clocks", () => {
  make(false);
  machine.wall += year;
  expect(pass(second)).toBe(machine.wall);
  expect(said).toHaveLength(1);
  expect(said[0]).toMatch(/^error .* 365 days ahead.*; the cluster's time does not follow it$/);
});
