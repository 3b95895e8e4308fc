/** Calls that do not wait for each other keep their order, with one request in flight and with a window. */
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { Connection } from "../../src/client/connection.ts";
import { createClient } from "../../src/client/index.ts";
import { Pace } from "../../src/client/pace.ts";
import { Queue } from "../../src/client/queue.ts";
import { DueHolds } from "../../src/consensus/due-holds.ts";
import { Primary } from "../../src/consensus/primary.ts";
import { headerSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { isRead, Operation } from "../../src/protocol/operations.ts";
import { Command, frame, requestHeader } from "../../src/wire/header.ts";
import { lanesMax } from "../../src/wire/window.ts";
import { cleanUp, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { times } from "./items.ts";
import { ada, all, bob, chart, codeOf, line } from "./shop.ts";

let port: number;
beforeAll(async () => {
  port = (await startFresh()).server.port;
});
afterEach(() => void vi.restoreAllMocks());
afterAll(cleanUp);

const topUp = (name = ada): NewEntry => ({ lines: [line("bank", name, 1)] });
const turn = () => new Promise((resolve) => setImmediate(resolve));
const { send } = Connection.prototype;
let opened = 0;

function connect(onRequest?: (report: { operation: number }) => void) {
  const client = createClient({
    cluster_id: 0n,
    replica_addresses: [port],
    onRequest,
  });
  onTestFinished(() => client.destroy());
  return client;
}

/** Two books of one client, which sends as soon as the order allows. `other` is the first book of another client. */
async function setUp(hasWindow = true) {
  // Without a window, the client treats the server as it does an embedded ledger.
  vi.spyOn(Queue.prototype, "wantsWindow", "get").mockReturnValue(hasWindow);
  vi.spyOn(Pace.prototype, "nextAtMs", "get").mockReturnValue(0);
  const client = connect();
  const book = `b${opened++}`;
  const books = await openBooks(client, { book, chart });
  const second = await openBooks(client, { book: `${book}-2`, chart });
  for (const each of [books, second])
    for (const name of [ada, bob]) await each.post(name, topUp(name));
  return { books, second, book, other: await openBooks(connect(), { book }) };
}

/**
 * Delays reads or writes on their way, until the result is called. That returns how many there were.
 * @param text - Only those that contain it.
 */
function delay(kind: "reads" | "writes", text = ""): () => Promise<number> {
  const held = new Map<string, () => void>();
  const spy = vi.spyOn(Connection.prototype, "send");
  spy.mockImplementation(function (this: Connection, bytes) {
    const reads = isRead(bytes[requestHeader.at.operation]!);
    const matches = reads === (kind === "reads") && Buffer.from(bytes).includes(text, headerSize);
    if (bytes[frame.at.command] === Command.request && matches)
      held.set(bytes.subarray(0, 16).join(), () => send.call(this, bytes));
    else send.call(this, bytes);
  });
  return async () => {
    // Time for a call that wrongly overtakes them.
    await new Promise((resolve) => setTimeout(resolve, 50));
    spy.mockRestore();
    for (const go of held.values()) go();
    return held.size;
  };
}

/** Starts each call in a turn of its own, but lets no reply or timer in between. */
async function apart<T>(calls: (() => Promise<T>)[]): Promise<Promise<T>[]> {
  const started: Promise<T>[] = [];
  for (const call of calls) {
    started.push(call());
    for (let step = 0; step < 5; step += 1) await null;
  }
  return started;
}

/** The entry shares a request with two other sections. A read sees all three but no later post, and a post to another book comes later. */
async function expectInTurn(books: Books, second: Books, entry: NewEntry, posted: string) {
  const first = books.post("first", entry);
  const lock = books.lock({ through: "2020-01-01" });
  const last = books.post("last", topUp(bob));
  const reads = Promise.all([books.balance(ada, "USD"), books.entry("last")]);
  await apart([async () => {}]);
  const [elsewhere] = await Promise.all([
    second.post("later", topUp()),
    books.post("later", topUp()),
    first,
    lock,
  ]);
  expect(await reads).toMatchObject([{ posted }, { key: "last" }]);
  expect(elsewhere.recorded > (await last).recorded).toBe(true);
}

describe.each([
  ["one request in flight", false],
  ["a window", true],
])("with %s", (_, hasWindow) => {
  test.each([
    [ada, topUp(), "2.00 USD"],
    ["wallets", topUp(), "3.00 USD"],
    ["*:ada", topUp(), "2.00 USD"],
    [ada, { reverses: ada }, "0.00 USD"],
    // The client compares at most 64 names. With the bank, these entries have 64 and 65.
    ["wallets:62", { lines: times(63, (at) => line("bank", `wallets:${at}`, 1)) }, "1.00 USD"],
    ["wallets:63", { lines: times(64, (at) => line("bank", `wallets:${at}`, 1)) }, "1.00 USD"],
  ])("the balance of %s shows an earlier post that nobody awaits", async (name, entry, posted) => {
    const { books } = await setUp(hasWindow);
    const release = delay("writes");
    const calls = Promise.all([books.post("new", entry), books.balance(name, "USD")]);
    await release();
    expect((await calls)[1].posted).toBe(posted);
  });

  test.each([32, 64])(
    "a balance shows the last of %i + 1 posts that nobody awaits",
    async (count) => {
      const { books } = await setUp(hasWindow);
      const release = delay("writes");
      const posts = times(count + 1, (at) => books.post(`${at}`, topUp(at < count ? bob : ada)));
      const calls = Promise.all([books.balance(ada, "USD"), ...posts]);
      await release();
      expect((await calls)[0]).toMatchObject({ posted: "2.00 USD" });
    },
  );

  test("a read shows a post whose outcome was unknown", async () => {
    const { books } = await setUp(hasWindow);
    const release = delay("writes");
    const post = books.post("new", topUp(), { timeoutMs: 1 });
    await expect(post).rejects.toMatchObject({ outcome: "unknown" });
    const entry = books.entry("new");
    await release();
    expect(await entry).toMatchObject({ state: "posted" });
  });

  test("a read does not show a later post", async () => {
    const { books } = await setUp(hasWindow);
    const release = delay("reads");
    const balance = books.balance(ada, "USD");
    await turn();
    const post = books.post("new", topUp());
    await release();
    expect((await balance).posted).toBe("1.00 USD");
    await post;
  });

  test("a read does not show a post that was called after the read before it had ended", async () => {
    const { books } = await setUp(hasWindow);
    const read = () => books.balance(ada, "USD");
    const [first] = await apart([read]);
    const release = delay("reads");
    const second = read();
    await first;
    const post = books.post("new", topUp());
    await release();
    expect((await second).posted).toBe("1.00 USD");
    await post;
  });

  test("a read sees no older state than an earlier one of another book", async () => {
    const { books, second, book, other } = await setUp(hasWindow);
    const otherSecond = await openBooks(connect(), { book: `${book}-2` });
    await otherSecond.post("ready", topUp(bob));
    const release = delay("reads", `${book}-2`);
    const reads = await apart([second, books].map((each) => () => each.balance(ada, "USD")));
    // A later read that wrongly overtakes has run after this.
    await other.post("ready", topUp(bob));
    for (const each of [other, otherSecond]) await each.post("new", topUp());
    await release();
    expect((await Promise.all(reads)).map(({ posted }) => posted)).toEqual([
      "2.00 USD",
      "2.00 USD",
    ]);
  });

  test("a post that must be sent again keeps its turn", async () => {
    const { books, second } = await setUp(hasWindow);
    await books.post("hold", { hold: {}, lines: times(200, () => line("bank", ada, 1)) });
    await expectInTurn(books, second, { settles: "hold" }, "201.00 USD");
  });

  test("skipped writes keep their turn when the post before them is aborted", async () => {
    const { books } = await setUp(hasWindow);
    await books.post("hold", { hold: {}, lines: times(200, () => line("bank", ada, 1)) });
    const stop = new AbortController();
    const requests = new Set<string>();
    vi.spyOn(Connection.prototype, "send").mockImplementation(function (this: Connection, bytes) {
      send.call(this, bytes);
      if (Buffer.from(bytes).includes("first")) requests.add(bytes.subarray(0, 16).join());
      // The first request lacked room, so the second has only this post.
      if (requests.size === 2) queueMicrotask(() => stop.abort());
    });
    const [first, , , last] = await Promise.all([
      books.post("first", { settles: "hold" }, { signal: stop.signal }).catch((error) => error),
      books.lock({ through: "2020-01-01" }),
      books.post("last", topUp(bob)),
      books.entry("last"),
    ]);
    expect(first).toMatchObject({ code: "ERR_ABORTED", outcome: "unknown" });
    expect(last).toMatchObject({ key: "last" });
  });

  test.each(["together", "apart"])(
    "a period that is opened and locked again ends locked behind a changed chart, with the calls %s",
    async (how) => {
      const { books, other } = await setUp(hasWindow);
      const close = () => books.lock({ through: "2024-03-31" });
      await close();
      await other.define({ currencies: { EUR: 2 } });
      const calls = [() => books.lock({ through: "2024-02-29", reopen: true }), close];
      await Promise.all(how === "apart" ? await apart(calls) : calls.map((call) => call()));
      expect((await other.chart())?.lockedThrough).toBe("2024-03-31");
    },
  );

  test.each(["a changed chart", "an entry that needs more room"])(
    "posts keep their order behind %s",
    async (cause) => {
      const { books, other } = await setUp(hasWindow);
      const lines = times(200, (at) => line("bank", `wallets:${at}`, 1));
      await books.post("hold", { hold: {}, lines });
      const changes = cause === "a changed chart";
      if (changes) await other.define({ currencies: { EUR: 2 } });
      const release = delay("writes");
      const keys = times(12, (at) => `${at}`);
      const entryOf = (key: string) => (key === "2" && !changes ? { settles: "hold" } : topUp());
      const posts = await apart(keys.map((key) => () => books.post(key, entryOf(key))));
      expect(await release()).toBe(hasWindow ? lanesMax : 1);
      expect((await Promise.all(posts)).filter(({ replayed }) => replayed)).toEqual([]);
      expect((await all(books.entries())).map(({ key }) => key).slice(3)).toEqual(keys);
    },
  );
});

test("a post keeps its turn while more holds are overdue than its op can end", async () => {
  const sent: number[] = [];
  const ledger = await openLedger(join(temporaryFolder(), "books.pacioli"), {
    onRequest: ({ operation }) => void sent.push(operation),
  });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger, { chart });
  // One hold is enough if the timer leaves it alone, and the step has no rows.
  const timer = vi.spyOn(Primary.prototype as unknown as { tickPulse(): void }, "tickPulse");
  timer.mockReturnValue();
  await books.post("cart", { hold: { seconds: 1 }, ...topUp(bob) });
  await new Promise((resolve) => setTimeout(resolve, 1100));
  vi.spyOn(DueHolds.prototype, "rowsFor").mockImplementationOnce(() => {
    timer.mockRestore();
    return 0;
  });
  sent.length = 0;
  const [, { posted }] = await Promise.all([books.post("new", topUp()), books.balance(ada, "USD")]);
  expect(posted).toBe("1.00 USD");
  expect(sent).toEqual([Operation.postEntries, Operation.postEntries, Operation.readBook]);
});

test("a skipped post does not hold up the read of the chart that it needs", async () => {
  const { books, other } = await setUp();
  await books.post("hold", { hold: {}, lines: times(200, () => line("bank", ada, 1)) });
  const [both] = await apart([
    () =>
      Promise.all([books.post("new", { settles: "hold" }), books.lock({ through: "2020-01-01" })]),
  ]);
  const release = delay("writes", "hold");
  await other.define({ currencies: { EUR: 2 } });
  await release();
  await both;
  expect((await books.balance(ada, "USD")).posted).toBe("201.00 USD");
});

test("a read waits for no write to other accounts or books", async () => {
  const { books, second } = await setUp();
  const release = delay("writes");
  const post = books.post("new", topUp());
  expect((await books.balance(bob, "USD")).posted).toBe("1.00 USD");
  expect(await all(second.entries())).toHaveLength(2);
  await release();
  await post;
});

test("reads overlap, and a write to other accounts does not wait for them", async () => {
  const { books } = await setUp();
  const release = delay("reads");
  const reads = await apart(times(12, () => () => books.balance(bob, "USD")));
  await books.post("new", topUp());
  expect(await release()).toBe(lanesMax);
  await Promise.all(reads);
});

test("a new client's first post needs no read", async () => {
  const { book } = await setUp();
  const sent: number[] = [];
  const client = connect(({ operation }) => sent.push(operation));
  const books = await openBooks(client, { book });
  sent.length = 0;
  await books.post("new", topUp());
  expect(sent).toEqual([Operation.postEntries]);
});

test("random calls keep their order through new charts, aborts and lost connections", async () => {
  const { books, second, other } = await setUp();
  const random = new Prng(1);
  vi.spyOn(Connection.prototype, "send").mockImplementation(function (this: Connection, bytes) {
    send.call(this, bytes);
    if (random.chance(0.01)) this.drop("was cut");
  });
  const shops = [books, second].map((each) => ({ each, ends: new Map<string, string>(), seen: 0 }));
  const calls: Promise<unknown>[] = [];
  for (let step = 0; step < 1500; step += 1) {
    const shop = shops[random.below(2)]!;
    const { each, ends } = shop;
    const roll = random.below(100);
    if (roll < 2) {
      calls.push(other.define({ accounts: { [`extra${step}`]: { type: "asset" } } }));
    } else if (roll < 4) {
      calls.push(codeOf(each.lock({ through: "2020-01-01" })));
    } else if (roll < 25) {
      const least = Math.max(
        shop.seen,
        1 + [...ends.values()].filter((end) => end === "booked").length,
      );
      const check = ({ posted }: { posted: string }): void => {
        shop.seen = Number.parseInt(posted, 10);
        expect(shop.seen).toBeGreaterThanOrEqual(least);
      };
      calls.push(each.balance(ada, "USD").then(check));
    } else {
      const list = times(roll === 99 ? 200 : random.range(1, 3), (at) => ({
        key: `${step}-${at}`,
        entry: topUp(),
      }));
      const stop = new AbortController();
      if (random.chance(0.1)) setTimeout(() => stop.abort(), random.below(5));
      for (const { key } of list) ends.set(key, "open");
      calls.push(
        each.postMany(list, { atomic: roll < 60, signal: stop.signal }).then(
          (results) => results.map(({ key, status }) => ends.set(key, status)),
          ({ outcome }) => list.map(({ key }) => ends.set(key, outcome)),
        ),
      );
    }
    await (random.chance(0.5) ? turn() : calls.at(-20));
  }
  await Promise.all(calls);
  for (const { each, ends } of shops) {
    const booked = new Set((await all(each.entries())).map(({ key }) => key).slice(2));
    const expected = [...ends].filter(
      ([key, end]) => end === "booked" || (end === "unknown" && booked.has(key)),
    );
    expect([...booked]).toEqual(expected.map(([key]) => key));
    expect([...ends.values()].filter((end) => !/^(booked|none|unknown)$/.test(end))).toEqual([]);
  }
});
