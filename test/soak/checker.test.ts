// @module-tag quick
/** Small histories with known verdicts. A second reference ledger plays the cluster. */
import { beforeEach, expect, test } from "vitest";
import { ReferenceLedger } from "../reference/ledger.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { type Transfer, TransferFlag } from "../reference/records.ts";
import { Checker, checkNothingLost } from "./checker.ts";
import type { BookRead } from "./entries.ts";
import type { Call, Read, Request, Row } from "./history.ts";

let ledger: ReferenceLedger;
let checker: Checker;
let timestamp: bigint;

beforeEach(() => {
  [ledger, checker, timestamp] = [new ReferenceLedger(), new Checker(), 100n];
  const argument = [makeAccount(1n), makeAccount(2n)];
  const [result] = ledger.createAccounts([argument], timestamp);
  checker.check([call(0, 0, { method: "createAccounts", argument }, result!)]);
});

function call(startMs: number, endMs: number, request: Request, result: readonly Row[]): Call {
  return { ...request, client: "a", startMs, endMs, outcome: "answered", result };
}

/** Here and below: executes now, whatever times the call claims. */
function pay(startMs: number, endMs: number, id: bigint, fields: Partial<Transfer> = {}): Call {
  const argument = [makeTransfer(id, 1n, 2n, 5n, fields)];
  timestamp += 100n;
  return call(
    startMs,
    endMs,
    { method: "createTransfers", argument },
    ledger.createTransfers([argument], timestamp)[0]!,
  );
}

function read(
  startMs: number,
  endMs: number,
  request: Exclude<Read, BookRead> = { method: "lookupAccounts", argument: [1n, 2n] },
): Call {
  return call(startMs, endMs, request, ledger[request.method](request.argument as never));
}

const find = (id: bigint): Call => read(90, 91, { method: "lookupTransfers", argument: [id] });
const feed = (): Call =>
  read(92, 93, {
    method: "getChangeEvents",
    argument: { timestamp_min: 0n, timestamp_max: 0n, limit: 9 },
  });
const failed = (write: Call, outcome: "none" | "unknown"): Call => ({
  ...write,
  outcome,
  endMs: Number.POSITIVE_INFINITY,
  result: [],
});
const hold = { flags: TransferFlag.pending, timeout: 1 };

test("the writes of a burst must execute in the order of their calls", () => {
  const calls = [pay(2, 9, 10n), pay(1, 9, 11n)].map((one) => ({ ...one, client: "bursts" }));
  expect(() => checker.check(calls)).toThrow("wrong order");
});

test("calls that overlap may execute in any order", () => {
  checker.check([read(5, 9), pay(4, 9, 10n), read(3, 8), pay(2, 7, 11n), read(1, 6)].reverse());
  expect([...checker.model.transfers.keys()]).toEqual([10n, 11n]);
});

test.each<[string, () => Call[], RegExp]>([
  ["a stale read", () => [read(3, 4), pay(1, 2, 10n)], /stale or wrong read/],
  ["a read of the future", () => [pay(3, 4, 10n), read(1, 2)], /stale or wrong read/],
  [
    "a read behind an earlier read",
    () => [read(4, 5), pay(1, 9, 10n), read(2, 3)],
    /\(4 to 5 ms\) fits no state/,
  ],
  ["writes against real time", () => [pay(3, 4, 10n), pay(1, 2, 11n)], /wrong order/],
  ["a write that executed twice", () => [pay(1, 2, 10n), pay(1, 2, 10n)].slice(1), /wrong result/],
  ["a write that nobody made", () => [pay(1, 2, 10n), feed()].slice(1), /1 rows instead of 0/],
  [
    "a write with the outcome 'none'",
    () => [failed(pay(1, 2, 10n), "none"), find(10n)],
    /1 rows instead of 0/,
  ],
])("%s is an anomaly", (_, history, verdict) => {
  expect(() => checker.check(history())).toThrow(verdict);
});

test("a read that mixes two states is an anomaly", () => {
  const [before, write, after] = [read(1, 9), pay(1, 9, 10n), read(1, 9)];
  const mixed = { ...before, result: [before.result[0]!, after.result[1]!] };
  expect(() => checker.check([write, mixed])).toThrow(/fits no state/);
});

test("a write before those of an earlier round is an anomaly", () => {
  const [second, first] = [pay(3, 4, 10n), pay(1, 2, 11n)];
  checker.check([first]);
  expect(() => checker.check([second])).toThrow(/wrong order/);
});

test("an acknowledged write that is gone is an anomaly", () => {
  const [missing, write, found] = [find(10n), pay(1, 2, 10n), find(10n)];
  checkNothingLost([write], found);
  checkNothingLost([{ ...write, endMs: 95 }], missing);
  expect(() => checkNothingLost([write], missing)).toThrow(/lost write/);
  expect(() => checker.check([write, missing])).toThrow(/0 rows instead of 1/);
});

test("a write of unknown outcome may execute late, or never", () => {
  const late = [read(5, 6), failed(pay(1, 2, 10n), "unknown"), read(7, 8), find(10n)];
  checker.check([...late, find(11n), failed(pay(3, 4, 11n), "unknown")]);
  expect([...checker.model.transfers.keys()]).toEqual([10n]);
});

test("holds expire where the change feed says", () => {
  const before = [pay(1, 2, 10n, hold), pay(1, 2, 11n, hold), read(3, 4)];
  ledger.pulse(2_000_000_000n);
  expect(checker.check([...before, read(5, 6), feed(), feed()])).toBe(2);
});

test("a hold that expires early is an anomaly", () => {
  const write = pay(1, 2, 10n, hold);
  ledger.pulse(2_000_000_000n);
  (write.argument as Transfer[])[0]!.timeout = 5;
  expect(() => checker.check([write, feed()])).toThrow(/wrong expiry/);
});
