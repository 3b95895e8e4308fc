/** The calls of the benchmark `old-ledger`, on random wallets and entries. Each checks its answer. */
import { deepStrictEqual, ok, strictEqual } from "node:assert";
import type { Books } from "../../src/books/index.ts";
import { dayOf, days } from "../books/orders.ts";
import { checkAvailable, post, random, uuid } from "../mix/shop.ts";
import { closingDate, type History, take } from "./history.ts";

type Call = (books: Books, history: History) => Promise<unknown>;
export type Loads = Readonly<Record<string, readonly [calls: number, call: Call]>>;

export const buy: Call = (books, history) => post(books, history.purchase());
export const balance: Call = (books, history) => history.checkWallet(books);

const newestRows = (books: Books, name: string) =>
  books.statement(name, "EUR", { order: "newest" }).page({ limit: 20 });
const closingList = (books: Books) =>
  books.balances("EUR", { match: "customers:*:wallet", through: closingDate });

export const statement: Call = async (books, history) => {
  const wallet = history.anyWallet();
  strictEqual((await newestRows(books, wallet.name)).items[0]!.balance, history.postedOf(wallet));
};

const entryByKey: Call = async (books, { purchases }) => {
  const { key, entry } = take(purchases);
  strictEqual((await books.entry(key))?.memo, entry.memo);
};

/** In this order, on empty caches. The posts load the filters of keys, which `entryByKey` would otherwise read. */
export const afterStart: Loads = {
  statementAfterStart: [64, statement],
  postAfterStart: [500, buy],
  entryByKeyAfterStart: [128, entryByKey],
};

export const warm: Loads = {
  balance: [500, balance],
  balanceExact: [
    500,
    async (books, history) => {
      const wallet = history.anyWallet();
      checkAvailable(wallet, await books.balance(wallet.name, "EUR", { exact: true }));
    },
  ],
  post: [2000, buy],
  guardedPost: [
    500,
    (books, history) => {
      const wallet = history.anyWallet();
      const expect = [{ account: wallet.name, min: "10.00 EUR" }];
      return post(books, { ...history.purchase(wallet), expect });
    },
  ],
  backdatedPost: [
    500,
    (books, history) => post(books, { ...history.purchase(), date: dayOf(340 + random.below(20)) }),
  ],
  refund: [128, (books, history) => post(books, history.refund(take(history.purchases)))],
  captureOfOldHold: [
    128,
    (books, history) => post(books, history.capture(take(history.openHolds))),
  ],
  retryOfOldPost: [
    128,
    async (books, { purchases }) => {
      const { key, entry } = take(purchases);
      ok((await books.post(key, entry)).replayed);
    },
  ],
  update: [
    128,
    (books, history) => books.update(history.anyWallet().name, { tags: { seen: uuid() } }),
  ],
  statement: [96, statement],
  entryByKey: [128, entryByKey],
  searchByTag: [
    64,
    async (books, { purchases }) => {
      const { key, entry } = take(purchases);
      const { items } = await books.entries({ tags: { invoice: entry.tags!["invoice"]! } }).page();
      deepStrictEqual(
        items.map((item) => item.key),
        [key],
      );
    },
  ],
  closingBalance: [
    64,
    async (books, history) => {
      const wallet = history.anyWallet();
      const { posted } = await books.balance(wallet.name, "EUR", { through: closingDate });
      strictEqual(posted, history.closedOf(wallet));
    },
  ],
  trialBalance: [
    1,
    async (books) =>
      strictEqual((await books.report("trial-balance", "EUR", { depth: 1 })).rows.length, 5),
  ],
  monthlyIncome: [
    1,
    async (books) => {
      const year = { from: dayOf(0), through: dayOf(days - 1), columns: "month" } as const;
      strictEqual((await books.report("income", "EUR", year)).columns!.length, 12);
    },
  ],
  closingListOf500: [
    1,
    async (books, history) => {
      const { items } = await closingList(books).page({ limit: 500 });
      ok(items.length > 0);
      for (const [number, { account, posted }] of items.entries()) {
        const wallet = history.wallet(number);
        deepStrictEqual([account, posted], [wallet.name, history.closedOf(wallet)]);
      }
    },
  ],
};

/** By reader: where its list goes on. */
const cursors = new WeakMap<Books, string | undefined>();

/** So many other clients repeat these calls beside the posts of one. The posts change balances, so these check nothing. */
export const beside: Loads = {
  postAlone: [0, async () => {}],
  postBesideClosingList: [
    1,
    async (books) => {
      const { next } = await closingList(books).page({ limit: 500, after: cursors.get(books) });
      cursors.set(books, next);
    },
  ],
  postBesideStatements: [8, (books, history) => newestRows(books, history.anyWallet().name)],
};
