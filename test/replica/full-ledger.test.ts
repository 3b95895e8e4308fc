// @module-tag quick
/** A ledger whose tables are full goes on answering, and takes nothing that would break it. */
import { expect, test } from "vitest";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { formatAnew, Harness, TestTime, tinyFormat } from "./harness.ts";
import { Log } from "./log.ts";
import { TestClient } from "./test-client.ts";
import { Workload } from "./workload.ts";

/** Rows that a primary may have accepted already. */
const reserved = 73 * 8190;

const [accountsMax, transfersMax] = [2 ** 36, 2 ** 40];

test("a full ledger takes no rows, and answers everything else", () => {
  const nearlyFull = accountsMax - reserved;
  const harness = new Harness(formatAnew(tinyFormat), new Log(), new TestTime());
  expect(harness.open()).toBe(true);
  const client = new TestClient(1);
  const replyTo = (request: Uint8Array) => {
    harness.deliver(request);
    harness.settle();
    return harness.replies.pop();
  };
  client.accept(replyTo(client.register())!);
  const { accounts } = harness.parts.storage;
  const change = new Workload(1).createAccounts();

  const { count } = accounts;
  accounts.count = nearlyFull + 1;
  const refused = client.request(change.operation, change.body);
  expect(replyTo(refused)).toBeUndefined();
  accounts.count = count;
  client.accept(replyTo(refused)!);

  const { count: later } = accounts;
  accounts.count = nearlyFull + 1;
  const query = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);
  expect(replyTo(client.request(Operation.lookupAccounts, query))).toBeDefined();
  accounts.count = later;

  const { storage, stateMachine } = harness.parts;
  for (const table of [storage.transfers, storage.usedUpIds]) {
    table.count = transfersMax - reserved;
    expect(stateMachine.isFull(Operation.createTransfers)).toBe(false);
    table.count += 1;
    expect(stateMachine.isFull(Operation.createTransfers)).toBe(true);
    table.count = 0;
  }
});
