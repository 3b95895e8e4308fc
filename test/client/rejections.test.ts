/** Requests that a replica does not allow: only forbidden calls fail, nothing executes twice, and the session goes on. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { ExtendedClient } from "../../src/client/client.ts";
import { Session } from "../../src/client/session.ts";
import { headerSize } from "../../src/core/limits.ts";
import { multiBatchCount } from "../../src/protocol/multi-batch.ts";
import { Operation, operationEventSize } from "../../src/protocol/operations.ts";
import { requestHeader } from "../../src/wire/header.ts";
import type { FakeReplica, Received } from "./fake-replica.ts";
import { connect, endAll, inTime, pass, start, stopTime, transfer, until } from "./harness.ts";
import { testCredentials } from "./over-tls.ts";

const { server, client: tls } = await testCredentials();

beforeEach(stopTime);
afterEach(async () => {
  await endAll();
  vi.restoreAllMocks();
});

/** The id in each sub-batch. Every call of these tests has one event. */
function idsOf({ bytes, operation }: Received): number[] {
  const count = multiBatchCount(bytes, headerSize, bytes.length - headerSize);
  const size = operationEventSize[operation]!;
  return Array.from({ length: count }, (_, index) => bytes[headerSize + index * size]!);
}

function clientOf({ bytes }: Received): string {
  return bytes.subarray(requestHeader.at.client, requestHeader.at.client + 16).join();
}

/** "ok", or the error's code and outcome. */
function ending(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "ok",
    ({ code, outcome }) => `${code} ${outcome}`,
  );
}

const write = (client: ExtendedClient, id: number) =>
  client.createTransfers([transfer(BigInt(id))]);
const read = (client: ExtendedClient, id: number) => client.lookupAccounts([BigInt(id)]);

/** A client without a session yet, so its first calls share a request. Requests collect in `held`, unanswered. */
async function setUp(count: number) {
  const replicas: FakeReplica[] = [];
  const held: Received[] = [];
  for (let index = 0; index < count; index += 1) {
    const replica = await start(0, server);
    replica.index = index;
    replica.onRequest = (request) => void held.push(request);
    replicas.push(replica);
  }
  const answerFromNow = (): Received[] => {
    const answered: Received[] = [];
    for (const replica of replicas) {
      replica.onRequest = (request) => {
        answered.push(request);
        request.reply();
      };
    }
    return answered;
  };
  return { replicas, held, answerFromNow, client: connect(replicas, { tls }) };
}

test("marked calls fail, and the others go first under the same number", async () => {
  const { held, client, answerFromNow } = await setUp(1);
  const calls = Array.from({ length: 10 }, (_, index) =>
    write(client, index + 1).catch((error) => error),
  );
  await until(() => held.length === 1);
  const later = [read(client, 20), write(client, 21)];
  const answered = answerFromNow();
  held[0]!.reject([1, 9], "'payments' may not write\n\u009bto ledger 2");
  await Promise.all(later);
  for (const [index, result] of (await Promise.all(calls)).entries()) {
    const forbidden = {
      code: "ERR_FORBIDDEN",
      outcome: "none",
      message: "The cluster did not allow the request: 'payments' may not write to ledger 2.",
    };
    const created = [{ timestamp: BigInt(index + 1) }];
    expect(result).toMatchObject(index === 1 || index === 9 ? forbidden : created);
  }
  expect(answered.map((one) => [one.request, idsOf(one)])).toEqual([
    [1, [1, 3, 4, 5, 6, 7, 8, 9]],
    [2, [20]],
    [3, [21]],
  ]);
  expect(new Set([...held, ...answered].map(clientOf)).size).toBe(1);
});

test("a call that was aborted in flight is not sent again", async () => {
  const { held, client, answerFromNow } = await setUp(1);
  const controller = new AbortController();
  const aborted = client.createTransfers([transfer(1n)], { signal: controller.signal });
  const endings = [aborted, write(client, 2), write(client, 3)].map(ending);
  await until(() => held.length === 1);
  controller.abort();
  const answered = answerFromNow();
  held[0]!.reject([1]);
  expect(await Promise.all(endings)).toEqual(["ERR_ABORTED unknown", "ERR_FORBIDDEN none", "ok"]);
  expect(answered.map(idsOf)).toEqual([[3]]);
});

test.each([[[]], [[2]]])("a rejection that marks no call (%j) fails them all", async (marked) => {
  const { held, client, answerFromNow } = await setUp(1);
  const endings = [write(client, 1), write(client, 2)].map(ending);
  await until(() => held.length === 1);
  const answered = answerFromNow();
  held[0]!.reject(marked);
  expect(await Promise.all(endings)).toEqual(["ERR_FORBIDDEN none", "ERR_FORBIDDEN none"]);
  await write(client, 3);
  expect(answered.map((one) => [one.request, idsOf(one)])).toEqual([[1, [3]]]);
});

