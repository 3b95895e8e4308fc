/** No entry or read meets a hold of a book beyond its deadline, however many are overdue, and whatever the primary knows. */
import { describe, expect, test, vi } from "vitest";
import { messageSizeMax } from "../../src/core/limits.ts";
import { itemSpan } from "../../src/protocol/books/envelope.ts";
import { linkFlags } from "../../src/protocol/books/format.ts";
import { Command, replyHeader } from "../../src/wire/header.ts";
import { chartItem, entryItem, one, times } from "../books/items.ts";
import {
  BookOperation,
  blankQuery,
  dayAt,
  decodePage,
  decodeResults,
  encodeBookRequest,
  encodeQuery,
  type Item,
  Kind,
  type Line,
  type Result,
  rowsMax,
  second,
} from "../reference/books/wire.ts";
import { TestClient } from "../replica/test-client.ts";
import { primaryBugs } from "../simulator/canaries/expiry.ts";
import { Cluster, fromClient } from "./cluster.ts";
import { commandOf, isRaised, otherClient, reach, wait } from "./schedules.ts";

const { change, post, read } = BookOperation;
const weekend = 2n * 86_400n * second;
const fromTill: Line = { debit: "0 b", credit: "0 till", amount: 1n };
const reserve = (seconds: number) => entryItem("reserve", [fromTill], { hold: true, seconds });
const payout = entryItem("payout", [fromTill]);
const openHolds: Item = {
  kind: Kind.listEntries,
  content: encodeQuery({ ...blankQuery, flags: 1, name: "till" }),
};

/** Its till has one unit, and may not go below zero. */
class Shop extends Cluster {
  /** The room of its requests. */
  rows = rowsMax;
  /** Replies that had no result. */
  skipped = 0;

  constructor(replicaCount: number) {
    super(replicaCount, { grouping: true });
    this.askTimes(2);
    reach(this, () => isRaised(this));
    const asset = { type: "asset" };
    this.call(change, chartItem(1, { a: asset, b: asset, till: { ...asset, min: "0" } }));
    this.book(entryItem("sale", [{ debit: "0 till", credit: "0 b", amount: 1n }]));
  }

  plant(bug: keyof typeof primaryBugs): void {
    for (const { parts } of this.nodes) primaryBugs[bug].install(parts!);
  }

  /** Gives the primary a request, once. */
  give(client: TestClient, operation: number, ...items: Item[]): void {
    const head = { rows: this.rows, chartVersion: operation === change ? 0 : 1, book: "main" };
    const today = dayAt(this.time.now);
    const body = encodeBookRequest({ ...head, today, poster: "", items });
    this.primary!.receive(client.request(operation, body), fromClient);
  }

  call(operation: number, item: Item, client = this.client): Result {
    this.give(client, operation, item);
    const [result] = this.results(client);
    if (result !== undefined) return result;
    // Once the primary knows that holds are left, it lets the entry wait.
    this.skipped += 1;
    expect(this.skipped).toBeLessThanOrEqual(1);
    return this.call(operation, item, client);
  }

  results(client = this.client): Result[] {
    reach(this, () => client.inFlight === null);
    return decodeResults(this.lastReply!.body)!;
  }

  /** Lets the clock pass a deadline between two ticks, so that no pulse has begun. */
  pass(deadline: bigint): void {
    reach(this, () => this.time.now > deadline - second / 20n);
    this.time.now = deadline + second / 20n;
  }

  /** The ops that the primary prepares for this request at once, without any commit. */
  opsFor(client: TestClient, operation: number, item: Item): number {
    const { replica } = this.primary!;
    const { op } = replica;
    this.give(client, operation, item);
    replica.flush();
    return replica.op - op;
  }

  book(item: Item): void {
    expect(this.call(post, item).status).toBe("ok");
  }

  join(): TestClient {
    const client = new TestClient(2 + this.others.length);
    this.others.push(client);
    this.primary!.receive(client.register(), fromClient);
    reach(this, () => client.inFlight === null);
    return client;
  }

  heldCount(client = this.client): number {
    return decodePage(this.call(read, openHolds, client).content)!.count;
  }

  /** A pulse ends at most 8,190 lines, so the last hold needs a third one. */
  holdMuch(): void {
    const lines = times(1000, () => one);
    for (let cart = 0; cart < 17; cart += 1)
      this.book(entryItem(`cart ${cart}`, lines, { hold: true, seconds: 60 }));
    this.book(reserve(60));
  }
}

const paysOut = (rows: number) => (shop: Shop, client?: TestClient) => {
  shop.rows = rows;
  return shop.call(post, payout, client).status === "ok";
};
const holdsNothing = (shop: Shop, client?: TestClient) => shop.heldCount(client) === 0;

