/** A refund that was reversed at format level 8 has given nothing back. The refusal of a new one names the entry to reverse instead. */
import { expect, test } from "vitest";
import { type Books, type NewEntry, openBooks, RequestError } from "../../src/books/index.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { posterCells } from "../../src/protocol/books/envelope.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { ada, bob, fees, line, openShop, watchedBooks } from "./shop.ts";

const refund = (amount: number, reverses = "order") => ({
  reverses,
  lines: [line(bob, ada, amount)],
});
const bounce = (amount: number, reverses: string) => ({
  reverses,
  lines: [line(ada, bob, amount)],
});
const whole = { reverses: "order" };

async function openOrder(entries: Record<string, NewEntry>) {
  const shop = await openShop(":memory:", { levelMax: 8 });
  await shop.books.post("order", { lines: [line(ada, bob, 80), line(ada, fees, 5)] });
  for (const [key, entry] of Object.entries(entries)) await shop.books.post(key, entry);
  return shop;
}

/** The same from every way of posting. */
async function refusalOf(books: Books, entry: NewEntry): Promise<string> {
  const again = { key: "again", entry };
  const other = { key: "other", entry: { lines: [] } };
  const refusals = [
    await books.post("again", entry).catch((error) => error),
    await books.post("again", entry, { dryRun: true }).catch((error) => error),
    (await books.postMany([again]))[0],
    (await books.postMany([other, again], { atomic: true }))[1],
  ].map(({ code, message }) => `${code}: ${message}`);
  expect(new Set(refusals).size).toBe(1);
  return refusals[0]!;
}

const full = 'already_reversed: "order" was already reversed in full';
const way = (named: string) => `; to reverse again what was taken back, reverse ${named} instead`;
const exceeds = (amount: number, left: number) =>
  `exceeds_original: the line debits ${amount}.00 USD to ${bob}, but ${left}.00 USD of "order" are left to reverse between its accounts`;

test.each<[string, Record<string, NewEntry>, NewEntry, string]>([
  ["no bounce", { r: whole }, whole, full],
  ["a bounce", { r: whole, b: { reverses: "r" } }, whole, full + way('"b" (85.00 USD)')],
  ["a bounce of nothing", { r: whole, b: bounce(0, "r") }, whole, full],
  ["a partial bounce", { r: whole, b: bounce(30, "r") }, refund(9), full + way('"b" (30.00 USD)')],
  [
    "a bounce of a partial refund",
    { r: refund(50), b: { reverses: "r" } },
    refund(50),
    `${exceeds(50, 30)}${way('"b" (50.00 USD)')} (lines[0])`,
  ],
  [
    "a bounce that has emptied one line",
    { r: refund(80), b: { reverses: "r" } },
    refund(1),
    `${exceeds(1, 0)}${way('"b" (80.00 USD)')} (lines[0])`,
  ],
  [
    "a bounce between other accounts",
    { r: refund(50), f: { ...whole, lines: [line(fees, ada, 5)] }, b: { reverses: "f" } },
    refund(50),
    `${exceeds(50, 30)} (lines[0])`,
  ],
  ["a repeated refund", { r: whole, b: { reverses: "r" }, r2: { reverses: "b" } }, whole, full],
  [
    "a second bounce",
    { r: whole, b: bounce(80, "r"), r2: refund(60, "b"), b2: bounce(15, "r2") },
    whole,
    full + way('"b" (20.00 USD) and "b2" (15.00 USD)'),
  ],
  [
    "a second bounce, for a refund that reverses the first",
    { r: whole, b: bounce(80, "r"), r2: { reverses: "b" }, b2: { reverses: "r2" } },
    { reverses: "b" },
    `already_reversed: "b" was already reversed in full${way('"b2" (80.00 USD)')}`,
  ],
  [
    "many bounces",
    { r: whole, a: bounce(1, "r"), b: bounce(2, "r"), c: bounce(3, "r"), d: bounce(4, "r") },
    whole,
    full + way('"a" (1.00 USD) and "b" (2.00 USD) and "c" (3.00 USD) and further ones'),
  ],
])("the refusal after %s", async (_, entries, entry, expected) => {
  const { books } = await openOrder(entries);
  expect(await refusalOf(books, entry)).toBe(expected);
  const [, named] = /back, reverse "(\w+)"/.exec(expected) ?? [];
  if (named !== undefined) await books.post("again", { reverses: named });
});

test("the refusals of one request share their reads, and a later one sees a new bounce", async () => {
  const { books, world } = await watchedBooks((await openOrder({ r: whole })).ledger);
  const entries = Array.from({ length: 600 }, (_, at) => ({ key: `${at}`, entry: whole }));
  await books.postMany(entries);
  expect(world.sent.filter((operation) => operation === Operation.readBook)).toHaveLength(2);
  await books.post("b", { reverses: "r" });
  expect(await refusalOf(books, whole)).toContain('"b"');
});

test("a failed read leaves the refusal as it was", async () => {
  const { ledger } = await openOrder({ r: whole, b: { reverses: "r" } });
  let fails = false;
  const send: SendRequest = (request, onQueued) =>
    fails && request.operation === Operation.readBook && request.results > posterCells
      ? Promise.reject(new RequestError("ERR_FORBIDDEN", "none", ""))
      : senderOf(ledger)!(request, onQueued);
  const books = await openBooks(withSender(send, {}));
  await books.post("warm-up", { lines: [] });
  fails = true;
  expect(await refusalOf(books, whole)).toBe(full);
});
