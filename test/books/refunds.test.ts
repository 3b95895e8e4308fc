/** Refunds add up: a bounce gives its amount back to the original, and a line that names an item cannot exceed it. */
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, type Entry, type NewEntry, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { Prng } from "../../src/core/prng.ts";
import { UserError } from "../../src/core/user-error.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { bookLimits } from "../../src/protocol/books/format.ts";
import { exportAny } from "../../src/tools/copy/export/export-any.ts";
import { checkBooks } from "../../src/tools/copy/import/book-steps.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { resubmitBooks } from "../../src/tools/copy/resubmit/resubmit-books.ts";
import { closeAll, emptyLedger, newPath } from "../export/ledgers.ts";
import { type Library, lastRelease, releasedLibrary } from "../releases/modules.ts";
import { openAt } from "../restore/old-ledgers.ts";
import { fresh, undo } from "../restore/undo-entries.ts";
import { cleanUp, ServerProcess } from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { all, chart, codeOf, fees, line, openShop } from "./shop.ts";

afterAll(closeAll);

const sell = (amount: number, memo?: string) => ({
  ...line("bank", fees, amount),
  ...(memo && { memo }),
});
const back = (amount: number, memo?: string) => ({
  ...line(fees, "bank", amount),
  ...(memo && { memo }),
});
const furniture = { lines: [sell(80, "Chair"), sell(200, "Table")] };
const refund = (amount: number, memo?: string) => ({
  reverses: "order",
  lines: [back(amount, memo)],
});

const onHold = (action: NewEntry["action"], amount: number, memo: string) => ({
  settles: "hold",
  action,
  lines: [sell(amount, memo)],
});

async function postAll(books: Books, entries: Record<string, NewEntry>): Promise<void> {
  for (const [key, entry] of Object.entries(entries)) await books.post(key, entry);
}

const figureOf = (amount: string): number => Number.parseFloat(amount);
const kept = async (books: Books) => figureOf((await books.balance(fees, "USD")).posted);
const textOf = ({ state, reversible = [] }: Pick<Entry, "state" | "reversible">): string =>
  [state, ...reversible.map(({ memo, amount }) => `${memo ?? ""} ${figureOf(amount)}`.trim())].join(
    ", ",
  );
const shown = async (books: Books, key: string, knownAt?: string) =>
  textOf((await books.entry(key, { ...(knownAt && { knownAt }) }))!);

test("a full refund after a bounce is whole, and each moment shows what was left then", async () => {
  const { books } = await openShop();
  const steps: [string, NewEntry, string][] = [
    ["order", { lines: [sell(100)] }, "posted, 100"],
    ["refund", refund(60), "partly_reversed, 40"],
    ["part", { reverses: "refund", lines: [sell(10)] }, "partly_reversed, 50"],
    ["rest", { reverses: "refund" }, "posted, 100"],
    ["again", { reverses: "rest", lines: [back(20)] }, "partly_reversed, 80"],
    ["all", { reverses: "order" }, "reversed"],
    ["returned", { reverses: "all" }, "partly_reversed, 80"],
    ["last", { reverses: "order" }, "reversed"],
  ];
  const moments: string[] = [];
  for (const [key, entry, expected] of steps) {
    moments.push((await books.post(key, entry)).recorded);
    expect(await shown(books, "order"), key).toBe(expected);
  }
  expect(await kept(books)).toBe(0);
  for (const [at, [key, entry, expected]] of steps.entries()) {
    const knownAt = moments[at]!;
    const listed = (await all(books.entries({ knownAt }))).find((each) => each.key === "order");
    expect([await shown(books, "order", knownAt), textOf(listed!)]).toEqual([expected, expected]);
    expect(await books.post(key, entry)).toMatchObject({ replayed: true, recorded: knownAt });
  }
  expect((await books.entry("order"))!.followers).toEqual(["refund", "all", "last"]);
  expect(await shown(books, "refund")).toBe("partly_reversed, 20");
  expect(
    (await all(books.records())).find((one) => "key" in one && one.key === "again"),
  ).toMatchObject({
    left: [
      { key: "rest", amounts: ["30.00 USD"] },
      { key: "refund", amounts: ["20.00 USD"] },
      { key: "order", amounts: ["80.00 USD"] },
    ],
  });
});

