/**
 * The library, gateway and feed of 29dae8f3 (0.2.0) against a current server. Each feature of level 5 has a book of
 * its own. An old program must show what today's library shows, or fail with `ERR_INVALID_REPLY`.
 *
 * The programs of 0514db22 (0.3.0) must read everything of level 6.
 */

import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type BookRecord, type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { ada, all, bob, chart, fees, line } from "../books/shop.ts";
import { newPath } from "../feeds/harness.ts";
import { Child } from "../feeds/services.ts";
import { serveHttp } from "../gateway/command.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, mainScript, startFresh } from "../support/processes/server.ts";
import { asReleased } from "./book-questions.ts";
import { releasedLibrary } from "./modules.ts";
import { releasedMain } from "./released.ts";

const library = releasedLibrary("29dae8f3");
const oldMain = releasedMain("29dae8f3");
const invalid = "ERR_INVALID_REPLY";
const stopped = { code: 1, stderr: expect.stringContaining("reply does not match the call") };
const promo = `${ada}:promo`;

let port: number;
let address: string;
let gatewayUrl: string;
let client: ExtendedClient;
let oldClient: ExtendedClient;

beforeAll(async () => {
  ({ port } = (await startFresh()).server);
  await untilLevel([port], levelLatest.number);
  address = `--addresses=${port}`;
  client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  oldClient = library.createClient({ cluster_id: 0n, replica_addresses: [port] });
  gatewayUrl = (await serveHttp(["gateway", address, "--listen=127.0.0.1:0"], oldMain)).url;
});

afterAll(() => {
  client.destroy();
  oldClient.destroy();
  return cleanUp();
});

/** The old library writes a book with the open hold "card". */
async function openBoth(book: string) {
  const old = await library.openBooks(oldClient, { book });
  await old.define(chart);
  await old.post("top-up", { lines: [line("bank", ada, 100), line("bank", promo, 10)] });
  await old.post("card", { hold: {}, lines: [line(ada, bob, 50), line(ada, fees, 5)] });
  return { old, books: await openBooks(client, { book }) };
}

/** These need no entry, so they must always be answered. */
const figures: Record<string, (books: Books) => Promise<unknown>> = {
  "accounts/wallets:ada/balance?currency=USD": (books) => books.balance(ada, "USD"),
  "accounts/wallets:bob/balance?currency=USD": (books) => books.balance(bob, "USD"),
  "reports/trial-balance?currency=USD": async (books) => {
    const { rows, totals } = await books.report("trial-balance", "USD");
    return { rows: rows.map(asReleased), totals: totals.map(asReleased) };
  },
  "entries/top-up": (books) => books.entry("top-up"),
};
const page = async <T>(list: AsyncIterable<T>) => ({ items: await all(list) });
const details: typeof figures = {
  "entries/new": (books) => books.entry("new"),
  "entries/card": (books) => books.entry("card"),
  entries: (books) => page(books.entries()),
  "entries?state=held": (books) => page(books.entries({ state: "held" })),
  // The statements of 0.2.0 never have the accounts below a name, and it knows no `exact`.
  "accounts/wallets:ada/statement?currency=USD": (books) =>
    page(books.statement(ada, "USD", Object.hasOwn(books, "streamReport") ? { exact: true } : {})),
  "accounts/wallets:bob/statement?currency=USD": (books) => page(books.statement(bob, "USD")),
};

/** Today's answer, without the fields that later releases add to answers about older entries. */
const asBefore = (answer: unknown): unknown =>
  JSON.parse(
    JSON.stringify(answer, (name, value) =>
      ["incoming", "remaining", "reversible", "side"].includes(name) ? undefined : value,
    ),
  );

const outcomeOf = (call: Promise<unknown>) => call.catch(({ code }) => code);

