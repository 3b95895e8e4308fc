// @module-tag quick
/** Several requests in flight (docs/protocol/wire.md §7.6): their pace and order, and what failures do to them. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Pace } from "../../src/client/pace.ts";
import { offer, senderOf } from "../../src/client/raw-requests.ts";
import type { Source } from "../../src/client/source.ts";
import { Operation, operationEventSize } from "../../src/protocol/operations.ts";
import { EvictionReason } from "../../src/protocol/status.ts";
import { requestHeader } from "../../src/wire/header.ts";
import type { Received } from "./fake-replica.ts";
import { connect, endAll, inTime, pass, start, stopTime, transfer, until } from "./harness.ts";

beforeEach(stopTime);
afterEach(endAll);
afterEach(() => void vi.restoreAllMocks());

const field = ({ bytes }: Received, name: "lane" | "answered" | "previous"): number =>
  new DataView(bytes.buffer).getUint32(requestHeader.at[name], true);
const endOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "ok",
    ({ code, outcome }) => `${code} ${outcome}`,
  );

/** Request 1 is answered. The test answers the others, which leave as soon as their order allows. */
async function setUp(options: { reconnect?: boolean } = {}) {
  vi.spyOn(Pace.prototype, "nextAtMs", "get").mockReturnValue(0);
  const replica = await start();
  replica.level = 8;
  const client = connect([replica], options);
  await client.createTransfers([transfer(99n)]);
  const held: Received[] = [];
  replica.onRequest = (request) => void held.push(request);
  const write = (id: number, timeoutMs?: number) =>
    endOf(client.createTransfers([transfer(BigInt(id))], { timeoutMs }));
  return {
    ...{ replica, client, held, write },
    writes: (...ids: number[]) => Promise.all(ids.map((id) => write(id))),
    read: (id: number, timeoutMs?: number) =>
      endOf(client.lookupTransfers([BigInt(id)], { timeoutMs })),
    /** Just these requests arrive, each named by its first id. */
    async next(...ids: number[]): Promise<Received[]> {
      await until(() => held.length >= ids.length);
      await pass(10);
      expect(held.map(({ bytes }) => bytes[256])).toEqual(ids);
      return held.splice(0);
    },
  };
}

function answer(requests: readonly Received[]): void {
  for (const request of requests) request.reply();
}

/** Like a lane, with one request for each id. `executes` judges each reply that the queue hands over. */
function sourceOf(client: object, operation: number, executes: (count: number) => boolean) {
  const open: number[] = [];
  let packed = 0;
  const source: Source = {
    writes: operation === Operation.createTransfers,
    get hasCalls() {
      return open.some((id) => id > packed);
    },
    pack(follows) {
      const id = open.find((each) => !follows || each > packed);
      if (id === undefined) return null;
      packed = id;
      return {
        ticket: null,
        lastCall: id,
        request: {
          ...{ operation, events: 1, results: 1, scope: { book: "shop", follows } },
          write: ({ words }, at) => {
            words.fill(0, at, at + operationEventSize[operation]! / 4)[at] = id;
          },
          read: (_memory, _at, count) => count,
        },
        answer(count: number) {
          if (executes(count)) open.splice(open.indexOf(id), 1);
          return open.includes(id)
            ? source.writes && open[0] === id
              ? "skipped"
              : "some"
            : "none";
        },
        fail: () => {},
      };
    },
  };
  const add = (id: number): void => {
    open.push(id);
    offer(senderOf(client)!, source);
  };
  return { open, add };
}

test("eight writes form a chain, and later calls gather", async () => {
  const { writes, next } = await setUp();
  const ends = writes(1, 2, 3, 4, 5, 6, 7, 8, 9, 10);
  const sent = await next(1, 2, 3, 4, 5, 6, 7, 8);
  expect(sent.map((one) => field(one, "previous"))).toEqual([0, 2, 3, 4, 5, 6, 7, 8]);
  sent.shift()!.reply();
  const [last] = await next(9);
  expect([field(last!, "lane"), field(last!, "answered")]).toEqual([1, 2]);
  answer([...sent, last!]);
  expect(new Set(await ends)).toEqual(new Set(["ok"]));
});

test("a large write waits for an empty window, and no later one passes it", async () => {
  const { client, write, next } = await setUp();
  void write(1);
  void endOf(client.createTransfers(new Array(8189).fill(transfer(2n))));
  void write(3);
  for (const id of [1, 2, 3]) answer(await next(id));
});

test("a new connection gets the same writes in order, also one that has timed out", async () => {
  const { held, write, next } = await setUp();
  const ends = Promise.all([write(1), write(2, 20), write(3)]);
  const sent = await next(1, 2, 3);
  sent[2]!.reply();
  await pass(50);
  sent[0]!.hangUp();
  await pass(400, () => held.length > 0);
  const again = await next(1, 2, 3);
  expect(again.map(({ bytes }) => bytes)).toEqual(sent.map(({ bytes }) => bytes));
  answer(again);
  expect(await ends).toEqual(["ok", "ERR_TIMEOUT unknown", "ok"]);
});

