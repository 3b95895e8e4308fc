// @module-tag quick
/** A write that waits for disk space: what its error says, and how reads pass it (docs/protocol/wire.md §7.5). */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { withOutcome } from "../../src/books/transport/outcome.ts";
import { timedOut } from "../../src/books/transport/timeouts.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { problemOf } from "../../src/edges/gateway/problem.ts";
import { isRead } from "../../src/protocol/operations.ts";
import { EvictionReason } from "../../src/protocol/status.ts";
import { requestHeader } from "../../src/wire/header.ts";
import type { FakeReplica, Received } from "./fake-replica.ts";
import {
  connect,
  endAll,
  inTime,
  pass,
  requests,
  start,
  stopTime,
  transfer,
  withoutWindows,
} from "./harness.ts";

beforeEach(stopTime);
// window.test.ts covers full disks with a window.
beforeEach(withoutWindows);
afterEach(endAll);
afterEach(() => void vi.restoreAllMocks());

const reads = (replica: FakeReplica) => requests(replica).filter((one) => isRead(one.operation));
const writes = (replica: FakeReplica) => requests(replica).filter((one) => !isRead(one.operation));
const parentOf = ({ bytes }: Received): string =>
  bytes.subarray(requestHeader.at.parent, requestHeader.at.parent + 16).join();
const failureOf = (call: Promise<unknown>) => inTime(call.catch((error: unknown) => error));

async function fullServer(): Promise<FakeReplica> {
  const replica = await start();
  Object.assign(replica, { level: 8, disksFull: true });
  replica.onRequest = (received) => {
    if (isRead(received.operation) || !replica.disksFull) received.reply();
  };
  return replica;
}

/** Write 1 waits, and read 2 is in flight beside it. The test answers both. */
async function passing(options = {}) {
  const replica = await fullServer();
  replica.onRequest = () => {};
  const client = connect([replica], options);
  const write = client.createTransfers([transfer(1n)]);
  const read = client.lookupAccounts([1n]);
  write.catch(() => {});
  await pass(1000, () => reads(replica).length > 0);
  expect(requests(replica).map(({ request }) => request)).toEqual([1, 2]);
  return { replica, client, write, read };
}

test("reads pass waiting writes, which are then sent unchanged, at once and in their order", async () => {
  const replica = await fullServer();
  const client = connect([replica]);
  const first = client.createTransfers([transfer(1n)]);
  await pass(60);
  const second = client.createTransfers([transfer(2n)]);
  for (const id of [1n, 2n]) await inTime(client.lookupAccounts([id]));
  expect(reads(replica).map(({ request }) => request)).toEqual([2, 3]);
  expect(new Set(requests(replica).map(parentOf)).size).toBe(1);
  // The next retry is now 7 s away.
  await pass(8600);
  replica.disksFull = false;
  await pass(1200);
  const copies = writes(replica);
  expect(copies.pop()!.request).toBe(4);
  expect(new Set(copies.map(({ bytes }) => bytes.join())).size).toBe(1);
  expect((await first).length + (await second).length).toBe(2);
});