/** Asks the old library and gateway everything, and returns the questions that failed. */
async function failuresOfReaders(book: string, old: Books, books: Books): Promise<string[]> {
  const failures: string[] = [];
  for (const [path, ask] of Object.entries({ ...figures, ...details })) {
    const right = asBefore(await ask(books));
    const answer = await outcomeOf(ask(old));
    const response = await fetch(`${gatewayUrl}/v1/books/${book}/${path}`);
    const body = await response.json();
    if (answer === invalid) {
      failures.push(path);
      expect(response.status, path).toBe(503);
    } else {
      expect(answer, path).toEqual(right);
      expect(body, path).toMatchObject(right as object);
    }
  }
  expect(failures.filter((path) => path in figures)).toEqual([]);
  return failures;
}

async function runFeed(main: string, ...options: string[]) {
  const args = [main, "feed", address, "--to=stdout", "--once", ...options];
  const feed = new Child(process.execPath, args, {});
  const code = await feed.ended;
  const events = feed.stdout.split("\n").filter((text) => text !== "");
  return { code, stderr: feed.stderr, records: events.map((text) => JSON.parse(text).data) };
}

test("they read and write entries without the new features", async () => {
  const { old, books } = await openBoth("plain");
  await books.post("new", { settles: "card", lines: [line(ada, bob, 20)] });
  const refund = await fetch(`${gatewayUrl}/v1/books/plain/entries/refund`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ reverses: "new" }),
  });
  expect(refund.status).toBe(201);
  expect(await failuresOfReaders("plain", old, books)).toEqual([]);
  const records = await all(books.records());
  expect(await all(old.records())).toEqual(records);
  expect(await runFeed(oldMain, "--book=plain")).toMatchObject({ code: 0, records });
});

test("they read and post beside a fiscal year", async () => {
  const { old, books } = await openBoth("fiscal");
  await books.define({ fiscalYearStart: "04-01" });
  await old.define(chart);
  await old.post("new", { lines: [line(ada, bob, 1)] });
  expect(await failuresOfReaders("fiscal", old, books)).toEqual([]);
  expect(await books.chart()).toEqual({ ...(await old.chart()), fiscalYearStart: "04-01" });
});

const part = (action: NewEntry["action"]) => ({
  settles: "card",
  action,
  lines: [line(ada, bob, 20)],
});
const features: Record<string, NewEntry> = {
  rest: { lines: [{ ...line(promo, bob, 30), upTo: promo }, line(ada, bob, "rest")] },
  all: { lines: [{ ...line(ada, bob, "all USD"), upTo: ada, floor: "5.00 USD" }] },
  capture: { settles: "card", action: "capture" },
  release: { settles: "card", action: "release" },
  "capture-part": part("capture-part"),
  "release-part": part("release-part"),
  increase: part("increase"),
  force: { lines: [line(ada, bob, 130)], force: [{ account: ada, past: ["limits"] }] },
  memo: { lines: [{ ...line(ada, bob, 1), memo: "tip" }] },
};

test.each(Object.entries(features))(
  "%s: they show the right amounts or fail",
  async (book, entry) => {
    const { old, books } = await openBoth(book);
    const before = await all(books.records());
    await books.post("new", entry);
    const failures = await failuresOfReaders(book, old, books);
    expect(failures).toContain("entries/new");
    // Without `remaining`, a hold with parts would seem to hold its first amounts.
    if (entry.settles && entry.lines) expect(failures).toContain("entries/card");
    expect(await outcomeOf(all(old.records()))).toBe(invalid);

    const { code, stderr, records } = await runFeed(oldMain, `--book=${book}`);
    expect({ code, stderr }).toEqual(stopped);
    expect(records).toEqual(before.slice(0, records.length));
  },
);

