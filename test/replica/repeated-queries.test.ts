// @module-tag quick
/** Queries that are repeated are run again between ops, and leave the ops their turn; a replay passes them over. */
import { expect, test } from "vitest";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { formatAnew, Harness, TestTime, tinyFormat } from "./harness.ts";
import { Log } from "./log.ts";
import { TestClient } from "./test-client.ts";
import { Workload } from "./workload.ts";

test.each([3, 4])("level %i: an op is executed while a client repeats a slow query", (levelMax) => {
  const harness = new Harness(formatAnew({ ...tinyFormat, levelMax }), new Log(), new TestTime());
  expect(harness.open()).toBe(true);
  const answer = (client: TestClient, request: Uint8Array): void => {
    harness.deliver(request);
    harness.settle();
    client.accept(harness.replies.pop()!);
  };
  const reader = new TestClient(1);
  const writer = new TestClient(2);
  answer(reader, reader.register());
  answer(writer, writer.register());
  const body = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);
  const query = reader.request(Operation.lookupAccounts, body);
  answer(reader, query);

  // The query's prefetch waits, as for a disk, until the test lets it go on.
  const { stateMachine } = harness.parts;
  const prefetch = stateMachine.prefetch.bind(stateMachine);
  const waiting: (() => void)[] = [];
  stateMachine.prefetch = (...request) => {
    const ready = prefetch(...request);
    if (!ready || request[0] !== Operation.lookupAccounts) return ready;
    waiting.push(request[10]);
    return false;
  };

  const change = new Workload(1).createAccounts();
  const opBefore = harness.replica.commitMin;
  harness.deliver(query);
  harness.deliver(writer.request(change.operation, change.body));
  let repeated = 0;
  for (; harness.replica.commitMin === opBefore && repeated < 100; repeated += 1) {
    harness.deliver(query);
    harness.settle();
    waiting.shift()?.();
  }
  expect(repeated).toBeLessThanOrEqual(2);
});

test("a start passes over the queries of its log, and answers one that is asked again", () => {
  const file = formatAnew({ ...tinyFormat, levelMax: 3 });
  const first = new Harness(file, new Log(), new TestTime());
  expect(first.open()).toBe(true);
  const client = new TestClient(1);
  const answer = (harness: Harness, request: Uint8Array) => {
    harness.deliver(request);
    harness.settle();
    return harness.replies.pop()!;
  };
  client.accept(answer(first, client.register()));
  const change = new Workload(2).createAccounts();
  client.accept(answer(first, client.request(change.operation, change.body)));
  const id = change.body.slice(0, 16);
  const query = client.request(
    Operation.lookupAccounts,
    encodeRequest(Operation.lookupAccounts, [id]),
  );
  const reply = answer(first, query);
  expect(reply.body.length).toBeGreaterThan(128);
  first.stop();

  const executed: number[] = [];
  const second = new Harness(file, new Log(), new TestTime(), {
    onComposed: ({ stateMachine }) => {
      const prefetch = stateMachine.prefetch.bind(stateMachine);
      stateMachine.prefetch = (...request) => {
        if (request[0] !== Operation.pulse) executed.push(request[0]);
        return prefetch(...request);
      };
    },
  });
  expect(second.open()).toBe(true);
  expect(executed).toEqual([change.operation]);
  const again = answer(second, query);
  expect(executed).toEqual([change.operation, Operation.lookupAccounts]);
  expect([again.op, again.request]).toEqual([reply.op, reply.request]);
  expect(again.body).toEqual(reply.body);
});