test("the errors of writes name the disks, and keep their codes and outcomes", async () => {
  const replica = await fullServer();
  const client = connect([replica]);
  const sent = await failureOf(client.createTransfers([transfer(1n)], { timeoutMs: 300 }));
  const unsent = await failureOf(client.createTransfers([transfer(2n)], { timeoutMs: 10 }));
  const message =
    "No reply came in time: the cluster's disks are full, so writes wait until you free some space.";
  const error = { code: "ERR_TIMEOUT", reason: "disk_full", message };
  expect(sent).toMatchObject({ ...error, outcome: "unknown" });
  expect(unsent).toMatchObject({ ...error, outcome: "none" });
  const ofBooks = withOutcome(timedOut(senderOf(client)!), "unknown");
  expect(ofBooks).toMatchObject({ ...error, outcome: "unknown" });
  const detail = expect.stringMatching(/^the cluster's disks are full; /);
  const problem = { status: 503, reason: "disk_full", detail };
  expect(problemOf(sent, true)).toMatchObject({ ...problem, code: "outcome_unknown" });
  expect(problemOf(unsent, true)).toMatchObject({ ...problem, code: "unavailable" });
});

test("a client that gets no session is told why, and gets one when there is room", async () => {
  const replica = await fullServer();
  replica.registers = false;
  const client = connect([replica], { connectTimeoutMs: 1500 });
  expect(await failureOf(client.lookupAccounts([1n]))).toMatchObject({
    code: "ERR_UNREACHABLE",
    outcome: "none",
    reason: "disk_full",
    message: expect.stringContaining("disks are full, so new clients wait"),
  });
  Object.assign(replica, { registers: true, disksFull: false });
  expect(await inTime(client.lookupAccounts([1n]))).toEqual([]);
});

test("a read waits behind a write if the notices are old, or only a follower's", async () => {
  const [primary, follower] = [await fullServer(), await fullServer()];
  follower.index = 1;
  const client = connect([primary, follower]);
  await inTime(client.lookupAccounts([1n]));
  await pass(500);
  const before = [...reads(primary), ...reads(follower)].length;
  primary.disksFull = false;
  primary.onRequest = () => {};
  const write = client.createTransfers([transfer(1n)], { timeoutMs: 2000 });
  client.lookupAccounts([1n]).catch(() => {});
  expect(await failureOf(write)).not.toHaveProperty("reason");
  expect([...reads(primary), ...reads(follower)]).toHaveLength(before);
});

test("a read that the write overtakes is sent anew, and its late reply is ignored", async () => {
  const { replica, write, read } = await passing();
  const [first, overtaken] = requests(replica);
  first!.reply();
  overtaken!.reply();
  await inTime(write);
  await pass(100, () => reads(replica).length > 1);
  const again = reads(replica)[1]!;
  expect(again.request).toBe(3);
  expect(parentOf(again)).not.toBe(parentOf(overtaken!));
  again.reply();
  expect(await inTime(read)).toEqual([]);
  expect(replica.connections).toBe(1);
});

test("an unanswered read repeats the write, whose reply may have been lost", async () => {
  const { replica, client, read } = await passing();
  reads(replica)[0]!.reply();
  await inTime(read);
  // The write's next retry is now 7 s away.
  await pass(8600);
  const before = writes(replica).length;
  client.lookupAccounts([2n]).catch(() => {});
  await pass(800);
  expect(writes(replica).length).toBe(before + 1);
});

test("a program that never stops reading does not starve its write", async () => {
  const { replica, client, write, read } = await passing();
  let written = false;
  void write.then(() => (written = true));
  // Two at a time, so that the link owes an answer at every tick.
  const readOn = (): void => void client.lookupAccounts([1n]).then(readOn, () => {});
  readOn();
  read.then(readOn, () => {});
  replica.onRequest = (received) => {
    if (isRead(received.operation)) setTimeout(received.reply, 10);
    else received.reply();
  };
  Object.assign(replica, { pongs: false });
  reads(replica)[0]!.reply();
  await pass(1000, () => written);
  expect(written).toBe(true);
});

test("a rejection ends only the request that it names", async () => {
  const { replica, client, write, read } = await passing();
  reads(replica)[0]!.reject([0]);
  expect(await failureOf(read)).toMatchObject({ code: "ERR_FORBIDDEN", outcome: "none" });
  const next = client.lookupAccounts([2n]);
  await pass(100, () => reads(replica).length > 1);
  replica.onRequest = (received) => received.reply();
  writes(replica)[0]!.reject([0]);
  expect(await failureOf(write)).toMatchObject({ code: "ERR_FORBIDDEN", outcome: "none" });
  expect(await inTime(next)).toEqual([]);
  // The write's number stays unused: a replica drops a read that is numbered below an earlier one.
  expect(reads(replica).map(({ request }) => request)).toEqual([2, 3, 4]);
});

test.each([false, true])("an eviction settles both, with reconnect %s", async (reconnect) => {
  const { replica, write, read } = await passing({ reconnect });
  replica.onRequest = (received) => received.reply();
  reads(replica)[0]!.evict(EvictionReason.noSession);
  const [ofWrite, ofRead] = await Promise.all([write, read].map(failureOf));
  expect(ofWrite).toMatchObject({ code: "ERR_CLIENT_EVICTED", outcome: "unknown" });
  expect(ofRead).toMatchObject(reconnect ? [] : { code: "ERR_CLIENT_EVICTED" });
});
