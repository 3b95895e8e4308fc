/** No request meets a hold of a book beyond its deadline, however many are overdue, and whatever the primary knows. */
import { describe, expect, test } from "vitest";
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
  rowsMax,
  second,
} from "../reference/books/wire.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient } from "./cluster.ts";
import { commandOf, reach, wait } from "./schedules.ts";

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
  constructor(replicaCount: number) {
    super(replicaCount, { grouping: true });
    this.askTimes(2);
    reach(this, () => this.primary!.replica.readsSkipLog);
    const asset = { type: "asset" };
    this.call(change, chartItem(1, { a: asset, b: asset, till: { ...asset, min: "0" } }));
    this.book(entryItem("sale", [{ debit: "0 till", credit: "0 b", amount: 1n }]));
  }

  /** Gives the primary a request, once. */
  give(client: TestClient, operation: number, ...items: Item[]): void {
    const head = { rows: rowsMax, chartVersion: operation === change ? 0 : 1, book: "main" };
    const today = dayAt(this.time.now);
    const body = encodeBookRequest({ ...head, today, poster: "", items });
    this.primary!.receive(client.request(operation, body), fromClient);
  }

  call(operation: number, item: Item, client = this.client) {
    this.give(client, operation, item);
    reach(this, () => client.inFlight === null);
    return decodeResults(this.lastReply!.body)![0]!;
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

describe.each([
  ["a write", (shop: Shop, client?: TestClient) => shop.call(post, payout, client).status === "ok"],
  ["a read", (shop: Shop, client?: TestClient) => shop.heldCount(client) === 0],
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
  });

  test("without waiting for the holds that keep falling due after it", () => {
    const shop = new Shop(3);
    const deadline = shop.time.now + 5n * second;
    shop.book(reserve(5));
    for (let cart = 0; cart < 40; cart += 1)
      shop.book(entryItem(`cart ${cart}`, [one], { hold: true, seconds: 5 }));
    reach(shop, () => shop.time.now > deadline - second / 20n);
    shop.time.now = deadline + second / 20n;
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
