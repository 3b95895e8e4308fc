/** A ledger with books through `export`, `import` and `resubmit`. */
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { allocateMemory } from "../../src/client/fields.ts";
import type { Request } from "../../src/client/forms.ts";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { Envelope } from "../../src/protocol/books/envelope.ts";
import { cellWords } from "../../src/protocol/books/format.ts";
import { isRead, Operation } from "../../src/protocol/operations.ts";
import { exportBooks } from "../../src/tools/copy/export/export-books.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { openList } from "../../src/tools/copy/resubmit/list.ts";
import { ada, all, bob, chart, codeOf, fees, line } from "../books/shop.ts";
import { until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { startFresh } from "../support/processes/server.ts";
import { closeAll, emptyLedger, move, newPath, open, rowsOf, send } from "./ledgers.ts";

const files = {
  accounts: newPath("csv"),
  transfers: newPath("csv"),
  books: newPath("jsonl"),
  edited: false,
};
let source: Ledger;

beforeAll(async () => {
  source = await openLedger(newPath("pacioli"));
  const books = await openBooks(source, { by: "shop" });
  const clerk = await openBooks(source, { by: "clerk" });
  await books.define(chart);
  await (await openBooks(source, { book: "unused" })).define(chart);
  const lines = [line("bank", ada, 100), line("bank", fees, 1)];
  const { recorded } = await books.post("top-up", {
    date: "2024-01-10",
    memo: "é\n",
    tags: { a: "b" },
    data: [{ c: null }],
    lines,
  });
  await open(
    source,
    [1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })),
  );
  await send(source, [move(1n, 1n, 2n, 5n)]);
  await clerk.post("pay", {
    lines: [line(ada, bob, 10)],
    expect: [{ account: ada, version: recorded }],
  });
  await books.update(bob, { min: "-5", title: "Bob" });
  await books.update(bob, { min: "-50" });
  await books.post("overdraws", { lines: [line(bob, fees, 30)] });
  await books.update(bob, { min: null, frozen: true });
  await books.define({ ...chart, currencies: { EUR: 2 } });
  await books.post("euros", { date: "2024-01-05", lines: [line("bank", ada, "1 EUR")] });
  await books.post("refund", { reverses: "euros" });
  const hold = (seconds: number) => ({ hold: { seconds }, lines: [line(ada, fees, 30)] });
  const { date } = await books.post("open", hold(3600));
  await Promise.all([
    books.post("short", hold(1)),
    books.post("capture", { settles: "short" }),
    books.post("lapses", hold(1)),
  ]);
  await books.lock({ through: date });
  await until(
    async () => (await books.entry("lapses"))!.state === "expired",
    () => "an expiry",
  );
  await books.lock({ through: "2024-01-31", reopen: true });
  await books.post("spends the rest", { lines: [line(ada, fees, 30)] });
  await books.lock({ through: "2024-02-29" });

  const backup = newPath("backup");
  await source.backup(backup);
  let snapshot: string[] = [];
  for (const what of ["accounts", "transfers", "books"] as const) {
    const { stdout, stderr } = await pacioliHere([
      "export",
      `--from=${backup}`,
      `--what=${what}`,
      ...snapshot,
      files[what],
    ]);
    expect(stderr).toMatch(what === "books" ? /^$/ : /export those with --what=books/);
    snapshot = [/--until=\S+/.exec(stdout)![0]];
  }
});
afterAll(async () => {
  await source.close();
  await closeAll();
});

async function keptIn(client: ExtendedClient) {
  const books = await openBooks(client);
  const entries = (await all(books.entries())).filter(({ key }) => !key.startsWith("expiry:"));
  return {
    charts: [await books.chart(), await (await openBooks(client, { book: "unused" })).chart()],
    accounts: await all(books.accounts()),
    entries: entries.map(({ key, date, lines, memo, tags, data, by, state }) => [
      ...[key, date, lines, memo, tags, data, by],
      state === "expired" ? "released" : state,
    ]),
    totals: (await client.queryAccounts({}))
      .map((each) => `${each.code} ${each.debits_pending} ${each.credits_posted}`)
      .sort(),
  };
}

