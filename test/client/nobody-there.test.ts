/** A program whose server was never started hears of it long before its calls fail. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { createClient } from "../../src/client/client.ts";
import { freePorts } from "../support/ports.ts";
import { connect, endAll, inTime, pass, start, stopTime } from "./harness.ts";

beforeEach(stopTime);
afterEach(async () => {
  await endAll();
  vi.restoreAllMocks();
});

/** Texts of the warnings from now on. */
function warnings(): unknown[] {
  const texts: unknown[] = [];
  vi.spyOn(process, "emitWarning").mockImplementation((text) => {
    texts.push(text);
  });
  return texts;
}

test("one warning names the address and how to start a server, and the call is answered by one that comes later", async () => {
  const texts = warnings();
  const replica = await start();
  await replica.close();
  const call = connect([replica]).lookupAccounts([1n]);
  await pass(20_000, () => texts.length > 0);
  const port = String(replica.port);
  expect(texts).toEqual([
    `nothing is listening on 127.0.0.1:${port}, so calls wait: start the server ` +
      `(for development: 'npx pacioli development --port=${port}'), or correct replica_addresses`,
  ]);
  await pass(3000);
  await replica.listen(replica.port);
  expect(await inTime(call)).toEqual([]);
  expect(texts).toHaveLength(1);
});

test("a server that serves another cluster is named with what it did", async () => {
  const texts = warnings();
  const replica = await start(5);
  const call = connect([replica]).lookupAccounts([1n]);
  await expect(inTime(call)).rejects.toThrow("No replica of the cluster could be reached");
  expect(texts).toEqual([
    expect.stringMatching(/^no server is reachable yet, so calls wait: 127\.0\.0\.1:\d+ /),
  ]);
});

test("nothing is said while one of the replicas answers, nor later when all are gone", async () => {
  const texts = warnings();
  const [gone, there] = [await start(), await start()];
  await gone.close();
  const client = connect([gone, there]);
  expect(await inTime(client.lookupAccounts([1n]))).toEqual([]);
  await there.close();
  const call = client.lookupAccounts([1n], { timeoutMs: 20_000 });
  await expect(inTime(call)).rejects.toMatchObject({ code: "ERR_TIMEOUT" });
  expect(texts).toEqual([]);
});

test.each([
  ["nobody has called", undefined, false],
  ["the call fails soon enough", 5000, true],
])("nothing is said when %s", async (_, connectTimeoutMs, called) => {
  const texts = warnings();
  const [port] = await freePorts(1);
  const client = createClient({
    cluster_id: 0n,
    replica_addresses: [port!],
    connectTimeoutMs,
  });
  const call = called ? client.lookupAccounts([1n]).catch(() => {}) : undefined;
  await pass(20_000);
  await call;
  client.destroy();
  expect(texts).toEqual([]);
});

test("calls that fail one after another set no negative timer, of which Node.js warns", async () => {
  const [port] = await freePorts(1);
  const client = createClient({
    cluster_id: 0n,
    replica_addresses: [port!],
    connectTimeoutMs: 500,
  });
  const calls = [];
  for (let call = 0; call < 100; call += 1) {
    calls.push(client.lookupAccounts([1n]).catch(({ code }) => code));
    vi.advanceTimersByTime(1);
  }
  // A real clock advances between two readings, here past the next call's limit.
  const stopped = performance.now.bind(performance);
  let readings = 0;
  vi.spyOn(performance, "now").mockImplementation(() => stopped() + 2 * readings++);
  const timers = vi.spyOn(globalThis, "setTimeout");
  expect(new Set(await inTime(Promise.all(calls)))).toEqual(new Set(["ERR_UNREACHABLE"]));
  client.destroy();
  expect(Math.min(...timers.mock.calls.map(([, waitMs]) => waitMs!))).toBe(0);
});