test("a bounce cannot be reversed once its amount was refunded in another way", async () => {
  const { books } = await openShop();
  await postAll(books, { order: { lines: [sell(100)] }, refund: refund(60) });
  const { recorded: knownAt } = await books.post("bounce", { reverses: "refund" });
  await books.post("other", refund(70));
  const listed = async (filter = {}) =>
    textOf((await all(books.entries(filter))).find(({ key }) => key === "bounce")!);
  const retried = await books.post("bounce", { reverses: "refund" });
  expect([await shown(books, "bounce"), await listed(), textOf(retried)]).toEqual(
    Array(3).fill("posted, 30"),
  );
  expect([await shown(books, "bounce", knownAt), await listed({ knownAt })]).toEqual(
    Array(2).fill("posted, 60"),
  );
  await expect(books.post("again", { reverses: "bounce" })).rejects.toMatchObject({
    code: "exceeds_original",
    message: expect.stringMatching(/"bounce" takes 60.00 USD again .* only 30.00 USD/),
  });
  await books.post("again", { reverses: "bounce", lines: [back(30)] });
  expect(await kept(books)).toBe(0);
});

test("an item is refunded once, again after its bounce, and never at the cost of another", async () => {
  const { books } = await openShop();
  await postAll(books, { order: furniture, chair: refund(80, "Chair") });
  await expect(books.post("twice", refund(80, "Chair"))).rejects.toThrow(
    '0.00 USD of "order" are left to reverse between its accounts for "Chair"; only if you mean to pay more than that item, drop its memo',
  );
  await postAll(books, { bounce: { reverses: "chair" }, again: refund(80, "Chair") });
  expect(await codeOf(books.post("twice", { reverses: "bounce" }))).toBe("exceeds_original");
  expect(await shown(books, "order")).toBe("partly_reversed, Chair 0, Table 200");
  expect(await shown(books, "bounce")).toBe("posted, 0");
  const twoLines = { reverses: "order", lines: [back(100, "Table"), back(101, "Table")] };
  await expect(books.post("table", twoLines)).rejects.toMatchObject({ line: 1 });
  await books.post("table", refund(200, "Table"));
  expect(await kept(books)).toBe(0);
});

test("a memo that names no item counts against the sum, and leaves each item its claim", async () => {
  const { books } = await openShop();
  await postAll(books, { order: furniture, goodwill: refund(100, "Late delivery") });
  await books.post("chair", refund(80, "Chair"));
  expect(await codeOf(books.post("table", refund(101, "Table")))).toBe("exceeds_original");
  await books.post("table", refund(100, "Table"));
  expect(await shown(books, "order")).toBe("reversed");
});

test("a part of a hold cannot exceed its item, with what increases have added", async () => {
  const { books } = await openShop();
  const part = (action: NewEntry["action"], amount: number, memo?: string) => ({
    settles: "hold",
    action,
    lines: [sell(amount, memo)],
  });
  await postAll(books, {
    hold: { ...furniture, hold: {} },
    chair: part("capture-part", 80, "Chair"),
  });
  for (const action of ["capture-part", "release-part"] as const)
    expect(await codeOf(books.post("twice", part(action, 1, "Chair")))).toBe("exceeds_hold");
  await postAll(books, {
    table: part("increase", 50, "Table"),
    chairs: part("increase", 5, "Chair"),
    any: part("increase", 2),
  });
  expect(await codeOf(books.post("more", part("capture-part", 8, "Chair")))).toBe("exceeds_hold");
  await books.post("more", part("capture-part", 7, "Chair"));
});

