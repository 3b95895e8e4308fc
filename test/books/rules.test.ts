/** The rules of books, through the library and an embedded ledger. The first five are what no library on top could do. */
import { expect, test } from "vitest";
import { momentOf } from "../../src/books/calendar.ts";
import { openBooks } from "../../src/books/index.ts";
import {
  CreateAccountStatus,
  CreateTransferStatus,
  TransferFlags,
} from "../../src/client/index.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { itemsMax } from "../../src/protocol/books/envelope.ts";
import { cellWords, EntryFlag, ItemKind } from "../../src/protocol/books/format.ts";
import { momentText } from "../../src/protocol/books/texts.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { ada, all, bob, chart, codeOf, fees, line, openShop } from "./shop.ts";

test("a retry with a changed fee is refused, and an equal one returns the first entry even after a lock", async () => {
  const { books } = await openShop();
  const order = (fee: number) => ({
    date: "2024-02-29",
    lines: [line(ada, bob, 50), line(ada, fees, fee)],
  });
  const first = await books.post("order", {
    ...order(4),
    tags: { a: "1", b: "é" },
    data: { x: 1, y: [2] },
  });
  await books.post("later", { lines: [line(ada, bob, 46)] });
  await books.lock({ through: "2024-02-29" });
  const details = { tags: { b: "e\u0301", a: "1" }, data: { y: [2], x: 1 } };
  expect(await codeOf(books.post("order", { ...order(5), ...details }))).toBe("key_reused");
  expect(await books.post("order", { ...order(4), ...details })).toEqual({
    ...first,
    replayed: true,
  });
  expect((await books.balance(fees, "USD")).posted).toBe("4.00 USD");
});

test("of two concurrent refunds of 60 on a payment of 100, one succeeds", async () => {
  const { books } = await openShop();
  await books.post("other", { lines: [line("bank", bob, 500)] });
  await books.post("pay", { lines: [line(ada, bob, 30), line(ada, bob, 70)] });
  const refund = (key: string) =>
    codeOf(books.post(key, { reverses: "pay", lines: [line(bob, ada, 60)] }));
  expect(await Promise.all([refund("a"), refund("b")])).toEqual(["ok", "exceeds_original"]);
  expect(await books.entry("pay")).toMatchObject({ state: "partly_reversed", followers: ["a"] });
  expect((await books.post("b", { reverses: "pay" })).lines).toEqual([line(bob, ada, 40)]);
  expect(await codeOf(books.post("c", { reverses: "pay" }))).toBe("already_reversed");
});

test("a plain client reads the lines, but cannot post into a closed month or touch a book at all", async () => {
  const { books, ledger } = await openShop();
  await books.lock({ through: "2024-01-31" });
  await books.post("hold", { hold: {}, lines: [line(ada, bob, 10)] });
  expect(await codeOf(books.post("late", { date: "2024-01-31", lines: [line(ada, bob, 1)] }))).toBe(
    "period_locked",
  );
  const place = (await books.locate(ada, "USD"))!;
  const transfers = await ledger.getAccountTransfers({ account_id: BigInt(place.id) });
  expect(transfers.map(({ amount }) => amount)).toEqual([10_000n, 1000n]);
  const held = transfers[1]!;
  const attempts = [
    { ...held, flags: 0, timestamp: 0n },
    { pending_id: held.id, flags: TransferFlags.void_pending_transfer },
    { pending_id: held.id, amount: 1000n, flags: TransferFlags.post_pending_transfer },
  ];
  for (const [index, attempt] of attempts.entries()) {
    // Enough of them for the kernel.
    const batch = Array.from({ length: 20 }, (_, copy) => ({
      ...attempt,
      id: BigInt(100 * index + copy + 1),
    }));
    const statuses = (await ledger.createTransfers(batch)).map(({ status }) => status);
    expect(new Set(statuses)).toEqual(new Set([CreateTransferStatus.debit_account_already_closed]));
  }
  const [created] = await ledger.createAccounts([{ id: 1n, ledger: place.ledger, code: 1 }]);
  expect(created!.status).toBe(CreateAccountStatus.reserved_field);
});

test("a past balance has all of a payment or none of it", async () => {
  const { books } = await openShop();
  const { recorded } = await books.post("pay", { lines: [line(ada, bob, 50), line(ada, fees, 4)] });
  const before = momentText(momentOf("", recorded) - 1n);
  expect((await books.balance(ada, "USD", { knownAt: before })).posted).toBe("100.00 USD");
  expect((await books.balance(ada, "USD", { knownAt: recorded })).posted).toBe("46.00 USD");
});

