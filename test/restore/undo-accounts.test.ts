/** An undo, and what follows it, where later entries depend on the accounts that a removed one had opened. */
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, expect, onTestFinished, test } from "vitest";
import {
  type Books,
  type Chart,
  type KeyedEntry,
  type NewEntry,
  openBooks,
} from "../../src/books/index.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { exportAny } from "../../src/tools/copy/export/export-any.ts";
import { checkBooks } from "../../src/tools/copy/import/book-steps.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { resubmitBooks } from "../../src/tools/copy/resubmit/resubmit-books.ts";
import { all, line, unchecked } from "../books/shop.ts";
import { cleanUp } from "../support/processes/server.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";
import { libraryAt, openAt } from "./old-ledgers.ts";
import { fresh, undo } from "./undo-entries.ts";

afterAll(cleanUp);

const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: {
    bank: { type: "asset" },
    "staff:*": { type: "liability" },
    "sellers:*:earnings": { type: "liability" },
    "sellers:*:owes": { type: "asset" },
    "cards:*": { type: "asset" },
  },
};

async function inMemory() {
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  return { ledger, books: await openBooks(ledger, { chart }) };
}

const times = <T>(length: number, make: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => make(index));

async function exported(ledger: Ledger, what: "accounts" | "transfers" | "books"): Promise<string> {
  const path = `${fresh()}.jsonl`;
  await exportAny(ledger, { what, format: "jsonl", path });
  return path;
}

async function imported(from: Ledger): Promise<Books> {
  const [accounts, transfers, books] = [
    await exported(from, "accounts"),
    await exported(from, "transfers"),
    await exported(from, "books"),
  ];
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  await importLedger(ledger, await checkFiles({ accounts, transfers, books, edited: false }));
  return openBooks(ledger);
}

/** An export without the lines of these keys. */
async function partOf(ledger: Ledger, without: RegExp): Promise<string> {
  const path = await exported(ledger, "books");
  const lines = readFileSync(path, "utf8").split("\n");
  writeFileSync(path, lines.filter((text) => !without.test(text)).join("\n"));
  return path;
}

/** Returns the reasons for which it stops. */
async function resubmit(ledger: Ledger, path: string): Promise<string> {
  const reasons: string[] = [];
  await resubmitBooks(senderOf(ledger)!, await checkBooks(path, true), (why) =>
    reasons.push(why),
  ).catch((error: Error) => reasons.push(error.message));
  return reasons.join("\n");
}

async function listed(books: Books): Promise<string[]> {
  return (await all(books.records())).flatMap((record) =>
    record.type === "entry" && record.list ? `${record.key} ${record.list.size}` : [],
  );
}

/** With the longest names, 1,400 accounts are too many to open in one request. */
const person = (number: number): string => `staff:${String(number).padStart(194, "0")}`;
const payroll = (name: string): KeyedEntry[] =>
  times(7, (team) => ({
    key: `${name}-${team}`,
    entry: { lines: times(200, (at) => line("bank", person(200 * team + at), 1)) },
  }));

