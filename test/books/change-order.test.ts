// @module-tag quick
/** Calls to `update` and `define` that do not wait for each other must act as if each had been awaited. */
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { channelOf } from "../../src/books/book.ts";
import { type Books, openBooks } from "../../src/books/index.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { startGateway } from "../gateway/http.ts";
import { ada, bob, chart, codeOf, line, openShop, watchedBooks } from "./shop.ts";

const failureOf = (call: Promise<unknown>) => call.catch((error: unknown) => error);
const spend = (books: Books) => codeOf(books.post("spend", { lines: [line(ada, bob, 1)] }));

/** Ada is frozen. Changes wait in their order until `release`, and reads pass them, as they do while disks are full. */
async function withWaitingChanges() {
  const { ledger, books: direct } = await openShop();
  await direct.update(ada, { frozen: true });
  const [sent, room] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const replies: Promise<unknown>[] = [];
  const send: SendRequest = (request) => {
    if (request.operation !== Operation.changeBook) return senderOf(ledger)!(request);
    sent.resolve();
    const reply = room.promise.then(() => senderOf(ledger)!(request));
    replies.push(reply);
    return reply;
  };
  const client = withSender(Object.assign(send, { lineage: () => 0 }), ledger);
  const books = await openBooks(client);
  const release = () => {
    room.resolve();
    return Promise.all(replies);
  };
  return { books, client, direct, send, sent: sent.promise, release };
}

test("an account stays frozen if it is thawed and frozen again without await", async () => {
  const { books } = await openShop();
  await books.update(ada, { frozen: true });
  await Promise.all([books.update(ada, { frozen: false }), books.update(ada, { frozen: true })]);
  expect(await spend(books)).toBe("account_frozen");
});

test("two spellings of a name keep one order", async () => {
  const { books } = await openShop();
  const name = "wallets:zoë";
  await books.update(name, { title: "last" });
  await Promise.all([
    books.update(name.normalize("NFD"), { title: "first" }),
    books.update(name, { title: "last" }),
  ]);
  expect((await books.account(name))?.title).toBe("last");
});

test("a part of a chart merges into a chart that was defined just before it", async () => {
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  const limit = (revision: number, max: string) =>
    books.define({ revision, accounts: { "wallets:*": { max } } });
  await Promise.all([books.define(chart), limit(1, "5"), limit(2, "7")]);
  expect((await books.chart())?.accounts["wallets:*"]).toMatchObject({ min: "0", max: "7" });
});

test("random updates without await give the same results as with it", async () => {
  const settings = fc.record(
    {
      frozen: fc.boolean(),
      title: fc.constantFrom("a", "b", null),
      max: fc.constantFrom("500", "900", null, "no amount"),
    },
    { requiredKeys: [] },
  );
  const updates = fc.array(fc.tuple(fc.constantFrom(0, 1), settings), { maxLength: 12 });
  const { books } = await openShop();
  let runs = 0;
  const property = fc.asyncProperty(updates, async (list) => {
    const run = async (awaits: boolean) => {
      const names = [`wallets:a${++runs}`, `wallets:b${runs}`];
      const codes: Promise<string>[] = [];
      for (const [index, each] of list) {
        codes.push(codeOf(books.update(names[index]!, each)));
        if (awaits) await codes.at(-1);
      }
      const results = await Promise.all(codes);
      const accounts = await Promise.all(names.map((name) => books.account(name)));
      return [results, accounts.map((each) => [each?.frozen, each?.title, each?.max])];
    };
    expect(await run(false)).toEqual(await run(true));
  });
  await fc.assert(property, { numRuns: 25 });
});

test("updates of different accounts share their requests, and leave nothing behind", async () => {
  const { books, world } = await watchedBooks((await openShop()).ledger);
  const names = Array.from({ length: 50 }, (_, index) => `wallets:w${index}`);
  await Promise.all(names.map((name) => books.update(name, { title: name })));
  expect(world.sent.length).toBeLessThan(10);
  await books.balance(ada, "USD");
  expect(channelOf(books).lastChanges.size).toBe(0);
});

