// @module-tag quick
/** When the client sends bundles, and what becomes of their calls after omissions, rejections and evictions. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { senderOf } from "../../src/client/raw-requests.ts";
import { headerSize } from "../../src/core/limits.ts";
import { isBundle, Operation } from "../../src/protocol/operations.ts";
import { decodeBundle, encodeBundle } from "../reference/books/bundles.ts";
import type { Received } from "./fake-replica.ts";
import {
  connect,
  endAll,
  inTime,
  pass,
  start,
  stopTime,
  until,
  withoutWindows,
} from "./harness.ts";

beforeEach(stopTime);
afterEach(() => void vi.restoreAllMocks());
afterEach(endAll);

const { postEntries, readBook } = Operation;

function sectionsOf({ operation, bytes }: Received) {
  const body = bytes.subarray(headerSize);
  return isBundle(operation) ? decodeBundle(body)! : [{ operation, body }];
}

/** Each section is answered with itself, unless its number is omitted. */
function echo(request: Received, ...omitted: number[]): void {
  const sections = sectionsOf(request).map((section) =>
    omitted.includes(section.body[0]!) ? { operation: 0, body: new Uint8Array(0) } : section,
  );
  request.replyWith(isBundle(request.operation) ? encodeBundle(sections) : sections[0]!.body);
}

/** The client has no session yet, so its first calls wait together. */
async function setUp({ operation = postEntries as number, reconnect = false } = {}) {
  const replica = await start();
  const held: Received[] = [];
  replica.level = 8;
  replica.onRequest = (request) => void held.push(request);
  const send = senderOf(connect([replica], { reconnect }))!;
  /** A call of one cell, which is filled with its number. Returns the number in the answer, or the error. */
  const call = (
    number: number,
    { rows = 1, signal = undefined as AbortSignal | undefined, kind = operation } = {},
  ) =>
    send(
      {
        ...{
          operation: kind,
          events: 1,
          results: 1,
          sections: [{ operation: kind, cells: 1, rows }],
        },
        write: ({ words }, at) => void words.fill(number, at, at + 32),
        read: ({ words }, at) => words[at],
      },
      undefined,
      signal,
    ).catch(({ code, outcome, message }) => `${code} ${outcome} ${message}`);
  const calls = (...numbers: number[]) => Promise.all(numbers.map((number) => call(number)));
  const next = async (...numbers: number[]): Promise<Received> => {
    await until(() => held.length > 0);
    expect(sectionsOf(held[0]!).map(({ body }) => body[0])).toEqual(numbers);
    return held.shift()!;
  };
  return { replica, held, call, calls, next };
}

const like = (pattern: RegExp) => expect.stringMatching(pattern);

test("omitted calls go first in the next bundle, unless they have ended", async () => {
  const { call, calls, next } = await setUp();
  const stop = new AbortController();
  const ends = [calls(1, 2), call(3, { signal: stop.signal })];
  const bundle = await next(1, 2, 3);
  ends.push(call(4));
  stop.abort();
  echo(bundle, 2, 3);
  echo(await next(2, 4));
  expect(await Promise.all(ends)).toEqual([[1, 2], like(/^ERR_ABORTED unknown/), 4]);
});

test("small calls pass a large one and a read only once", async () => {
  withoutWindows();
  const { call, next } = await setUp();
  const ends = [call(1), call(2, { rows: 8189 }), call(3, { kind: readBook }), call(4)];
  const bundle = await next(1, 4);
  ends.push(call(5));
  echo(bundle);
  for (const number of [2, 3, 5]) echo(await next(number));
  expect(await Promise.all(ends)).toEqual([1, 2, 3, 4, 5]);
});

test("a call that was omitted waits again behind those that it had passed", async () => {
  withoutWindows();
  const { call, next } = await setUp({ operation: readBook });
  const ends = [call(1), call(2, { kind: postEntries }), call(3)];
  echo(await next(1, 3), 3);
  for (const number of [2, 3]) echo(await next(number));
  expect(await Promise.all(ends)).toEqual([1, 2, 3]);
});

test("a read in flight behind an omitted one is sent again with it", async () => {
  const { call, calls, next } = await setUp({ operation: readBook });
  const ends = calls(1, 2);
  const bundle = await next(1, 2);
  const later = call(3);
  await next(3);
  echo(bundle, 2);
  echo(await next(2, 3));
  expect([await ends, await later]).toEqual([[1, 2], 3]);
});

test("a bundle keeps to the cluster's limit on size", async () => {
  const { replica, calls, next } = await setUp();
  replica.batchSizeLimit = 3 * 128;
  const ends = calls(1, 2, 3);
  echo(await next(1, 2));
  echo(await next(3));
  expect(await ends).toEqual([1, 2, 3]);
});

test("after a rejection, the allowed calls go first, and each other gets its own reason", async () => {
  const { calls, next } = await setUp();
  const ends = calls(1, 2, 3, 4);
  const bundle = await next(1, 2, 3, 4);
  const later = calls(5);
  bundle.reject([0, 2], "book one");
  echo(await next(2, 4));
  (await next(1)).reject([0], "book one");
  (await next(3)).reject([0], "book three");
  echo(await next(5));
  expect(await ends).toEqual([like(/^ERR_FORBIDDEN none .* one/), 2, like(/none .* three/), 4]);
  expect(await later).toEqual([5]);
});

test("a rejected bundle that may have executed is not sent again, and names no book", async () => {
  const { held, calls, next } = await setUp();
  const ends = calls(1, 2);
  (await next(1, 2)).hangUp();
  await pass(60_000, () => held.length > 0);
  (await next(1, 2)).reject([0], "book one");
  const unknown = like(/^ERR_FORBIDDEN unknown (?!.*book one)/);
  expect(await inTime(ends)).toEqual([unknown, unknown]);
});

test.each([
  ["omits the first section", (request: Received) => echo(request, 1)],
  [
    "has fewer sections",
    (request: Received) => request.replyWith(encodeBundle(sectionsOf(request).slice(1))),
  ],
  ["is cut", (request: Received) => request.replyWith(request.bytes.subarray(headerSize, -128))],
])("a reply that %s is invalid", async (_, answer) => {
  const { calls, next } = await setUp();
  const ends = calls(1, 2);
  answer(await next(1, 2));
  expect(await ends).toEqual([1, 2].map(() => like(/^ERR_INVALID_REPLY unknown/)));
});
