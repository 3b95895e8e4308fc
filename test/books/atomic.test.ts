/** `postMany` with `atomic`: all entries are booked or none, whatever happens to one of them. */
import { expect, test } from "vitest";
import { channelOf } from "../../src/books/book.ts";
import { type Books, type NewEntry, openBooks, RequestError } from "../../src/books/index.ts";
import { post } from "../../src/books/writes/post.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { ada, all, bob, fees, line, openShop, watchedBooks } from "./shop.ts";

const move = (...given: Parameters<typeof line>) => ({ lines: [line(...given)] });
const deposit = move("bank", bob, 1);
type Entries = Record<string, NewEntry> | [string, NewEntry][];

function resultsOf(books: Books, entries: Entries) {
  const pairs = Array.isArray(entries) ? entries : Object.entries(entries);
  const list = pairs.map(([key, entry]) => ({ key, entry }));
  return books.postMany(list, { atomic: true });
}
const endsOf = async (books: Books, entries: Entries) =>
  (await resultsOf(books, entries)).map((result) =>
    "code" in result ? result.code : result.status,
  );
const many = (name: string, length: number, entry: (index: number) => NewEntry): Entries =>
  Array.from({ length }, (_, index) => [`${name}-${index}`, entry(index)]);
const keysOf = async (books: Books) => (await all(books.entries())).map(({ key }) => key);

test("entries see the earlier ones, a refusal frees every key, and a repeat is replayed", async () => {
  const { books } = await openShop();
  const pay = move(ada, bob, 60);
  expect(await resultsOf(books, { pay, fee: move(bob, fees, 61), more: deposit })).toMatchObject([
    { key: "pay", code: "other_refused", message: expect.stringContaining('"fee" was refused') },
    { key: "fee", status: "refused", code: "below_minimum", line: 0, account: bob },
    { key: "more", code: "other_refused" },
  ]);
  expect(await keysOf(books)).toEqual(["top-up"]);
  const list = { pay, fee: move(bob, fees, 60) };
  expect(await endsOf(books, list)).toEqual(["booked", "booked"]);
  expect(await endsOf(books, list)).toEqual(["replayed", "replayed"]);
  expect(await books.post("pay", pay)).toMatchObject({ replayed: true });
  expect(await endsOf(books, { ...list, fee: deposit })).toEqual(["key_reused", "key_reused"]);
  expect(await endsOf(books, { a: deposit, pay })).toEqual(["other_refused", "key_reused"]);
  expect(await resultsOf(books, { pay, a: deposit })).toMatchObject([
    { code: "key_reused", message: expect.stringContaining("has this entry already") },
    { code: "other_refused" },
  ]);
  expect(await keysOf(books)).toEqual(["top-up", "pay", "fee"]);
});

test("a list that fails a check is not sent, and the message says why", async () => {
  const { books, world } = await watchedBooks((await openShop()).ledger);
  const refund = { reverses: "top-up" };
  const cases: [NewEntry, string, NewEntry, RegExp][] = [
    [deposit, "a", deposit, /"a" is twice in the list/],
    [refund, "b", refund, /"a" of the same list also settles or reverses "top-up"/],
    [deposit, "b", { reverses: "a" }, /cannot settle or reverse "a" of the same list/],
    [deposit, "b", move("bank", bob, "1,00 USD"), /amount/],
    [deposit, "b", move("bank", bob, "1 CHF"), /no currency/],
    [deposit, "b", move("bank", "wallets:b\u200bob", 1), /invisible/],
    [deposit, "b", null as never, /must be an object/],
  ];
  for (const [first, key, second, message] of cases) {
    const list: Entries = [["a", first]];
    expect(await resultsOf(books, [...list, [key, second]])).toMatchObject([
      { code: "other_refused" },
      { status: "refused", message: expect.stringMatching(message) },
    ]);
  }
  const large = await endsOf(
    books,
    many("large", 70, () => ({ ...deposit, data: "x".repeat(16_000) })),
  );
  expect(large.filter((code) => code !== "other_refused")).toEqual(["too_large"]);
  expect(world.sent).not.toContain(Operation.postEntries);
});

