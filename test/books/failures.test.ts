/** What calls to books report when the ledger has no books, or does not answer. */
import { join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { afterAll, afterEach, expect, onTestFinished, test, vi } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { BookLevel } from "../../src/client/book-level.ts";
import { clientOver, type ExtendedClient } from "../../src/client/client.ts";
import { allocateMemory } from "../../src/client/fields.ts";
import { nodePlatform } from "../../src/client/platform.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { MemoryClock } from "../../src/embedded/memory-clock.ts";
import { MemoryEngine } from "../../src/embedded/memory-engine.ts";
import { writePongLevels } from "../../src/wire/cluster-size.ts";
import { frame, pongClientHeader } from "../../src/wire/header.ts";
import { stopTime } from "../client/harness.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { ada, all, chart, line } from "./shop.ts";

afterEach(() => void vi.useRealTimers());
afterAll(cleanUp);

const entry = { lines: [line("bank", ada, 1)] };

test("a file at level 3 says how to raise it, and its ledger stays usable", async () => {
  const path = join(temporaryFolder(), "old.pacioli");
  const ledger = await openLedger(path, { levelMax: 3 });
  await expect(openBooks(ledger)).rejects.toMatchObject({
    code: "ERR_FORMAT_LEVEL",
    outcome: "none",
  });
  expect(await ledger.lookupAccounts([1n])).toEqual([]);
  await ledger.close();
  await expect(openBooks(path)).rejects.toThrow(
    /it is 3, and this needs 4.*openBooks\(path, \{ levelMax: 4 \}\)/,
  );
  await (await openBooks(path, { levelMax: 4 })).close();
  const books = await openBooks(path);
  await books.define(chart);
  expect(await books.post("first", entry)).toMatchObject({ by: "", verified: false });
  await books.close();
});

test("a cluster gets time to rise, and neither an outage nor a follower decides against it", () => {
  stopTime();
  const [onReached, onLacking] = [vi.fn(), vi.fn()];
  const owner = { embedded: false, isWaiting: () => true, ping: () => {}, onReached, onLacking };
  const watch = new BookLevel(owner, nodePlatform);
  const pong = (replica: number, level: number, max: number): void => {
    const memory = allocateMemory(256);
    memory.bytes.fill(0)[frame.at.replica] = replica;
    memory.words[pongClientHeader.word.pingTimestampMonotonic] = 3;
    writePongLevels(memory.words, { level, levelMin: 1, supported: 4, max });
    watch.onPong(memory);
    vi.advanceTimersByTime(100);
  };
  watch.inquire();
  vi.advanceTimersByTime(60_000);
  for (let round = 0; round < 100; round += 1) pong(0, 1, 4);
  expect(onLacking).not.toHaveBeenCalled();
  pong(0, 1, 4);
  expect(onLacking).toHaveBeenLastCalledWith(
    expect.stringContaining("start every replica and standby"),
  );
  watch.inquire();
  pong(1, 3, 3);
  pong(0, 3, 4);
  expect(onLacking).toHaveBeenLastCalledWith(
    expect.stringContaining("every replica with --level-max=4"),
  );
  watch.inquire();
  pong(1, 3, 3);
  pong(0, 4, 4);
  expect([onLacking.mock.calls.length, onReached.mock.calls.length, vi.getTimerCount()]).toEqual([
    2, 1, 0,
  ]);
});

/** Books with a timeout of a second, whose ledger receives nothing until `resume`. */
async function stalled() {
  stopTime();
  let held: (() => void)[] | null = null;
  const client = await new Promise<ExtendedClient>((resolve, onRefused) => {
    const callClock = new MemoryClock();
    const engine = new MemoryEngine(callClock, {
      onWarning: () => {},
      onStopped: () => {},
      onRefused,
      onOpened: (bus, cluster) => {
        const send = bus.send.bind(bus);
        bus.send = (bytes) => (held === null ? send(bytes) : void held.push(() => send(bytes)));
        const links: Parameters<typeof clientOver>[0] = (owner) => {
          bus.serve(owner);
          return [bus];
        };
        resolve(clientOver(links, cluster, { timeoutMs: 1000 }, undefined, { callClock }));
      },
    });
    onTestFinished(() => {
      client.destroy();
      engine.stop();
    });
  });
  const books = await openBooks(client);
  await books.define(chart);
  held = [];
  const ends: Record<string, string> = {};
  return {
    client,
    books,
    ends,
    /** Notes how the call ends, and lets time pass. */
    async watch(name: string, call: Promise<unknown>, passMs: number) {
      void call
        .then(
          () => "ok",
          ({ code, outcome }) => `${code} ${outcome}`,
        )
        .then((end) => {
          ends[name] = end;
        });
      await turn();
      await vi.advanceTimersByTimeAsync(passMs);
      for (let count = 0; count < 3; count += 1) await turn();
    },
    /** The keys that are booked in the end. */
    async resume() {
      for (const send of held!) send();
      held = null;
      await books.post("last", entry);
      return (await all(books.entries())).map(({ key }) => key);
    },
  };
}

test("a timeout runs from the call, and only a write that was sent is unknown", async () => {
  const { books, ends, watch, resume } = await stalled();
  await watch("sent", books.post("sent", entry), 100);
  await watch("queued", books.post("queued", entry), 500);
  await watch("young", books.post("young", entry), 450);
  expect(ends).toEqual({ sent: "ERR_TIMEOUT unknown" });
  // By now the other two share a request, which waits in the client.
  await watch("read", books.entry("sent"), 100);
  expect(ends).toEqual({ sent: "ERR_TIMEOUT unknown", queued: "ERR_TIMEOUT none" });
  expect(await resume()).toEqual(["sent", "young", "last"]);
  expect(ends).toMatchObject({ young: "ok", read: "ok" });
});

test("a list that times out is unknown only if some of it was sent", async () => {
  const { books, ends, watch, resume } = await stalled();
  await watch("sent", books.postMany([{ key: "sent", entry }]), 100);
  await watch("queued", books.postMany([{ key: "queued", entry }]), 1100);
  expect(ends).toEqual({ sent: "ERR_TIMEOUT unknown", queued: "ERR_TIMEOUT none" });
  expect(await resume()).toEqual(["sent", "last"]);
});

test("a change that fails while it reads has changed nothing", async () => {
  const { books, ends, watch, resume } = await stalled();
  await watch("update", books.update(ada, { frozen: true }), 1100);
  expect(ends).toEqual({ update: "ERR_TIMEOUT none" });
  expect(await resume()).toEqual(["last"]);
});

test("closing the client ends all calls and their timers", async () => {
  const { client, books, ends, watch } = await stalled();
  await watch("sent", books.post("sent", entry), 20);
  await watch("queued", books.post("queued", entry), 20);
  client.destroy();
  await turn();
  expect(ends).toEqual({ sent: "ERR_CLIENT_CLOSED unknown", queued: "ERR_CLIENT_CLOSED none" });
  expect(vi.getTimerCount()).toBe(0);
});
