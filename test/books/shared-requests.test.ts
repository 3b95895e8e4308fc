/** Concurrent calls through one client share requests, on a real server. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { sectionsMax } from "../../src/protocol/books/bundle.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { preventOverlap } from "../support/pace.ts";
import { cleanUp, type ServerProcess, startFresh } from "../support/processes/server.ts";
import { times } from "./items.ts";
import { ada, all, chart, codeOf, line } from "./shop.ts";

const { postEntries, readBook, writeBundle, readBundle } = Operation;
const topUp = (amount: number): NewEntry => ({ lines: [line("bank", ada, amount)] });
const keyed = (entries: NewEntry[]) => entries.map((entry, at) => ({ key: `${at}`, entry }));

let shared: ServerProcess;
let opened = 0;
beforeAll(async () => {
  shared = (await startFresh()).server;
});
afterAll(cleanUp);

/** New books of one client. `sent` gets the operation of each later request. */
async function tenants(count: number) {
  preventOverlap();
  const sent: number[] = [];
  const onRequest = ({ operation }: { operation: number }) => void sent.push(operation);
  const client = createClient({ cluster_id: 0n, replica_addresses: [shared.port], onRequest });
  onTestFinished(() => client.destroy());
  const books: Books[] = await Promise.all(
    times(count, () => openBooks(client, { book: `t${opened++}`, chart })),
  );
  await Promise.all(books.map((each) => each.post("first", topUp(0))));
  sent.length = 0;
  return { books, sent };
}

test("the calls to many books share a request, and each gets its own answer", async () => {
  const { books, sent } = await tenants(40);
  const overdraft = { lines: [line(ada, "bank", 1)] };
  const codes = books.map((each, at) => codeOf(each.post("key", at === 7 ? overdraft : topUp(at))));
  expect(await Promise.all(codes)).toEqual(times(40, (at) => (at === 7 ? "below_minimum" : "ok")));
  const balances = await Promise.all(books.map((each) => each.balance(ada, "USD")));
  expect(balances.map(({ posted }) => posted)).toEqual(
    times(40, (at) => `${at === 7 ? 0 : at}.00 USD`),
  );
  // The first call finds the session free.
  expect(sent).toEqual([postEntries, writeBundle, readBook, readBundle]);
});

test("more books than a request has sections or room for get their own answers from two", async () => {
  const { books, sent } = await tenants(2 + sectionsMax);
  const empty = await Promise.all(books.map((each, at) => each.post(`${at}`, { lines: [] })));
  expect(empty.map(({ key }) => key)).toEqual(books.map((_, at) => `${at}`));
  expect(sent.splice(0)).toEqual([postEntries, writeBundle, postEntries]);
  // With lines, the room ends first.
  const posted = await Promise.all(books.map((each, at) => each.post("key", topUp(at))));
  expect(posted.map(({ balances }) => balances[0]!.posted)).toEqual(
    books.map((_, at) => `${at}.00 USD`),
  );
  expect(sent).toEqual([postEntries, writeBundle, writeBundle]);
});

const january = { ...topUp(1), date: "2024-01-15" };
const aroundLock = (books: Books, first: NewEntry = january) =>
  Promise.all([
    codeOf(books.post("before", first)),
    codeOf(books.lock({ through: "2024-01-31" })),
    codeOf(books.post("after", january)),
  ]);

test("entries and a lock share a request in their order", async () => {
  const { books, sent } = await tenants(1);
  expect(await aroundLock(books[0]!)).toEqual(["ok", "ok", "period_locked"]);
  expect(sent).toEqual([writeBundle]);
});

test("a lock does not pass an entry that needs more room", async () => {
  const { books, sent } = await tenants(1);
  const lines = times(200, (at) => line("bank", `wallets:${at}`, 1));
  await books[0]!.post("hold", { ...january, hold: {}, lines });
  const capture = { date: january.date, settles: "hold" };
  expect(await aroundLock(books[0]!, capture)).toEqual(["ok", "ok", "period_locked"]);
  expect(sent).toEqual([postEntries, writeBundle, postEntries, writeBundle]);
});

test("forced entries share a request with others", async () => {
  const { books, sent } = await tenants(1);
  const forced: NewEntry = { ...topUp(1), force: [{ account: ada, past: ["frozen"] }] };
  await books[0]!.postMany(keyed(times(200, (at) => (at % 2 ? forced : topUp(1)))));
  expect(sent).toEqual([postEntries]);
  expect(await books[0]!.balance(ada, "USD")).toMatchObject({ posted: "200.00 USD" });
});

test("a tenant's long list takes turns with the calls of others", async () => {
  const { books, sent } = await tenants(4);
  const long = books[0]!.postMany(keyed(times(10_000, () => topUp(1))));
  await Promise.all(books.slice(1).map((each) => each.post("small", topUp(1))));
  expect(sent).toEqual([postEntries, writeBundle]);
  expect(new Set((await long).map(({ status }) => status))).toEqual(new Set(["booked"]));
  expect(sent.length).toBeGreaterThan(5);
});

test("pages that fill a reply leave no other book's list incomplete", async () => {
  const { books, sent } = await tenants(4);
  const entries = keyed(times(100, () => ({ ...topUp(1), data: "x".repeat(12_000) })));
  await Promise.all(books.map((each) => each.postMany(entries)));
  for (const list of await Promise.all(books.map((each) => all(each.entries()))))
    expect(list.map(({ key }) => key)).toEqual(["first", ...entries.map(({ key }) => key)]);
  expect(sent).toContain(readBundle);
});
