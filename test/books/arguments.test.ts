/** What a caller gives is what is stored: arguments are read at the call, data is JSON, and names can be seen. */
import { expect, test } from "vitest";
import { type AccountType, type NewEntry, openBooks, type Posted } from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { sendChange } from "../../src/books/writes/change.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { ItemKind } from "../../src/protocol/books/format.ts";
import { writeSettings } from "../../src/protocol/books/items.ts";
import { ada, all, bob, codeOf, line, openShop } from "./shop.ts";

test.each([
  ["a known currency", "USD", {}],
  ["a currency that another caller has just added", "CHF", {}],
  ["an expectation that needs a read", "USD", { expect: [{ account: ada, min: "0.00 USD" }] }],
])("a reused entry object pays each person, with %s", async (_, code, more) => {
  const { books, ledger } = await openShop();
  await (await openBooks(ledger)).define({ currencies: { CHF: 2 } });
  const entry = { lines: [line("bank", ada, 0)], tags: { n: "" }, data: { to: [0] }, ...more };
  const calls = [1, 2, 3].map((n) => {
    Object.assign(entry.lines[0]!, { credit: `wallets:${n}`, amount: `${n}.00 ${code}` });
    entry.tags.n = `${n}`;
    entry.data.to[0] = n;
    return books.post(`pay-${n}`, entry);
  });
  expect(await Promise.all(calls)).toMatchObject(
    [1, 2, 3].map((n) => ({
      lines: [line("bank", `wallets:${n}`, `${n}.00 ${code}`)],
      tags: { n: `${n}` },
      data: { to: [n] },
    })),
  );
});

test("changes and reads take their arguments at the call", async () => {
  const { books } = await openShop();
  const settings = { tags: { tier: "gold" } };
  const part = { accounts: { rent: { type: "expense" as AccountType } } };
  const period = { through: "2024-01-09" };
  const filter = { tags: { tier: "gold" } };
  const changes = [books.update(bob, settings), books.define(part), books.lock(period)];
  const reads = [books.balance(ada, "USD", period), books.report("trial-balance", "USD", period)];
  const lists = [books.accounts(filter), books.statement(ada, "USD", period)];
  settings.tags.tier = filter.tags.tier = "lead";
  part.accounts.rent.type = "asset";
  period.through = "2024-01-31";

  await Promise.all(changes);
  expect(await books.chart()).toMatchObject({
    lockedThrough: "2024-01-09",
    accounts: { rent: { type: "expense" } },
  });
  expect(await Promise.all(reads)).toMatchObject([{ posted: "0.00 USD" }, { rows: [] }]);
  expect(await Promise.all(lists.map(all<object>))).toMatchObject([
    [{ name: bob, tags: { tier: "gold" } }],
    [],
  ]);
});

test("an entry does not overtake a lock that was called before it", async () => {
  const { books } = await openShop();
  const late = { date: "2024-01-20", lines: [line(ada, bob, 1)] };
  const calls = [
    books.post("before", late),
    books.lock({ through: "2024-01-31" }),
    books.post("after", late),
  ];
  expect(await Promise.all(calls.map(codeOf))).toEqual(["ok", "ok", "period_locked"]);
});

test.each([1000, "1,00 USD"])("the stack of a refusal of %j names the caller", async (amount) => {
  const { books } = await openShop();
  async function payBob(): Promise<void> {
    await books.post("pay", { lines: [line(ada, bob, amount)] });
  }
  await expect(payBob()).rejects.toMatchObject({ stack: expect.stringContaining("payBob") });
});

test("an entry keeps its lines if reading it posts another", async () => {
  const { books } = await openShop();
  const [outer, inner] = [[line(ada, bob, 1)], [line("bank", "wallets:eve", 2)]];
  const calls: Promise<unknown>[] = [];
  const data = { toJSON: () => calls.push(books.post("inner", { lines: inner })) };
  await books.post("outer", { lines: outer, data });
  await Promise.all(calls);
  expect((await books.entry("outer"))!.lines).toEqual(outer);
  expect((await books.entry("inner"))!.lines).toEqual(inner);
});