test("a past balance shows a hold until it expired, and not afterwards", async () => {
  const { books } = await openShop();
  const hold = await books.post("hold", {
    hold: { seconds: 1 },
    lines: [line(ada, bob, 50), line(ada, fees, 4)],
  });
  await expect
    .poll(async () => (await books.entry("hold"))!.state, { timeout: 30_000 })
    .toBe("expired");
  const { knownAt } = await books.report("trial-balance", "USD");
  await books.post("later", { lines: [line(ada, bob, 100)] });
  expect(await books.balance(ada, "USD", { knownAt: hold.recorded })).toMatchObject({
    held: "54.00 USD",
    available: "46.00 USD",
  });
  expect(await books.balance(ada, "USD", { knownAt })).toMatchObject({
    held: "0.00 USD",
    available: "100.00 USD",
  });
  expect(await all(books.entries({ state: "held", knownAt: hold.recorded }))).toHaveLength(1);
  expect(await all(books.entries({ state: "held", knownAt }))).toEqual([]);
  expect(await codeOf(books.post("capture", { settles: "hold" }))).toBe("hold_expired");
});

test("limits judge the whole entry, and a refusal names line, account and amounts and leaves the key free", async () => {
  const { books } = await openShop();
  await expect(
    books.post("pay", { lines: [line("bank", ada, 1), line(ada, bob, 150)] }),
  ).rejects.toMatchObject({
    code: "below_minimum",
    line: 1,
    account: ada,
    message: "wallets:ada would have -49.00 USD available, but its minimum is 0.00 USD (lines[1])",
  });
  expect(await books.locate(bob, "USD")).toBeUndefined();
  expect(
    await codeOf(books.post("pay", { lines: [line(ada, bob, 150), line("bank", ada, 50)] })),
  ).toBe("ok");
});

test("a hold is extended, then captured for more, within one request", async () => {
  const { books } = await openShop();
  const codes = [
    books.post("hold", { hold: { seconds: 60 }, lines: [line(ada, bob, 60)] }),
    books.post("too-much", { lines: [line(ada, bob, 41)] }),
    books.post("longer", { settles: "hold", hold: { seconds: 600 } }),
    books.post("twice", { settles: "hold" }),
    books.post("capture", { settles: "longer", lines: [line(ada, bob, 100)] }),
  ].map(codeOf);
  expect(await Promise.all(codes)).toEqual(["ok", "below_minimum", "ok", "hold_ended", "ok"]);
  expect(await books.balance("wallets", "USD")).toMatchObject({
    posted: "100.00 USD",
    held: "0.00 USD",
  });
});

test("settings apply before and after an account's first use, and a changed chart reaches other callers", async () => {
  const { books, ledger } = await openShop();
  const other = await openBooks(ledger);
  const spend = (key: string, from: string, amount: number | string) =>
    codeOf(books.post(key, { lines: [line(from, "bank", amount)] }));
  await Promise.all([
    other.update(bob, { min: "-20.50" }),
    books.update(bob, { title: "B", tags: { tier: "gold" } }),
  ]);
  expect([
    await spend("a", bob, 20.5),
    await spend("b", bob, "21 JPY"),
    await spend("b", bob, "20 JPY"),
  ]).toEqual(["ok", "below_minimum", "ok"]);
  expect(await all(books.accounts({ tags: { tier: "gold" } }))).toEqual([
    {
      name: bob,
      type: "liability",
      min: "-20.50",
      title: "B",
      tags: { tier: "gold" },
      version: expect.any(String),
    },
  ]);
  await other.define({
    ...chart,
    revision: 1,
    accounts: { "wallets:*": { type: "liability", min: "90" } },
  });
  expect(await spend("c", ada, 11)).toBe("below_minimum");
  await other.update(ada, { frozen: true });
  expect(await spend("c", ada, 1)).toBe("account_frozen");
  expect(await codeOf(other.define({ ...chart, accounts: { [ada]: { type: "asset" } } }))).toBe(
    "chart_conflict",
  );
  expect(await codeOf(other.define({ ...chart, currencies: { USD: 3 } }))).toBe("chart_conflict");
});

test("backdated entries take their place in statements and balances, and an earlier report can be repeated", async () => {
  const { books } = await openShop();
  const first = await books.report("trial-balance", "USD", { through: "2024-03-15" });
  const days = Array.from({ length: 300 }, (_, index) => 1 + ((index * index + 7 * index) % 31));
  const dateOf = (day: number) => `2024-03-${String(day).padStart(2, "0")}`;
  await Promise.all(
    days.map((day, index) =>
      books.post(`e${index}`, { date: dateOf(day), lines: [line("bank", ada, day)] }),
    ),
  );
  const through = (last: number) =>
    `${days.filter((day) => day <= last).reduce((sum, day) => sum + day, 100)}.00 USD`;
  for (let day = 1; day <= 31; day += 1) {
    expect((await books.balance(ada, "USD", { through: dateOf(day) })).posted).toBe(through(day));
  }
  const rows = await all(books.statement(ada, "USD", { from: dateOf(5), through: dateOf(28) }));
  expect(rows.map(({ date }) => date)).toEqual(
    days
      .filter((day) => day >= 5 && day <= 28)
      .map(dateOf)
      .sort(),
  );
  expect(rows.at(-1)!.balance).toBe(through(28));
  expect(
    await books.report("trial-balance", "USD", { through: "2024-03-15", knownAt: first.knownAt }),
  ).toEqual(first);
});

