// @module-tag quick
/** A start executes its log while it reads on in the journal. */
import { expect, test } from "vitest";
import { accountCodec, encodeArray } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import type { MemoryFileIo } from "../wal/memory-file-io.ts";
import { formatMemoryFile, Harness, TestTime } from "./harness.ts";
import { Log } from "./log.ts";
import { TestClient } from "./test-client.ts";

const accounts = 5;

/** A file whose log creates an account in each of its last ops. */
function logOf(seed: number): { file: MemoryFileIo; firstOp: number } {
  const file = formatMemoryFile(seed);
  const harness = new Harness(file, new Log(), new TestTime());
  expect(harness.open()).toBe(true);
  const client = new TestClient(1);
  const answer = (request: Uint8Array): void => {
    harness.deliver(request);
    harness.settle();
    client.accept(harness.replies.pop()!);
  };
  answer(client.register());
  const firstOp = harness.replica.commitMin + 1;
  for (let id = 1n; id <= accounts; id += 1n) {
    const body = encodeArray(accountCodec, [makeAccount(id)]);
    answer(
      client.request(Operation.createAccounts, encodeRequest(Operation.createAccounts, [body])),
    );
  }
  harness.stop();
  return { file, firstOp };
}

test("the next prepare is read while an op is executed", () => {
  const { file, firstOp } = logOf(1);
  const read: number[] = [];
  const waiting: (() => void)[] = [];
  const harness = new Harness(file, new Log(), new TestTime(), {
    onComposed: ({ journal, stateMachine }) => {
      const readPrepare = journal.readPrepare.bind(journal);
      journal.readPrepare = (op, ...rest) => {
        read.push(op);
        readPrepare(op, ...rest);
      };
      // Each prefetch waits, as for a disk, until the test lets it go on.
      const prefetch = stateMachine.prefetch.bind(stateMachine);
      stateMachine.prefetch = (...request) => {
        if (request[0] !== Operation.createAccounts) return prefetch(...request);
        expect(prefetch(...request)).toBe(true);
        waiting.push(request[10]);
        return false;
      };
    },
  });
  expect(harness.open()).toBe(false);
  for (let done = 0; done < accounts; done += 1) {
    expect(waiting.length).toBe(1);
    const last = firstOp + Math.min(done + 1, accounts - 1);
    expect(read[read.length - 1], `while op ${firstOp + done} is executed`).toBe(last);
    waiting.pop()!();
    while (waiting.length === 0 && file.step());
  }
  expect(harness.opened).toBe(true);
  expect(harness.parts.storage.accounts.count).toBe(accounts);
  expect(new Set(read).size, "each is read once").toBe(read.length);
});

test("a prepare that cannot be read while the one before is executed stops the start in its turn", () => {
  const { file, firstOp } = logOf(2);
  const harness = new Harness(file, new Log(), new TestTime(), {
    onComposed: ({ journal }) => {
      const readPrepare = journal.readPrepare.bind(journal);
      journal.readPrepare = (op, checksum, at, target, onDone) => {
        readPrepare(op, checksum, at, target, (result) => {
          onDone(op === firstOp + 2 ? 2 : result);
        });
      };
    },
  });
  expect(harness.open()).toBe(false);
  expect(harness.fatal).toContain(`The journal's prepare of op ${firstOp + 2} was valid`);
  expect(harness.parts.storage.accounts.count).toBe(2);
});
