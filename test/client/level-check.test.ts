/** Which servers a client uses, which it waits for, and which it refuses. */
import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { raiseWaitMs } from "../../src/client/level-check.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { requestHeader } from "../../src/wire/header.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { cleanUp, ServerProcess, startFresh } from "../support/processes/server.ts";
import type { FakeReplica } from "./fake-replica.ts";
import { connect, endAll, inTime, pass, requests, start, stopTime, transfer } from "./harness.ts";

afterEach(endAll);
afterAll(cleanUp);

const refusalAt = (level: number) => ({
  code: "ERR_FORMAT_LEVEL",
  outcome: "none",
  message:
    `The ledger's format level is too low: it is ${level}, and this client needs 8, so take a backup and run ` +
    "every replica and standby with this release, or with Pacioli 0.6.0 and --level-max=8.",
});

test("a server of 0.6.0 that is held at level 7 is refused, until it is raised", async () => {
  const main = releasedMain(lastRelease);
  const release = { name: lastRelease, main };
  const { server, path } = await startFresh({ release, main, args: ["--level-max=7"] });
  const client = connect([server], { tls: undefined });
  await expect(client.createTransfers([transfer(1n)])).rejects.toMatchObject(refusalAt(7));
  await expect(openBooks(client)).rejects.toMatchObject(refusalAt(7));
  await server.stop();
  const raised = await ServerProcess.start(path, {
    main,
    port: server.port,
    args: ["--level-max=8"],
  });
  onTestFinished(() => raised.kill());
  expect(await client.lookupTransfers([1n])).toEqual([]);
  expect(await (await openBooks(client)).chart()).toBeUndefined();
  expect(senderOf(client)!.levelSeen!()).toBe(8);
});

describe("with scripted replicas", () => {
  beforeEach(stopTime);

  async function replicaWith(levels: Partial<FakeReplica>): Promise<FakeReplica> {
    return Object.assign(await start(), levels);
  }

  /** The result or error of a call, which is undefined while the call waits. */
  function watch(call: Promise<unknown>): { end?: unknown } {
    const state: { end?: unknown } = {};
    const keep = (end: unknown): void => void Object.assign(state, { end });
    call.then(keep, keep);
    return state;
  }

  test.each([1, 3, 4, 7])(
    "a release that ends at level %i is refused at once, and gets no request",
    async (level) => {
      const replica = await replicaWith({ level });
      const client = connect([replica]);
      for (const id of [1n, 2n]) {
        const call = watch(client.createTransfers([transfer(id)]));
        await pass(200);
        expect(call.end).toMatchObject(refusalAt(level));
      }
      const messages = replica.commands.length;
      await pass(1000);
      expect(replica.commands).toHaveLength(messages);
      expect(replica.received).toEqual([]);
    },
  );

  test("a cluster of 0.6.0 gets time to rise, and each new call gets that time again", async () => {
    const replica = await replicaWith({ level: 1, supported: 8 });
    const client = connect([replica]);
    const first = watch(client.lookupAccounts([1n]));
    await pass(raiseWaitMs - 100);
    expect(first.end).toBeUndefined();
    await pass(300);
    expect(first.end).toMatchObject(refusalAt(1));
    const second = watch(client.lookupAccounts([1n]));
    await pass(raiseWaitMs - 100);
    replica.level = 8;
    await pass(200);
    expect(second.end).toEqual([]);
  });

  test("a call waits for the raise of this release as in an outage, and goes on within one tick", async () => {
    const replica = await replicaWith({ level: 1, supported: 9 });
    const call = watch(connect([replica]).lookupAccounts([1n]));
    await pass(2 * raiseWaitMs);
    expect([call.end, replica.received]).toEqual([undefined, []]);
    replica.level = 8;
    await pass(100);
    expect(call.end).toEqual([]);
  });

  test("an old member that is left over does not stop a cluster that has risen", async () => {
    const old = await replicaWith({ level: 7, index: 1 });
    const primary = await replicaWith({ level: 8, pongs: false });
    const third = await replicaWith({ level: 1, supported: 8, index: 2 });
    const call = watch(connect([primary, old, third]).lookupAccounts([1n]));
    await pass(500);
    primary.pongs = true;
    await pass(200);
    expect(call.end).toEqual([]);
  });

  test("a call waits through an outage in which only a replaced member of 0.6.0 answers", async () => {
    const replaced = await replicaWith({ level: 1, supported: 8, index: 1 });
    const primary = await replicaWith({ level: 8, pongs: false });
    const third = await replicaWith({ level: 8, pongs: false, index: 2 });
    const call = watch(connect([primary, replaced, third]).lookupAccounts([1n]));
    await pass(2 * raiseWaitMs);
    expect(call.end).toBeUndefined();
    primary.pongs = true;
    await pass(2000);
    expect(call.end).toEqual([]);
  });

  test("a call fails if an old release has replaced the server, and ignores the session", async () => {
    const replica = await replicaWith({ level: 9 });
    const client = connect([replica]);
    await inTime(client.createTransfers([transfer(1n)]));
    Object.assign(replica, { level: 6, onRequest: () => {} });
    requests(replica)[0]!.hangUp();
    await expect(inTime(client.createTransfers([transfer(2n)]))).rejects.toMatchObject({
      ...refusalAt(6),
      outcome: "unknown",
    });
  });

  test("TigerBeetle gets transfers without a window, and never a request to a book", async () => {
    const replica = await start();
    const client = connect([replica]);
    const refusal = {
      code: "ERR_FORMAT_LEVEL",
      outcome: "none",
      message: expect.stringContaining("TigerBeetle"),
    };
    // The first round waits for the session, and the second has one.
    for (const id of [1n, 2n]) {
      const feed = watch(client.readEvents());
      expect(await inTime(client.createTransfers([transfer(id)]))).toHaveLength(1);
      expect(feed.end).toMatchObject(refusal);
    }
    const sent = requests(replica).map(({ operation, bytes }) => [
      operation,
      bytes[requestHeader.at.lane],
    ]);
    expect(sent).toEqual([1, 2].map(() => [Operation.createTransfers, 0]));
    expect(senderOf(client)!.levelSeen!()).toBe(0);
  });
});
