// @module-tag quick
/** A client with `reconnect`, against scripted replicas. test/process/reconnect.test.ts has a restore. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Comeback } from "../../src/client/comeback.ts";
import { nodePlatform } from "../../src/client/platform.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { EvictionReason } from "../../src/protocol/status.ts";
import { requestHeader } from "../../src/wire/header.ts";
import type { FakeReplica } from "./fake-replica.ts";
import { connect, endAll, inTime, pass, requests, start, stopTime, transfer } from "./harness.ts";

beforeEach(stopTime);
afterEach(endAll);

/** Counts client ids, because a `register` may be sent twice. */
function sessions({ received }: FakeReplica): number {
  const at = requestHeader.at.client;
  return new Set(received.map(({ bytes }) => bytes.subarray(at, at + 16).join())).size;
}

/** The replica answers the next request with an eviction. */
async function aboutToEvict(reason: number = EvictionReason.noSession, options = {}) {
  const replica = await start();
  const client = connect([replica], { reconnect: true, ...options });
  await inTime(client.lookupAccounts([1n]));
  replica.onRequest = (received) => {
    replica.onRequest = (next) => next.reply();
    received.evict(reason);
  };
  return { replica, client };
}

test("a write that was sent is unknown and never sent again, and the calls behind it continue", async () => {
  const { replica, client } = await aboutToEvict();
  const [sent, waiting, read] = await inTime(
    Promise.all([
      client.createTransfers([transfer(1n)]).catch((error) => error),
      client.createTransfers([transfer(2n)]),
      client.lookupAccounts([1n]),
    ]),
  );
  expect(sent).toMatchObject({
    code: "ERR_CLIENT_EVICTED",
    outcome: "unknown",
    message:
      "The cluster evicted this client: it reconnects, so repeat the call with the same ids or keys.",
  });
  expect([waiting, read]).toMatchObject([[{ timestamp: 2n }], []]);
  const writes = requests(replica).filter(
    ({ operation }) => operation !== Operation.lookupAccounts,
  );
  expect([writes.length, sessions(replica)]).toEqual([2, 2]);
});

test("a read that was sent is repeated, also where the view is lower now", async () => {
  const { replica, client } = await aboutToEvict();
  replica.view = 7;
  replica.onRequest = (received) => {
    replica.onRequest = (next) => next.reply();
    received.evict(EvictionReason.noSession);
    replica.view = 0;
  };
  expect(await inTime(client.lookupTransfers([1n]))).toEqual([]);
  expect(sessions(replica)).toBe(2);
});

test.each([
  ["an older view is ignored", 1000, 1],
  ["another restore counts", 70_000, 2],
])("an eviction from %s", async (_, view, count) => {
  const replica = await start();
  replica.view = view;
  const client = connect([replica], { reconnect: true });
  await inTime(client.lookupAccounts([1n]));
  replica.view = 0;
  replica.onRequest = (received) => {
    replica.onRequest = (next) => next.reply();
    received.evict(EvictionReason.noSession);
  };
  await inTime(client.lookupAccounts([1n]));
  expect(sessions(replica)).toBe(count);
});

test("a cluster from before the restore evicts nobody while the restored one is connected", async () => {
  const [old, restored] = [await start(), await start()];
  Object.assign(restored, { index: 1, primary: 1, view: 70_001 });
  const client = connect([old, restored]);
  await inTime(client.lookupAccounts([1n]));
  restored.onRequest = () => {};
  old.onRequest = (received) => {
    received.evict(EvictionReason.noSession);
    restored.onRequest = (next) => next.reply();
  };
  expect(await inTime(client.lookupAccounts([1n]))).toEqual([]);
  restored.onRequest = () => {};
  await restored.close();
  await expect(inTime(client.lookupAccounts([1n]))).rejects.toThrow("evicted");
});

test("a session that outlives a restore waits for the name of the history", async () => {
  const replica = await start();
  replica.history = 1;
  const client = connect([replica]);
  await inTime(client.lookupAccounts([1n]));
  replica.onRequest = (received) => {
    // It is still opening its file when the client comes back.
    Object.assign(replica, { history: 2, pongs: false });
    replica.onRequest = (next) => next.reply();
    received.hangUp();
  };
  const read = client.lookupAccounts([1n]);
  await pass(5000, () => replica.connections === 2);
  await pass(500);
  replica.pongs = true;
  await inTime(read);
  expect([senderOf(client)!.lineage!(), sessions(replica)]).toEqual([1, 1]);
});

