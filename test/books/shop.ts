/** A small book for tests, and shorthands for lines and refusals. */
import { onTestFinished, vi } from "vitest";
import { channelOf, writesOver } from "../../src/books/book.ts";
import { type Books, type Chart, openBooks, Refused } from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { sumsTag } from "../../src/protocol/books/items.ts";

export const chart: Chart = {
  zone: "Europe/Berlin",
  currencies: { USD: 2, JPY: 0 },
  accounts: {
    bank: { type: "asset" },
    "income:fees": { type: "income" },
    "wallets:*": { type: "liability", min: "0" },
  },
};
export const [ada, bob, fees] = ["wallets:ada", "wallets:bob", "income:fees"];

export const line = (debit: string, credit: string, amount: number | string) => ({
  debit,
  credit,
  amount: typeof amount === "number" ? `${amount.toFixed(2)} USD` : amount,
});

/** Ada has 100 USD since 2024-01-10. */
export async function openShop(path = ":memory:", options: { levelMax?: number } = {}) {
  const ledger = await openLedger(path, options);
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  await books.define(chart);
  await books.post("top-up", { date: "2024-01-10", lines: [line("bank", ada, 100)] });
  return { ledger, books };
}

/** Its writes skip the library's newer refusals, so the ledger gets what an earlier release would send. */
export function unchecked(books: Books): Books {
  return { ...books, ...writesOver(channelOf(books), "copying") };
}

/** The code of the call's refusal, or "ok". */
export function codeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "ok",
    (error) => (error instanceof Refused ? error.code : Promise.reject(error)),
  );
}

export async function all<T>(list: AsyncIterable<T>): Promise<T[]> {
  const items: T[] = [];
  for await (const item of list) items.push(item);
  return items;
}

/** Books over a ledger that can be exchanged, as a restore or a restart does. `sent` has the operation of each request. */
export async function watchedBooks(ledger: object) {
  const world = { ledger, sent: [] as number[] };
  const send: SendRequest = (request, onQueued) => {
    world.sent.push(request.operation);
    return senderOf(world.ledger)!(request, onQueued);
  };
  const books = await openBooks(withSender(send, {}));
  await books.post("warm-up", { lines: [] });
  world.sent = [];
  return { books, world };
}

/** For the rest of the test, the ledger lists accounts in place of sums, as it does until it has built the totals of groups. */
export function withoutSums(): void {
  const { read } = Channel.prototype;
  const spy = vi.spyOn(Channel.prototype, "read");
  spy.mockImplementation(function (this: Channel, query, limits) {
    const tags = query.tags?.filter((tag) => !tag.startsWith(sumsTag)) ?? [];
    return read.call(this, { ...query, tags }, limits);
  });
  onTestFinished(() => spy.mockRestore());
}
