/** What a timeout says about an outage, and how a follower of the feed outlasts one. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { followEvents, type ReadEvents } from "../../src/client/feed/events.ts";
import type { FeedEvent, FeedOptions } from "../../src/client/feed/types.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { HistoryChanged, RequestError } from "../../src/core/request-error.ts";
import { connect, endAll, inTime, pass, start, stopTime } from "./harness.ts";

beforeEach(stopTime);
afterEach(async () => {
  vi.restoreAllMocks();
  await endAll();
});

test("a timeout names every address with its last cause", async () => {
  const replicas = [await start(), await start(), await start(), await start()] as const;
  for (const [index, replica] of replicas.entries()) replica.index = index;
  const client = connect(replicas);
  await inTime(client.lookupAccounts([1n]));
  for (const replica of replicas) replica.onRequest = () => {};
  replicas[2].stall();
  await replicas[3].close();
  const error = await inTime(client.lookupAccounts([1n], { timeoutMs: 2000 })).catch((e) => e);
  const [busy, follower, frozen, gone] = replicas.map(({ port }) => `127.0.0.1:${port}`);
  const trouble =
    `${busy} is connected, but may be busy, full or without a quorum; ` +
    `${follower} answers, but is not the primary; ${frozen} does not answer; ` +
    `the connection to ${gone} failed: connect ECONNREFUSED ${gone}`;
  expect(error.message).toBe(`No reply came in time: ${trouble}.`);
  expect(senderOf(client)!.trouble!()).toBe(trouble);
});

test("a timeout before the first session names the cause too", async () => {
  const replica = await start();
  replica.registers = false;
  await expect(inTime(connect([replica], { timeoutMs: 900 }).lookupAccounts([1n]))).rejects.toThrow(
    `127.0.0.1:${replica.port} answers, but knows no primary`,
  );
});

test("the client's time limits do not end a follower, but its signal does", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const replica = await start();
  await replica.close();
  const stop = new AbortController();
  const client = connect([replica], { timeoutMs: 20, connectTimeoutMs: 100 });
  const next = client.events({ signal: stop.signal }).next();
  await pass(1000);
  stop.abort();
  expect(await next).toEqual({ done: true, value: undefined });
  expect(warn.mock.calls).toEqual([[expect.stringContaining("ECONNREFUSED"), "PacioliWarning"]]);
  await expect(inTime(client.events({ timeoutMs: 20 }).next())).rejects.toThrow("in time");
});

test("a follower asks again from its cursor, until an error comes that waiting cannot cure", async () => {
  vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const event = { id: "t1" } as FeedEvent;
  const page = { events: [event], cursor: "next", remaining: 1, nextTimestamp: 1n };
  const answers = [
    page,
    new RequestError("ERR_UNREACHABLE"),
    new RequestError("ERR_TIMEOUT"),
    page,
    new HistoryChanged(),
  ];
  const asked: FeedOptions["after"][] = [];
  const read: ReadEvents = async (options) => {
    const answer = answers[asked.push(options?.after) - 1]!;
    if (answer instanceof Error) throw answer;
    return answer;
  };
  const feed = followEvents(read);
  expect([(await feed.next()).value, (await feed.next()).value]).toEqual([event, event]);
  await expect(feed.next()).rejects.toBeInstanceOf(HistoryChanged);
  expect(asked).toEqual([undefined, "next", "next", "next", "next"]);
});
