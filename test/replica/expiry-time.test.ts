// @module-tag quick
/** How soon a pending transfer expires. The clock is the test's, so a busy machine needs no allowance. */
import { expect, test } from "vitest";
import {
  accountCodec,
  decodeArray,
  encodeArray,
  idCodec,
  transferCodec,
} from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation, splitReply } from "../reference/operations.ts";
import { TransferFlag } from "../reference/records.ts";
import { formatMemoryFile, Harness, TestTime } from "./harness.ts";
import { Log } from "./log.ts";
import { TestClient } from "./test-client.ts";

const tickMs = 10;

/** A replica that has just put 50 on hold for one second. */
function withHold() {
  const time = new TestTime();
  const harness = new Harness(formatMemoryFile(1), new Log(), time);
  expect(harness.open()).toBe(true);
  const client = new TestClient(1);
  const ask = (request: Uint8Array): void => {
    harness.deliver(request);
    harness.settle();
    client.accept(harness.replies.pop()!);
  };
  const create = (operation: number, events: Uint8Array): void =>
    ask(client.request(operation, encodeRequest(operation, [events])));
  /** Reads the state directly: a request would itself cause the pulse. */
  const pendingAfter = (ms: number, run = (): void => harness.settle()): bigint => {
    for (let passedMs = 0; passedMs < ms; passedMs += tickMs) {
      time.now += BigInt(tickMs) * 1_000_000n;
      harness.replica.tick();
      run();
    }
    const lookup = Operation.lookupAccounts;
    const reply = harness.query(lookup, encodeRequest(lookup, [idCodec.encode(1n)]));
    return decodeArray(accountCodec, splitReply(lookup, reply)![0]!)[0]!.debits_pending;
  };

  ask(client.register());
  create(Operation.createAccounts, encodeArray(accountCodec, [makeAccount(1n), makeAccount(2n)]));
  const hold = makeTransfer(1n, 1n, 2n, 50n, { flags: TransferFlag.pending, timeout: 1 });
  create(Operation.createTransfers, transferCodec.encode(hold));
  return { time, harness, client, create, hold, pendingAfter };
}

test("an idle replica expires a transfer within 110 ms of its timeout, and not before", () => {
  const { time, harness, client, create, hold, pendingAfter } = withHold();
  expect(pendingAfter(1000 - tickMs)).toBe(50n);
  expect(pendingAfter(tickMs + 110)).toBe(0n);

  // A read does not wait for the timer: it causes the pulse, and sees it.
  create(Operation.createTransfers, transferCodec.encode({ ...hold, id: 2n }));
  const { op } = harness.replica;
  time.now += 1_001_000_000n;
  const ids = encodeRequest(Operation.lookupAccounts, [idCodec.encode(1n)]);
  harness.deliver(client.request(Operation.lookupAccounts, ids));
  harness.settle();
  expect(harness.replies.map((reply) => reply.op)).toEqual([op + 1]);
  expect(pendingAfter(0)).toBe(0n);
});

test("a hold expires in time while pulses for the totals of groups follow each other", () => {
  const { harness, pendingAfter } = withHold();
  Object.defineProperty(harness.parts.stateMachine, "hasBacklog", { value: true });
  // These pulses never end, so the replica never settles.
  const someTurns = (): void => void harness.pump(20);
  const { op } = harness.replica;
  expect(pendingAfter(1000 - tickMs, someTurns)).toBe(50n);
  expect(harness.replica.op - op).toBeGreaterThan(90);
  expect(pendingAfter(tickMs + 110, someTurns)).toBe(0n);
});