test.each<NewEntry>([
  { lines: [line("bank", "wallets:e\u0301", "007.5 USD"), line(ada, bob, "0 USD")] },
  { lines: [line(ada, bob, 3), line("bank", ada, 1)], hold: { seconds: 9 }, memo: "e\u0301" },
  { lines: [line(ada, bob, 3)], hold: {}, memo: "", tags: {}, date: "2024-02-01" },
  { lines: [line("bank", ada, "90071992547409.93 USD"), line("income:fees", "bank", 2)] },
  { lines: [line("bank", ada, `${2n ** 51n - 1n} JPY`), line("bank", bob, "1 JPY")] },
  { lines: [line("bank", ada, "1 JPY"), line("bank", ada, 1)] },
  {
    lines: [line(ada, bob, 3)],
    tags: JSON.parse(
      '{"z":"e\u0301","__proto__":"a","toString":"\\u0000","10":"","9":"","e\u0301":""}',
    ),
  },
])("the first answer to %j is what the ledger has stored", async (entry) => {
  const { books } = await openShop();
  const first = await books.post("e\u0301", entry);
  const stored = await books.post("e\u0301", entry);
  expect([first.replayed, stored.replayed]).toEqual([false, true]);
  expect({ ...first, replayed: true }).toStrictEqual(stored);
  const inOrder = ({ replayed: _, ...rest }: Posted): string => JSON.stringify(rest);
  expect(inOrder(first)).toBe(inOrder(stored));
});

test("data is what JSON.stringify gives, or is refused", async () => {
  const { books } = await openShop();
  const customer = { number: 41, mail: "a@example.com", toJSON: () => ({ number: 41 }) };
  const samples = [{ customer }, [customer], customer, { list: Object.assign([1], customer) }];
  for (const [index, data] of samples.entries()) {
    await books.post(`${index}`, { lines: [], data });
    expect((await books.entry(`${index}`))!.data).toEqual(JSON.parse(JSON.stringify(data)));
  }
  for (const value of [new Date(0), new Map([[1, 2]]), Number.NaN, 1n, () => {}])
    expect(await codeOf(books.post("odd", { lines: [], data: { value } }))).toBe("malformed");
});

test.each([
  "\u00a0",
  "\u3000",
  "\u0085",
  "\u200b",
  "\u200d",
  "\u00ad",
  "\u202e",
  "\ufeff",
  "\u3164",
])("a name with the character %j opens no account", async (character) => {
  const { books } = await openShop();
  const name = `wallets:a${character}da`;
  const refusals = await Promise.all([
    codeOf(books.post("pasted", { lines: [line("bank", name, 1)] })),
    codeOf(books.update(name, { title: "Ada" })),
    codeOf(books.define({ accounts: { [name]: { type: "liability" } } })),
  ]);
  expect(refusals).toEqual(["malformed", "malformed", "malformed"]);
  expect(await all(books.accounts({ under: "wallets" }))).toMatchObject([{ name: ada }]);
});

test("the retry of an entry whose own fields an older release has stored finds it", async () => {
  const { books } = await openShop();
  class Order {
    constructor(readonly cents: number) {}
    toJSON() {
      return { total: this.cents / 100 };
    }
  }
  const lines = [line(ada, bob, 1)];
  await books.post("order", { lines, data: { cents: 100 } });
  expect((await books.post("order", { lines, data: new Order(100) })).replayed).toBe(true);
  expect(await codeOf(books.post("order", { lines, data: new Order(200) }))).toBe("key_reused");
  expect(await codeOf(books.post("order", { lines: [], data: new Order(100) }))).toBe("key_reused");
});

test("scripts that need a joiner keep it", async () => {
  const { books } = await openShop();
  const names = [
    "wallets:\u0645\u06cc\u200c\u0631\u0648\u062f",
    "wallets:\u0915\u094d\u200d\u0937",
  ];
  const lines = names.map((name) => line("bank", name, 1));
  expect((await books.post("joined", { lines })).lines).toEqual(lines);
});

test("a name that an older release has stored stays usable", async () => {
  const { books, ledger } = await openShop();
  const name = `${ada}\u00a0`;
  const older = new Channel(senderOf(ledger)!, "main", "");
  await sendChange(older, ItemKind.settings, (writer) => writeSettings(writer, 0, name, "{}"));
  await books.post("in", { lines: [line("bank", name, 3)] });
  await books.post("below", { lines: [line(name, `${name}:tips`, 1)] });
  await books.update(name, { frozen: true });
  expect(await books.balance(name, "USD")).toMatchObject({ posted: "3.00 USD" });
});
