/**
 * What earlier programs stored in other ways than today's: entries past guards that did not bind, changes to books whose
 * features the program did not know, and exports that lack fields. README.md says which program wrote which file.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { ada, bob, line } from "../books/shop.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, startFresh } from "../support/processes/server.ts";
import { authorization, payout, shared, sided, spend, unbound } from "./earlier-books.ts";
import { unpacked } from "./released.ts";

afterAll(cleanUp);

const archive = "earlier-programs.tar.xz";

async function opened(name: string, book = "main"): Promise<Books> {
  const ledger = await openLedger(join(unpacked(archive, name), name));
  onTestFinished(() => ledger.close());
  return openBooks(ledger, { book });
}

async function imported(name: string, entries: number) {
  const names = ["books", "accounts", "transfers"].map((what) => `${name}-${what}.jsonl`);
  const folder = unpacked(archive, ...names);
  const [booksFile, ...plainFiles] = names.map((each) => join(folder, each));
  const { port } = (await startFresh()).server;
  const args = ["import", `--addresses=${port}`, `--books=${booksFile}`, ...plainFiles];
  expect(await pacioliHere(args)).toMatchObject({
    stdout: expect.stringMatching(`${entries} entr(y|ies) of books; all balances match`),
  });
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  onTestFinished(() => client.destroy());
  return { books: await openBooks(client), text: readFileSync(booksFile!, "utf8") };
}

test("entries that 0.4.0 booked past their guards can be retried, and the same guards bind new ones", async () => {
  const books = await opened("guards.pacioli");
  for (const [key, entry] of Object.entries(unbound))
    expect(await books.post(key, entry), key).toMatchObject({ replayed: true });
  expect(await books.post("paid out", payout("ada", 100, "credit"))).toMatchObject({
    replayed: true,
  });
  await expect(books.post("backwards", payout("bob", 100))).rejects.toMatchObject({
    code: "malformed",
    message: expect.stringContaining("side"),
  });
  await expect(books.post("backwards", payout("bob", 100, "credit"))).rejects.toMatchObject({
    code: "expectation_failed",
    account: "sellers:bob",
    message: expect.stringContaining("would have -30.00 USD, not at least 0.00 USD"),
  });
  await expect(books.post("third", authorization)).rejects.toMatchObject({
    code: "expectation_failed",
    account: "cards:acme",
    message: expect.stringContaining("would have 2700.00 USD, not at most 1000.00 USD"),
  });
});

test("an export of 0.4.0 lacks the sides of guards, and its copy still answers their retries", async () => {
  const { books, text } = await imported("no-sides", 8);
  expect(text).not.toContain('"side"');
  for (const [key, entry] of Object.entries({ ...unbound, ...sided }))
    expect(await books.post(key, entry), key).toMatchObject({ replayed: true });
});

test("an export of 0.2.0 is imported with the records that follow its last plain row", async () => {
  const { books } = await imported("late-records", 2);
  expect(await books.chart()).toMatchObject({ lockedThrough: "2024-01-31" });
  expect(await books.account(bob)).toMatchObject({ frozen: true });
  expect(await books.balance(ada, "USD")).toMatchObject({ available: "80.00 USD" });
});

async function expectSharedLimits(books: Books): Promise<void> {
  expect(await books.chart()).toMatchObject({ shared, inherit: true, revision: 2 });
  expect(await books.account("wallets:ada")).toMatchObject({ title: "Ada", tags: { vip: "1" } });
  const overdraft = (sum: number) => ({ lines: [line("wallets:ada:x", "network", sum)] });
  for (const [entry, account, code] of [
    [spend("acme:bob", 400.01), "credit:acme", "above_maximum"],
    [spend("acme:bob", "1001 EUR"), "credit:acme", "above_maximum"],
    [spend("small:bob", 10.01), "credit:small", "above_maximum"],
    [overdraft(5.01), "wallets:ada", "below_minimum"],
  ] as const)
    await expect(books.post("refused", entry)).rejects.toMatchObject({ code, account });
  expect(await books.post("allowed", overdraft(5))).toMatchObject({ replayed: false });
}

test("the charts and settings that 0.5.0 changed keep their shared limits", async () => {
  await expectSharedLimits(await opened("mixed.pacioli"));
});

test("an export of 0.5.0 has shared limits, and is imported with the rules as they were stated", async () => {
  const { books, text } = await imported("shared-limits", 1);
  expect(text).toContain('"counting":true');
  expect(await books.chart()).toEqual(await (await opened("mixed.pacioli")).chart());
  await expectSharedLimits(books);
});

test("a chart to which 0.3.0 added a currency keeps its inherited limits", async () => {
  const books = await opened("mixed.pacioli", "limits");
  expect(await books.chart()).toMatchObject({ revision: 3, fiscalYearStart: "04-01" });
  expect(await books.account("wallets:guests:cy")).toMatchObject({ min: "0", max: "150" });
  expect((await books.account("wallets:staff:cy"))!.min).toEqual({ JPY: "0", CHF: "0" });
  const out = books.post("out", { lines: [line("wallets:guests:cy", "bank", 1)] });
  await expect(out).rejects.toMatchObject({ code: "below_minimum" });
});

test("a capture with empty lines and a guard that 0.3.0 booked can be retried", async () => {
  const books = await opened("mixed.pacioli", "captures");
  const capture = { settles: "order", action: "capture" as const, lines: [] };
  const lines = [line("bank", bob, 5)];
  expect(await books.post("shipment", capture)).toMatchObject({ replayed: true, lines });
  expect(await books.postMany([{ key: "shipment", entry: capture }])).toMatchObject([
    { status: "replayed" },
  ]);
  const guarded = { lines: [line("bank", bob, 1)], expect: [{ account: bob, min: "1 USD" }] };
  expect(await books.post("own", guarded)).toMatchObject({ replayed: true });
});

test("a branch whose title 0.2.0 changed stays frozen", async () => {
  const books = await opened("mixed.pacioli", "frozen");
  expect(await books.chart()).toMatchObject({ fiscalYearStart: "04-01" });
  expect(await books.account(ada)).toMatchObject({ title: "Ada", frozenBelow: true });
  const pay = books.post("pay", { lines: [line(`${ada}:promo`, bob, 1)] });
  await expect(pay).rejects.toMatchObject({ code: "account_frozen" });
});