test.each([0, 2])(
  "a capture without lines has the items of a hold that was extended %i times",
  async (count) => {
    const { ledger, books } = await openShop();
    await books.post("0", { ...furniture, hold: {} });
    for (let at = 0; at < count; at += 1)
      await books.post(`${at + 1}`, { settles: `${at}`, hold: {} });
    const tooMuch = {
      settles: `${count}`,
      action: "capture-part",
      lines: [sell(81, "Chair")],
    } as const;
    expect(await codeOf(books.post("part", tooMuch))).toBe("exceeds_hold");
    await postAll(books, {
      order: { settles: `${count}` },
      table: refund(50, "Table"),
      chair: refund(80, "Chair"),
    });
    await expect(books.post("twice", refund(80, "Chair"))).rejects.toThrow('for "Chair"');
    await postAll(books, { bounce: { reverses: "chair" }, again: refund(80, "Chair") });
    for (const each of [books, await openBooks(await copyOf(ledger))]) {
      expect(await codeOf(each.post("twice", { reverses: "bounce" }))).toBe("exceeds_original");
      expect(await shown(each, "order")).toBe("partly_reversed, 0, 150");
      expect(await shown(each, "bounce")).toBe("posted, 0");
    }
  },
);

test.each<[string, Record<string, NewEntry>, (memo?: string) => NewEntry, string]>([
  [
    "a reversal without lines",
    { order: furniture, all: { reverses: "order" } },
    (memo) => ({ reverses: "all", lines: [sell(80, memo)] }),
    "exceeds_original",
  ],
  [
    "a capture after a part",
    {
      hold: { ...furniture, hold: {} },
      part: onHold("release-part", 9, "Table"),
      order: { settles: "hold" },
    },
    (memo) => refund(80, memo),
    "exceeds_original",
  ],
  [
    "a hold that was extended after a part",
    {
      hold: { ...furniture, hold: {} },
      part: onHold("increase", 9, "Table"),
      next: { settles: "hold", hold: {} },
    },
    (memo) => ({ settles: "next", action: "capture-part", lines: [sell(80, memo)] }),
    "exceeds_hold",
  ],
])("no line can name an item of %s", async (_, before, entryOf, code) => {
  const { books } = await openShop();
  await postAll(books, before);
  await expect(books.post("named", entryOf("Chair"))).rejects.toMatchObject({
    code,
    line: 0,
    message: expect.stringContaining(`of "Chair" is not known; drop the line's memo`),
  });
  await postAll(books, { bare: entryOf(), other: entryOf("Goodwill") });
});

test("a list may change each entry once", async () => {
  const { books } = await openShop();
  await postAll(books, { order: furniture, a: refund(80, "Chair"), b: refund(9, "Table") });
  const bounce = { key: "bounce", entry: { reverses: "a" } };
  for (const entry of [{ reverses: "b" }, refund(80, "Chair")]) {
    const [, second] = await books.postMany([bounce, { key: "second", entry }], { atomic: true });
    expect(second).toMatchObject({
      code: "malformed",
      message: expect.stringContaining("separate lists"),
    });
  }
  expect(await kept(books)).toBe(191);
});

test("a chain ends at its limits, and its first entry can still be reversed", sweep, async () => {
  const { books } = await openShop();
  for (const [name, size, depth] of [
    ["deep", 1, bookLimits.changedEntries],
    ["wide", bookLimits.lines, bookLimits.changedLines / bookLimits.lines],
  ] as const) {
    await books.post(`${name}0`, { lines: Array.from({ length: size }, () => sell(1)) });
    const next = (at: number) => books.post(`${name}${at + 1}`, { reverses: `${name}${at}` });
    for (let at = 0; at < depth; at += 1) await next(at);
    expect(await codeOf(next(depth))).toBe("too_many_reversals");
    await books.post(name, { reverses: `${name}0` });
    expect(await kept(books)).toBe(0);
  }
});