test("a repeated rejection does not hit the same call made again", async () => {
  const { held, client } = await setUp(1);
  const first = ending(write(client, 1));
  await until(() => held.length === 1);
  held[0]!.reject([0]);
  expect(await first).toBe("ERR_FORBIDDEN none");
  const second = ending(write(client, 1));
  await until(() => held.length === 2);
  held[0]!.reject([0]);
  held[1]!.reply();
  expect(await second).toBe("ok");
});

/** Calls 1 and 2 in a request that two replicas have received. The second has rejected call 1. */
async function rejectedByOne(call: typeof read | typeof write) {
  const rejections = vi.spyOn(Session.prototype, "rejected");
  const world = await setUp(2);
  const { held, client, replicas } = world;
  const endings = Promise.all([call(client, 1), call(client, 2)].map(ending));
  await until(() => held.length === 1 && replicas[1]!.commands.length > 1);
  // The client sends no further copy while time stands still.
  await pass(60_000, () => held.length === 2);
  held[1]!.reject([0]);
  await until(() => rejections.mock.calls.length === 1);
  return { ...world, endings, answered: world.answerFromNow() };
}

test("when both copies are rejected, nothing was executed", async () => {
  const { held, endings, answered } = await rejectedByOne(write);
  held[0]!.reject([0]);
  expect(await endings).toEqual(["ERR_FORBIDDEN none", "ok"]);
  expect(answered.map((one) => [one.request, clientOf(one)])).toEqual([[1, clientOf(held[0]!)]]);
});

test("a reply to the other copy counts", async () => {
  const { held, endings, answered, client } = await rejectedByOne(write);
  await pass(500);
  held[0]!.reply();
  expect(await endings).toEqual(["ok", "ok"]);
  await write(client, 3);
  expect(answered.map((one) => [one.request, idsOf(one)])).toEqual([[2, [3]]]);
});

test.each<readonly [string, (held: Received[]) => void]>([
  ["gets no answer", () => {}],
  ["is lost with its connection", (held) => held[0]!.hangUp()],
  ["is not cancelled out by a surplus rejection", (held) => held[1]!.reject([0])],
])("writes are not repeated if the other copy %s", async (_, happen) => {
  const { held, endings, answered, client } = await rejectedByOne(write);
  const later = write(client, 3);
  happen(held);
  expect(await inTime(endings)).toEqual(["ERR_FORBIDDEN unknown", "ERR_FORBIDDEN unknown"]);
  await inTime(later);
  expect(new Set(answered.map((one) => `${one.request}: ${idsOf(one)}`))).toEqual(
    new Set(["1: 3"]),
  );
  expect(answered.map(clientOf)).not.toContain(clientOf(held[0]!));
});

test("an allowed read is repeated in the new session", async () => {
  const { held, endings, answered } = await rejectedByOne(read);
  expect(await inTime(endings)).toEqual(["ERR_FORBIDDEN unknown", "ok"]);
  expect(idsOf(answered[0]!)).toEqual([2]);
  expect(clientOf(answered[0]!)).not.toBe(clientOf(held[0]!));
});

test("a rejected register fails the waiting calls, and is repeated only for a new call", async () => {
  const { replicas, client, answerFromNow } = await setUp(1);
  const [replica] = replicas as [FakeReplica];
  replica.registers = false;
  const failed = write(client, 1).catch((error) => error);
  await until(() => replica.received.length === 1);
  replica.received[0]!.reject([], "it has too many sessions");
  expect(await failed).toMatchObject({
    code: "ERR_FORBIDDEN",
    outcome: "none",
    message: expect.stringContaining("it has too many sessions"),
  });
  replica.received[0]!.hangUp();
  await pass(3000);
  expect(replica.received.map(({ operation }) => operation)).toEqual([Operation.register]);
  replica.registers = true;
  const answered = answerFromNow();
  await inTime(write(client, 2));
  expect(idsOf(answered[0]!)).toEqual([2]);
});

test("a register that may yet execute is not repeated under its client id", async () => {
  const { replicas, client, answerFromNow } = await setUp(1);
  const [replica] = replicas as [FakeReplica];
  replica.registers = false;
  const failed = ending(write(client, 1));
  await pass(60_000, () => replica.received.length === 2);
  replica.received[1]!.reject([]);
  expect(await inTime(failed)).toBe("ERR_FORBIDDEN none");
  replica.registers = true;
  const answered = answerFromNow();
  await inTime(write(client, 2));
  expect(clientOf(answered[0]!)).not.toBe(clientOf(replica.received[0]!));
});