test("a list with more lines than a request takes is refused whole, and the next is booked", async () => {
  const { books } = await openShop();
  const lines = new Array(1000).fill(line("bank", bob, 1));
  const [wide, next] = await Promise.all([
    endsOf(
      books,
      many("wide", 9, () => ({ lines })),
    ),
    endsOf(books, { a: deposit, b: deposit }),
  ]);
  expect(wide).toEqual([...new Array(8).fill("other_refused"), "too_large"]);
  expect(next).toEqual(["booked", "booked"]);
});

test("lists share requests, keep their order, and an ordinary one needs one round trip", async () => {
  const { books, world } = await watchedBooks((await openShop()).ledger);
  const wallet = (index: number) => ({
    ...move("bank", `wallets:team:${index % 47}`, 1),
    expect: [{ account: "wallets:team", min: "0 USD" }],
  });
  expect(new Set(await endsOf(books, many("team", 250, wallet)))).toEqual(new Set(["booked"]));
  await Promise.all(
    [1, 2, 3].map((n) =>
      endsOf(
        books,
        many(`${n}`, 2, () => deposit),
      ),
    ),
  );
  expect(world.sent).toEqual([Operation.postEntries, Operation.postEntries]);
  // More than one request takes, with a single entry in front so that no list ends where the request does.
  const calls = Array.from({ length: 18 }, (_, n) => many(`list${n}`, 240, () => deposit));
  await Promise.all([books.post("single", deposit), ...calls.map((list) => endsOf(books, list))]);
  const keys = calls.flatMap((list) => (list as [string, NewEntry][]).map(([key]) => key));
  expect((await keysOf(books)).slice(-keys.length - 1)).toEqual(["single", ...keys]);
});

test("a list is sent again after another client has changed the chart", async () => {
  const { books, ledger } = await openShop();
  const other = await openBooks(ledger);
  await other.define({ currencies: { EUR: 2 } });
  expect(await endsOf(books, { a: deposit, b: deposit })).toEqual(["booked", "booked"]);
  await other.define({ currencies: { CHF: 2 } });
  const list = { c: deposit, d: move("bank", bob, "1 CHF") };
  const [ends] = await Promise.all([endsOf(books, list), books.post("after", deposit)]);
  expect(ends).toEqual(["booked", "booked"]);
  expect(await keysOf(books)).toEqual(["top-up", "a", "b", "c", "d", "after"]);
});

test("a list with force travels whole, and is refused whole without the right", async () => {
  const real = senderOf((await openShop()).ledger)!;
  let forbids = false;
  const send: SendRequest = (request, onQueued) =>
    forbids ? Promise.reject(new RequestError("ERR_FORBIDDEN")) : real(request, onQueued);
  const books = await openBooks(withSender(send, {}));
  const forced: NewEntry = { ...move(bob, fees, 9), force: [{ account: bob, past: ["limits"] }] };
  expect(await endsOf(books, { a: deposit, b: forced })).toEqual(["booked", "booked"]);
  forbids = true;
  expect(await endsOf(books, { c: deposit, d: forced })).toEqual([
    "other_refused",
    "ERR_FORBIDDEN",
  ]);
});

test("a list is replayed after an import has shortened its hold", async () => {
  const { books } = await openShop();
  const hold = move(ada, bob, 5);
  await post(channelOf(books), "hold", { ...hold, hold: { seconds: 50 } }, {}, hold.lines);
  await post(channelOf(books), "fee", deposit, {}, deposit.lines);
  const list = { hold: { ...hold, hold: { seconds: 60 } }, fee: deposit };
  expect(await endsOf(books, list)).toEqual(["replayed", "replayed"]);
});

test("a list may have no entry, or one", async () => {
  const { books } = await openShop();
  expect([await endsOf(books, {}), await endsOf(books, { a: deposit })]).toEqual([[], ["booked"]]);
  expect(await keysOf(books)).toEqual(["top-up", "a"]);
});