test(
  "in any order, net refunds exceed neither the original nor an item, and all can be refunded",
  sweep,
  async () => {
    const { books } = await openShop();
    const random = new Prng(538);
    const pick = <T>(list: readonly T[]): T => list[random.below(list.length)]!;
    for (let round = 0; round < sized(20, 1000); round += 1) {
      const order = await books.post(`${round}`, { lines: [sell(4, "A"), sell(6, "B")] });
      // In these rounds, each entry has one line, and repeats the memo of the one that it reverses.
      const namesAll = round % 2 === 0;
      const has = new Map([
        ["A", 4],
        ["B", 6],
      ]);
      const family = [{ key: order.key, isSale: true, item: "" }];
      for (let step = 0; step < 25; step += 1) {
        const { key, isSale, item } = pick(family);
        const memo = namesAll ? item || pick(["A", "B"]) : pick(["A", "B", ""]);
        const amount = random.range(1, 4);
        const lines = [(isSale ? back : sell)(amount, memo)];
        const entry = namesAll || random.chance(0.6) ? { reverses: key, lines } : { reverses: key };
        const own = `${round}-${step}`;
        const { reversible = [] } = (await books.entry(key))!;
        const offered = reversible.filter((line) => line.memo === memo);
        const code = await codeOf(books.post(own, entry));
        // Exactly what `reversible` shows can be reversed, at any depth.
        if (namesAll)
          expect(code === "ok", own).toBe(amount <= figureOf(offered[0]?.amount ?? "0"));
        if (code !== "ok") continue;
        family.push({ key: own, isSale: !isSale, item: memo });
        if (namesAll) has.set(memo, has.get(memo)! + (isSale ? -amount : amount));
        const left = ((await books.entry(order.key))!.reversible ?? [sell(0), sell(0)]).map(
          ({ amount }) => figureOf(amount),
        );
        if (namesAll) expect(left).toEqual([...has.values()]);
        expect(left.reduce((a, b) => a + b, 0)).toBe(await kept(books));
        expect(Math.min(0, ...left)).toBe(0);
        expect(await kept(books)).toBeLessThanOrEqual(10);
      }
      await codeOf(books.post(`${round}-rest`, { reverses: order.key }));
      expect(await kept(books)).toBe(0);
    }
  },
);

/** Entries of level 8 that level 9 would refuse or book otherwise, and two orders that it goes on with. */
async function raised() {
  const { ledger: first, books: old, path } = await openAt(8);
  await old.define(chart);
  const of = (reverses: string, amount: number, memo?: string) => ({
    ...refund(amount, memo),
    reverses,
  });
  await postAll(old, {
    shoes: { lines: [sell(100)] },
    returned: of("shoes", 60),
    bounce: { reverses: "returned" },
    short: { reverses: "shoes" },
    boots: { lines: [sell(100)] },
    "boots-back": of("boots", 60),
    "boots-bounce": { reverses: "boots-back" },
    order: furniture,
    "chair-1": refund(80, "Chair"),
    "chair-2": refund(80, "Chair"),
    hold: { ...furniture, hold: {} },
    "two-chairs": { settles: "hold", action: "capture-part", lines: [sell(160, "Chair")] },
    room: furniture,
    table: of("room", 150, "Table"),
  });
  await first.close();
  const ledger = await openLedger(path, { levelMax: 9 });
  onTestFinished(() => ledger.close());
  return { ledger, books: await openBooks(ledger) };
}

async function goOn(books: Books): Promise<string[]> {
  const entries: NewEntry[] = [
    { reverses: "shoes" },
    { reverses: "boots" },
    { reverses: "boots-bounce" },
    { reverses: "boots" },
    refund(1, "Chair"),
    { reverses: "chair-2" },
    { reverses: "room", lines: [back(51, "Table")] },
    { reverses: "room" },
  ];
  const results: string[] = [];
  for (const [at, entry] of entries.entries())
    results.push(
      await books.post(`later-${at}`, entry).then(
        ({ lines }) => `${lines.map(({ amount }) => figureOf(amount))}`,
        ({ message }) => message,
      ),
    );
  return [...results, await shown(books, "order")];
}

const later = [
  '"shoes" was already reversed in full; to reverse again what was taken back, reverse "bounce" (60.00 USD) instead',
  'all of "boots" would be 100.00 USD, but only 40.00 USD are left of it; to reverse again what was taken back, reverse "boots-bounce" (60.00 USD) first, or give lines',
  "60",
  "40",
  expect.stringContaining('for "Chair"'),
  "80",
  expect.stringContaining('but 50.00 USD of "room"'),
  "80,50",
  "partly_reversed, Chair 0, Table 200",
];

