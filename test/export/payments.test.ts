/** The entries and settings of format level 5 through `export`, `import` and `resubmit`. */
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { listBooks } from "../../src/books/reads/list-books.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { exportAny } from "../../src/tools/copy/export/export-any.ts";
import { checkBooks } from "../../src/tools/copy/import/book-steps.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { resubmitBooks } from "../../src/tools/copy/resubmit/resubmit-books.ts";
import { ada, all, bob, chart, codeOf, fees, line, openShop } from "../books/shop.ts";
import { closeAll, emptyLedger, newPath } from "./ledgers.ts";

afterAll(closeAll);

async function saved(ledger: Ledger, what: "accounts" | "transfers" | "books", since?: bigint) {
  const path = newPath("jsonl");
  await exportAny(ledger, { what, format: "jsonl", path, ...(since && { since }) });
  return path;
}

const checked = async (ledger: Ledger) =>
  checkFiles({
    accounts: await saved(ledger, "accounts"),
    transfers: await saved(ledger, "transfers"),
    books: await saved(ledger, "books"),
    edited: false,
  });

const part = (settles: string, action: NewEntry["action"], amount: number): NewEntry => ({
  settles,
  action,
  lines: [line(ada, bob, amount)],
});
const payout: NewEntry = {
  lines: [{ ...line(ada, "bank", "all USD"), upTo: ada, floor: "5 USD" }],
};
const day = { seconds: 86_400 };

const entries: Record<string, NewEntry> = {
  open: { hold: day, lines: [line(ada, bob, 20), { ...line(ada, fees, 1), memo: "Fee" }] },
  "open-1": part("open", "capture-part", 6),
  "open-2": part("open", "increase", 3),
  "open-3": part("open", "release-part", 2),
  overdue: { hold: { seconds: 3600 }, lines: [line(ada, bob, 5)] },
  "overdue-1": part("overdue", "capture-part", 1),
  ended: { hold: day, lines: [line(ada, bob, 10)] },
  "ended-1": part("ended", "capture-part", 4),
  "ended-2": { settles: "ended", action: "capture" },
  first: { hold: {}, lines: [line(ada, fees, 10)] },
  second: {
    settles: "first",
    hold: day,
    lines: [{ ...line(ada, fees, 30), upTo: ada, floor: "50 USD" }, line("bank", fees, "rest")],
  },
  payout,
  chargeback: { lines: [line(ada, "bank", 40)], force: [{ account: ada, past: ["limits"] }] },
};

async function factsIn(books: Books) {
  const balances = await Promise.all([ada, bob, fees].map((name) => books.balance(name, "USD")));
  return {
    entries: (await all(books.entries()))
      .map(({ recorded, hold, ...entry }) => entry)
      .sort((a, b) => a.key.localeCompare(b.key)),
    balances: balances.map(({ version, ...balance }) => balance),
  };
}

test("an import keeps amounts, parts and deadlines, can be resumed, and retries still match", async () => {
  const startMs = Date.now() - 10 * 3_600_000;
  const ledger = await openLedger(":memory:", { now: () => startMs });
  onTestFinished(() => ledger.close());
  const posters = await Promise.all(["a", "b"].map((by) => openBooks(ledger, { by })));
  const old = posters[0]!;
  await old.define(chart);
  await old.post("top-up", { lines: [line("bank", ada, 100)] });
  for (const [index, [key, entry]] of Object.entries(entries).entries())
    await posters[index % 2]!.post(key, entry);
  const files = await checked(ledger);
  const target = await emptyLedger();
  await importLedger(target, files);
  await importLedger(target, files);

  const books = await openBooks(target);
  expect(await factsIn(books)).toEqual(await factsIn(old));
  expect((await books.entry("open"))!.hold!.seconds).toBeLessThanOrEqual(14 * 3600 + 1);
  expect((await books.entry("overdue"))!.hold).toEqual({ seconds: 61 });
  for (const [key, entry] of Object.entries(entries)) {
    const { lines } = (await old.entry(key))!;
    expect(await books.post(key, entry), key).toMatchObject({ replayed: true, lines });
  }
});

