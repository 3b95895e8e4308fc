// @module-tag quick
/** The client against replicas that lose, delay, refuse and hang up. */
import { type AddressInfo, createServer } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import { createClient } from "../../src/client/client.ts";
import type { RequestReport } from "../../src/client/queue.ts";
import { CreateTransferStatus } from "../../src/client/records.ts";
import { ErrorCodes } from "../../src/core/request-error.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { EvictionReason } from "../../src/protocol/status.ts";
import type { Received } from "./fake-replica.ts";
import {
  connect,
  endAll,
  inTime,
  pass,
  requests,
  start,
  stopTime,
  transfer,
  until,
} from "./harness.ts";

beforeEach(stopTime);
afterEach(endAll);

test("calls that wait share requests, and each gets its own results", async () => {
  const replica = await start();
  const reports: RequestReport[] = [];
  const client = connect([replica], { onRequest: (report) => reports.push(report) });
  await client.createTransfers([transfer(1n)]);
  const calls = Array.from({ length: 300 }, (_, index) => {
    const first = BigInt(index * 10);
    const events = Array.from({ length: index % 4 }, (_, at) => transfer(first + BigInt(at) + 1n));
    return client.createTransfers(events).then((results) => {
      const expected = events.map(({ id }) => ({
        timestamp: id,
        status: CreateTransferStatus.created,
      }));
      expect(results).toEqual(expected);
    });
  });
  await Promise.all([...calls, client.lookupAccounts([1n, 2n])]);
  // The first of them was sent at once, the others waited for its reply.
  expect(reports.map((report) => report.calls)).toEqual([1, 1, 299, 1]);
  expect(reports[2]).toMatchObject({ operation: Operation.createTransfers, events: 450, sends: 1 });
});

test("a request whose reply is lost is sent again, byte for byte", async () => {
  const replica = await start();
  replica.onRequest = (received) => {
    if (requests(replica).length === 2) received.reply();
  };
  const client = connect([replica]);
  await inTime(client.createTransfers([transfer(5n)]));
  const [first, second] = requests(replica);
  expect(Buffer.compare(first!.bytes, second!.bytes)).toBe(0);
});

test("a request goes on when the connection ends under it", async () => {
  const replica = await start();
  replica.onRequest = (received) => {
    if (requests(replica).length === 1) received.hangUp();
    else received.reply();
  };
  const client = connect([replica]);
  expect(await inTime(client.createTransfers([transfer(5n)]))).toHaveLength(1);
  const [first, second] = requests(replica);
  expect(Buffer.compare(first!.bytes, second!.bytes)).toBe(0);
});

test("a request follows the view to the new primary", async () => {
  const [old, next] = [await start(), await start()];
  const client = connect([old, next]);
  await client.createTransfers([transfer(1n)]);
  old.onRequest = () => {
    next.view = 1;
  };
  await inTime(client.createTransfers([transfer(2n)]));
  expect(requests(next).map(({ request }) => request)).toEqual([2]);
  await client.createTransfers([transfer(3n)]);
  expect(requests(next).map(({ request }) => request)).toEqual([2, 3]);
});

test("a call that timed out may have been executed if it was sent, and was not if it waited", async () => {
  const replica = await start();
  let held: Received | undefined;
  replica.onRequest = (received) => {
    held = received;
  };
  const client = connect([replica]);
  const sent = client.createTransfers([transfer(1n)], { timeoutMs: 60 });
  await until(() => held !== undefined);
  const waiting = client.createTransfers([transfer(2n)], { timeoutMs: 5 });
  const kept = client.createTransfers([transfer(3n)]);
  const code = ErrorCodes.ERR_TIMEOUT;
  await expect(inTime(waiting)).rejects.toMatchObject({ code, outcome: "none" });
  await expect(inTime(sent)).rejects.toMatchObject({ code, outcome: "unknown" });
  replica.onRequest = (received) => received.reply();
  held!.reply();
  expect(await kept).toEqual([{ timestamp: 3n, status: CreateTransferStatus.created }]);
  // The second transfer never left.
  expect(requests(replica).at(-1)!.bytes[256]).toBe(3);
});

test("a signal takes a call back, with its reason", async () => {
  const replica = await start();
  replica.onRequest = () => {};
  const client = connect([replica]);
  const stop = new AbortController();
  const reason = new Error("nobody waits any more");
  const call = client.createTransfers([transfer(1n)], { signal: stop.signal });
  stop.abort(reason);
  await expect(call).rejects.toMatchObject({ code: ErrorCodes.ERR_ABORTED, cause: reason });
  const late = client.createTransfers([transfer(1n)], { signal: stop.signal });
  await expect(late).rejects.toMatchObject({ code: ErrorCodes.ERR_ABORTED, outcome: "none" });
});

