/** A missing value never widens a call, and no call ignores an option. */
import { expect, onTestFinished, test, vi } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { post } from "../../src/books/writes/post.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { openLedger } from "../../src/embedded/open-ledger.ts";
import { programWith, run } from "../guide/page.ts";
import { ada, all, bob, codeOf, line, openShop } from "./shop.ts";

async function watchedShop() {
  const { books: strict, ledger } = await openShop();
  const warnings = vi.spyOn(process, "emitWarning");
  onTestFinished(() => warnings.mockRestore());
  return { strict, lenient: await openBooks(ledger, { strict: false }), ledger, warnings };
}

const lines = [line(ada, bob, 1)];
const dryRun = true;
const statusesOf = (results: { status: string; code?: string }[]) =>
  results.map(({ status, code }) => code ?? status);

type Call = (books: Books, given: never) => Promise<unknown>;
const trying =
  (entryWith: (given: object) => object): Call =>
  (books, given) =>
    books.post("k", entryWith(given), { dryRun });
/** These set what a field needs to matter. */
const entryWith = (given: object) => ({
  lines,
  ...(("lines" in given || "action" in given) && { settles: "cart" }),
  ...given,
});
const guard = { account: ada, min: "0 USD", max: "500 USD" };

/** A valid call with the given fields in each place. `openBooks` needs no books, and `close` has no argument. */
const calls: Record<string, Call> = {
  "an entry": trying(entryWith),
  "a line": trying((given) => ({ lines: [...lines, { ...lines[0], upTo: ada, ...given }] })),
  "a hold": trying((hold) => ({ lines, hold })),
  "an expectation": trying((given) => ({ lines, expect: [guard, { ...guard, ...given }] })),
  "a chart": (books, given) => books.define(given),
  "a rule": (books, given: object) =>
    books.define({ accounts: { bank: { type: "asset", ...given } } }, { dryRun }),
  "a shared rule": (books, given: object) =>
    books
      .define({ shared: { wallets: { side: "credit" } } })
      .then(() => books.define({ shared: { wallets: given } })),
  "the shared limits": (books, shared) =>
    books
      .define({ shared: { wallets: { side: "credit" } } })
      .then(() => books.update("wallets", { shared })),
  "the settings": (books, given) =>
    books
      .define({ shared: { [bob]: { side: "credit" } } })
      .then(() => books.update(bob, given, { dryRun })),
  "a lock": (books, given: object) => books.lock({ through: "2020-01-01", ...given }),
  define: (books, given) => books.define({}, given),
  post: (books, given) => books.post(`${Object.keys(given)}`, { lines }, given).then(() => {}),
  async postMany(books, given) {
    const [result] = await books.postMany([{ key: `${Object.keys(given)}!`, entry: {} }], given);
    if (result!.status === "refused") throw result;
  },
  update: (books, given) => books.update(bob, {}, given),
  lock: (books, given) => books.lock({ through: "2020-01-01" }, given),
  chart: (books, given) => books.chart(given),
  entry: (books, given) => books.entry("cart", given),
  entries: (books, given) => all(books.entries(given)),
  findEntries: (books, given) => all(books.findEntries(given)),
  account: (books, given) => books.account(ada, given),
  accounts: (books, given) => books.accounts(given).page({ timeoutMs: 60_000 }),
  findAccounts: (books, given) => all(books.findAccounts(given)),
  balance: (books, given) => books.balance(ada, "USD", given),
  balances: (books, given) => all(books.balances("USD", given)),
  statement: (books, given) => all(books.statement(ada, "USD", given)),
  report: (books, given) => books.report("income", "USD", given).then(({ rows }) => rows),
  streamReport: (books, given) => books.streamReport("income", "USD", given).then(() => {}),
  generalLedger: (books, given) => all(books.generalLedger(given)),
  records: (books, given) => all(books.records(given)),
  events: (books, given) => books.events(given).next(),
  locate: (books, given) => books.locate(ada, "USD", given),
  page: (books, given) => books.entries().page(given),
};

/** The fields whose `null` would widen the call. */
const widening: Record<string, string> = {
  "an entry": "lines settles reverses hold action expect",
  "a line": "upTo floor",
  "a hold": "seconds",
  "an expectation": "min max version",
  "a chart": "revision",
  define: "dryRun",
  post: "dryRun",
  postMany: "atomic",
  update: "dryRun",
  lock: "dryRun",
  entries: "account tags state",
  findEntries: "account tags state text amount",
  accounts: "under tags",
  findAccounts: "under tags text",
  balances: "match tags accountTags min max",
  report: "under match tags accountTags",
  streamReport: "under match tags accountTags",
  generalLedger: "account currency",
};

const meansAll = ["lines", "account", "under", "match"];
const required: Record<string, string[]> = {
  "a line": ["debit", "credit", "amount"],
  "an expectation": ["account"],
  "a lock": ["through"],
};

