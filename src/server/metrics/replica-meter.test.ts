// @module-tag quick
import { expect, test } from "vitest";
import type { Message } from "../../bus/message-pool.ts";
import { headerSize, pipelinePrepareMax } from "../../core/limits.ts";
import { multiBatchFinish } from "../../protocol/multi-batch.ts";
import { Operation, operationFromClients } from "../../protocol/operations.ts";
import { frame, replyHeader, requestHeader } from "../../wire/header.ts";
import { ReplicaMeter } from "./replica-meter.ts";

/** A meter whose clock the test sets, in milliseconds. Its low word wraps after 1 ms. */
function setUp() {
  const clock = { ms: 0 };
  const meter = new ReplicaMeter({
    monotonicNs(target, at) {
      const ns = 2 ** 32 + (clock.ms - 1) * 1e6;
      target.set([ns % 2 ** 32, Math.floor(ns / 2 ** 32)], at);
    },
  });
  const of = (name: string) => meter.operations.find((figures) => figures.name === name)!;
  return { clock, meter, of };
}

function message(): Message {
  const words = new Uint32Array(1024);
  return { words, bytes: new Uint8Array(words.buffer) } as Message;
}

function request(operation: number, checksum: number, bodySize = 128): Message {
  const made = message();
  made.bytes[requestHeader.at.operation] = operation;
  made.words[frame.word.checksum] = checksum;
  made.words[frame.word.size] = headerSize + bodySize;
  return made;
}

function reply(operation: number, checksum: number): Message {
  const made = message();
  made.bytes[replyHeader.at.operation] = operation;
  made.words[replyHeader.word.requestChecksum] = checksum;
  return made;
}

const total = (counts: Float64Array): number => counts.reduce((sum, count) => sum + count);

test("every operation that a client may send is counted", () => {
  const { meter } = setUp();
  const numbers = [...operationFromClients.keys()].filter((n) => operationFromClients[n] === 1);
  for (const number of numbers) meter.requested(request(number, 1), 0);
  expect(meter.operations.reduce((sum, { requests }) => sum + requests, 0)).toBe(numbers.length);
});

test("events are counted in both encodings, without the trailer", () => {
  const { meter, of } = setUp();
  meter.requested(request(Operation.createTransfersUnbatched, 1, 3 * 128), 0);
  const batched = request(Operation.createTransfers, 2);
  const size = multiBatchFinish(batched.bytes, headerSize, 7 * 128, 128, Uint16Array.of(2, 5), 2);
  batched.words[frame.word.size] = headerSize + size;
  meter.requested(batched, 1);
  expect(of("create_transfers")).toMatchObject({ requests: 2, events: 10 });
});

test("a request is timed once, and only against its own reply", () => {
  const { clock, meter, of } = setUp();
  const operation = Operation.lookupAccountsUnbatched;
  meter.requested(request(operation, 7), 3);
  clock.ms = 2;
  meter.requested(request(operation, 8), 4);
  meter.replied(reply(operation, 9), 3); // Queued by another primary.
  meter.replied(reply(operation, 7), -1); // The session has ended.
  clock.ms = 5;
  meter.replied(reply(operation, 8), 4);
  meter.replied(reply(operation, 7), 3);
  meter.replied(reply(operation, 7), 3); // A query that ran again.
  const { latency } = of("lookup_accounts");
  expect([total(latency.counts), latency.sumSeconds]).toEqual([2, 0.008]);
});

test("a commit is timed only in the view that prepared the op", () => {
  const { clock, meter } = setUp();
  for (const op of [1, 2, 3]) meter.prepared(op, 4);
  clock.ms = 3;
  meter.committed(1, 4);
  meter.committed(2, 7);
  meter.committed(3 + pipelinePrepareMax, 4);
  expect([total(meter.commitLatency.counts), meter.commitLatency.sumSeconds]).toEqual([1, 0.003]);
});
