// @module-tag quick
/** What programs pass to a call, and what they do with it afterwards. */
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { Transfer } from "../../src/client/records.ts";
import { ErrorCodes } from "../../src/core/request-error.ts";
import { connect, endAll, inTime, requests, start, stopTime, transfer } from "./harness.ts";

beforeEach(stopTime);
afterEach(endAll);

test("an array may be filled anew as soon as its call has returned", async () => {
  const replica = await start();
  const client = connect([replica]);
  const batch: Transfer[] = [];
  const calls = [3, 1, 2].map((count, index) => {
    batch.length = 0;
    for (let at = 0; at < count; at += 1) batch.push(transfer(BigInt(10 * index + at + 1)));
    return client.createTransfers(batch);
  });
  batch.length = 0;
  const timestamps = (await Promise.all(calls)).map((results) =>
    results.map(({ timestamp }) => timestamp),
  );
  expect(timestamps).toEqual([[1n, 2n, 3n], [11n], [21n, 22n]]);
});

test("a call that is too large for the cluster's own limit is never sent", async () => {
  const replica = await start();
  replica.batchSizeLimit = 2048;
  const client = connect([replica]);
  await client.createTransfers([transfer(1n)]);
  const events = Array.from({ length: 20 }, (_, index) => transfer(BigInt(index + 1)));
  await expect(client.createTransfers(events)).rejects.toMatchObject({
    code: ErrorCodes.ERR_TOO_MUCH_DATA,
    outcome: "none",
  });
  await client.lookupAccounts([1n]);
  expect(requests(replica)).toHaveLength(2);
});

test("fewer results than events fail the call, and do not pass for success", async () => {
  const replica = await start();
  const client = connect([replica]);
  replica.resultsMissing = 1;
  await expect(client.createTransfers([transfer(1n), transfer(2n)])).rejects.toMatchObject({
    code: ErrorCodes.ERR_INVALID_REPLY,
    outcome: "unknown",
  });
  replica.resultsMissing = 0;
  expect(await client.createTransfers([transfer(1n), transfer(2n)])).toHaveLength(2);
});

test("arguments that make no sense fail the promise, and throw nothing", async () => {
  const client = connect([await start()]);
  const nothing = undefined as never;
  await expect(client.createTransfers(nothing)).rejects.toThrow(TypeError);
  await expect(client.queryAccounts(nothing)).rejects.toThrow(TypeError);
  await expect(client.createTransferBatch(nothing)).rejects.toThrow(TypeError);
  await expect(client.lookupAccounts(new Set([1n]) as never)).rejects.toThrow("an array");
});

test("a call whose events close the client fails, and does not wait for ever", async () => {
  const client = connect([await start()]);
  const closing = {
    ...transfer(1n),
    get amount() {
      client.destroy();
      return 1n;
    },
  };
  await expect(client.createTransfers([closing])).rejects.toMatchObject({
    code: ErrorCodes.ERR_CLIENT_CLOSED,
    outcome: "none",
  });
});

test("a client takes the addresses of six replicas at most", async () => {
  const replicas = await Promise.all(Array.from({ length: 7 }, () => start()));
  expect(() => connect(replicas)).toThrow("6 at most");
});

describe("options", () => {
  test("that are null or undefined are none", async () => {
    const client = connect([await start()], { timeoutMs: undefined, connectTimeoutMs: undefined });
    const options = { signal: null, timeoutMs: undefined };
    expect(await client.createTransfers([transfer(1n)], options)).toHaveLength(1);
    expect(await client.lookupAccounts([1n], null as never)).toEqual([]);
  });

  test.each([
    [{ timeoutMs: Number.NaN }, "timeoutMs"],
    [{ timeoutMs: -1 }, "timeoutMs"],
    [{ timeoutMs: "5" as never }, "timeoutMs"],
    [{ signal: {} as never }, "signal"],
  ])("%j: nothing is sent", async (options, name) => {
    const replica = await start();
    const client = connect([replica]);
    await expect(client.createTransfers([transfer(1n)], options)).rejects.toThrow(name);
    await client.lookupAccounts([1n]);
    expect(requests(replica)).toHaveLength(1);
  });

  test("of a client are checked when it is made", async () => {
    const replica = await start();
    expect(() => connect([replica], { timeoutMs: Number.NaN })).toThrow("timeoutMs");
    expect(() => connect([replica], { connectTimeoutMs: -5 })).toThrow("connectTimeoutMs");
    expect(() => connect([replica], { onRequest: 5 as never })).toThrow("onRequest");
  });

  test.each([Number.POSITIVE_INFINITY, 2 ** 31])("a time of %d never passes", async (timeoutMs) => {
    const replica = await start();
    const client = connect([replica], { timeoutMs, connectTimeoutMs: timeoutMs });
    replica.onRequest = (received) => void setTimeout(() => received.reply(), 20);
    expect(await inTime(client.createTransfers([transfer(1n)]))).toHaveLength(1);
  });
});

test("each call waits for a first connection for as long as it may, whatever was before it", async () => {
  const replica = await start();
  await replica.close();
  const client = connect([replica], { connectTimeoutMs: 1000 });
  const ended: string[] = [];
  const call = (name: string, timeoutMs?: number): void => {
    client.lookupAccounts([1n], { timeoutMs }).catch(({ code }) => ended.push(`${name} ${code}`));
  };
  call("short", 50);
  call("first");
  await vi.advanceTimersByTimeAsync(800);
  call("second");
  await vi.advanceTimersByTimeAsync(900);
  expect(ended).toEqual(["short ERR_TIMEOUT", "first ERR_UNREACHABLE"]);
  await vi.advanceTimersByTimeAsync(100);
  expect(ended.at(-1)).toBe("second ERR_UNREACHABLE");
});