// A refusal lists the fields that a call takes, so a new field is tried too.
test("a null that would widen a call is refused, and any other is harmless", async () => {
  const { strict, lenient, warnings } = await watchedShop();
  await strict.post("cart", { lines, hold: {} });
  const outcomeOf = (call: Promise<unknown>) => call.then(() => "ok").catch(({ code }) => code);
  for (const [place, call] of Object.entries(calls)) {
    const { message } = (await call(strict, { stray: 1 } as never).catch(
      (error) => error,
    )) as Error;
    const taken = /has no field "stray"; it has ([\w, ]+)/.exec(message)![1]!.match(/\w+/g)!;
    const widens = widening[place]?.split(" ") ?? [];
    expect(taken, place).toEqual(expect.arrayContaining(widens));
    for (const field of taken.filter((name) => !required[place]?.includes(name))) {
      const outcomes = [];
      for (const [books, value] of [
        [strict, null],
        [strict, undefined],
        [lenient, null],
        [lenient, undefined],
      ] as const)
        outcomes.push(await outcomeOf(call(books, { [field]: value } as never)));
      const others = meansAll.includes(field) ? "malformed" : "ok";
      expect(outcomes, `${field} in ${place}`).toEqual([
        widens.includes(field) ? "malformed" : "ok",
        others,
        others,
        others,
      ]);
    }
  }
  expect(warnings).not.toHaveBeenCalled();
});

test("a refusal suggests the nearest option", async () => {
  const { strict, ledger } = await watchedShop();
  const misspelt = { timeoutMS: 5 } as never;
  const advice = "did you mean timeoutMs?";
  for (const [place, call] of Object.entries(calls))
    if (!place.includes(" ")) await expect(call(strict, misspelt), place).rejects.toThrow(advice);
  await expect(strict.backup("folder", misspelt)).rejects.toThrow(advice);
  await expect(openBooks(ledger, misspelt)).rejects.toThrow(advice);
  await expect(openLedger(":memory:", misspelt)).rejects.toThrow(advice);
  await expect(openLedger(":memory:", { stray: 1 } as never)).rejects.toThrow("no option 'stray'");
  await expect(strict.post("k", { lines }, { dryrun: true } as never)).rejects.toThrow("dryRun?");
  const entries = strict.entries as (...given: object[]) => AsyncIterable<unknown>;
  await expect(all(entries({}, { limit: 1 }))).rejects.toThrow("entries takes one object");
  expect(await Promise.all([ada].map(strict.account as (name: string) => unknown))).toMatchObject([
    { name: ada },
  ]);
});

test("a null that the other fields leave without effect is harmless", async () => {
  const { strict } = await watchedShop();
  for (const key of ["a", "b"]) await strict.post(key, { lines, hold: {} });
  for (const entry of [
    { settles: "a", action: "release", hold: null, reverses: null },
    { settles: "b", hold: {}, action: null },
    { reverses: "top-up", lines: [line(ada, "bank", 1)], settles: null, hold: null, action: null },
    { lines: [{ ...lines[0]!, floor: null }], hold: {}, reverses: null },
  ] as const)
    expect(await codeOf(strict.post("k", entry, { dryRun }))).toBe("ok");
});

test("a null from the getter of a class counts too", async () => {
  const { strict } = await watchedShop();
  class Refund {
    readonly reverses = "top-up";
    get lines() {
      return null;
    }
  }
  expect(await codeOf(strict.post("k", new Refund() as never))).toBe("malformed");
});

test("empty tags and a text without words are refused like null", async () => {
  const { lenient: books, strict } = await watchedShop();
  for (const search of [{ tags: {} }, { text: "" }, { text: " \u0301" }]) {
    expect(await codeOf(strict.findEntries(search).page())).toBe("malformed");
    expect(await codeOf(strict.findAccounts(search).page())).toBe("malformed");
    expect(await all(books.findEntries(search))).toHaveLength(1);
  }
  expect(await all(strict.findEntries({ text: "top", account: ada }))).toHaveLength(1);
  expect(await all(strict.entries({ tags: { order: "" } }))).toEqual([]);
});

test("the retry of a booked entry is answered, alone and in lists", async () => {
  const { strict } = await watchedShop();
  const refund = { reverses: "top-up", lines: null as never };
  const list = [
    { key: "more", entry: { lines: [line("bank", bob, 1)] } },
    { key: "refund", entry: refund },
  ];
  const atomic = { atomic: true };
  expect(statusesOf(await strict.postMany(list, atomic))).toEqual(["other_refused", "malformed"]);
  expect(statusesOf(await strict.postMany(list, { atomic: null }))).toEqual(
    Array(2).fill("malformed"),
  );
  expect(statusesOf(await strict.postMany(list))).toEqual(["booked", "malformed"]);
  expect((await strict.post("refund", { reverses: "top-up" })).lines).toEqual([
    line(ada, "bank", 100),
  ]);
  expect((await strict.post("refund", refund, { dryRun: null })).replayed).toBe(true);
  for (const options of [atomic, { atomic: null }, {}])
    expect(statusesOf(await strict.postMany(list, options))).toEqual(["replayed", "replayed"]);
  expect(await codeOf(strict.post("more", refund))).toBe("key_reused");
});