nightlyTest(
  "a list stays a list if it cannot open all its accounts, also when it is imported or resubmitted",
  async () => {
    const { ledger, books, reopen } = await openAt(6, { chart });
    const other = await libraryAt(6).openBooks(ledger, { book: "other", chart });
    const [bonus, salary] = [payroll("bonus"), payroll("salary")];
    await books.update(person(0), { frozen: true });
    for (const [{ entry }] of [bonus, salary] as [KeyedEntry][])
      entry.force = [{ account: person(0), past: ["frozen"] }];
    await books.postMany(bonus);
    // The first call occupies the session, so that the others share a bundle.
    await Promise.all([
      ledger.lookupAccounts([1n]),
      other.post("sale", { lines: [line("bank", "staff:ada", 1)] }),
      books.postMany(salary, { atomic: true }),
    ]);
    const list = await listed(books);
    expect(list).toHaveLength(7);

    const undone = await undo(ledger, `key\n${bonus.map(({ key }) => key).join("\n")}`);
    expect(undone.changes).toEqual(bonus.map(({ key }) => `removed ${key}`));
    expect(undone.stdout).toContain("holds of zero that open accounts for later entries: 7\n");
    const [raised, target] = [await reopen(), await inMemory()];
    const part = await partOf(raised.ledger, /"key":"bonus|"type":"chart"|"book":"other"/);
    for (const _ of ["first", "repeated"]) expect(await resubmit(target.ledger, part)).toBe("");
    for (const each of [undone.books, await imported(undone.ledger), target.books]) {
      expect(await listed(each)).toEqual(list);
      expect(await each.balance("staff", "USD")).toMatchObject({ posted: "1400.00 USD" });
      expect(await all(each.entries({ state: "held" }))).toEqual([]);
    }
    expect((await undone.books.entry("salary-0"))!.recorded).toBe(
      (await raised.books.entry("salary-0"))!.recorded,
    );
  },
);

nightlyTest(
  "an entry stays if it cannot open all its accounts, and a later undo takes the new log",
  async () => {
    const { ledger, books } = await openAt(6, { chart });
    const name = (number: number): string => `staff:${String(number).padStart(46, "0")}`;
    const lines = times(920, (at) => line(name(2 * at), name(2 * at + 1), 1));
    await books.post("early", { lines: [line("bank", "staff:ada", 1)] });
    await expect(books.post("large", { lines })).rejects.toMatchObject({ code: "too_large" });
    // A hold makes no entry late, and neither must what takes its place.
    await books.post("wrong-1", { date: "2024-03-01", hold: {}, lines: lines.slice(0, 460) });
    await books.post("wrong-2", { date: "2024-03-01", hold: {}, lines: lines.slice(460) });
    await books.post("large", { date: "2024-02-01", lines });
    const undone = await undo(ledger, "key\nwrong-1\nwrong-2");
    expect(undone.changes).toEqual(["removed wrong-1", "removed wrong-2"]);
    const again = await undo(undone.ledger, "key\nearly");
    expect(again.changes).toEqual(["removed early"]);
    expect(await again.books.entry("large")).toMatchObject({ state: "posted" });
  },
);

test("a list stays if reading the settings of its accounts would use up its work", async () => {
  const { ledger, books, reopen } = await openAt(6, { chart });
  const pay = (name: string): KeyedEntry[] =>
    times(3, (team) => ({
      key: `${name}-${team}`,
      entry: { lines: times(70, (at) => line("bank", `staff:${team % 2}-${at}`, 1)) },
    }));
  // JSON doubles these.
  const tags = Object.fromEntries(times(32, (at) => [`tag-${at}`, '"'.repeat(480)]));
  await Promise.all(times(140, (at) => books.update(`staff:${at % 2}-${at >> 1}`, { tags })));
  const paySalary = async () => (await books.postMany(pay("salary"), { atomic: true }))[2];
  expect(await paySalary()).toMatchObject({ code: "too_large" });
  await books.postMany(pay("bonus"));
  expect(await paySalary()).toMatchObject({ status: "booked" });

  const undone = await undo(ledger, "key\nbonus-0\nbonus-1\nbonus-2");
  const [raised, target] = [await reopen(), await inMemory()];
  expect(
    await resubmit(target.ledger, await partOf(raised.ledger, /"key":"bonus|"type":"chart"/)),
  ).toBe("");
  for (const each of [undone.books, target.books]) {
    expect(await listed(each)).toEqual(await listed(raised.books));
    expect(await each.balance("staff", "USD")).toMatchObject({
      posted: "210.00 USD",
      incoming: "0.00 USD",
    });
  }
});

const [bob, earnings, owes] = ["sellers:bob", "sellers:bob:earnings", "sellers:bob:owes"];
const payout = (amount: number): NewEntry => ({
  lines: [line(earnings, "bank", amount)],
  expect: [{ account: bob, min: "0 USD" }],
});

test.each(firstInCi(1, [levelLatest.number, 7, 6]))(
  "a guard keeps its side in an undo at level %i, and when it is resubmitted",
  async (level) => {
    const { ledger, books: opened, reopen } = await openAt(level, { chart });
    // Only an earlier library sends a guard without a side there.
    const books = level === levelLatest.number ? unchecked(opened) : opened;
    await books.post("wrong", { lines: [line("bank", earnings, 100)] });
    await books.post("fee", { lines: [line(owes, "bank", 30)] });
    await books.post("sale", { lines: [line("bank", earnings, 100)] });
    await books.post("valid", payout(50));
    await books.post("too much", payout(100));
    const undone = await undo(ledger, "key\nwrong");
    expect(undone.changes).toEqual(["removed wrong", "now_fails too much expectation_failed"]);
    expect(await undone.books.post("valid", payout(50))).toMatchObject({ replayed: true });
    expect(undone.stdout).toContain(level === 6 ? "holds of zero" : "groups whose sign changes");

    const dropped = /now fail are in '(.*?)'/.exec(undone.stdout)![1]!;
    expect(await resubmit(undone.ledger, dropped)).toContain("would have -80.00 USD, not at least");
    await undone.books.post("right", { lines: [line("bank", earnings, 90)] });
    expect(await resubmit(undone.ledger, dropped)).toBe("");

    const target = await inMemory();
    const part = await partOf((await reopen()).ledger, /"key":"wrong"|"type":"chart"/);
    expect(await resubmit(target.ledger, part)).toContain("would have -80.00 USD, not at least");
    expect(await target.books.entry("too much")).toBeUndefined();
    expect(await target.books.post("valid", payout(50))).toMatchObject({ replayed: true });
  },
);

test("an import takes what level 6 has let pass", async () => {
  const { books, reopen } = await openAt(6, { chart });
  const authorization: NewEntry = {
    hold: {},
    lines: [line("cards:ada", "bank", 900)],
    expect: [{ account: "cards", max: "1000 USD" }],
  };
  await books.post("fee", { lines: [line(owes, "bank", 30)] });
  await books.post("sale", { lines: [line("bank", earnings, 100)] });
  const entries = { backwards: payout(100), first: authorization, beyond: authorization };
  for (const [key, entry] of Object.entries(entries)) await books.post(key, entry);
  const copy = await imported((await reopen()).ledger);
  for (const [key, entry] of Object.entries(entries))
    expect(await copy.post(key, entry), key).toMatchObject({ replayed: true });
});

test("a stated side is imported and resubmitted, and a damaged one is refused", async () => {
  const { ledger, books } = await inMemory();
  const stated: NewEntry = {
    ...payout(50),
    expect: [{ account: earnings, max: "-50 USD", side: "credit" }],
  };
  stated.expect!.push({ account: bob, min: "50 USD", side: "debit" });
  await books.post("stated", stated);
  expect((await (await imported(ledger)).entry("stated"))!.expect).toEqual(
    (await books.entry("stated"))!.expect,
  );
  const part = await partOf(ledger, /"type":"chart"/);
  expect(await resubmit((await inMemory()).ledger, part)).toBe("");

  const text = readFileSync(part, "utf8");
  writeFileSync(part, text.replace('"side":"debit"', '"side":"left"'));
  await expect(checkBooks(part, true)).rejects.toThrow(/line 1: .*"debit" or "credit"/);
  writeFileSync(part, text.replace('"entry":{', '"sides":["debit"],"entry":{'));
  await expect(checkBooks(part, true)).rejects.toThrow("no record of a book");
});
