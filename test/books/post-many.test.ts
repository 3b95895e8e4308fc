/** `postMany`: its results, its order, and what a failure leaves behind. */

import { expect, test } from "vitest";
import { type KeyedEntry, type NewEntry, openBooks, RequestError } from "../../src/books/index.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import type { Outcome } from "../../src/core/request-error.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { ada, all, bob, codeOf, line, openShop } from "./shop.ts";

const deposit = { lines: [line("bank", bob, 1)] };
const deposits = (length: number): KeyedEntry[] =>
  Array.from({ length }, (_, index) => ({ key: `${index}`, entry: deposit }));

test("each entry has its own result, and a refusal stops no other", async () => {
  const { books } = await openShop();
  const results = await books.postMany([
    { key: "pay", entry: { lines: [line(ada, bob, 60)] } },
    { key: "again", entry: { lines: [line("bank", bob, 1), line(ada, bob, 60)] } },
    { key: "typo", entry: { lines: [line(ada, bob, "1,00 USD")] } },
    { key: "pay", entry: { lines: [line(ada, bob, 60)] } },
    { key: "pay", entry: { lines: [line(ada, bob, 1)] } },
    { key: "", entry: deposit },
    { key: "francs", entry: { lines: [line(ada, bob, "1 CHF")] } },
    { key: "refund", entry: { reverses: "pay" } },
  ]);
  const refused = { status: "refused", message: expect.any(String) };
  expect(results).toStrictEqual([
    { key: "pay", status: "booked" },
    { key: "again", ...refused, code: "below_minimum", line: 1, account: ada },
    { key: "typo", ...refused, code: "malformed", line: 0 },
    { key: "pay", status: "replayed" },
    {
      key: "pay",
      ...refused,
      code: "key_reused",
      field: "lines[0].amount",
      stored: expect.objectContaining({ key: "pay", lines: [line(ada, bob, 60)] }),
    },
    { key: "", ...refused, code: "malformed" },
    { key: "francs", ...refused, code: "unknown_currency", line: 0 },
    { key: "refund", status: "booked" },
  ]);
  expect((await all(books.entries())).map(({ key }) => key)).toEqual(["top-up", "pay", "refund"]);
  expect(await books.post("refund", { reverses: "pay" })).toMatchObject({ replayed: true });
  expect(await books.postMany([])).toEqual([]);
});

test("entries keep their order across requests and reads, and are read at the call", async () => {
  const { books } = await openShop();
  const list = deposits(3000);
  const guarded: NewEntry = {
    lines: [line(ada, bob, 1)],
    expect: [{ account: ada, min: "0 USD" }],
  };
  list[2500] = { key: "guarded", entry: guarded };
  const keys = list.map(({ key }) => key);
  const calls = [books.post("first", deposit), books.postMany(list), books.post("last", deposit)];
  guarded.lines![0]!.amount = "500.00 USD";
  list[2999]!.key = "changed";
  list.length = 0;
  await Promise.all(calls);
  const booked = (await all(books.entries())).map(({ key }) => key);
  expect(booked).toEqual(["top-up", "first", ...keys, "last"]);
});

test("a guard sees the accounts that earlier entries of its list open", async () => {
  const { books } = await openShop();
  const { version } = await books.balance(ada, "USD");
  const guarded = (account: string, guard: object): NewEntry => ({
    lines: [line("bank", account, 1)],
    expect: [{ account, ...guard }],
  });
  const max = "150.00 USD";
  const entries = [
    { lines: [line("bank", `${ada}:bonus`, 400)] },
    { lines: [line("bank", `${ada}:typo`, "1,00 USD")] },
    null as never,
    guarded(ada, { version }),
    guarded(ada, { max }),
    guarded(ada, { max, exact: true }),
    // A refused entry opens nothing.
    { lines: [line(ada, `${bob}:bonus`, 999)] },
    guarded(bob, { max }),
    { lines: [line("bank", "wallets:zoe\u0308:bonus", 400)] },
    guarded("wallets:zo\u00eb", { max }),
  ];
  const results = await books.postMany(entries.map((entry, index) => ({ key: `${index}`, entry })));
  expect(results.map((result) => ("code" in result ? result.code : result.status))).toEqual([
    "booked",
    "malformed",
    "malformed",
    "version_changed",
    "expectation_failed",
    "booked",
    "below_minimum",
    "booked",
    "booked",
    "expectation_failed",
  ]);
});

