// @module-tag nightly
/** The large soak's checks accept a right book, and find each way in which it can be wrong. */
import { expect, onTestFinished, test } from "vitest";
import { type NewEntry, openBooks } from "../../../src/books/index.ts";
import { Watch } from "../watch.ts";
import { Audit } from "./audit.ts";
import { Balances, chart, Orders, window } from "./orders.ts";

const orders = new Orders(10, 1);

/** @param changes - What the book gets in place of some orders. Null for nothing. */
async function audited(count: number, changes: Record<number, NewEntry | null> = {}) {
  let nowMs = Date.UTC(2026, 0, 1);
  const books = await openBooks(":memory:", { now: () => nowMs });
  onTestFinished(() => books.close());
  await books.define(chart);
  const balances = new Balances();
  const posts = Array.from({ length: count }, (_, n) => orders.at(n)).flatMap((order, n) => {
    balances.add(order);
    return changes[n] === null ? [] : { key: order.key, entry: changes[n] ?? order.entry };
  });
  while (posts.length > 0) await books.postMany(posts.splice(0, 10_000));
  nowMs += 2000;
  await books.balance("bank", "USD");
  nowMs += 58_000;
  return { audit: new Audit(books, orders, new Watch()), balances };
}

test("a right book with captures passes", async () => {
  const count = 2 * window + 1000;
  expect(orders.at(count - 199).kind).toBe("capture");
  const { audit, balances } = await audited(count);
  await audit.key(count - 199);
  await audit.sums(balances);
  expect(await audit.records(count, 60_000)).toMatchObject({ expiries: count / 100 });
});

test("a lost entry is found by key, by sums and in the records", async () => {
  const { audit, balances } = await audited(1000, { 77: null });
  await expect(audit.key(77)).rejects.toThrow("lost write: order-77");
  await expect(audit.sums(balances)).rejects.toThrow("the credit sum of fees");
  await expect(audit.records(1000, 60_000)).rejects.toThrow("no record of order-77");
});

test("exchanged entries are found although the sums are right", async () => {
  const { audit, balances } = await audited(200, {
    77: orders.at(78).entry,
    78: orders.at(77).entry,
  });
  await audit.sums(balances);
  await expect(audit.key(78)).rejects.toThrow("order-78 is");
  await expect(audit.records(200, 60_000)).rejects.toThrow("order-77 is");
});

test("an entry that nobody sent is found", async () => {
  const { audit } = await audited(200);
  await expect(audit.records(199, 60_000)).rejects.toThrow("unexpected entry of order-199");
});

test.each([
  ["does not expire", 50, {}, "order-50 has not expired"],
  ["expires without a timeout", 100, { seconds: 1 }, "unexpected expiry of order-100"],
])("a hold that %s is found", async (_, n, hold, message) => {
  const { audit, balances } = await audited(200, { [n]: { ...orders.at(n).entry, hold } });
  await expect(audit.sums(balances)).rejects.toThrow("the held amount of all wallets");
  await expect(audit.records(200, 60_000)).rejects.toThrow(message);
});

test("a hold that expires early or late is found", async () => {
  const early = await audited(100, { 50: { ...orders.at(50).entry, hold: { seconds: 1 } } });
  await expect(early.audit.records(100, 60_000)).rejects.toThrow(/order-50 expired -\d+ ms after/);
  const late = await audited(100);
  await expect(late.audit.records(100, 50_000)).rejects.toThrow(/order-50 expired 5\d{4} ms after/);
});