async function copyOf(ledger: Ledger): Promise<Ledger> {
  const saved = async (what: "accounts" | "transfers" | "books") => {
    const path = newPath("jsonl");
    await exportAny(ledger, { what, format: "jsonl", path });
    return path;
  };
  const [accounts, transfers, books] = [
    await saved("accounts"),
    await saved("transfers"),
    await saved("books"),
  ];
  const copy = await emptyLedger();
  const files = await checkFiles({ accounts, transfers, books, edited: false });
  await importLedger(copy, files);
  // A second run compares the records that the first has written.
  await importLedger(copy, files);
  return copy;
}

test("old bounces give nothing back and old refunds count for their items, also in a copy", async () => {
  const { ledger, books } = await raised();
  const copy = await openBooks(await copyOf(ledger));
  expect(await goOn(books)).toEqual(later);
  expect(await goOn(copy)).toEqual(later);
  await postAll(books, {
    "new-bounce": { reverses: "later-7" },
    "new-refund": { reverses: "room" },
  });
  const stateOf = async (each: Books) =>
    (await all(each.entries())).map((entry) => [entry.key, entry.lines, textOf(entry)]);
  expect(await stateOf(await openBooks(await copyOf(ledger)))).toEqual(await stateOf(books));
});

test("old refunds that are too large to read count against the sum, and the rest can be reversed", async () => {
  const { ledger: first, books: old, path } = await openAt(8);
  await old.define(chart);
  const lines = Array.from({ length: bookLimits.lines }, () => back(1, "Table"));
  const count = bookLimits.replayedLines / lines.length + 2;
  await old.post("order", { lines: [sell(80, "Chair"), sell(count * lines.length, "Table")] });
  for (let at = 0; at < count; at += 1) await old.post(`${at}`, { reverses: "order", lines });
  await first.close();
  const ledger = await openLedger(path, { levelMax: 9 });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  expect(await codeOf(books.post("more", refund(81, "Table")))).toBe("exceeds_original");
  await postAll(books, { table: refund(30, "Table"), rest: { reverses: "order" } });
  expect([await shown(books, "order"), await kept(books)]).toEqual(["reversed", 0]);
});

test.each([
  ["chair", ["bounce"], "reversed", 0],
  ["bounce", ["again"], "reversed", 0],
  ["again", ["rest"], "posted, Chair 80, Table 200", 280],
])("an undo of %s drops only what rests on it", async (key, dropped, state, sum) => {
  const { ledger, books } = await openShop(fresh());
  await postAll(books, { order: furniture, chair: refund(80, "Chair") });
  // An undo turns an entry that expects a version into a copy.
  const { version } = await books.balance("wallets:ada", "USD");
  await postAll(books, {
    bounce: { reverses: "chair", expect: [{ account: "wallets:ada", currency: "USD", version }] },
    again: refund(80, "Chair"),
    rest: { reverses: "order" },
  });
  const undone = await undo(ledger, `book,key\nmain,${key}\n`);
  const failed = undone.rows
    .filter(({ change }) => change === "now_fails")
    .map((row) => row["key"]);
  expect([failed, await shown(undone.books, "order"), await kept(undone.books)]).toEqual([
    dropped,
    state,
    sum,
  ]);
});

/** In each, the entry "last" fits its item only because of the entry "wrong". */
const dependents: [string, Record<string, NewEntry>, NewEntry][] = [
  [
    "refund",
    { order: furniture, chair: refund(80, "Chair"), wrong: { reverses: "chair" } },
    refund(80, "Chair"),
  ],
  [
    "part",
    { hold: { ...furniture, hold: {} }, wrong: onHold("increase", 80, "Chair") },
    onHold("capture-part", 160, "Chair"),
  ],
];

