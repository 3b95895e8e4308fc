// @module-tag quick
/** One signal for many calls: that of the request which a server's handler serves, say, or that of the whole program. */
import { getEventListeners } from "node:events";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ErrorCodes } from "../../src/core/request-error.ts";
import { connect, endAll, inTime, start, stopTime } from "./harness.ts";

beforeEach(stopTime);
afterEach(endAll);

const listeners = (signal: AbortSignal): number => getEventListeners(signal, "abort").length;

test("ten thousand calls need one listener, and leave none", async () => {
  const [first, second] = [connect([await start()]), connect([await start()])];
  const { signal } = new AbortController();
  const calls = Array.from({ length: 10_000 }, (_, index) =>
    (index % 2 === 0 ? first : second).lookupAccounts([1n], { signal }),
  );
  expect(listeners(signal)).toBe(1);
  await inTime(Promise.all(calls));
  expect(listeners(signal)).toBe(0);
  const again = first.lookupAccounts([1n], { signal });
  expect(listeners(signal)).toBe(1);
  await inTime(again);
  expect(listeners(signal)).toBe(0);
});

test("an abort ends every call that is under way, and no other", async () => {
  const replica = await start();
  const client = connect([replica]);
  const stop = new AbortController();
  const { signal } = stop;
  const answered = await inTime(client.lookupAccounts([1n], { signal }));
  replica.onRequest = () => {};
  const calls = Array.from({ length: 30 }, () => client.lookupAccounts([1n], { signal }));
  const other = client.lookupTransfers([1n], { signal: new AbortController().signal });
  const ended = Promise.allSettled(calls);
  stop.abort();
  for (const end of await ended) {
    expect(end).toMatchObject({ status: "rejected", reason: { code: ErrorCodes.ERR_ABORTED } });
  }
  expect(answered).toEqual([]);
  expect(listeners(signal)).toBe(0);
  replica.onRequest = (received) => received.reply();
  expect(await inTime(other)).toEqual([]);
});
