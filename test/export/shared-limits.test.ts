/** Export, import and resubmit of books with shared limits, and the dry run of a journal. */
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, type Chart, type NewEntry, openBooks } from "../../src/books/index.ts";
import { type SendRequest, senderOf } from "../../src/client/raw-requests.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { exportAny } from "../../src/tools/copy/export/export-any.ts";
import { checkBooks } from "../../src/tools/copy/import/book-steps.ts";
import { writeBooks } from "../../src/tools/copy/import/write-books.ts";
import { resubmitBooks } from "../../src/tools/copy/resubmit/resubmit-books.ts";
import { importJournal } from "../../src/tools/journal-import/import-journal.ts";
import { defineUntilCrash } from "../books/crashed-define.ts";
import { all, codeOf, line, unchecked } from "../books/shop.ts";
import { cleanUp } from "../support/processes/server.ts";
import { closeAll, emptyLedger, newPath } from "./ledgers.ts";

afterAll(closeAll);
afterAll(cleanUp);

const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: {
    network: { type: "liability" },
    "credit:*": { type: "asset" },
    "sellers:*:earnings": { type: "liability" },
    "sellers:*:owes": { type: "asset" },
  },
};
const shared = { "credit:*": { side: "debit", max: "1000" } } as const;
const spend = (card: string | number, sum: number): NewEntry => ({
  lines: [line(`credit:acme:${card}`, "network", sum)],
});

/** The firm has spent 300 USD with more cards than one count joins. */
async function openFirm() {
  const clock = { ms: Date.now() - 3_600_000 };
  const ledger = await openLedger(":memory:", { now: () => clock.ms });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger, { chart });
  const lines = Array.from({ length: 300 }, (_, card) => line(`credit:acme:${card}`, "network", 1));
  await books.post("cards", { lines });
  return { ledger, books, clock };
}

async function saved(ledger: Ledger, since?: bigint): Promise<string> {
  const path = newPath("jsonl");
  await exportAny(ledger, { what: "books", format: "jsonl", path, since });
  return path;
}

async function expectRoom(books: Books, sum: number): Promise<void> {
  const dryRun = (amount: number) =>
    codeOf(books.post("probe", spend(0, amount), { dryRun: true }));
  expect([await dryRun(sum), await dryRun(sum + 0.01)]).toEqual(["ok", "above_maximum"]);
}

test("an import books what was booked under a limit, wherever it is interrupted", async () => {
  const { ledger, books, clock } = await openFirm();
  await books.post("before", spend(1, 900));
  await defineUntilCrash(ledger, "main", shared, 7);
  await books.post("meanwhile", spend("new", 100));
  await books.define({ shared });
  const force: NewEntry["force"] = [{ account: "credit:acme:2", past: ["limits"] }];
  await books.post("forced", { ...spend(2, 50), hold: {}, force });
  await books.post("captured", { settles: "forced" });
  await books.update("credit:acme", { shared: { max: "2000" } });
  await books.post("expires", { ...spend(3, 650), hold: { seconds: 60 } });
  clock.ms += 61_000;
  const guard = { account: "credit:acme", max: "2000 USD" };
  await books.post("guarded", { ...spend(4, 600), hold: {}, expect: [guard] });
  const file = await checkBooks(await saved(ledger));

  const target = await emptyLedger();
  const send = senderOf(target)!;
  // It stops between the two counts, then before the chart with the limit, and then after it.
  for (let changesLeft of [3, 1, 2]) {
    const failing: SendRequest = (request) => {
      if (request.operation === Operation.changeBook) changesLeft -= 1;
      return changesLeft < 0 ? Promise.reject(new Error("cut off")) : send(request);
    };
    await expect(writeBooks(failing, file)).rejects.toThrow("cut off");
  }
  await writeBooks(send, file);
  await expectRoom(await openBooks(target), 50);
});

test("a count that was exported halfway goes on in the copy", async () => {
  const { ledger } = await openFirm();
  await defineUntilCrash(ledger, "main", shared, 7);
  const target = await emptyLedger();
  await writeBooks(senderOf(target)!, await checkBooks(await saved(ledger)));
  const copy = await openBooks(target);
  expect((await copy.chart())!.shared).toEqual({ "credit:*": { side: "debit", counting: true } });
  await copy.define({ shared });
  await expectRoom(copy, 700);
});

/** Exports what `work` does to a firm, for another firm. @param both - Happens to both before. */
async function laterRecords(
  work: (books: Books) => Promise<unknown>,
  both?: (books: Books) => Promise<unknown>,
) {
  const [source, { ledger, books, clock }] = [await openFirm(), await openFirm()];
  for (const each of [source.books, books]) await both?.(each);
  const sinceMs = clock.ms + 1000;
  for (const each of [source.clock, clock]) each.ms = sinceMs + 1000;
  await work(source.books);
  const path = await saved(source.ledger, BigInt(sinceMs) * 1_000_000n);
  const reasons: string[] = [];
  const resubmit = async () =>
    resubmitBooks(senderOf(ledger)!, await checkBooks(path, true), (text) => reasons.push(text));
  const lines = readFileSync(path, "utf8").split("\n");
  const drop = (at: number) => writeFileSync(path, lines.toSpliced(at, 1).join("\n"));
  return { books, reasons, resubmit, drop };
}

test.each([
  ["the whole file", null, 1600],
  ["a file without the declaration", 0, 1600],
  ["a file without the branch's own limit", 3, 600],
])("resubmit brings a shared limit back from %s", async (_, dropped, room) => {
  const { books, resubmit, drop } = await laterRecords(async (books) => {
    await books.define({ shared });
    await books.post("later", spend(1, 100));
    await books.update("credit:acme", { shared: { max: "2000" } });
    await books.update("credit:acme", { title: "Acme" });
  });
  if (dropped !== null) drop(dropped);
  await resubmit();
  const records = await all(books.records());
  await resubmit();
  expect(await all(books.records())).toEqual(records);
  await expectRoom(books, room);
});