test("what was behind a reply that stops the window goes into new requests", async () => {
  const { replica, write, read, next } = await setUp();
  const ends = Promise.all([write(1), write(2, 20), write(3), read(4)]);
  const sent = await next(1, 2, 3, 4);
  sent[3]!.reply();
  await pass(50);
  replica.stops = true;
  sent[0]!.reply();
  replica.stops = false;
  const again = await next(3, 4);
  expect(again.map((one) => [one.request, field(one, "previous")])).toEqual([
    [6, 0],
    [7, 6],
  ]);
  answer(again);
  expect(await ends).toEqual(["ok", "ERR_TIMEOUT unknown", "ok", "ok"]);
});

test("a source whose writes were behind such a reply starts again in the turn of its oldest", async () => {
  const { replica, client, write, next } = await setUp();
  const { open, add } = sourceOf(client, Operation.createTransfers, (count) => count > 0);
  add(1);
  const ends = [write(2)];
  add(3);
  ends.push(write(4));
  add(5);
  const sent = await next(1, 2, 3, 4, 5);
  sent[0]!.reply();
  replica.stops = true;
  sent[1]!.reply();
  replica.stops = false;
  answer(await next(3, 4, 5));
  expect(await Promise.all(ends)).toEqual(["ok", "ok"]);
  await until(() => open.length === 0);
});

test("a rejection counts once the writes before it are answered, and spares those behind it", async () => {
  const { writes, next } = await setUp();
  const ends = writes(1, 2, 3);
  const sent = await next(1, 2, 3);
  sent[1]!.reject([0]);
  await next();
  sent[0]!.reply();
  const [again] = await next(3);
  expect([again!.request, field(again!, "previous")]).toEqual([5, 0]);
  again!.reply();
  expect(await ends).toEqual(["ok", "ERR_FORBIDDEN none", "ok"]);
});

test("writes behind a rejected one that may execute are never sent anew", async () => {
  const { replica, held, write, read, next } = await setUp();
  const ends = Promise.all([write(1), write(2), read(3)]);
  (await next(1, 2, 3))[0]!.hangUp();
  await pass(400, () => held.length > 0);
  (await next(1, 2, 3))[0]!.reject([0]);
  replica.onRequest = (request) => request.reply();
  expect(await inTime(ends)).toEqual(["ERR_FORBIDDEN unknown", "ERR_FORBIDDEN unknown", "ok"]);
});

test("an eviction leaves every sent write unknown, and the other calls go on", async () => {
  const { replica, write, read, next } = await setUp({ reconnect: true });
  const ends = Promise.all([write(1), write(2), read(3), write(4)]);
  (await next(1, 2, 3))[0]!.evict(EvictionReason.noSession);
  replica.onRequest = (request) => request.reply();
  const unknown = "ERR_CLIENT_EVICTED unknown";
  expect(await inTime(ends)).toEqual([unknown, unknown, "ok", "ok"]);
});

test("a write waits for earlier reads until they are answered or given up", async () => {
  const { write, read, next } = await setUp();
  void [read(1), read(2, 100), write(3)];
  (await next(1, 2))[0]!.reply();
  await next();
  await pass(150);
  await next(3);
});

test("a read that has seen less than the one before it is sent anew", async () => {
  const { read, next } = await setUp();
  const ends = Promise.all([read(1), read(2)]);
  answer((await next(1, 2)).reverse());
  answer(await next(2));
  expect(await ends).toEqual(["ok", "ok"]);
});

test("a source's read is sent anew if the one before it has left calls", async () => {
  const { client, next } = await setUp();
  let replies = 0;
  const { open, add } = sourceOf(client, Operation.lookupTransfers, () => ++replies > 1);
  for (const id of [1, 2]) add(id);
  answer(await next(1, 2));
  answer(await next(1, 2));
  await until(() => open.length === 0);
});

test("a read stops waiting for writes when the disks are full", async () => {
  const { replica, write, read, next } = await setUp();
  const ends = [write(1), write(2), read(3)];
  const sent = await next(1, 2, 3);
  replica.disksFull = true;
  await pass(200);
  const [passing] = await next(3);
  expect([sent[2]!, passing!].map((one) => field(one, "previous"))).toEqual([3, 0]);
  passing!.reply();
  expect(await ends[2]).toBe("ok");
  answer(sent);
  expect(await Promise.all(ends)).toEqual(["ok", "ok", "ok"]);
});

test.each([
  ["fast answers", [1, 1, 1, 1, 1, 1, 1, 1], 0, Number.POSITIVE_INFINITY],
  ["one late answer", [1, 1, 900], 0, Number.POSITIVE_INFINITY],
  ["large requests", [60, 60, 60], 100_000, Number.POSITIVE_INFINITY],
  ["a near cluster", [4, 4, 4, 4, 4, 4, 4, 4], 0, 2],
  ["a far cluster", [1, 1, 60, 90], 0, 10],
])("the pace after %s", (_, latenciesMs, sizeBytes, gapMs) => {
  const pace = new Pace();
  for (const latencyMs of latenciesMs) pace.onReply(latencyMs, sizeBytes);
  expect(pace.nextAtMs).toBe(gapMs);
});
