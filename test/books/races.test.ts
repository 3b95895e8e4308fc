/**
 * One call of the library may take several requests. Here another caller writes before each of them in turn. The result
 * and the book must be as if that write had come wholly before the call, or wholly after it.
 */

import { expect, test } from "vitest";
import { type Books, type Line, openBooks } from "../../src/books/index.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { firstInCi } from "../support/sweeps.ts";
import { ada, all, bob, chart, fees, line } from "./shop.ts";

const bonus = `${ada}:bonus`;
const [day, dayMs] = ["2025-03-01", 86_400_000];
type Call = (books: Books, version?: string) => Promise<unknown>;
const pay =
  (key: string, ...lines: Line[]): Call =>
  (books) =>
    books.post(key, { date: day, lines });

/** Each write changes the result of some call. */
const writes: Record<string, Call> = {
  "pays Ada": pay("other", line("bank", ada, 7), line("bank", fees, 7)),
  "pays her bonus": pay("other", line("bank", bonus, 7)),
  "captures the other hold": (books) => books.post("other", { settles: "open", date: day }),
  "captures a part of it": (books) =>
    books.post("other", {
      settles: "open",
      action: "capture-part",
      date: day,
      lines: [line(ada, bob, 3)],
    }),
  "captures what she expects": (books) => books.post("other", { settles: "expected", date: day }),
  "books the same key": pay("mine", line(ada, bob, 1)),
  "refunds the fee": (books) => books.post("other", { reverses: "fee" }),
  "changes her settings": (books) => books.update(ada, { max: "500" }),
  "adds to the chart": (books) =>
    books.define({
      currencies: { CHF: 2 },
      accounts: { "wallets:*": { min: { CHF: "0" }, max: "900" } },
    }),
  "locks the day": (books) => books.lock({ through: day }),
};

const calls: Record<string, Call> = {
  "a post": pay("mine", line(ada, bob, 1)),
  // Her name is no group, so its accounts come in pages.
  "a balance with incoming holds": (books) => books.balance(ada, "USD"),
  "a statement from a day": (books) => all(books.statement(ada, "USD", { from: day })),
  "a past balance": (books) => books.balance(ada, "USD", { through: day }),
  "a statement, newest first": (books) => all(books.statement(ada, "USD", { order: "newest" })),
  "a statement of a group": (books) => books.statement("wallets", "USD").page(),
  "a balance sheet with columns": (books) =>
    books.report("balance-sheet", "USD", {
      from: day,
      through: "2100-01-01",
      previousYear: true,
      titles: false,
    }),
  "a report": (books) => books.report("trial-balance", "USD"),
  "a list of entries": (books) => all(books.entries({ account: ada })),
  "an entry with a refund of zero": (books) => books.entry("fee"),
  "a post with a version": (books, version) =>
    books.post("mine", { lines: [line(ada, bob, 1)], expect: [{ account: ada, version }] }),
  "an update": (books) => books.update(ada, { title: "Ada" }),
  "a define": (books) => books.define({ revision: 1, accounts: { "wallets:*": { min: "-5" } } }),
};

/** The room of each read, so that a short list has several pages. */
const readRows = 4;

const withoutTimes = (value: unknown): string =>
  JSON.stringify(value ?? null).replace(/"\d{4}-\d\d-\d\dT[^"]*"/g, '""');

/** Runs the write before that request of the call, or else after the call. */
async function race(call: Call, write: Call, before: number) {
  let ms = Date.parse(`${day}T10:00:00Z`);
  const ledger = await openLedger(":memory:", { now: () => ms });
  const other = await openBooks(ledger);
  await other.define(chart);
  await pay(
    "top-up",
    line("bank", ada, 100),
    line("bank", bonus, 10),
    ...["gift", "saved", "more"].map((part) => line("bank", `${ada}:${part}`, 1)),
  )(other);
  await pay("fee", line(ada, fees, 2))(other);
  await other.post("zero", { reverses: "fee", lines: [line(fees, ada, 0)] });
  for (const key of ["open", "cart"])
    await other.post(key, { hold: {}, lines: [line(ada, bob, 20)] });
  await other.post("expected", { hold: {}, lines: [line("bank", `${ada}:more`, 5)] });
  ms += dayMs;
  await other.post("order", { settles: "cart", date: day });
  const { version } = await other.balance(ada, "USD");

  const outcome = (result: Promise<unknown>) =>
    result.catch((error) => error.code ?? Promise.reject(error));
  const send = senderOf(ledger)!;
  let requests = Number.NEGATIVE_INFINITY;
  let written: unknown;
  const interrupted: SendRequest = async (request) => {
    if (requests++ === before) written = await outcome(write(other));
    const narrow = (memory: Parameters<typeof request.write>[0], at: number) => {
      request.write(memory, at);
      if (request.operation === Operation.readBook) memory.words[at] = readRows;
    };
    return send({ ...request, write: narrow });
  };
  const books = await openBooks(withSender(Object.assign(interrupted, send), ledger));
  requests = 0;
  const result = await outcome(call(books, version));
  if (requests <= before) written = await outcome(write(other));
  const book = [await other.chart(), await other.account(ada), await all(other.entries())];
  await ledger.close();
  return { requests, end: withoutTimes([result, written, book]) };
}

test.each(firstInCi(2, Object.entries(calls)))(
  "%s is not torn by another caller's write",
  async (_, call) => {
    for (const [name, write] of Object.entries(writes)) {
      const last = await race(call, write, Number.POSITIVE_INFINITY);
      const first = await race(call, write, 0);
      expect(last.requests).toBeGreaterThan(1);
      for (let before = 1; before < last.requests; before += 1) {
        const { end } = await race(call, write, before);
        if (end !== first.end) expect(end, `${name} before request ${before}`).toBe(last.end);
      }
    }
  },
);
