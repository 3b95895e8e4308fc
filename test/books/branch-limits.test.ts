import { expect, test } from "vitest";
import { channelOf } from "../../src/books/book.ts";
import type { Books, NewEntry } from "../../src/books/index.ts";
import { post } from "../../src/books/writes/post.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { ada, bob, codeOf, fees, line, openShop, watchedBooks } from "./shop.ts";

const [cash, cards] = [`${bob}:cash`, `${bob}:cards`];
const payout = (more: object = {}): NewEntry => ({
  lines: [{ debit: cash, credit: "bank", amount: "all USD", upTo: bob, ...more }],
});
const bounded = (amount: number): NewEntry => ({
  lines: [line(cash, "bank", amount)],
  expect: [{ account: bob, min: "0 USD" }],
});
const unchanged = async (books: Books, account: string): Promise<NewEntry> => ({
  lines: [line(cash, fees, 1)],
  expect: [{ account, version: (await books.balance(account, "USD")).version }],
});

/** Bob has 100 USD in cash, and owes 30 USD on his cards. */
async function openSeller() {
  const { books, ledger } = await openShop();
  await books.update(cards, { min: "-1000" });
  await books.post("sales", { lines: [line("bank", cash, 100), line(cards, "bank", 30)] });
  return watchedBooks(ledger);
}

test("the ledger judges a guard on the sum of a branch, and nothing is read first", async () => {
  const { books, world } = await openSeller();
  await expect(books.post("pay", bounded(71))).rejects.toMatchObject({
    code: "expectation_failed",
    account: bob,
    message: `${bob} and the accounts below it would have -1.00 USD, not at least 0.00 USD`,
  });
  expect(await codeOf(books.post("pay", bounded(70), { dryRun: true }))).toBe("ok");
  const race = ["pay", "again"].map((key) => codeOf(books.post(key, bounded(40))));
  expect(await Promise.all(race)).toEqual(["ok", "expectation_failed"]);
  expect(world.sent).toEqual(new Array(3).fill(Operation.postEntries));
  const alone = { ...bounded(50), expect: [{ account: bob, min: "0 USD", exact: true }] };
  expect(await codeOf(books.post("alone", alone))).toBe("ok");
  expect(await books.post("pay", bounded(40))).toMatchObject({ replayed: true });
});

test("a version guards a group against an account that opens in the same request", async () => {
  const { books } = await openSeller();
  const entry = await unchanged(books, "wallets");
  void books.post("opens", { lines: [line("bank", "wallets:new", 1)] });
  await expect(books.post("stale", entry)).rejects.toThrow(
    /^wallets and the accounts below it have the version/,
  );
  expect(await codeOf(books.post("fresh", await unchanged(books, "wallets")))).toBe("ok");
});

test("upTo stops at the floor of a branch, and at what the account has", async () => {
  const { books } = await openSeller();
  const amountOf = async (key: string, entry: NewEntry) =>
    (await books.post(key, entry)).lines[0]!.amount;
  const first = payout({ floor: "20 USD", memo: "payout" });
  expect(await amountOf("first", first)).toBe("50.00 USD");
  await books.post("refill", { lines: [line("bank", cards, 500)] });
  expect(await amountOf("second", payout())).toBe("50.00 USD");
  expect(await books.post("first", first)).toMatchObject({ replayed: true });
  expect(await codeOf(books.post("second", payout({ upTo: cash })))).toBe("key_reused");
});

test("a branch that cannot limit an entry is explained", async () => {
  const { books } = await openSeller();
  await books.define({ accounts: { ines: { type: "liability" }, "ines:loan": { type: "asset" } } });
  const post = (entry: NewEntry) => expect(books.post("key", entry)).rejects;
  await post(payout({ credit: cards })).toThrow(`both accounts are within ${bob}`);
  await post(payout({ upTo: ada })).toThrow(`or a branch above one, not ${ada}`);
  await post(payout({ debit: "bank", credit: cash })).toThrow(`but it raises ${cash}`);
  await post(payout({ debit: "bank", credit: "ines:loan", upTo: "ines" })).toThrow(
    "ines counts the other side",
  );
  await post({ lines: new Array(49).fill(payout().lines![0]) }).toThrow("at most 48 limits");
  const pockets = Array.from({ length: 47 }, (_, n) => line("bank", `${bob}:${n}`, 1));
  await books.post("pockets", { lines: pockets });
  const message = expect.stringContaining(`${bob} has more than 48 accounts in USD`);
  for (const entry of [payout(), bounded(1)])
    await post(entry).toMatchObject({ code: "accounts_below", account: bob, message });
  await post(bounded(1)).toThrow(`${bob} alone, and none of the accounts below it`);
});

test("a copy is not judged again, and the retry of its original matches it", async () => {
  const { books } = await openSeller();
  const booked = [line(cash, "bank", 90)];
  const entry = { ...payout(), expect: [{ account: "wallets", min: "500 USD" }] };
  expect((await post(channelOf(books), "copy", entry, {}, booked)).lines).toEqual(booked);
  expect(await books.post("copy", entry)).toMatchObject({ replayed: true, lines: booked });
});

test("guarded and plain entries share a request", async () => {
  const { books, world } = await openSeller();
  await Promise.all([books.post("guarded", bounded(1)), books.post("plain", { lines: [] })]);
  expect(world.sent).toEqual([Operation.postEntries]);
});
