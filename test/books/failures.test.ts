/** What calls to books report when the ledger does not answer, or evicts their client. */

import { getEventListeners } from "node:events";
import { setImmediate as turn } from "node:timers/promises";
import { afterAll, afterEach, expect, onTestFinished, test, vi } from "vitest";
import { type Books, openBooks, RequestError } from "../../src/books/index.ts";
import { clientOver, type ExtendedClient } from "../../src/client/client.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { MemoryClock } from "../../src/embedded/memory-clock.ts";
import { MemoryEngine } from "../../src/embedded/memory-engine.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { stopTime } from "../client/harness.ts";
import { cleanUp } from "../support/processes/server.ts";
import { ada, all, chart, codeOf, line, openShop } from "./shop.ts";

afterEach(() => void vi.useRealTimers());
afterAll(cleanUp);

const entry = { lines: [line("bank", ada, 1)] };

/** Books with a timeout of a second, whose ledger receives nothing until `resume`. */
async function stalled({ knowsPoster = true } = {}) {
  stopTime();
  let held: (() => void)[] | null = null;
  let keepsProcess = false;
  const client = await new Promise<ExtendedClient>((resolve, onRefused) => {
    const callClock = new MemoryClock();
    const engine = new MemoryEngine(callClock, {
      onWarning: () => {},
      onStopped: () => {},
      onRefused,
      onOpened: (bus, cluster) => {
        const send = bus.send.bind(bus);
        bus.send = (bytes) => (held === null ? send(bytes) : void held.push(() => send(bytes)));
        bus.hold = (holds) => {
          keepsProcess = holds;
        };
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
  let books = await openBooks(client);
  await books.define(chart);
  if (!knowsPoster) books = await openBooks(client);
  held = [];
  const ends: Record<string, string> = {};
  return {
    client,
    books,
    ends,
    keepsProcess: () => keepsProcess,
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

const pair = (name: string) => ["a", "b"].map((part) => ({ key: `${name}-${part}`, entry }));

test("an abort is unknown only for a write that was sent, and spares the other calls", async () => {
  const { books, ends, watch, resume } = await stalled();
  const stop = new AbortController();
  const { signal } = stop;
  const sent = books.postMany(pair("sent"), { atomic: true, signal });
  await watch("sent", Promise.all([sent, books.post("dry", entry, { dryRun: true })]), 0);
  await watch("queued", books.postMany(pair("queued"), { atomic: true, signal }), 0);
  await watch("other", books.post("other", entry), 0);
  await watch("lock", books.lock({ through: "2024-01-01" }, { signal }), 0);
  stop.abort("enough");
  await watch("late", books.post("late", entry, { signal }), 0);
  const none = "ERR_ABORTED none";
  expect(ends).toEqual({ sent: "ERR_ABORTED unknown", queued: none, lock: none, late: none });
  await expect(sent).rejects.toMatchObject({ cause: "enough" });
  expect(await resume()).toEqual(["sent-a", "sent-b", "other", "last"]);
  expect((await books.chart())!.lockedThrough).toBeUndefined();
});

test("an abort takes its call out of a request that waits in the client", async () => {
  const { client, books, ends, watch, resume } = await stalled();
  const stop = new AbortController();
  await watch("blocks", client.lookupAccounts([1n]), 0);
  const other = books.post("other", entry);
  await watch("list", books.postMany(pair("list"), { atomic: true, signal: stop.signal }), 0);
  stop.abort();
  await watch("other", other, 0);
  expect(ends).toEqual({ list: "ERR_ABORTED none" });
  expect(await resume()).toEqual(["other", "last"]);
});

test("calls of two clients that end together each get their own outcome", async () => {
  const [first, second, served] = [await stalled(), await stalled(), await stalled()];
  await first.watch("sent", first.books.post("sent", entry), 0);
  await served.watch("sent", served.books.post("sent", entry), 0);
  await second.watch("read", second.books.entry("sent"), 0);
  // Its request waits in the client, and only its own lane can take that back.
  await second.watch("waiting", second.books.post("waiting", entry), 0);
  expect(await served.resume()).toEqual(["sent", "last"]);
  await served.watch("pause", turn(), 1100);
  expect([first.ends, second.ends, served.ends["sent"]]).toEqual([
    { sent: "ERR_TIMEOUT unknown" },
    { read: "ERR_TIMEOUT none", waiting: "ERR_TIMEOUT none" },
    "ok",
  ]);
  expect(await second.resume()).toEqual(["last"]);
});

test("an abort just after its request has ended does not claim that nothing happened", async () => {
  const { client, books, ends, watch } = await stalled();
  const stop = new AbortController();
  await watch("sent", books.post("sent", entry, { signal: stop.signal }), 0);
  client.destroy();
  stop.abort();
  await turn();
  expect(ends).toEqual({ sent: "ERR_CLIENT_CLOSED unknown" });
});

test("every call takes a timeout, which replaces the client's", async () => {
  const { books, ends, watch, resume } = await stalled();
  await watch("sent", books.post("sent", entry, { timeoutMs: 50 }), 0);
  const callsWith = (options: { timeoutMs: number }): Promise<unknown>[] => [
    books.post(`post ${options.timeoutMs}`, entry, options),
    books.postMany(pair(`${options.timeoutMs}`), options),
    books.define({ currencies: { EUR: 2 } }, options),
    books.update(ada, { title: "Ada" }, options),
    books.lock({ through: "2024-01-01" }, options),
    books.chart(options),
    books.entry("sent", options),
    books.account(ada, options),
    books.locate(ada, "USD", options),
    books.balance(ada, "USD", options),
    books.report("income", "USD", options),
    books.statement(ada, "USD").page(options),
    books.findEntries({ text: "x", ...options }).page(),
    all(books.balances("USD", options)),
    all(books.records(options)),
  ];
  const short = callsWith({ timeoutMs: 50 });
  const long = Promise.all(callsWith({ timeoutMs: 60_000 }));
  await Promise.all(short.map((call, index) => watch(`${index}`, call, 0)));
  await watch("long", long, 5000);
  const none = Object.fromEntries(short.map((_, index) => [index, "ERR_TIMEOUT none"]));
  expect(ends).toEqual({ ...none, sent: "ERR_TIMEOUT unknown" });
  expect(await resume()).toEqual(["sent", "post 60000", "60000-a", "60000-b", "last"]);
  await long;
});

const soon = { timeoutMs: 50 };

test.each<[string, (books: Books) => Promise<unknown>]>([
  ["chart", (books) => books.chart(soon)],
  ["poster", (books) => books.post("key", entry, soon)],
  ["history", (books) => books.findEntries({ text: "x", ...soon }).page()],
])("a read of the %s keeps the process alive only while a call waits", async (_, call) => {
  const { books, ends, watch, resume, keepsProcess } = await stalled({ knowsPoster: false });
  await watch("first", call(books), 30);
  await watch("second", call(books), 40);
  expect([ends, keepsProcess()]).toEqual([{ first: "ERR_TIMEOUT none" }, true]);
  await watch("pause", turn(), 40);
  expect([ends["second"], keepsProcess()]).toEqual(["ERR_TIMEOUT none", false]);
  const retry = call(books).catch(() => call(books));
  await watch("retry", retry, 70);
  expect(await resume()).toContain("last");
  await retry;
});

test("thousands of calls share one listener, and remove it when they end", async () => {
  const { books, resume } = await stalled();
  const [stop, kept] = [new AbortController(), new AbortController()];
  const first = books.post("first", entry, { signal: kept.signal, timeoutMs: 9000 });
  await turn();
  const calls = Array.from({ length: 3000 }, (_, index) =>
    books.post(`${index}`, entry, { signal: index === 2000 ? kept.signal : stop.signal }),
  );
  expect(getEventListeners(stop.signal, "abort")).toHaveLength(1);
  stop.abort();
  const ended = Promise.allSettled([first, ...calls]);
  expect(await resume()).toEqual(["first", "2000", "last"]);
  await ended;
  for (const { signal } of [stop, kept]) expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("a signal ends a loop between two items, and wrong options are refused", async () => {
  const { books } = await openShop();
  await books.post("second", entry);
  const stop = new AbortController();
  const entries = books.entries({ signal: stop.signal })[Symbol.asyncIterator]();
  await entries.next();
  stop.abort();
  await expect(entries.next()).rejects.toMatchObject({ code: "ERR_ABORTED", outcome: "none" });
  for (const options of [{ signal: 1 }, { timeoutMs: -1 }, { timeoutMs: "5" }] as never[]) {
    const calls = [
      books.post("key", entry, options),
      books.chart(options),
      all(books.entries(options)),
    ];
    expect(await Promise.all(calls.map(codeOf))).toEqual(new Array(3).fill("malformed"));
  }
  expect(await codeOf(books.balance(ada, "USD", { signal: null, timeoutMs: undefined }))).toBe(
    "ok",
  );
});

test("a write that is aborted as an evicted client hands it back is not sent again", async () => {
  const real = senderOf((await openShop()).ledger)!;
  const stop = new AbortController();
  let [session, evicts] = [-1, false];
  const send: SendRequest = async (request, onQueued) => {
    if (!evicts) return real(request, onQueued);
    [session, evicts] = [0, false];
    onQueued!({ mayExecute: () => false, abandon: () => {} });
    stop.abort();
    throw new RequestError("ERR_CLIENT_EVICTED", "none");
  };
  const books = await openBooks(withSender(Object.assign(send, { firstEpoch: () => session }), {}));
  await books.post("first", entry);
  evicts = true;
  const calls = [books.post("aborted", entry, { signal: stop.signal }), books.post("kept", entry)];
  await expect(calls[0]).rejects.toMatchObject({ code: "ERR_ABORTED", outcome: "none" });
  await calls[1];
  expect((await all(books.entries())).map(({ key }) => key)).toEqual(["top-up", "first", "kept"]);
});

test("a write that is aborted just after its request has executed has the outcome unknown", async () => {
  const shop = await openShop();
  const stop = new AbortController();
  const send: SendRequest = async (request, onQueued) => {
    const reply = await senderOf(shop.ledger)!(request);
    onQueued?.({ mayExecute: () => true, abandon: () => {} });
    if (request.operation === Operation.postEntries && onQueued !== undefined) stop.abort();
    return reply;
  };
  const books = await openBooks(withSender(send, {}));
  await expect(books.post("aborted", entry, { signal: stop.signal })).rejects.toMatchObject({
    code: "ERR_ABORTED",
    outcome: "unknown",
  });
  expect(await shop.books.entry("aborted")).toMatchObject({ state: "posted" });
});

/** Books whose client has `reconnect`. The next request with that operation meets an eviction, and a restored ledger. */
async function evictedAt(operation: number, outcome: "none" | "unknown") {
  const [lost, restored] = [await openShop(), await openShop()];
  let [real, epoch, evicts] = [senderOf(lost.ledger)!, 1, false];
  const send: SendRequest = async (request, onQueued) => {
    if (!evicts || request.operation !== operation) return real(request, onQueued);
    [real, epoch, evicts] = [senderOf(restored.ledger)!, 2, false];
    throw new RequestError("ERR_CLIENT_EVICTED", outcome);
  };
  const lastReply = () => ({ ...real.lastReply!(), epoch });
  const books = await openBooks(
    withSender(Object.assign(send, { lastReply, firstEpoch: () => epoch }), {}),
  );
  await books.post("first", entry);
  evicts = true;
  return { books, lost: lost.books, restored: restored.books };
}

test("settings that an evicted client hands back are merged into those of the restored ledger", async () => {
  const { books, lost, restored } = await evictedAt(Operation.changeBook, "none");
  await lost.update(ada, { min: "-1000" });
  await restored.update(ada, { frozen: true });
  await books.update(ada, { title: "Ada" });
  expect(await restored.account(ada)).toMatchObject({ title: "Ada", frozen: true, min: "0" });
});

test("so is a part of the chart", async () => {
  const { books, lost, restored } = await evictedAt(Operation.changeBook, "none");
  await lost.define({
    revision: 1,
    accounts: { "wallets:*": { type: "liability", min: null } },
  });
  await restored.define({ accounts: { "wallets:*": { type: "liability", max: "0" } } });
  await books.define({ currencies: { EUR: 2 } });
  expect(await restored.chart()).toMatchObject({
    currencies: { EUR: 2 },
    accounts: { "wallets:*": { min: "0", max: "0" } },
  });
});

test("a replay whose entry a restore takes away names the restore, and blames no server", async () => {
  const [lost, restored] = [await openShop(), await openShop()];
  let [real, isRepeated] = [senderOf(lost.ledger)!, false];
  const send: SendRequest = async (request, onQueued) => {
    const reply = await real(request, onQueued);
    if (isRepeated) real = senderOf(restored.ledger)!;
    return reply;
  };
  const books = await openBooks(withSender(send, {}));
  await books.post("first", entry);
  isRepeated = true;
  await expect(books.post("first", entry)).rejects.toMatchObject({
    outcome: "unknown",
    message: expect.stringContaining("the ledger was restored"),
  });
});

/** The next request executes, but an eviction takes its reply. */
async function booksBeforeEviction(fails: "never" | "at once" | "after the repeat") {
  const shop = await openShop();
  const real = senderOf(shop.ledger)!;
  let [epoch, evicts, isDown] = [1, false, false];
  const send: SendRequest = async (request, onQueued) => {
    if (isDown) throw new RequestError("ERR_UNREACHABLE", "none");
    const reply = await real(request, onQueued);
    const hasEntries = request.operation === Operation.postEntries && onQueued !== undefined;
    if (epoch === 2 && hasEntries) isDown = fails !== "never";
    if (!evicts) return reply;
    [epoch, evicts, isDown] = [2, false, fails === "at once"];
    throw new RequestError("ERR_CLIENT_EVICTED", "unknown");
  };
  const lastReply = () => ({ ...real.lastReply!(), epoch });
  const session = { lastReply, firstEpoch: () => epoch, lineage: () => 0 };
  const books = await openBooks(withSender(Object.assign(send, session), {}));
  await books.post("first", entry);
  evicts = true;
  return { shop, books };
}

test.each([
  ["is replayed", "never", { replayed: true }],
  [
    "stays unknown if no new session begins",
    "at once",
    { code: "ERR_UNREACHABLE", outcome: "unknown" },
  ],
] as const)("an entry that was booked just before an eviction %s", async (_, fails, expected) => {
  const { shop, books } = await booksBeforeEviction(fails);
  expect(await books.post("sent", entry).catch((error) => error)).toMatchObject(expected);
  expect((await all(shop.books.entries())).map(({ key }) => key)).toEqual([
    "top-up",
    "first",
    "sent",
  ]);
});

test("a list stays unknown if it fails after its own entry was replayed", async () => {
  const { books } = await booksBeforeEviction("after the repeat");
  // The second entry has a used key, and the read fails that would show whether an import has copied it.
  const other = { lines: [line("bank", ada, 2)], hold: { seconds: 60 } };
  const call = books.postMany([
    { key: "new", entry },
    { key: "first", entry: other },
  ]);
  await expect(call).rejects.toMatchObject({ code: "ERR_UNREACHABLE", outcome: "unknown" });
});

test("after a lost reply, an atomic list is replayed and a refused entry is judged again", async () => {
  const { shop, books } = await booksBeforeEviction("never");
  const list = ["one", "two"].map((key) => ({ key, entry }));
  const results = await Promise.all([
    books.post("overdraft", { lines: [line(ada, "bank", 102)] }),
    books.postMany(list, { atomic: true }),
  ]);
  const replayed = { status: "replayed" };
  expect(results).toMatchObject([{ replayed: false }, [replayed, replayed]]);
  const keys = (await all(shop.books.entries())).map(({ key }) => key);
  expect(keys.slice(2)).toEqual(["one", "two", "overdraft"]);
});