test("calls keep their order behind a refused one, which is read at the call", async () => {
  const { strict } = await watchedShop();
  const entry: { lines: typeof lines; hold: object | null } = { lines, hold: null };
  const posts = [strict.post("a", entry)];
  entry.hold = {};
  posts.push(strict.post("a", entry), strict.post("b", { settles: "a" }));
  expect(await Promise.all(posts.map(codeOf))).toEqual(["malformed", "ok", "ok"]);
});

test("a missing book opens no other, and follows no other feed", async () => {
  const { ledger } = await watchedShop();
  for (const book of [null, undefined] as never[]) {
    for (const strict of [true, false, undefined])
      await expect(openBooks(ledger, { book, strict })).rejects.toThrow(
        'leave it out to open the book "main"',
      );
    await expect(ledger.readEvents({ book })).rejects.toThrow("leave it out for the whole feed");
  }
  const books = await openBooks(ledger, { strict: null, by: null, chart: null, timeoutMs: null });
  expect(await codeOf(books.post("k", { lines, hold: null }))).toBe("malformed");
  expect(await codeOf(openBooks(ledger, { strict: "true" as never }))).toBe("malformed");
});

test("a statement covers its branch", async () => {
  const { strict, warnings } = await watchedShop();
  await strict.post("save", { lines: [line(ada, `${ada}:pot`, 40)] });
  const closing = async (options = {}) =>
    (await strict.statement(ada, "USD", options).page()).summary!.closing;
  expect([await closing(), await closing({ exact: true })]).toEqual(["100.00 USD", "60.00 USD"]);
  expect(warnings).not.toHaveBeenCalled();
});

const paying = (user: string) => ({ lines: [line("bank", `wallets:${user}`, 1)] });

test("a new name or key has no word for a missing value", async () => {
  const { strict, lenient, ledger } = await watchedShop();
  for (const text of [
    "undefined",
    "null",
    "[object Object]",
    "[object Promise]",
    "a-null",
    "a_undefined_b",
    "é:null",
  ]) {
    for (const books of [strict, lenient]) {
      await expect(books.post(text, paying("cy"))).rejects.toThrow("the new key");
      await expect(books.post("k", paying(text))).rejects.toMatchObject({
        code: "malformed",
        line: 0,
      });
    }
    const name = `wallets:${text}`;
    const guarded = { ...paying("cy"), expect: [{ account: name, max: "0 USD" }] };
    await expect(strict.post("k", guarded)).rejects.toThrow("the new name");
    await expect(strict.update(name, { frozen: true })).rejects.toThrow("the new name");
    for (const part of [
      { accounts: { [name]: { type: "liability" } } },
      { shared: { [name]: { side: "credit" } } },
    ] as const)
      await expect(strict.define(part)).rejects.toThrow("the new name");
  }
  const chart = {
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: { bank: { type: "asset" } },
  } as const;
  await expect(openBooks(ledger, { book: "shop-undefined", chart })).rejects.toThrow(
    "the new book",
  );
  for (const text of ["annulled", "nullmeyer", "a7null3", "nullé", "NULL", "NaN", "object"])
    expect(await codeOf(strict.post(text, paying(text)))).toBe("ok");
  expect(await codeOf(strict.post("csv-null_Qx7Lm2Pz9Rt4Vb6-1", paying("cy")))).toBe("ok");
});

test("such names and keys still work once a copy of an old book has brought them", async () => {
  const { strict, ledger } = await watchedShop();
  const copying = new Channel(senderOf(ledger)!, "main", "");
  await copying.open();
  await post(copying, "invoice-undefined", paying("undefined"));
  await post(copying, "pot", paying("null:pot"));
  expect((await strict.post("invoice-undefined", paying("undefined"))).replayed).toBe(true);
  expect(await codeOf(strict.post("invoice-undefined", paying("cy")))).toBe("key_reused");
  expect(await codeOf(strict.post("more", paying("undefined")))).toBe("ok");
  const refund = { reverses: "invoice-undefined" };
  expect(await codeOf(strict.post("refund-undefined", refund))).toBe("malformed");
  expect(await codeOf(strict.post("reversal:invoice-undefined", refund))).toBe("ok");
  await strict.update("wallets:null", { title: "To be cleared" });
  expect(await codeOf(strict.post("k", paying("undefined:pot")))).toBe("malformed");
});

test("the guide's `part` gives each user an account that no other can reach", async () => {
  const { books } = await openShop();
  const scope = { console: { log: () => {} } };
  const { part } = await run(programWith("const part ="), scope, ["part"]);
  const nameOf = (user: unknown) => `wallets:${(part as (text: unknown) => string)(user)}`;
  const users = ["cy", "cy:pot", "cy%3Apot", "*", "cy:*", "%2A", " cy", "c\u200by", "Zoë"];
  for (const user of users) await books.post(user, { lines: [line("bank", nameOf(user), 1)] });
  for (const user of users)
    expect((await books.balance(nameOf(user), "USD")).posted).toBe("1.00 USD");
  expect(await codeOf(books.balance(nameOf(""), "USD"))).toBe("malformed");
  expect(() => nameOf(undefined)).toThrow();
});