test("a waiting update keeps the settings that it was called with, and close waits for it", async () => {
  const { ledger, books } = await openShop();
  const settings = { title: "last" };
  const calls = [books.update(ada, { title: "first" }), books.update(ada, settings)];
  settings.title = "changed later";
  await books.close();
  expect((await (await openBooks(ledger)).account(ada))?.title).toBe("last");
  await Promise.all(calls);
});

test.each([
  ["ERR_ABORTED", () => ({ signal: AbortSignal.timeout(1) })],
  ["ERR_TIMEOUT", () => ({ timeoutMs: 1 })],
])("an update that stops waiting with %s lets no later one overtake", async (code, limits) => {
  const { books, direct, sent, release } = await withWaitingChanges();
  const thaw = books.update(ada, { frozen: false });
  await sent;
  const stopped = failureOf(books.update(ada, { title: "never" }, limits()));
  const freeze = books.update(ada, { frozen: true });
  expect(await stopped).toMatchObject({ code, outcome: "none" });
  await direct.balance(ada, "USD");
  await release();
  await Promise.all([thaw, freeze]);
  expect(await spend(direct)).toBe("account_frozen");
  expect((await direct.account(ada))?.title).toBeUndefined();
});

test("the client's timeout ends the wait for an earlier update", async () => {
  const { books, send, sent, release } = await withWaitingChanges();
  const thaw = books.update(ada, { frozen: false });
  await sent;
  Object.assign(send, { timeoutMs: 1 });
  const error = await failureOf(books.update(ada, { frozen: true }));
  expect(error).toMatchObject({ code: "ERR_TIMEOUT", outcome: "none" });
  await release();
  await thaw;
});

test("a freeze does not succeed while an earlier thaw with an unknown outcome can still undo it", async () => {
  const { books, direct, sent, release } = await withWaitingChanges();
  const stop = new AbortController();
  const thaw = failureOf(books.update(ada, { frozen: false }, { signal: stop.signal }));
  await sent;
  stop.abort();
  expect(await thaw).toMatchObject({ outcome: "unknown" });
  const early = await failureOf(books.update(ada, { frozen: true }, { timeoutMs: 100 }));
  expect(early).toMatchObject({ code: "ERR_TIMEOUT", outcome: "none" });
  const freeze = books.update(ada, { frozen: true });
  await release();
  await freeze;
  expect(await spend(direct)).toBe("account_frozen");
  expect(channelOf(books).unansweredChange).toBeNull();
});

test("a define does not succeed while an earlier one with an unknown outcome can still undo it", async () => {
  const { books, direct, sent, release } = await withWaitingChanges();
  const stop = new AbortController();
  const first = failureOf(books.define({ zone: "Asia/Tokyo" }, { signal: stop.signal }));
  await sent;
  stop.abort();
  expect(await first).toMatchObject({ outcome: "unknown" });
  const early = await failureOf(books.define({ zone: chart.zone }, { timeoutMs: 100 }));
  expect(early).toMatchObject({ code: "ERR_TIMEOUT", outcome: "none" });
  await Promise.all([books.define({ zone: chart.zone }), release()]);
  expect((await direct.chart())?.zone).toBe(chart.zone);
});

test("a gateway does not answer a freeze while its earlier thaw still waits", async () => {
  const { client, direct, sent, release } = await withWaitingChanges();
  const { api } = await startGateway(0, { ledger: client });
  const path = `/v1/books/main/accounts/${ada}`;
  const patch = (frozen: boolean) => api.send("PATCH", path, { frozen });
  const thaw = patch(false);
  await sent;
  const freeze = patch(true);
  // A freeze that wrongly overtakes the thaw needs one read, so it is answered before these are.
  for (let reads = 0; reads < 3; reads += 1) await api.send("GET", path);
  await release();
  expect([(await thaw).outcome, (await freeze).outcome]).toEqual(["204", "204"]);
  expect(await spend(direct)).toBe("account_frozen");
});