describe.each([
  ["a small write", paysOut(20)],
  ["a large write", paysOut(rowsMax)],
  ["a read", holdsNothing],
] as const)("%s finds the till free", (_, isFree) => {
  test.each([1, 3])("after %i replicas have slept through many deadlines", (replicaCount) => {
    const shop = new Shop(replicaCount);
    shop.holdMuch();
    expect(isFree(shop)).toBe(false);
    // A cluster then has to agree on the time again.
    shop.time.now += weekend;
    expect(isFree(shop)).toBe(true);
  });

  test("at a new primary that has not executed the hold yet", () => {
    const shop = new Shop(3);
    const client = shop.join();
    shop.lost.add(Command.prepareOk);
    shop.give(shop.client, post, reserve(1));
    shop.tick();
    shop.primary!.stop();
    reach(shop, () => shop.primary !== null);
    wait(shop, 1.5);
    const { replica } = shop.primary!;
    expect(replica.commitMin).toBeLessThan(replica.op);
    // The request arrives before the prepare is repeated and acknowledged.
    shop.lost.clear();
    expect(isFree(shop, client)).toBe(true);
    expect(shop.skipped).toBe(0);
  });

  test("without waiting for the holds that keep falling due after it", () => {
    const shop = new Shop(3);
    const deadline = shop.time.now + 5n * second;
    shop.book(reserve(5));
    for (let cart = 0; cart < 40; cart += 1)
      shop.book(entryItem(`cart ${cart}`, [one], { hold: true, seconds: 5 }));
    shop.pass(deadline);
    const sent = shop.time.now;
    // One hold ends every 10 ms, and each pulse takes longer.
    shop.loses = (_from, _to, bytes) => {
      if (commandOf(bytes) === Command.prepare) shop.time.now += second / 100n;
      return false;
    };
    expect(isFree(shop)).toBe(true);
    const time = Buffer.from(shop.lastReply!.bytes).readBigUInt64LE(replyHeader.at.timestamp);
    expect(time).toBeGreaterThanOrEqual(sent);
    expect(time).toBeLessThan(sent + second / 10n);
  });
});

test("a write that arrives among dense deadlines needs no pulse for every few of them", () => {
  const shop = new Shop(3);
  // The extensions are 2 µs apart, and so are their deadlines.
  const extension = { hold: true, seconds: 5, settles: true };
  for (const make of [
    (cart: number) => entryItem(`cart ${cart}`, [one], { hold: true, seconds: 60 }),
    (cart: number) => entryItem(`longer ${cart}`, [], { ...extension, link: `cart ${cart}` }),
  ]) {
    shop.give(shop.client, post, ...times(100, make));
    reach(shop, () => shop.client.inFlight === null);
    expect(decodeResults(shop.lastReply!.body)!.at(99)!.status).toBe("ok");
  }
  const booked = Buffer.from(shop.lastReply!.bytes).readBigUInt64LE(replyHeader.at.timestamp);
  const lastDeadline = booked + 5n * second;
  reach(shop, () => shop.time.now > lastDeadline - second / 20n);
  // The request is judged in the next tick.
  shop.time.now = lastDeadline - 180_000n - second / 100n;
  shop.loses = (_from, _to, bytes) => {
    if (commandOf(bytes) === Command.prepare) shop.time.now += second / 1000n;
    return false;
  };
  const { replica } = shop.primary!;
  const { op } = replica;
  shop.book(payout);
  expect(replica.op - op).toBeLessThan(5);
  expect(shop.skipped).toBe(0);
});

test("a write that meets overdue holds on a full disk waits for room, and blocks no new session", () => {
  const shop = new Shop(1);
  shop.book(reserve(60));
  const { pulses } = shop.primary!.replica;
  shop.time.now += weekend;
  shop.give(shop.client, post, payout);
  pulses.paused = true;
  expect(shop.heldCount(shop.join())).toBe(1);
  expect(shop.client.inFlight).not.toBeNull();
  pulses.paused = false;
  shop.askAgain();
  expect(decodeResults(shop.lastReply!.body)![0]!.status).toBe("ok");
});

test("a write finds the till free behind as many released holds as a step lists", () => {
  const shop = new Shop(1);
  for (const make of [
    (cart: number) => entryItem(`cart ${cart}`, [one], { hold: true, seconds: 60 }),
    (cart: number) =>
      entryItem(`end ${cart}`, [], { settles: true, link: `cart ${cart}`, hasLines: true }),
  ]) {
    for (const items = times(4096, make); items.length > 0;) {
      shop.give(shop.client, post, ...items.slice(0, 1024));
      const results = shop.results();
      expect(new Set(results.map(({ status }) => status))).toEqual(new Set(["ok"]));
      items.splice(0, results.length);
    }
  }
  shop.book(reserve(60));
  shop.time.now += weekend;
  // The first step does not reach the till's deadline, so its op must leave the entry to a later one.
  expect([paysOut(20)(shop), shop.skipped]).toEqual([true, 1]);
});