test.each(dependents)(
  "an undo drops a guarded %s that would exceed its item",
  async (_, before, last) => {
    const { ledger, books } = await openShop(fresh());
    await postAll(books, before);
    const { version } = await books.balance("wallets:ada", "USD");
    await books.post("last", {
      ...last,
      expect: [{ account: "wallets:ada", currency: "USD", version }],
    });
    const undone = await undo(ledger, "book,key\nmain,wrong\n");
    expect(await shown(undone.books, "last")).toBe("undone");
  },
);

/** Resubmits the entries of one ledger that have these keys to another. Returns the reasons of a refusal. */
async function resubmit(from: Ledger, to: Ledger, keys: readonly string[]): Promise<string[]> {
  const path = newPath("jsonl");
  await exportAny(from, { what: "books", format: "jsonl", path });
  const lines = readFileSync(path, "utf8").trimEnd().split("\n");
  const stays = (one: string) => "summary" in JSON.parse(one) || keys.includes(JSON.parse(one).key);
  writeFileSync(path, lines.filter(stays).join("\n"));
  const reasons: string[] = [];
  await resubmitBooks(senderOf(to)!, await checkBooks(path, true), (text) =>
    reasons.push(text),
  ).catch((error: unknown) => expect(error).toBeInstanceOf(UserError));
  return reasons;
}

test.each(dependents)(
  "resubmit refuses a %s that would exceed its item",
  async (_, before, last) => {
    const [from, to] = [await openShop(), await openShop()];
    await postAll(from.books, { ...before, last });
    const keys = [...Object.keys(before).filter((key) => key !== "wrong"), "last"];
    expect(await resubmit(from.ledger, to.ledger, keys)).toEqual([
      expect.stringContaining('for "Chair"'),
    ]);
    expect(await to.books.entry("last")).toBeUndefined();
  },
);

test("an old refund that is resubmitted after a new one keeps to its item, and can be copied again", async () => {
  const { ledger: from } = await raised();
  const { ledger, books } = await openShop();
  await postAll(books, { order: furniture, table: refund(10, "Table") });
  expect(await resubmit(from, ledger, ["chair-1", "chair-2"])).toEqual([
    expect.stringContaining('for "Chair"'),
  ]);
  for (const each of [books, await openBooks(await copyOf(ledger))])
    expect(await shown(each, "order")).toBe("partly_reversed, Chair 0, Table 190");
});

test("the library of the last release is bound too, and shows the same amounts", async () => {
  const path = fresh();
  await (await openShop(path)).ledger.close();
  const { port } = await ServerProcess.start(path);
  onTestFinished(cleanUp);
  const connect = (library: Library): Promise<Books> => {
    const client = library.createClient({ cluster_id: 0n, replica_addresses: [port] });
    onTestFinished(() => client.destroy());
    return library.openBooks(client);
  };
  const old = await connect(releasedLibrary(lastRelease));
  const books = await connect({ createClient, openBooks });
  // That library does not lower a bounce to what the original allows.
  const isBounce = ({ key }: Entry) => ["2", "4", "6"].includes(key);
  const amountsOf = async (each: Books) =>
    (await all(each.entries())).map((entry) => [
      isBounce(entry) ? entry.state : textOf(entry).replace(/Chair |Table /g, ""),
      entry.followers,
      entry.lines.map(({ amount }) => amount),
    ]);
  const steps: NewEntry[] = [
    furniture,
    { reverses: "0" },
    { reverses: "1" },
    { reverses: "0", lines: [back(80, "Chair")] },
    { reverses: "3", lines: [sell(30)] },
    { reverses: "0", lines: [back(30, "Chair")] },
    { reverses: "2", lines: [back(20)] },
    { reverses: "0" },
  ];
  for (const [at, entry] of steps.entries()) {
    await old.post(`${at}`, entry);
    expect(await amountsOf(old), `after ${at}`).toEqual(await amountsOf(books));
    if (at === 5)
      await expect(old.post("twice", entry)).rejects.toMatchObject({ code: "exceeds_original" });
  }
  expect(await kept(books)).toBe(0);
  expect(await all(old.records())).toHaveLength((await all(books.records())).length);
});
