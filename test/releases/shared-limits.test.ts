/** The library, feed and export of 9fd79128 (0.5.0) against books with shared limits. The tests continue each other's book. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Books, type Chart, openBooks } from "../../src/books/index.ts";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { checkBooks } from "../../src/tools/copy/import/book-steps.ts";
import { writeBooks } from "../../src/tools/copy/import/write-books.ts";
import { defineUntilCrash } from "../books/crashed-define.ts";
import { all, line } from "../books/shop.ts";
import { Child } from "../feeds/services.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, mainScript, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { releasedFolder, releasedLibrary } from "./modules.ts";

const library = releasedLibrary("9fd79128");
const oldMain = join(releasedFolder("9fd79128"), "scripts", "pacioli.mjs");

const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  inherit: true,
  fiscalYearStart: "04-01",
  accounts: {
    network: { type: "liability" },
    "credit:*:*": { type: "asset", min: "0" },
    "credit:*:fees": { type: "asset" },
    "credit:*:refunds": { type: "asset", min: null },
    "wallets:*": { type: "liability" },
  },
};
const shared = {
  "credit:*": { side: "debit", max: "1000" },
  "wallets:*": { side: "credit", min: "0" },
} as const;
const spend = (card: string, amount: number | string) => ({
  lines: [line(`credit:${card}`, "network", amount)],
});

let port: number;
let clients: readonly [ExtendedClient, ExtendedClient];
let old: Books;
let books: Books;

beforeAll(async () => {
  ({ port } = (await startFresh({ development: true })).server);
  await untilLevel([port], levelLatest.number);
  const options = { cluster_id: 0n, replica_addresses: [port] };
  clients = [library.createClient(options), createClient(options)];
  old = await library.openBooks(clients[0], { chart });
  books = await openBooks(clients[1]);
  await old.post("first", spend("acme:ada", 600));
  await defineUntilCrash(clients[1], "main", shared, 1);
  await old.define({ accounts: { fees: { type: "income" } } });
  await books.define({ shared });
  await books.update("credit:small", { shared: { max: "10" } });
  await books.update("wallets:ada", { shared: { min: "-5" } });
});

afterAll(() => {
  for (const client of clients) client.destroy();
  return cleanUp();
});

async function run(main: string, ...args: string[]): Promise<string> {
  const child = new Child(process.execPath, [main, ...args, `--addresses=${port}`], {});
  expect(await child.ended, child.stderr).toBe(0);
  return child.stdout;
}

async function expectLimits(books: Books): Promise<void> {
  for (const [entry, account, code] of [
    [spend("acme:bob", 400.01), "credit:acme", "above_maximum"],
    [spend("small:bob", 10.01), "credit:small", "above_maximum"],
    [{ lines: [line("wallets:ada:x", "network", 5.01)] }, "wallets:ada", "below_minimum"],
  ] as const) {
    const refusal = { code, account, message: expect.stringContaining(account) };
    await expect(books.post("refused", { lines: [...entry.lines] })).rejects.toMatchObject(refusal);
  }
  const overdraft = { lines: [line("wallets:ada:x", "network", 5)] };
  await books.post("allowed", overdraft, { dryRun: true });
}

test("the old library is bound, and understands the refusal", async () => {
  await expectLimits(old);
  const refusal = await old.post("refused", spend("acme:bob", 401)).catch((error) => error);
  expect(refusal.message).toMatch(/1001\.00 USD.*1000\.00 USD/);
  const list = [1, 2].map((key) => ({ key: `${key}`, entry: spend(`acme:${key}`, 201) }));
  expect(await old.postMany(list, { atomic: true })).toMatchObject([
    { code: "other_refused" },
    { code: "above_maximum", account: "credit:acme" },
  ]);
});

test("its changes work, and remove no shared limit", async () => {
  expect((await old.define(chart)).changes).toEqual([]);
  await old.define({ ...(await old.chart())!, currencies: { EUR: 2 }, revision: 2 });
  await old.update("wallets:ada", { title: "Ada" });
  await old.update("wallets:ada", { ...(await old.account("wallets:ada"))!, tags: { vip: "1" } });
  for (const frozenBelow of [true, false]) await old.update("credit:small", { frozenBelow });
  const names = async (each: Books) => (await all(each.accounts())).map(({ name }) => name);
  expect(await names(old)).toEqual(expect.arrayContaining(["credit:acme:ada", "wallets:ada"]));
  expect(await books.chart()).toMatchObject({ shared, inherit: true, revision: 2 });
  expect(await books.account("wallets:ada")).toMatchObject({ title: "Ada", tags: { vip: "1" } });
  await expectLimits(old);
  await expect(old.post("euros", spend("acme:bob", "1001 EUR"))).rejects.toMatchObject({
    code: "above_maximum",
  });
});

test("the feeds of both releases show the limits", async () => {
  const records = await all(books.records());
  const feedOf = async (main: string) =>
    (await run(main, "feed", "--to=stdout", "--once", "--book=main"))
      .trim()
      .split("\n")
      .map((text) => JSON.parse(text).data);
  expect(await feedOf(mainScript)).toEqual(records);
  // The old feed shows such a chart with the limits that its rules have inherited.
  const butRules = (record: { type: string; chart?: Chart }) =>
    record.type === "chart" ? { ...record, chart: record.chart!.shared } : record;
  expect((await feedOf(oldMain)).map(butRules)).toEqual(records.map(butRules));
  expect(await all(old.records())).toEqual(records);
});

test("its export has them, and imports with the rules as they were stated", async () => {
  const path = join(temporaryFolder(), "books.jsonl");
  await run(oldMain, "export", "--what=books", path);
  expect(readFileSync(path, "utf8")).toContain('"counting":true');
  const target = await openLedger(":memory:");
  onTestFinished(() => target.close());
  await writeBooks(senderOf(target)!, await checkBooks(path));
  const copy = await openBooks(target);
  expect(await copy.chart()).toEqual(await books.chart());
  await expectLimits(copy);
});