const ofSellers = { shared: { "sellers:*": { side: "credit" } } } as const;
/** The fee comes first, so without a pattern the branch counts on the debit side. 70 USD are due. */
const sell = (books: Books) =>
  books.post("sale", {
    lines: [line("sellers:bob:owes", "network", 30), line("network", "sellers:bob:earnings", 100)],
  });
const payout = (bound: { min: string } | { max: string }): NewEntry => ({
  lines: [line("sellers:bob:earnings", "network", 50)],
  expect: [{ account: "sellers:bob", ...bound }],
});

test("resubmit judges a guard on the side of the sum that it had read", async () => {
  const { books, resubmit } = await laterRecords(
    async (books) => {
      await books.post("payout", payout({ min: "0 USD" }));
      await books.define({ currencies: { EUR: 2 } });
    },
    (books) => sell(books).then(() => books.define(ofSellers)),
  );
  await resubmit();
  expect(await books.entry("payout")).toBeDefined();
});

test("resubmit stops at a guard that a shared pattern would turn", async () => {
  const { books, reasons, resubmit } = await laterRecords(async (books) => {
    // As an earlier release has booked it, without a side.
    await unchecked(books).post("payout", payout({ max: "20 USD" }));
    await books.define(ofSellers);
  }, sell);
  await books.define(ofSellers);
  await expect(resubmit()).rejects.toThrow("only a part of the file");
  expect(reasons).toEqual([expect.stringMatching(/line 1: .* would now count credits.*"side"/)]);
});

test("the dry run of a journal adds its rows to the sums, with holds and a branch's own limit", async () => {
  const { books } = await openFirm();
  await books.post("held", { ...spend(1, 100), hold: {} });
  await books.define({ shared: { ...shared, "credit:*:*": { side: "debit", min: "-5" } } });
  await books.update("credit:small", { shared: { max: "10" } });
  const rows = [
    "credit:acme:a,network,400",
    "credit:acme:b,network,201",
    "credit:acme:b,network,200",
    "credit:acme:c,credit:acme:a,300",
    "credit:small:a,network,6",
    "credit:small:b,network,5",
    "network,credit:acme:a:x,106",
  ];
  const path = newPath("csv");
  const text = rows.map((row) => `2024-02-01,${row}\n`).join("");
  writeFileSync(path, `date,debit,credit,amount\n${text}`);
  const { problems, booked } = await importJournal(books, path, { currency: "USD" });
  expect(booked).toBe(0);
  expect(problems.map((each) => `${each.line} ${each.message}`)).toEqual([
    expect.stringContaining("3 credit:acme would reach 1001.00 USD"),
    expect.stringContaining("7 credit:small would reach 11.00 USD"),
    expect.stringContaining("8 credit:acme:a would have -6.00 USD"),
  ]);
});

test("the dry run of a journal adds its rows to a branch that update has limited", async () => {
  const { books } = await openFirm();
  await books.post("held", { ...spend(1, 100), hold: {} });
  await books.update("credit:acme", { max: "1000" });
  await books.update("credit:alone", { max: "1", exact: true });
  const rows = [
    "acme:a,network,400",
    "alone:a,network,9",
    "acme,network,201",
    "acme:b,network,200",
  ];
  const path = newPath("csv");
  const text = rows.map((row) => `2024-02-01,credit:${row}\n`).join("");
  writeFileSync(path, `date,debit,credit,amount\n${text}`);
  const { problems, booked } = await importJournal(books, path, { currency: "USD" });
  expect([booked, ...problems.map((each) => `${each.line} ${each.message}`)]).toEqual([
    0,
    expect.stringContaining("4 credit:acme would reach 1001.00 USD"),
  ]);
});

test("an import keeps which settings cover their branch, and the amounts of upTo", async () => {
  const { ledger, books } = await openFirm();
  await books.update("credit:acme", { max: "1", frozen: true, exact: true });
  await books.post("below", spend(1, 100));
  await books.update("credit:acme", { max: "1000" });
  await books.post("debt", {
    lines: [line("credit:b", "network", 9), line("network", "credit:b:c", 4)],
  });
  const repay = { ...line("network", "credit:b", "all USD"), upTo: "credit:b" };
  await books.post("covered", { lines: [repay] });
  await books.post("exact", { lines: [{ ...repay, exact: true }] });
  const target = await emptyLedger();
  const file = await checkBooks(await saved(ledger));
  await writeBooks(senderOf(target)!, file);
  // A repetition compares the records with the file.
  await writeBooks(senderOf(target)!, file);
  const copy = await openBooks(target);
  expect(await copy.account("credit:acme")).toMatchObject({ max: "1000", exact: ["frozen"] });
  await expectRoom(copy, 600);
  const entries = await Promise.all(["covered", "exact"].map((key) => copy.entry(key)));
  expect(entries.map((each) => each!.lines[0]!.amount)).toEqual(["5.00 USD", "4.00 USD"]);
});

test.each([null, 0, 1])(
  "resubmit lets a limit cover its branch without line %s",
  async (dropped) => {
    const { books, resubmit, drop } = await laterRecords(async (books) => {
      await books.update("credit:acme", { title: "Acme" });
      await books.update("credit:acme", { max: "500" });
      await books.update("credit:acme", { max: "1000" });
      await books.update("credit:acme", { title: "Acme Inc." });
    });
    if (dropped !== null) drop(dropped);
    await resubmit();
    const records = await all(books.records());
    await resubmit();
    expect(await all(books.records())).toEqual(records);
    await expectRoom(books, 700);
  },
);
