// @module-tag quick
/** The cases that a real server shows only while replicas have different access files. */
import { expect, test } from "vitest";
import { MessagePool } from "../../bus/message-pool.ts";
import { allocatePages } from "../../native/system/memory.ts";
import { finishReply } from "../../protocol/body.ts";
import { Operation } from "../../protocol/operations.ts";
import { transferRecord } from "../../protocol/records.ts";
import { frame, replyHeader } from "../../wire/header.ts";
import { Ledgers } from "./identity.ts";
import { Filtered, ReplyRules } from "./reply-rules.ts";

function filter(operation: number, read: Ledgers, ledgers: readonly number[]): number {
  const reply = new MessagePool(allocatePages, { small: 1, large: 1 }).get(4096)!;
  for (const [row, ledger] of ledgers.entries()) {
    reply.words[64 + 32 * row + transferRecord.word.ledger] = ledger;
  }
  const counts = Uint16Array.of(ledgers.length);
  reply.bytes[replyHeader.at.operation] = operation;
  reply.words[frame.word.size] =
    256 + finishReply(operation, reply.bytes, 256, ledgers.length, counts, 1);
  return new ReplyRules().filter(read, reply);
}

test.each([
  Operation.queryAccounts,
  Operation.queryTransfers,
  Operation.queryAccountsUnbatched,
  Operation.queryTransfersUnbatched,
])("the page of operation %i is sent whole or not at all", (operation) => {
  expect(filter(operation, Ledgers.of([1]), [1, 1])).toBe(Filtered.unchanged);
  expect(filter(operation, Ledgers.of([1]), [1, 2, 1])).toBe(Filtered.withheld);
  expect(filter(operation, Ledgers.none, [1])).toBe(Filtered.withheld);
  expect(filter(operation, Ledgers.all, [1, 2])).toBe(Filtered.unchanged);
});

test("change events reach only a caller that reads all ledgers", () => {
  expect(filter(Operation.getChangeEvents, Ledgers.of([1]), [1])).toBe(Filtered.withheld);
  expect(filter(Operation.getChangeEvents, Ledgers.all, [1])).toBe(Filtered.unchanged);
});
