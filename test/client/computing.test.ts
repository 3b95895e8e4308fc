/** Programs that compute for longer than their calls may take: what arrived meanwhile is theirs. */
import { setImmediate as turn } from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ErrorCodes } from "../../src/core/request-error.ts";
import { connect, endAll, start } from "./harness.ts";
import { JumpingClock } from "./jumping-clock.ts";

let clock: JumpingClock;
beforeEach(() => {
  clock = new JumpingClock();
});
afterEach(async () => {
  await endAll();
  vi.unstubAllGlobals();
});

/** A client with a session, and a replica that answers each call and does something before the client can look. */
async function connected(afterReply: () => void) {
  const replica = await start();
  const client = connect([replica]);
  await client.lookupAccounts([1n]);
  replica.onRequest = (received) => {
    received.reply();
    afterReply();
  };
  return client;
}

test.each([1000, 1001, 60_000])("a call of 1000 ms gets its answer after %d ms", async (ms) => {
  const client = await connected(() => clock.jump(ms));
  expect(await client.lookupAccounts([1n], { timeoutMs: 1000 })).toEqual([]);
});

test("a signal that is a timeout leaves the answer to the call, and any other takes it", async () => {
  const reasons = ["TimeoutError", "AbortError"].map((name) =>
    Object.assign(new Error("the time is over"), { name }),
  );
  const ends = reasons.map(async (reason) => {
    const stop = new AbortController();
    const client = await connected(() => stop.abort(reason));
    return client.lookupAccounts([1n], { signal: stop.signal });
  });
  expect(await Promise.allSettled(ends)).toMatchObject([
    { status: "fulfilled", value: [] },
    { status: "rejected", reason: { code: ErrorCodes.ERR_ABORTED } },
  ]);
});

test("a client that could not connect meanwhile has the time to do so", async () => {
  const client = connect([await start()], { connectTimeoutMs: 1000 });
  const call = client.lookupAccounts([1n], { timeoutMs: 1000 });
  clock.jump(1500);
  expect(await call).toEqual([]);
});

test("a call without an answer ends, however much the program computes", async () => {
  const replica = await start();
  const client = connect([replica]);
  await client.lookupAccounts([1n]);
  replica.onRequest = () => {};
  let code = "";
  client.lookupAccounts([1n], { timeoutMs: 1000 }).catch((error) => {
    code = error.code;
  });
  for (const [jump, expected] of [
    [1500, ""],
    [400, ""],
    [5000, ErrorCodes.ERR_TIMEOUT],
  ] as const) {
    clock.jump(jump);
    for (let turns = 0; turns < 5; turns += 1) await turn();
    expect(code).toBe(expected);
  }
});

test("time in which the program computes hardly counts as waiting for a connection", async () => {
  const replica = await start();
  await replica.close();
  const client = connect([replica], { connectTimeoutMs: 1000 });
  let code = "";
  client.lookupAccounts([1n]).catch((error) => {
    code = error.code;
  });
  const jump = async (ms: number): Promise<void> => {
    clock.jump(ms);
    await turn();
  };
  for (let jumps = 0; jumps < 19; jumps += 1) await jump(10_000);
  expect(code).toBe("");
  await jump(50);
  expect(code).toBe(ErrorCodes.ERR_UNREACHABLE);
});
