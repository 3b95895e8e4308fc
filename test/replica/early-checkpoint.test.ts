/** After large ops a checkpoint becomes durable long before its deadline, which shortens the replay after a crash. */
import { expect, test } from "vitest";
import { accountCodec, encodeArray } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { formatAnew, Harness, TestTime, tinyFormat } from "./harness.ts";
import { Log } from "./log.ts";
import { TestClient } from "./test-client.ts";

const interval = 56;
const format = { ...tinyFormat, slotCount: 144, checkpointInterval: interval };

/** Ops from the first freeze until its checkpoint is durable. */
function opsUntilDurable(accountsPerOp: number): number {
  const file = formatAnew(format);
  const options = { runs: { cutRows: 1_000_000 } };
  const harness = new Harness(file, new Log(), new TestTime(), options);
  expect(harness.open()).toBe(true);
  const client = new TestClient(1);
  const answer = (request: Uint8Array): void => {
    harness.deliver(request);
    harness.settle();
    client.accept(harness.replies.pop()!);
  };
  answer(client.register());
  let id = 0n;
  while (harness.parts.superblock.checkpointOp === 0) {
    const length = harness.replica.commitMin < interval ? 1 : accountsPerOp;
    const accounts = Array.from({ length }, () => makeAccount(++id));
    const body = encodeRequest(Operation.createAccounts, [encodeArray(accountCodec, accounts)]);
    answer(client.request(Operation.createAccounts, body));
  }
  const { commitMin } = harness.replica;
  harness.stop();
  const restarted = new Harness(file, new Log(), new TestTime(), options);
  expect(restarted.open()).toBe(true);
  expect(restarted.parts.storage.accounts.count).toBe(Number(id));
  return commitMin - interval;
}

test("small ops spread its writes over three quarters of the interval", () => {
  // The last of its few blocks is allowed a little before the deadline.
  const ops = opsUntilDurable(1);
  expect(ops).toBeGreaterThan(35);
  expect(ops).toBeLessThanOrEqual(42);
});

test("large ops finish it after four pipelines", () => {
  expect(opsUntilDurable(200)).toBe(32);
});

test("blocks that are held back for a burst are written at the replica's next tick", () => {
  const harness = new Harness(formatAnew(format), new Log(), new TestTime(), { burstBlocks: 1000 });
  expect(harness.open()).toBe(true);
  const client = new TestClient(1);
  const { storage } = harness.parts;
  const accounts = (first: number) => {
    const some = Array.from({ length: 100 }, (_, at) => makeAccount(BigInt(first + at)));
    return encodeRequest(Operation.createAccounts, [encodeArray(accountCodec, some)]);
  };
  harness.replica.tick();
  harness.deliver(client.register());
  harness.settle();
  while (storage.summary().blocksAcquired === 0) {
    client.accept(harness.replies.pop()!);
    harness.deliver(client.request(Operation.createAccounts, accounts(storage.accounts.count + 1)));
    harness.settle();
  }
  expect(storage.summary().blocksWritten).toBe(0);
  harness.replica.tick();
  harness.settle();
  expect(storage.summary().blocksWritten).toBe(storage.summary().blocksAcquired);
});
