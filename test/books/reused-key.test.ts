/** What `key_reused` says about the entry that has the key. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { Books, NewEntry, Refused } from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { ErrorCodes, RequestError } from "../../src/core/request-error.ts";
import { ada, bob, fees, line, openShop } from "./shop.ts";

const lines = [line(ada, bob, 9), line(ada, fees, 1)];
const order: NewEntry = {
  lines,
  date: "2024-02-01",
  memo: "Order",
  tags: { shop: "tea" },
  data: { items: [{ id: 1 }] },
  hold: { seconds: 3600 },
  expect: [{ account: ada, min: "0 USD" }],
  force: [{ account: ada, past: ["limits"] }],
};

const refusalOf = (books: Books, key: string, entry: NewEntry): Promise<Refused> =>
  books.post(key, entry).then(
    () => expect.unreachable("the entry was not refused"),
    (error) => error,
  );

test("each field is named with its path, and of several the first", async () => {
  const { books } = await openShop();
  await books.post("order", order);
  const stored = await books.entry("order");
  const changes: [string, NewEntry][] = [
    ["lines[0].debit", { lines: [line("bank", bob, 9), lines[1]!], memo: "Other" }],
    ["lines[1].amount", { lines: [line(ada, bob, "9 USD"), line(ada, fees, 2)] }],
    ["lines[1].amount", { lines: [lines[0]!, line(ada, fees, "1 JPY")] }],
    ["lines[1].memo", { lines: [lines[0]!, { ...lines[1]!, memo: "Fee" }] }],
    ["lines[0].upTo", { lines: [{ ...lines[0]!, upTo: ada }, lines[1]!] }],
    ["lines[1]", { lines: [lines[0]!] }],
    ["lines[2]", { lines: [...lines, lines[0]!] }],
    ["date", { date: undefined, tags: {} }],
    ["memo", { memo: "Other" }],
    ["tags.shop", { tags: undefined }],
    ["tags.constructor", { tags: { shop: "tea", constructor: "x" } }],
    ['tags["cost centre"]', { tags: { shop: "tea", "cost centre": "7" } }],
    ["data.items[0].id", { data: { items: [{ id: "1" }] } }],
    ["data.items", { data: { items: { 0: { id: 1 } } } }],
    ["data", { data: null }],
    ["hold", { hold: undefined }],
    ["hold.seconds", { hold: {} }],
    ["settles", { settles: "cart" }],
    ["expect[0].min", { expect: [{ account: ada, min: "1 USD" }] }],
    ["force[0].past[0]", { force: [{ account: ada, past: ["frozen"] }] }],
  ];
  for (const [field, change] of changes) {
    const entry = Object.entries({ ...order, ...change }).filter(([, each]) => each !== undefined);
    const refusal = await refusalOf(books, "order", Object.fromEntries(entry));
    const message = expect.stringContaining(field);
    expect(refusal.toJSON()).toEqual({
      name: "Refused",
      code: "key_reused",
      field,
      stored,
      message,
    });
  }
});

test("the message shows both values, and cuts long ones", async () => {
  const { books } = await openShop();
  await books.post("pay", { lines, memo: "Rent" });
  const messageFor = async (entry: NewEntry) =>
    (await refusalOf(books, "pay", { lines, ...entry })).message;
  expect(await messageFor({ memo: "Food" })).toBe(
    'the key "pay" belongs to an entry that was posted with memo "Rent", which is now "Food"; look at that entry before you post under another key',
  );
  expect(await messageFor({})).toContain('with memo "Rent", which is now missing;');
  expect(await messageFor({ date: "2024-02-01" })).toContain('without date, which is now "2024-');
  const long = await messageFor({ memo: "😀".repeat(1000) });
  expect([long.length < 300, long.isWellFormed()]).toEqual([true, true]);
});

test("entries are compared as they were posted, and not as they were booked", async () => {
  const { books } = await openShop();
  const payout = { ...line(ada, "bank", "all USD"), upTo: ada };
  await books.post("payout", { lines: [payout] });
  await books.post("back", { reverses: "payout", lines: [line("bank", ada, 30)] });
  await books.post("rest", { reverses: "payout" });
  const sided: NewEntry = { lines: [{ ...payout, side: "credit" }], memo: "New" };
  expect(await refusalOf(books, "payout", sided)).toMatchObject({
    field: "memo",
    stored: { lines: [line(ada, "bank", 100)], state: "reversed", followers: ["back", "rest"] },
  });
  expect((await refusalOf(books, "rest", { reverses: "back" })).field).toBe("reverses");
  const spelt = { reverses: "payout", lines: [line("bank", ada, 70)] };
  expect((await refusalOf(books, "rest", spelt)).field).toBe("lines");
});

test("an atomic list carries the stored entry of each used key", async () => {
  const { books } = await openShop();
  await books.post("same", { lines });
  await books.post("other", { lines, memo: "Old" });
  await books.post("refund", { reverses: "other", lines: [line(bob, ada, 4)] });
  const list = ["same", "other", "new"].map((key) => ({ key, entry: { lines } }));
  const refused = { status: "refused", code: "key_reused", message: expect.any(String) };
  expect(await books.postMany(list, { atomic: true })).toStrictEqual([
    { key: "same", ...refused, stored: await books.entry("same") },
    { key: "other", ...refused, field: "memo", stored: await books.entry("other") },
    { key: "new", ...refused, code: "other_refused" },
  ]);
});

test("a caller whose read is refused learns only that the key is used", async () => {
  const { books } = await openShop();
  const forbidden = new RequestError(ErrorCodes.ERR_FORBIDDEN, "none");
  const spy = vi.spyOn(Channel.prototype, "read").mockRejectedValue(forbidden);
  onTestFinished(() => spy.mockRestore());
  expect((await refusalOf(books, "top-up", { lines })).toJSON()).toEqual({
    name: "Refused",
    code: "key_reused",
    message: expect.stringContaining("other content, or to one that was undone"),
  });
});