test("a feed that has stopped continues from its cursor once it is upgraded", async () => {
  const { books } = await openBoth("resumed");
  const options = ["--book=resumed", `--cursor-file=${newPath()}`];
  const first = await runFeed(oldMain, ...options);
  expect(first.code).toBe(0);
  await books.post("new", part("capture-part"));
  expect(await runFeed(oldMain, ...options)).toEqual({ ...stopped, records: [] });
  const { records } = await runFeed(mainScript, ...options);
  expect([...first.records, ...records]).toEqual(await all(books.records()));
  // The feed of the whole ledger has the records of all books.
  expect(await runFeed(oldMain)).toMatchObject(stopped);
});

test("the old library captures what is left of a hold, and reverses what was booked", async () => {
  const { old, books } = await openBoth("followers");
  await books.post("part", part("capture-part"));
  await books.post("voucher", features["rest"]!);
  const capture = await old.post("end", { settles: "card" });
  expect(capture.lines).toEqual([line(ada, bob, 30), line(ada, fees, 5)]);
  const refund = await old.post("refund", { reverses: "voucher" });
  expect(refund.lines).toEqual([line(bob, promo, 10), line(bob, ada, 20)]);
  expect(await old.balance(bob, "USD")).toMatchObject({ posted: "50.00 USD" });
});

test("the old library is refused in a frozen branch, and its update does not thaw it", async () => {
  const { old, books } = await openBoth("frozen");
  await books.post("new", { lines: [line(ada, bob, 1)] });
  await books.update(ada, { frozenBelow: true });
  expect(await failuresOfReaders("frozen", old, books)).toEqual([]);
  await old.update(ada, { title: "Ada" });
  expect(await books.account(ada)).toMatchObject({ title: "Ada", frozenBelow: true });
  const pay = old.post("pay", { lines: [line(promo, bob, 1)] });
  expect(await outcomeOf(pay)).toBe("account_frozen");
  expect(await all(old.records())).toEqual(await all(books.records()));
});

test("0.3.0 shows the amounts of lists and of limits over a branch, and its retries match", async () => {
  const book = "level-6";
  const previous = releasedLibrary("0514db22");
  const main = releasedMain("0514db22");
  const oldClient = previous.createClient({ cluster_id: 0n, replica_addresses: [port] });
  onTestFinished(() => oldClient.destroy());
  const [{ books }, old] = [await openBoth(book), await previous.openBooks(oldClient, { book })];
  const own = { lines: [line(ada, bob, 1)], expect: [{ account: bob, min: "1 USD" }] };
  await old.post("own", own);
  const list: Record<string, NewEntry> = {
    capture: { settles: "card" },
    guarded: { lines: [line(promo, bob, 2)], expect: [{ account: "wallets", min: "0 USD" }] },
  };
  const entries = Object.entries(list).map(([key, entry]) => ({ key, entry }));
  await books.postMany(entries, { atomic: true });
  const payout = { ...line(promo, "bank", "all USD"), upTo: ada, floor: "49 USD" };
  expect((await books.post("payout", { lines: [payout] })).lines).toEqual([line(promo, "bank", 3)]);

  const { url } = await serveHttp(["gateway", address, "--listen=127.0.0.1:0"], main);
  const questions = { ...figures, entries: details["entries"]! };
  for (const [path, ask] of Object.entries(questions)) {
    const shown = JSON.parse(JSON.stringify(await ask(old)));
    expect(await ask(books), path).toMatchObject(shown);
    const response = await fetch(`${url}/v1/books/${book}/${path}`);
    expect(await response.json(), path).toMatchObject(shown);
  }
  const amounts = (records: readonly BookRecord[]) =>
    records.flatMap((record) => (record.type === "entry" ? [[record.key, record.lines]] : []));
  const right = amounts(await all(books.records()));
  expect(amounts(await all(old.records()))).toEqual(right);
  expect(amounts((await runFeed(main, `--book=${book}`)).records)).toEqual(right);

  for (const { key, entry } of entries)
    expect(await old.post(key, entry), key).toMatchObject({ replayed: true });
  expect(await books.post("own", own)).toMatchObject({ replayed: true });
  await expect(old.post("payout", { lines: [payout] })).rejects.toThrow("upTo must be");
});
