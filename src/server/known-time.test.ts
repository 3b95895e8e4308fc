// @module-tag quick
import { expect, test } from "vitest";
import type { Completion } from "../io/io.ts";
import { futureText, implausibleText, whenTimeIsKnown } from "./known-time.ts";

const second = 1_000_000_000n;
const start = 1_800_000_000n * second;

const words = (value: bigint): Uint32Array => new Uint32Array(BigUint64Array.of(value).buffer);
const clockAt = (value: bigint) => ({
  wallNs: (target: Uint32Array, at: number): void => target.set(words(value), at),
});

test("entries from the future are reported", () => {
  expect(futureText(words(start), clockAt(start + 365n * 86_400n * second))).toBeNull();
  expect(futureText(words(start + 5n * second), clockAt(start))).toBeNull();
  expect(futureText(words(start + 86_400n * second), clockAt(start))).toMatch(
    /^the newest entry .* from 2027-01-16T08:00:00Z, 24 hours ahead/,
  );
});

test("an impossible time is reported", () => {
  expect(implausibleText(clockAt(start))).toBeNull();
  expect(implausibleText(clockAt(1_577_836_805n * second))).toBeNull();
  expect(implausibleText(clockAt(30n * second))).toMatch(/clock reads 1970-01-01T00:00:30Z/);
  expect(implausibleText(clockAt(1n << 63n))).toMatch(/clock reads 2262-/);
});

test("a server waits until its machine knows the time, and says so every minute", () => {
  let now = 3n * second;
  const time = { wallNs: (target: Uint32Array, at: number) => clockAt(now).wallNs(target, at) };
  const pending: Completion[] = [];
  const io = { timeout: (completion: Completion) => void pending.push(completion) };
  const said: string[] = [];
  let known = 0;
  whenTimeIsKnown(
    io,
    time,
    (text) => said.push(text),
    () => {
      known += 1;
    },
  );
  const pass = (): void => {
    now += second;
    const completion = pending.shift()!;
    completion.onDone(completion);
  };
  for (let count = 0; count < 61; count += 1) pass();
  expect(known).toBe(0);
  expect(said).toHaveLength(2);
  now = start;
  pass();
  expect([known, pending.length]).toEqual([1, 0]);
});