test("the largest entry opens its accounts, and is captured and reversed", async () => {
  const { books } = await openShop();
  await books.define({ ...chart, accounts: { "cash:*": { type: "asset" } } });
  const lines = Array.from({ length: 1000 }, (_, index) =>
    line(`cash:${index}`, `wallets:${index}:savings`, 1),
  );
  await books.post("hold", { hold: {}, lines });
  expect((await books.post("capture", { settles: "hold" })).lines).toEqual(lines);
  expect((await books.balance("cash", "USD")).posted).toBe("1000.00 USD");
  await books.post("back", { reverses: "capture" });
  expect((await books.balance("cash", "USD")).posted).toBe("0.00 USD");
});

test("concurrent entries that fill the largest stored reply are all booked", async () => {
  const { books } = await openShop();
  const entry = { lines: [line("bank", ada, 1)] };
  await Promise.all(Array.from({ length: 2100 }, (_, key) => books.post(String(key), entry)));
  expect((await books.balance(ada, "USD")).posted).toBe("2200.00 USD");
});

test("books of one ledger share no keys, accounts or ledger numbers", async () => {
  const { books, ledger } = await openShop();
  const taken = (await books.locate(ada, "USD"))!.ledger + 1;
  await ledger.createAccounts([{ id: 1n, ledger: taken, code: 1 }]);
  const second = await openBooks(ledger, { book: "second" });
  expect(await codeOf(second.entry("top-up"))).toBe("unknown_book");
  await second.define(chart);
  await second.post("top-up", { lines: [line("bank", ada, "7 JPY")] });
  expect((await second.balance(ada, "USD")).posted).toBe("0.00 USD");
  expect((await second.locate(ada, "JPY"))!.ledger).toBe(taken + 1);
  expect((await all(second.records())).map(({ type }) => type)).toEqual([
    "chart",
    "settings",
    "account",
    "settings",
    "account",
    "entry",
  ]);
});

test("a misspelt prefix does not pass for one without accounts", async () => {
  const { books } = await openShop();
  expect(await codeOf(books.accounts({ under: "walets" }).page())).toBe("unknown_account");
  expect(await all(books.accounts({ under: "income" }))).toEqual([]);
});

test("an empty entry cancels its key, but forgotten lines do not", async () => {
  const { books } = await openShop();
  expect(await codeOf(books.post("pay", { memo: "Teapot" }))).toBe("malformed");
  expect(await codeOf(books.post("pay", {}))).toBe("ok");
  expect(await codeOf(books.post("pay", { lines: [line(ada, bob, 1)] }))).toBe("key_reused");
});

test("a new currency cannot turn the retry of a booked entry into a refusal", async () => {
  const books = await openBooks((await openShop()).ledger, { book: "dollars" });
  await books.define({ ...chart, currencies: { USD: 2 } });
  const { version } = await books.balance(bob, "USD");
  const pay = (currency?: string) =>
    books.post("pay", {
      lines: [line("bank", ada, 1)],
      expect: [{ account: bob, version, currency }],
    });
  await pay();
  await books.define(chart);
  expect((await pay()).replayed).toBe(true);
  expect((await pay("USD")).replayed).toBe(true);
});

test("requests that take many timestamps and little work cannot move the ledger into the future", async () => {
  const { books, ledger } = await openShop();
  const cells = 1 + (3 * itemsMax) / cellWords;
  const body = new Uint32Array(cells * cellWords);
  body.set([1, itemsMax]);
  for (let item = 0; item < itemsMax; item += 1)
    body.set([ItemKind.entry, 1, EntryFlag.settles], 6 + 3 * item);
  // Each takes 8 ms of timestamps.
  for (let count = 0; count < 60; count += 1) {
    await senderOf(ledger)!({
      operation: Operation.postEntries,
      events: cells,
      results: 1,
      write: ({ words }, at) => words.set(body, at),
      read: () => null,
    });
  }
  const { recorded } = await books.post("after", { lines: [line(ada, bob, 1)] });
  expect(Date.parse(recorded)).toBeLessThan(Date.now() + 150);
});

test("newest first, the pages of a statement keep their moment and balances", async () => {
  const { books } = await openShop();
  const pay = (key: string, date: string) => books.post(key, { date, lines: [line(ada, bob, 1)] });
  await Promise.all([pay("c", "2024-03-01"), pay("a", "2024-02-01"), pay("b", "2024-02-01")]);
  const list = books.statement(ada, "USD", { order: "newest", through: "2024-02-29" });
  const { items, next } = await list.page({ limit: 1 });
  await pay("late", "2024-01-10");
  items.push(...(await list.page({ after: next })).items);
  expect(items.map(({ key, balance }) => `${key} ${balance}`)).toEqual([
    "b 98.00 USD",
    "a 99.00 USD",
    "top-up 100.00 USD",
  ]);
  expect(await all(books.entries({ order: "newest", from: "2024-02-01" }))).toMatchObject([
    { key: "c" },
    { key: "b" },
    { key: "a" },
  ]);
  expect(await codeOf(books.entries({ order: "desc" as never }).page())).toBe("malformed");
});