test("the round trip keeps books, and a second run adds nothing", async () => {
  const { port } = (await startFresh()).server;
  const command = ["import", `--addresses=${port}`, files.accounts, files.transfers];
  expect(await pacioliHere(command)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("--books=none"),
  });
  command.push(`--books=${files.books}`);
  expect(await pacioliHere(command)).toMatchObject({
    stdout: "imported 2 accounts and 1 transfer, and 10 entries of books; all balances match\n",
    stderr: expect.stringMatching(/new recorded times[^\n]*\n$/),
  });
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  expect(await keptIn(client)).toEqual(await keptIn(source));
  const books = await openBooks(client);
  const records = await all(books.records());
  const originals = (await all((await openBooks(source)).records())).filter(
    (record) => record.type === "entry",
  );
  expect(originals).toHaveLength(10);
  for (const { key, entry } of originals) {
    expect(await books.post(key, entry)).toMatchObject({ key, replayed: true });
    expect(await codeOf(books.post(key, { ...entry, date: "2020-01-01" }))).toBe("key_reused");
  }
  expect(await pacioliHere([...command, "--resume"])).toMatchObject({ status: 0 });
  expect(await all(books.records())).toEqual(records);
  await books.update(ada, { title: "Ada" });
  expect((await pacioliHere([...command, "--resume"])).stderr).toContain(
    "book main has other records",
  );
  client.destroy();
});

/** Every run asks again whether the ledger takes posters. That request names no chart, and so books nothing. */
function asksForPosters({ operation, events, write }: Request<unknown>): boolean {
  if (operation !== Operation.postEntries) return false;
  const memory = allocateMemory(4 * cellWords * events);
  write(memory, 0);
  const envelope = new Envelope();
  envelope.open(memory.words, memory.bytes, 0, 4 * cellWords * events);
  return envelope.chartVersion === 0;
}

test("an import continues after any write whose reply was lost", async () => {
  const target = await emptyLedger();
  const lost = new Error("lost");
  const losing: SendRequest = async (request) => {
    const reply = await senderOf(target)!(request);
    if (!isRead(request.operation) && !asksForPosters(request)) throw lost;
    return reply;
  };
  const checked = await checkFiles(files);
  const run = () =>
    importLedger(withSender(losing, target), checked).catch((error) =>
      error === lost ? -1 : Promise.reject(error),
    );
  let failures = 0;
  while ((await run()) === -1) failures += 1;
  expect(failures).toBeGreaterThan(10);
  expect(await keptIn(target)).toEqual(await keptIn(source));
});

test("rows of books never become plain rows", async () => {
  const target = await emptyLedger();
  await importLedger(target, await checkFiles({ ...files, books: null }));
  expect(await target.queryAccounts({})).toMatchObject([{ id: 1n }, { id: 2n }]);
  await expect(checkFiles({ ...files, books: undefined, edited: true })).rejects.toThrow(
    "have rows of books",
  );
  await expect(openList(files.transfers, false)).rejects.toThrow("is a line of a book");
});

test("refuses a file of books that is cut, changed, partial or of another snapshot", async () => {
  const text = readFileSync(files.books, "utf8");
  for (const changed of [
    text.replace(/.*\n$/, ""),
    text.replace("100.00", "900.00"),
    `{}\n${text}`,
  ]) {
    const books = newPath("jsonl");
    writeFileSync(books, changed);
    await expect(checkFiles({ ...files, books })).rejects.toThrow("use the unchanged file");
  }
  const { timestamp } = (await source.lookupTransfers([1n]))[0]!;
  for (const [bound, message] of [
    ["since", "without --since"],
    ["until", "different snapshots"],
  ] as const) {
    const books = newPath("jsonl");
    await exportBooks(source, { path: books, [bound]: timestamp });
    await expect(checkFiles({ ...files, books })).rejects.toThrow(message);
  }
});

test("past plain balances show whole entries", async () => {
  const [first, second] = await source.queryTransfers({});
  const creditsAt = async (until: bigint) =>
    (await rowsOf(source, "balances", { until })).map((row) => row["credits_posted"]);
  expect(await creditsAt(first!.timestamp)).toEqual(["0", "0", "0"]);
  expect(await creditsAt(second!.timestamp)).toEqual(["0", "10000", "100"]);
});