test("a release that a lock has moved keeps its day, and its retry still matches", async () => {
  const { ledger, books: old } = await openShop();
  await old.post("hold", { date: "2024-01-15", hold: {}, lines: [line(ada, bob, 9)] });
  await old.lock({ through: "2024-01-31" });
  const release = { ...part("hold", "release-part", 2), date: "2024-01-20" };
  await old.post("less", release);
  const target = await emptyLedger();
  await importLedger(target, await checked(ledger));
  const books = await openBooks(target);
  expect(await books.post("less", release)).toMatchObject({ replayed: true, date: "2024-02-01" });
  for (const other of [{ date: "2024-02-02" }, { lines: [line(ada, bob, 3)] }])
    expect(await codeOf(books.post("less", { ...release, ...other }))).toBe("key_reused");
});

test("no entry passes the freeze of its branch when several posters share requests", async () => {
  const { ledger } = await openShop();
  const [a, b] = await Promise.all(["a", "b"].map((by) => openBooks(ledger, { by })));
  const sale = { lines: [line("bank", fees, 1)] };
  await a!.post("first", sale);
  await b!.post("before", sale);
  await a!.update("income", { frozenBelow: true });
  await b!.update("income", { frozenBelow: false });
  await a!.post("after", sale);
  await a!.update("income", { frozenBelow: true });
  const target = await emptyLedger();
  await importLedger(target, await checked(ledger));
  expect(await codeOf((await openBooks(target)).post("last", sale))).toBe("account_frozen");
});

/** Exports what `work` does to a shop, for another shop. */
async function laterRecords(work: (books: Books) => Promise<unknown>) {
  const [{ ledger, books }, source] = [await openShop(), await openShop()];
  const { latest } = await listBooks(senderOf(source.ledger)!);
  await work(source.books);
  const path = await saved(source.ledger, "books", latest + 1n);
  const reasons: string[] = [];
  const resubmit = async () =>
    resubmitBooks(senderOf(ledger)!, await checkBooks(path, true), (text) => reasons.push(text));
  return { books, path, reasons, resubmit };
}

test("resubmit books what was booked, and changes only the freeze of a branch", async () => {
  const { books, resubmit } = await laterRecords(async (source) => {
    await source.post("payout", payout);
    await source.update("wallets", { frozenBelow: true });
  });
  await books.post("more", { lines: [line("bank", ada, 50)] });
  await resubmit();
  await resubmit();
  expect(await books.balance(ada, "USD")).toMatchObject({ posted: "55.00 USD" });
  expect(await codeOf(books.post("late", payout))).toBe("account_frozen");
});

test("resubmit stops at a payout that was posted again with another amount", async () => {
  const { books, reasons, resubmit } = await laterRecords((source) => source.post("out", payout));
  await books.post("more", { lines: [line("bank", ada, 50)] });
  await books.post("out", payout);
  await expect(resubmit()).rejects.toThrow("only a part");
  expect(reasons).toEqual([expect.stringContaining("with other amounts")]);
});

test("resubmit does not thaw a branch that was frozen after the restore", async () => {
  const { books, reasons, resubmit } = await laterRecords(async (source) => {
    for (const frozenBelow of [true, false]) await source.update(ada, { frozenBelow });
  });
  await books.update(ada, { frozenBelow: true });
  await expect(resubmit()).rejects.toThrow("only a part");
  expect(reasons).toEqual([expect.stringContaining("would lift a freeze")]);
});

test.each([
  ['"increase"', '"grow"', "line 2: action must be one of"],
  [/,"lines":\[[^\]]*\]\}$/m, ',"lines":[]}', "line 1: an entry with upTo needs a booked line"],
])("a file in which %s became %s is refused before any write", async (from, to, message) => {
  const { books, path, resubmit } = await laterRecords(async (source) => {
    await source.post("hold", { hold: {}, lines: [{ ...line(ada, bob, 9), upTo: ada }] });
    await source.post("more", part("hold", "increase", 1));
  });
  writeFileSync(path, readFileSync(path, "utf8").replace(from, to));
  await expect(resubmit()).rejects.toThrow(message);
  expect(await books.entry("hold")).toBeUndefined();
});