test("calls fail when nobody can be reached, and say why", async () => {
  const replica = await start();
  const { port } = replica;
  await replica.close();
  const client = connect([replica], { connectTimeoutMs: 100 });
  const call = inTime(client.lookupAccounts([1n]));
  await expect(call).rejects.toMatchObject({ code: ErrorCodes.ERR_UNREACHABLE, outcome: "none" });
  await expect(call).rejects.toThrow(`ECONNREFUSED 127.0.0.1:${port}`);
  // It goes on trying: a cluster that starts later is found.
  await replica.listen(port);
  await pass(2000, () => replica.connections > 0);
  expect(await inTime(client.lookupAccounts([1n]))).toEqual([]);
});

test("replicas that answer without a primary are named beside those that are gone", async () => {
  const [gone, first, second] = [await start(), await start(), await start()];
  await gone.close();
  first.registers = false;
  second.registers = false;
  const refused = `ECONNREFUSED 127.0.0.1:${gone.port}`;
  const [one, other] = [first, second].map(({ port }) => `127.0.0.1:${port}`);
  const errors = await Promise.all(
    [[gone, first] as const, [first, gone, second] as const].map((replicas) => {
      const call = connect(replicas, { connectTimeoutMs: 1000 }).lookupAccounts([1n]);
      return inTime(call).catch(String);
    }),
  );
  expect(errors).toEqual([
    expect.stringContaining(
      `${refused}; ${one} answers, but knows no primary: are most replicas of the cluster running?`,
    ),
    expect.stringContaining(`${refused}; ${one} and ${other} answer, but know no primary`),
  ]);
});

test("a replica that takes connections and says nothing is named", async () => {
  const mute = createServer(() => {});
  await new Promise<void>((resolve) => mute.listen(0, "127.0.0.1", resolve));
  const { port } = mute.address() as AddressInfo;
  const client = createClient({ cluster_id: 0n, replica_addresses: [port], connectTimeoutMs: 500 });
  try {
    await expect(inTime(client.lookupAccounts([1n]))).rejects.toThrow(
      `: 127.0.0.1:${port} does not answer.`,
    );
  } finally {
    client.destroy();
    mute.close();
  }
});

test("addresses that are no list are refused as that", () => {
  const args = { cluster_id: 0n, replica_addresses: "4140" as unknown as string[] };
  expect(() => createClient(args)).toThrow('replica_addresses must be an array, such as ["3001"]');
  expect(() => createClient({ ...args, replica_addresses: [] })).toThrow("must not be empty");
});

test("another cluster is named", async () => {
  const client = connect([await start(7)], { connectTimeoutMs: 500 });
  await expect(inTime(client.lookupAccounts([1n]))).rejects.toThrow("serves another cluster");
});

test("an eviction ends the client, and everything that waits", async () => {
  const replica = await start();
  replica.onRequest = (received) => received.evict(EvictionReason.noSession);
  const client = connect([replica]);
  const calls = [client.createTransfers([transfer(1n)]), client.lookupAccounts([1n])];
  // They fail at the same moment: none may wait for its turn to be looked at.
  const code = ErrorCodes.ERR_CLIENT_EVICTED;
  await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject({ code })));
  await expect(client.lookupAccounts([1n])).rejects.toMatchObject({
    code: ErrorCodes.ERR_CLIENT_CLOSED,
  });
});

test("calls made before the cluster's limit is known are divided anew", async () => {
  const replica = await start();
  replica.batchSizeLimit = 2048;
  const client = connect([replica]);
  const events = Array.from({ length: 10 }, (_, index) => transfer(BigInt(index + 1)));
  const calls = [events, events, events].map((batch) => client.createTransfers(batch));
  const large = client.createTransfers([...events, ...events]);
  // They are what they were when the calls were made.
  events[0]!.id = 99n;
  await expect(large).rejects.toMatchObject({ code: ErrorCodes.ERR_TOO_MUCH_DATA });
  for (const call of calls) expect((await call)[0]!.timestamp).toBe(1n);
  expect(requests(replica)).toHaveLength(3);
});

test("an event that makes a call while it is read is sent as it is", async () => {
  const client = connect([await start()]);
  const calls = [client.createTransfers([transfer(1n)])];
  const lazy = {
    ...transfer(2n),
    get amount() {
      calls.push(client.createTransfers([transfer(3n), transfer(4n)]));
      return 7n;
    },
  };
  calls.push(client.createTransfers([lazy, transfer(5n)]));
  // The replica answers with the ids.
  const ids = (await Promise.all(calls)).map((results) =>
    results.map(({ timestamp }) => timestamp),
  );
  expect(ids).toEqual([[1n], [3n, 4n], [2n, 5n]]);
});

test("an event that cannot be written fails its own call alone", async () => {
  const client = connect([await start()]);
  const bad = { ...transfer(1n), user_data_64: 2n ** 64n };
  const calls = [
    client.createTransfers([transfer(1n)]),
    client.createTransfers([transfer(2n), bad]),
    client.createTransfers([transfer(3n)]),
  ];
  await expect(calls[1]).rejects.toThrow("transfer 1: user_data_64 must be less than 2^64");
  expect((await calls[0])![0]!.timestamp).toBe(1n);
  expect((await calls[2])![0]!.timestamp).toBe(3n);
});
