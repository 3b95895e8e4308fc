/** An ambiguous call keeps its result and warns once. A strict book refuses it. Every other `null` passes in silence. */
import { expect, onTestFinished, test, vi } from "vitest";
import { decisions, type Place } from "../../src/books/ambiguous.ts";
import { openBook } from "../../src/books/book.ts";
import { type Books, openBooks } from "../../src/books/index.ts";
import { pagesIn } from "../docs/pages.ts";
import { programWith, run } from "../guide/page.ts";
import { ada, all, bob, codeOf, line, openShop } from "./shop.ts";

/** A process warns once, so each kind has its first call in only one of these tests. */
async function watchedShop() {
  const { books, ledger } = await openShop();
  const warnings: string[] = [];
  const spy = vi.spyOn(process, "emitWarning");
  spy.mockImplementation((text, ...[, code]: unknown[]) => void warnings.push(`${code} ${text}`));
  onTestFinished(() => spy.mockRestore());
  const strict = await openBooks(ledger, { strict: true });
  return { books, strict, ofTools: await openBook(ledger, {}), ledger, warnings };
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
const calls: Record<Exclude<Place, "openBooks" | "close" | "backup">, Call> = {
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

const ambiguous: Partial<Record<Place, string>> = {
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
  balances: "match tags min max",
  report: "under",
  streamReport: "under",
  generalLedger: "account currency",
};

test("each optional field's null is refused or warned about once, or is harmless", async () => {
  const { books, strict, ofTools, warnings } = await watchedShop();
  await books.post("cart", { lines, hold: {} });
  const manual = pagesIn("docs/guide/strict.md")[0]!.prose.split("\n");
  const outcomeOf = (call: Promise<unknown>) => call.then(() => "ok").catch(({ code }) => code);
  for (const [place, call] of Object.entries(calls) as [Place, Call][]) {
    for (const [field, decision] of Object.entries(decisions[place])) {
      const what = `${field} in ${place}`;
      const given = { [field]: null } as never;
      const isAmbiguous = ambiguous[place]?.split(" ").includes(field) ?? false;
      expect(typeof decision === "object", what).toBe(isAmbiguous);
      expect(await outcomeOf(call(strict, given)), what).toBe(isAmbiguous ? "malformed" : "ok");
      await call(strict, { [field]: undefined } as never);
      await call(ofTools, given);
      expect(warnings, what).toEqual([]);
      await call(books, given);
      await call(books, given);
      const named = expect.stringMatching(`^PACIOLI_\\w+ \`${field}: null\`.* in ${place} `);
      expect(warnings, what).toEqual(isAmbiguous ? [named] : []);
      const code = warnings.pop()?.split(" ")[0];
      const isItsRow = (row: string) => row.includes(`\`${field}`) && row.includes(code!);
      expect(manual.some(isItsRow), what).toBe(isAmbiguous);
    }
  }
});

// The compiler ties the table to the types. A refusal lists the fields that the code really takes.
test("every field that a call takes is decided", async () => {
  const { books } = await openShop();
  const required: Partial<Record<Place, string[]>> = {
    "a line": ["debit", "credit", "amount"],
    "an expectation": ["account"],
    "a lock": ["through"],
  };
  const unchecked = ["chart", "account", "locate"];
  for (const [place, call] of Object.entries(calls) as [Place, Call][]) {
    if (unchecked.includes(place)) continue;
    const { message } = (await call(books, { stray: 1 } as never).catch((error) => error)) as Error;
    const taken = /; it has ([\w, ]+)/.exec(message)![1]!.match(/\w+/g)!;
    const undecided = taken.filter((field) => !(field in decisions[place]));
    expect(undecided, place).toEqual(required[place] ?? []);
  }
});

test("a null that the other fields leave without effect is harmless", async () => {
  const { strict } = await watchedShop();
  for (const key of ["a", "b"]) await strict.post(key, { lines, hold: {} });
  for (const entry of [
    { settles: "a", action: "release", lines: null, hold: null, reverses: null },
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
  expect(await codeOf(strict.post("k", new Refund()))).toBe("malformed");
});

test("empty tags and a text without words are as ambiguous as null", async () => {
  const { books, strict } = await watchedShop();
  for (const search of [{ tags: {} }, { text: "" }, { text: " \u0301" }]) {
    expect(await codeOf(strict.findEntries(search).page())).toBe("malformed");
    expect(await codeOf(strict.findAccounts(search).page())).toBe("malformed");
    expect(await all(books.findEntries(search))).toHaveLength(1);
  }
  expect(await all(strict.findEntries({ text: "top", account: ada }))).toHaveLength(1);
  expect(await all(strict.entries({ tags: { order: "" } }))).toEqual([]);
});

test("a strict book answers the retry of a booked entry, alone and in lists", async () => {
  const { books, strict } = await watchedShop();
  const refund = { reverses: "top-up", lines: null };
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
  expect((await books.post("refund", refund)).lines).toEqual([line(ada, "bank", 100)]);
  expect((await strict.post("refund", refund, { dryRun: null })).replayed).toBe(true);
  for (const options of [atomic, { atomic: null }, {}])
    expect(statusesOf(await strict.postMany(list, options))).toEqual(["replayed", "replayed"]);
  expect(await codeOf(strict.post("more", refund))).toBe("key_reused");
});

test("calls keep their order behind an ambiguous one, which is read at the call", async () => {
  const { strict } = await watchedShop();
  const entry: { lines: typeof lines; hold: object | null } = { lines, hold: null };
  const posts = [strict.post("a", entry)];
  entry.hold = {};
  posts.push(strict.post("a", entry), strict.post("b", { settles: "a" }));
  expect(await Promise.all(posts.map(codeOf))).toEqual(["malformed", "ok", "ok"]);
});

test("`book: null` opens the main book with a warning, unless it is strict", async () => {
  const { ledger, warnings } = await watchedShop();
  for (const field of Object.keys(decisions.openBooks)) {
    const opening = openBooks(ledger, { strict: true, [field]: null });
    expect(await codeOf(opening), field).toBe(field === "book" ? "malformed" : "ok");
  }
  await openBooks(ledger, { book: undefined, strict: true });
  expect(await codeOf(openBooks(ledger, { strict: "true" as never }))).toBe("malformed");
  expect(warnings).toEqual([]);
  await openBooks(ledger, { book: null });
  expect(await (await openBooks(ledger, { book: null })).entry("top-up")).toBeDefined();
  expect(warnings).toEqual([expect.stringMatching(/^PACIOLI_NULL_BOOK .*pass "main"/)]);
});

test("the statement of an account with postings and accounts below it needs `exact`", async () => {
  const { books, strict, ofTools, warnings } = await watchedShop();
  await books.post("pot", { lines: [line("bank", `${bob}:pot`, 5)] });
  for (const name of [ada, bob, "wallets"])
    for (const each of [books, strict]) await each.statement(name, "USD").page();
  await books.post("save", { lines: [line(ada, `${ada}:pot`, 40)] });
  for (const exact of [true, false]) await strict.statement(ada, "USD", { exact }).page();
  for (const options of [{}, { exact: null }])
    expect(await codeOf(strict.statement(ada, "USD", options).page())).toBe("malformed");
  await ofTools.statement(ada, "USD").page();
  expect(warnings).toEqual([]);
  expect((await books.statement(ada, "USD").page()).summary!.closing).toBe("100.00 USD");
  await books.statement(ada, "USD").page();
  expect(warnings).toEqual([expect.stringMatching(/^PACIOLI_STATEMENT_OF_GROUP .*exact: true/)]);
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