describe("expiry costs no round trip", () => {
  /** The till's hold has just fallen due. */
  function overdue(shop: Shop): void {
    const deadline = shop.time.now + 2n * second;
    shop.book(reserve(2));
    shop.pass(deadline);
  }

  test.each([
    [4095, 1],
    [4096, 2],
  ])("a write with %i rows takes %i ops, which leave together", (rows, ops) => {
    const shop = new Shop(3);
    overdue(shop);
    const { replica } = shop.primary!;
    const { op } = replica;
    shop.rows = rows;
    expect(shop.opsFor(shop.client, post, payout)).toBe(ops);
    expect(shop.results()).toMatchObject([{ status: "ok" }]);
    wait(shop, 0.5);
    expect(replica.op).toBe(op + ops);
  });

  test.each([false, true])(
    "a write with all rows is booked at once; with the canary: %s",
    (isPlanted) => {
      const shop = new Shop(3);
      if (isPlanted) shop.plant("full-op-without-pulse");
      overdue(shop);
      shop.opsFor(shop.client, post, payout);
      expect(shop.results()).toMatchObject(isPlanted ? [] : [{ status: "ok" }]);
    },
  );

  test.each([false, true])(
    "a write ends the hold of an op in the pipeline; with the canary: %s",
    (isPlanted) => {
      const shop = new Shop(3);
      if (isPlanted) shop.plant("pipeline-has-no-holds");
      const client = shop.join();
      shop.rows = 20;
      shop.lost.add(Command.prepareOk);
      shop.give(shop.client, post, reserve(1));
      wait(shop, 1.1);
      expect(shop.opsFor(client, post, payout)).toBe(1);
      shop.lost.clear();
      expect(shop.results(client)).toMatchObject(isPlanted ? [] : [{ status: "ok" }]);
    },
  );

  test("a plain write waits for no hold", () => {
    const shop = new Shop(3);
    const other = otherClient(shop);
    overdue(shop);
    other.post(shop.primary!);
    shop.primary!.replica.flush();
    expect(shop.primary!.replica.primary.hasQueued).toBe(false);
  });

  test.each([
    [2, 0, false],
    [3, 1, false],
    [3, 0, true],
  ])(
    "a read after %i s adds %i pulses to an op that ends the holds of 2 s; with the canary: %s",
    (seconds, pulses, isPlanted) => {
      const shop = new Shop(3);
      if (isPlanted) shop.plant("read-without-pulse");
      const reader = shop.join();
      const start = shop.time.now;
      shop.book(reserve(seconds));
      for (const seconds of [1, 2])
        shop.book(entryItem(`cart ${seconds}`, [one], { hold: true, seconds }));
      shop.pass(start + 2n * second);
      shop.lost.add(Command.prepareOk);
      shop.rows = 20;
      expect(shop.opsFor(shop.client, post, entryItem("other", [one]))).toBe(1);
      wait(shop, 1);
      const { replica } = shop.primary!;
      expect(shop.opsFor(reader, read, openHolds)).toBe(pulses);
      const { op } = replica;
      shop.lost.clear();
      expect(decodePage(shop.results(reader)[0]!.content)!.count).toBe(0);
      expect(replica.op).toBe(isPlanted ? op + 1 : op);
    },
  );
});

test.each([false, true])(
  "a step takes only the rows that its op leaves; with the canary: %s",
  (isPlanted) => {
    const shop = new Shop(1);
    const lines = times(1000, () => one);
    for (let cart = 0; cart < 5; cart += 1)
      shop.book(entryItem(`cart ${cart}`, lines, { hold: true, seconds: 60 }));
    shop.time.now += weekend;
    shop.rows = 4000;
    if (isPlanted) shop.plant("step-takes-all-rows");
    expect(shop.opsFor(shop.client, post, payout)).toBe(1);
    expect(shop.results()).toHaveLength(isPlanted ? 1 : 0);
  },
);

test.each([false, true])(
  "a skipped write waits for the backlog; with the canary: %s",
  (isPlanted) => {
    const shop = new Shop(1);
    shop.holdMuch();
    shop.time.now += weekend;
    shop.rows = 4000;
    if (isPlanted) shop.plant("entries-meet-backlog");
    // Otherwise the backlog would end between the two requests.
    const pulses = vi.spyOn(shop.primary!.replica.primary, "pulseIfDue").mockReturnValue();
    shop.give(shop.client, post, payout);
    expect(shop.results()).toEqual([]);
    shop.opsFor(shop.client, post, payout);
    pulses.mockRestore();
    expect(shop.results()).toMatchObject(isPlanted ? [] : [{ status: "ok" }]);
  },
);

test("the ledger skips entries that would meet an overdue hold, whatever the primary expects", () => {
  const shop = new Shop(1);
  shop.book(reserve(60));
  shop.time.now += weekend;
  shop.primary!.replica.primary["holds"].meetNextOp = () => false;
  expect(shop.opsFor(shop.client, post, payout)).toBe(1);
  expect(shop.results()).toEqual([]);
  shop.book(payout);
});

test("no hold falls due within the op that makes it", () => {
  const shortestLink = Uint32Array.of(Kind.entry, 1, linkFlags);
  const spanMax = (messageSizeMax / shortestLink.byteLength) * itemSpan(shortestLink, 0);
  expect(spanMax).toBeLessThan(Number(second));
});
