/** Lists that were booked all or none, and limits over a branch, through `export`, `import` and `resubmit`. */
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { momentOf } from "../../src/books/calendar.ts";
import { type Books, type KeyedEntry, type NewEntry, openBooks } from "../../src/books/index.ts";
import { listBooks } from "../../src/books/reads/list-books.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import type { Ledger } from "../../src/embedded/index.ts";
import { type AnyExport, exportAny } from "../../src/tools/copy/export/export-any.ts";
import { checkBooks } from "../../src/tools/copy/import/book-steps.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { resubmitBooks } from "../../src/tools/copy/resubmit/resubmit-books.ts";
import { ada, all, bob, chart, fees, line, openShop } from "../books/shop.ts";
import { openAt } from "../restore/old-ledgers.ts";
import { cleanUp } from "../support/processes/server.ts";
import { closeAll, emptyLedger, newPath } from "./ledgers.ts";

afterAll(closeAll);
afterAll(cleanUp);

const promo = `${ada}:promo`;
const list: KeyedEntry[] = [
  { key: "gift", entry: { lines: [line("bank", promo, 30)] } },
  { key: "order", entry: { hold: { seconds: 3600 }, lines: [line(ada, bob, 90)] } },
  { key: "fee", entry: { lines: [line(promo, fees, 1)] } },
];
const payout: NewEntry = {
  lines: [{ ...line(promo, "bank", "all USD"), upTo: ada, floor: "30 USD" }],
};
const guarded = (account: string, min: string): NewEntry => ({
  lines: [line("bank", fees, 1)],
  expect: [{ account, min }],
});

async function saved(ledger: Ledger, what: AnyExport["what"], range: Partial<AnyExport> = {}) {
  const path = newPath("jsonl");
  return { path, ...(await exportAny(ledger, { what, format: "jsonl", path, ...range })) };
}

async function checked(ledger: Ledger, range?: Partial<AnyExport>) {
  const [accounts, transfers, books] = await Promise.all(
    (["accounts", "transfers", "books"] as const).map((what) => saved(ledger, what, range)),
  );
  const paths = { accounts: accounts!.path, transfers: transfers!.path, books: books!.path };
  return checkFiles({ ...paths, edited: false });
}

async function entriesIn(books: Books) {
  return (await all(books.records())).flatMap((record) => {
    if (record.type !== "entry") return [];
    const { key, by, list, lines, entry } = record;
    return { key, by, list, lines, asked: entry.lines, expect: entry.expect };
  });
}

test("an import keeps lists and limits over a branch, and their retries match", async () => {
  const { ledger, books: old } = await openShop();
  await (await openBooks(ledger, { by: "shop" })).postMany(list, { atomic: true });
  const singles = { payout, group: guarded("wallets", "30 USD"), own: guarded(ada, "30 USD") };
  for (const [key, entry] of Object.entries(singles)) await old.post(key, entry);
  const [files, target] = [await checked(ledger), await emptyLedger()];
  await importLedger(target, files);
  await importLedger(target, files);

  const books = await openBooks(target);
  expect(await entriesIn(books)).toEqual(await entriesIn(old));
  const results = await books.postMany(list, { atomic: true });
  expect(results.map(({ status }) => status)).toEqual(["replayed", "replayed", "replayed"]);
  for (const [key, entry] of Object.entries(singles))
    expect(await books.post(key, entry), key).toMatchObject({ replayed: true });
});

test("an import that level 5 had booked entry by entry is resumed within a list", async () => {
  const { ledger, books } = await openShop();
  await books.postMany(list, { atomic: true });
  const begun = await openAt(5, { chart: (await books.chart())! });
  for (const key of ["top-up", "gift"]) {
    const { date, lines } = (await books.entry(key))!;
    await begun.books.post(key, { date, lines });
  }
  const target = await begun.reopen();
  await importLedger(target.ledger, await checked(ledger));
  expect(await entriesIn(target.books)).toEqual(
    (await entriesIn(books)).map((entry) => ({ ...entry, list: undefined })),
  );
});

test("an export neither ends nor begins within a list", async () => {
  const { ledger, books } = await openShop();
  await (await openBooks(ledger, { book: "other" })).define(chart);
  await books.postMany(list, { atomic: true });
  await books.post("later", { lines: [line("bank", fees, 1)] });
  const timeOf = async (key: string) => momentOf("recorded", (await books.entry(key))!.recorded);
  const [first, last] = [await timeOf("gift"), await timeOf("fee")];
  const rowsOf = async (what: AnyExport["what"], range: Partial<AnyExport>) =>
    (await saved(ledger, what, range)).rows;
  for (const until of [first - 1n, first, await timeOf("order"), last - 1n, last]) {
    const whole = until === last ? list.length : 0;
    expect(await rowsOf("transfers", { until })).toBe(1 + whole);
    expect(await rowsOf("books", { until })).toBe(3 + whole);
    expect(await rowsOf("books", { since: until + 1n })).toBe(4 - whole);
    expect((await checked(ledger, { until })).booksFile!.entries).toBe(1 + whole);
  }
});

/** Exports what `work` does to a shop, as the lines of a file. */
async function laterLines(work: (books: Books) => Promise<unknown>): Promise<string[]> {
  const { ledger, books } = await openShop();
  const { latest } = await listBooks(senderOf(ledger)!);
  await work(books);
  return readFileSync((await saved(ledger, "books", { since: latest + 1n })).path, "utf8").split(
    "\n",
  );
}

async function resubmit(ledger: Ledger, lines: readonly string[]): Promise<void> {
  const path = newPath("jsonl");
  writeFileSync(path, lines.join("\n"));
  await resubmitBooks(senderOf(ledger)!, await checkBooks(path, true), () => {});
}

test("resubmit books no part of a list", async () => {
  const lines = await laterLines((books) => books.postMany(list, { atomic: true }));
  const { ledger, books } = await openShop();
  for (const deleted of list.keys()) {
    const rest = lines.filter((_, at) => at !== deleted);
    await expect(resubmit(ledger, rest)).rejects.toThrow("keep or delete a list as a whole");
  }
  await books.post("spent", { lines: [line(ada, bob, 20)] });
  await expect(resubmit(ledger, lines)).rejects.toThrow("only a part of the file, or none");
  expect(await books.entry("gift")).toBeUndefined();
  await books.post("back", { reverses: "spent" });
  await resubmit(ledger, lines);
  expect((await entriesIn(books)).at(-1)).toMatchObject({ key: "fee", list: { position: 2 } });
});

test("resubmit judges a bound on its branch, unless the line says exact", async () => {
  const lines = await laterLines(async (books) => {
    await books.post("gift", list[0]!.entry);
    await books.post("guarded", guarded(ada, "110 USD"));
  });
  const { ledger, books } = await openShop();
  await expect(resubmit(ledger, lines.slice(1))).rejects.toThrow("only a part");
  const exact = lines.map((text) => text.replace('"min"', '"exact":true,"min"'));
  await expect(resubmit(ledger, exact)).rejects.toThrow("only a part");
  await resubmit(ledger, lines);
  expect(await books.entry("guarded")).toMatchObject({ state: "posted" });
});