test("the guarded entries of a list share requests", async () => {
  const real = senderOf((await openShop()).ledger)!;
  let requests = 0;
  const send: SendRequest = (request, onQueued) => {
    if (request.operation === Operation.postEntries) requests += 1;
    return real(request, onQueued);
  };
  const books = await openBooks(withSender(send, {}));
  const entry = { ...deposit, expect: [{ account: bob, max: "99.00 USD" }] };
  const results = await books.postMany(deposits(20).map(({ key }) => ({ key, entry })));
  expect(results.filter(({ status }) => status === "booked")).toHaveLength(20);
  expect(requests).toBeLessThan(10);
});

test("callers that post again on their answer keep their order, and still share one request", async () => {
  const real = senderOf((await openShop()).ledger)!;
  let requests = 0;
  const send: SendRequest = (request, onQueued) => {
    requests += 1;
    return real(request, onQueued);
  };
  const books = await openBooks(withSender(send, {}));
  await books.post("first", deposit);
  requests = 0;
  const keys = deposits(300).map(({ key }) => key);
  const answered: string[] = [];
  const postTwice = async (key: string) => {
    await books.post(`before ${key}`, deposit);
    answered.push((await books.post(key, deposit)).key);
  };
  await Promise.all(keys.map(postTwice));
  expect([answered, requests]).toEqual([keys, 2]);
});

test("a list that has a misshapen element books nothing", async () => {
  const { books } = await openShop();
  const odd = [null, undefined, { key: "flat", ...deposit }, { key: 7, entry: deposit }];
  for (const list of [undefined, {}, ...odd.map((element) => [...deposits(1), element])])
    expect(await codeOf(books.postMany(list as KeyedEntry[]))).toBe("malformed");
  expect(await all(books.entries())).toHaveLength(1);
});

test("a book that is not defined refuses the whole call", async () => {
  const books = await openBooks((await openShop()).ledger, { book: "other" });
  expect(await codeOf(books.postMany(deposits(2)))).toBe("unknown_book");
});

test.each<[number, Outcome, Outcome]>([
  [1, "none", "none"],
  [1, "unknown", "unknown"],
  [2, "none", "unknown"],
])(
  "if request %i fails with %s, the call ends with %s, sends no more, and can be repeated",
  async (failing, outcome, expected) => {
    const { ledger } = await openShop();
    const real = senderOf(ledger)!;
    let requests = 0;
    const send: SendRequest = async (request, onQueued) => {
      if (request.operation !== Operation.postEntries || ++requests !== failing)
        return real(request, onQueued);
      if (outcome === "unknown") await real(request, onQueued);
      throw new RequestError("ERR_UNREACHABLE", outcome);
    };
    const books = await openBooks(withSender(send, {}));
    const list = deposits(5000);
    const [failed, other] = [books.postMany(list), books.post("other", deposit)];
    await expect(failed).rejects.toMatchObject({ code: "ERR_UNREACHABLE", outcome: expected });
    expect(await other).toMatchObject({ replayed: false });

    const statuses = (await books.postMany(list)).map(({ status }) => status);
    const replayed = statuses.indexOf("booked");
    expect(replayed > 0).toBe(expected === "unknown");
    expect(statuses).toEqual(list.map((_, at) => (at < replayed ? "replayed" : "booked")));
  },
);

test("closing waits for the calls in progress, and refuses new ones", async () => {
  const { books } = await openShop();
  const ended: string[] = [];
  void books.postMany(deposits(2)).then(() => ended.push("many"));
  void books.post("top-up", deposit).catch(() => ended.push("refused"));
  await books.close();
  expect(ended.sort()).toEqual(["many", "refused"]);
  for (const call of [books.postMany([]), books.post("late", deposit)])
    await expect(call).rejects.toMatchObject({ code: "ERR_CLIENT_CLOSED" });
});