test("an evicted client takes no session until a call needs one", async () => {
  const { replica, client } = await aboutToEvict();
  await expect(inTime(client.createTransfers([transfer(1n)]))).rejects.toThrow("evicted");
  await pass(1000);
  expect([sessions(replica), vi.getTimerCount()]).toEqual([1, 0]);
  await inTime(client.createTransfers([transfer(1n)]));
  expect(sessions(replica)).toBe(2);
});

test.each([
  [EvictionReason.clientReleaseTooLow, "ERR_CLIENT_RELEASE_TOO_LOW"],
  [EvictionReason.clientReleaseTooHigh, "ERR_CLIENT_RELEASE_TOO_HIGH"],
  [EvictionReason.invalidRequestOperation, "ERR_CLIENT_EVICTED"],
  [EvictionReason.invalidRequestBody, "ERR_CLIENT_EVICTED"],
  [EvictionReason.invalidRequestBodySize, "ERR_CLIENT_EVICTED"],
  [EvictionReason.sessionReleaseMismatch, "ERR_CLIENT_EVICTED"],
])("eviction %i closes the client", async (reason, code) => {
  const { client } = await aboutToEvict(reason);
  await expect(inTime(client.lookupAccounts([1n]))).rejects.toMatchObject({ code });
  await expect(client.lookupAccounts([1n])).rejects.toMatchObject({ code: "ERR_CLIENT_CLOSED" });
});

test.each([
  ["evict", "ERR_CLIENT_EVICTED"],
  ["reject", "ERR_FORBIDDEN"],
])("a new session that meets %s is not tried again", async (answer, code) => {
  const { replica, client } = await aboutToEvict();
  replica.registers = false;
  const read = client.lookupAccounts([1n]).catch((error) => error);
  await pass(5000, () => sessions(replica) === 2);
  if (answer === "evict") replica.received.at(-1)!.evict(EvictionReason.noSession);
  else replica.received.at(-1)!.reject([]);
  expect(await inTime(read)).toMatchObject({ code, outcome: "none" });
  await pass(1000);
  expect(sessions(replica)).toBe(2);
});

test("calls between two sessions keep their limits, and destroy ends the wait", async () => {
  const { replica, client } = await aboutToEvict();
  await expect(inTime(client.createTransfers([transfer(1n)]))).rejects.toThrow("evicted");
  await expect(inTime(client.lookupAccounts([1n], { timeoutMs: 0 }))).rejects.toThrow(
    `127.0.0.1:${replica.port} evicted this client, which waits to reconnect`,
  );
  const read = client.lookupAccounts([1n]);
  client.destroy();
  await expect(read).rejects.toMatchObject({ code: "ERR_CLIENT_CLOSED" });
  await pass(500);
  expect(sessions(replica)).toBe(1);
});

test("a call that waits for the next session ends at connectTimeoutMs", async () => {
  const { replica, client } = await aboutToEvict(undefined, { connectTimeoutMs: 1000 });
  replica.registers = false;
  await expect(inTime(client.lookupAccounts([1n]))).rejects.toMatchObject({
    code: "ERR_UNREACHABLE",
  });
});

test("twice as many busy clients as sessions come to open few new ones, and all get turns", () => {
  const [limit, table, turns] = [64, [] as Comeback[], new Map<Comeback, number>()];
  const register = (client: Comeback): void => {
    turns.set(client, (turns.get(client) ?? 0) + 1);
    if (table.push(client) <= limit) return;
    const evicted = table.shift()!;
    evicted.onEvicted();
    evicted.wake();
  };
  for (let count = 0; count < 2 * limit; count += 1) {
    const client: Comeback = new Comeback(() => register(client), nodePlatform);
    register(client);
  }
  vi.advanceTimersByTime(120_000);
  turns.clear();
  vi.advanceTimersByTime(100_000);
  expect(turns.size).toBe(2 * limit);
  expect(Math.max(...turns.values())).toBeLessThanOrEqual(10);
});

test("reconnect must be a boolean", () => {
  expect(() => connect([{ port: 3001 }], { reconnect: "no" as never })).toThrow(
    "reconnect must be true or false, got 'no'",
  );
});
