/** `pacioli restore --without` on a ledger with books. */

import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { logOf, rebuild } from "../../src/backup/rebuild.ts";
import { openBooks } from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { post as postCopy } from "../../src/books/writes/post.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { momentText } from "../../src/protocol/books/texts.ts";
import { IdSet } from "../../src/tools/restore/undo/id-set.ts";
import { withUndo } from "../../src/tools/restore/undo/undo.ts";
import { ada, all, bob, chart, codeOf, fees, line, openShop } from "../books/shop.ts";
import {
  accountsOf,
  BookOperation,
  blankEntry,
  encodeBookRequest,
  encodeEntry,
  type Item,
  Kind,
  type Line,
  text,
} from "../reference/books/wire.ts";
import { accountCodec, encodeArray, transferCodec } from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { cleanUp } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { attempt, fresh, undo } from "./undo-entries.ts";
import { emptyPlan, type Request, writeLog } from "./written-log.ts";

afterAll(cleanUp);

test("removes entries with their retries, keeps later settings, and lists what differs", async () => {
  const { ledger, books } = await openShop(fresh());
  const other = await openBooks(ledger, { book: "other" });
  await other.define(chart);
  const key = '=wrong, "é"';
  const mistake = { lines: [line(ada, bob, 90)] };
  await books.post(key, mistake);
  await other.post(key, { lines: [line("bank", bob, 1)] });
  await books.post(key, mistake);
  await ledger.createAccounts([makeAccount(1n), makeAccount(2n)]);
  await books.update(bob, { title: "Bob" });
  await books.define({ fiscalYearStart: "04-01" });
  await books.post("spends it", { lines: [line(bob, fees, 5)] });
  expect(await codeOf(books.post("refused", { lines: [line(ada, fees, 50)] }))).toBe(
    "below_minimum",
  );
  const sale = await books.post("sale", { lines: [line("bank", fees, 10)] });
  await books.post("part", { reverses: "sale", lines: [line(fees, "bank", 4)] });
  await books.post("rest", { reverses: "sale" });
  await books.update(bob, { frozen: true });
  await books.update("wallets", { title: "Wallets", tags: { kind: "float" } });

  const undone = await undo(ledger, 'book,key\nmain,"=wrong, ""é"""\n,part\n');
  expect(undone.changes).toEqual([
    `removed '${key}`,
    "now_fails spends it below_minimum",
    "removed part",
    "now_fails rest amount_differs",
    "stays_rejected refused below_minimum",
  ]);
  expect(undone.stdout).toContain('entry "part" of book main: 4.00 USD from income:fees to bank');
  expect(undone.stdout).toContain("accounts whose balances change: 4");
  expect(await all(undone.books.entries())).toMatchObject([
    { key: "top-up" },
    { key, lines: [], state: "undone" },
    { key: "spends it", lines: [], state: "undone" },
    { key: "sale", recorded: sale.recorded, state: "posted" },
    { key: "part", lines: [] },
    { key: "rest", lines: [] },
  ]);
  const reuse = await undone.books.post(key, mistake).catch((error) => error);
  expect(reuse).toMatchObject({ code: "key_reused", stored: { key, state: "undone" } });
  expect([reuse.field, reuse.message]).toEqual([undefined, expect.stringContaining("was undone;")]);
  expect(await undone.books.account(bob)).toMatchObject({ title: "Bob", frozen: true });
  expect(await undone.books.account("wallets")).toMatchObject({
    title: "Wallets",
    tags: { kind: "float" },
  });
  expect(await undone.books.chart()).toMatchObject({ fiscalYearStart: "04-01" });
  expect(await all((await openBooks(undone.ledger, { book: "other" })).records())).toEqual(
    await all(other.records()),
  );
  expect((await attempt(ledger, "key\nrefused")).stderr).toContain(
    'has no entry "refused" in any book',
  );
});

nightlyTest("imported entries with their own posters are undone, and keep them", async () => {
  const { ledger } = await openShop(fresh());
  const channel = new Channel(senderOf(ledger)!, "main", "importer");
  const copy = (key: string, by: string, lines: ReturnType<typeof line>[]) =>
    postCopy(channel, key, { lines }, undefined, lines, by);
  await Promise.all([
    copy("wrong", "till", [line(ada, bob, 90)]),
    copy("spends it", "billing", [line(bob, fees, 5)]),
    copy("stays", "web shop", [line(ada, fees, 5)]),
  ]);
  const undone = await undo(ledger, "key\nwrong\n");
  expect(undone.changes).toEqual(["removed wrong", "now_fails spends it below_minimum"]);
  expect((await all(undone.books.entries())).slice(1)).toMatchObject([
    { key: "wrong", by: "till", lines: [], state: "undone" },
    { key: "spends it", by: "billing", lines: [] },
    { key: "stays", by: "web shop", lines: [line(ada, fees, 5)] },
  ]);
});

nightlyTest("ids name entries, and the expiries that change are listed", async () => {
  const { ledger, books } = await openShop(fresh());
  const hold = (amount: number) => ({
    hold: { seconds: 1 },
    lines: [line(ada, bob, amount), line(ada, fees, 1)],
  });
  await Promise.all([
    books.post("captured", hold(10)),
    books.post("capture", { settles: "captured" }),
    books.post("wrong", hold(20)),
    books.post("right", hold(30)),
  ]);
  while ((await books.entry("right"))!.state !== "expired") await sleep(300);
  await books.lock({ through: "2024-01-31" });
  const lines = await ledger.queryTransfers({});
  const idsOf = (amount: bigint) =>
    lines.filter((each) => each.amount === amount).map(({ id }) => id);

  const { changes } = await undo(ledger, [idsOf(1000n).at(-1), ...idsOf(2000n)].join("\n"));
  expect(changes.sort()).toEqual([
    "no_longer_expires wrong",
    "now_expires captured",
    "removed capture",
    "removed wrong",
  ]);
  expect((await attempt(ledger, `${idsOf(3000n).at(-1)}`)).stderr).toContain(
    'is the expiry of entry "right"',
  );
});

nightlyTest("requests that were executed in part keep their entries and times", async () => {
  const { ledger, books } = await openShop(fresh());
  await ledger.createAccounts([makeAccount(1n), makeAccount(2n)]);
  await ledger.createTransfers([makeTransfer(666n, 1n, 2n, 1n)]);
  const opening = (group: number) => ({
    lines: Array.from({ length: 500 }, (_, at) => line("bank", `wallets:${group}:${at}`, 1)),
  });
  await books.post("opens", { lines: [...opening(0).lines, ...opening(1).lines] });
  await Promise.all(
    Array.from({ length: 9 }, (_, group) => books.post(`group-${group}`, opening(group))),
  );
  const entries = await all(books.entries());
  const withUndone = (key: string) =>
    entries.map((entry) =>
      entry.key === key ? { ...entry, lines: [], reversible: undefined, state: "undone" } : entry,
    );

  const roomier = await undo(ledger, "id,key\n666,\n,group-2");
  expect(roomier.changes).toEqual(["removed 666", "removed group-2"]);
  expect(await all(roomier.books.entries())).toEqual(withUndone("group-2"));
  const tighter = await undo(ledger, "key\nopens");
  expect(tighter.changes).toEqual(["removed opens"]);
  expect(tighter.stdout).toMatch(/^ {2}entry "opens" of book main: .{200}…$/m);
  expect(tighter.rows[0]!["content"]).toMatch(/wallets:1:499$/);
  expect(await all(tighter.books.entries())).toEqual(withUndone("opens"));
});

test("an entry before the backup's first base cannot be removed", async () => {
  const { ledger, books } = await openShop(fresh());
  for (let op = 0; op < 240; op += 1) await books.post(`empty-${op}`, { lines: [] });
  expect((await attempt(ledger, '{"key":"top-up"}')).stderr).toContain(
    'entry "top-up" of book main cannot be removed',
  );
});

const request = (operation: number, rows: number, ...items: Item[]) => ({
  operation,
  body: encodeBookRequest({ rows, chartVersion: 1, today: 1, book: "main", poster: "", items }),
});

function deposit(key: string, wallets: readonly string[]): Item {
  const lines = wallets.map((name): Line => ({ debit: "0 bank", credit: `0 ${name}`, amount: 1n }));
  const content = encodeEntry({ ...blankEntry, key, date: 1, lines, accounts: accountsOf(lines) });
  return { kind: Kind.entry, content };
}

const post = (rows: number, ...items: Item[]) => request(BookOperation.post, rows, ...items);
const plain = (operation: number, events: Uint8Array) => ({
  operation,
  body: encodeRequest(operation, [events]),
});
const transfer = (id: bigint) =>
  plain(Operation.createTransfers, encodeArray(transferCodec, [makeTransfer(id, 1n, 2n, 1n)]));

/** Writes each list of requests as one op, removes the entry "wrong", and expects no other difference. */
async function undoInGroups(...groups: Request[][]) {
  const times: bigint[] = [];
  const plan = await writeLog(await emptyPlan(), async (writer) => {
    while (writer.level < levelLatest.number) await writer.raise();
    await writer.submit([
      request(BookOperation.change, 9, {
        kind: Kind.chart,
        content: [0, ...text(JSON.stringify(chart))],
      }),
      plain(
        Operation.createAccounts,
        encodeArray(accountCodec, [makeAccount(1n), makeAccount(2n)]),
      ),
    ]);
    for (const group of groups) times.push(...(await writer.submit(group)));
  });
  const [path, ids, onProgress] = [fresh(), new IdSet(), () => {}];
  ids.entries.add("main wrong");
  const result = await withUndo({ plan, ids, beside: path, onProgress }, async (undone) => {
    expect(undone.list.differences).toBe(0);
    await rebuild({ plan: undone.plan, path, replica: "alone", onProgress });
    return { accounts: undone.accounts, opsAdded: logOf(undone.plan).last.op - plan.last.op };
  });
  const ledger = await openLedger(path);
  onTestFinished(() => ledger.close());
  return { ledger, books: await openBooks(ledger), times, ...result };
}

nightlyTest(
  "in a group with plain transfers, an entry gets the room to open the accounts of a removed one",
  async () => {
    const { books, accounts } = await undoInGroups([
      post(9, deposit("wrong", [ada])),
      transfer(1n),
      post(2, deposit("tight", [ada])),
      post(1, deposit("unexecuted", [ada])),
      transfer(2n),
    ]);
    expect(accounts).toBe(2);
    expect(await all(books.entries())).toMatchObject([
      { key: "wrong", lines: [] },
      { key: "tight" },
    ]);
  },
);

nightlyTest(
  "a group that needs more room than an op has is divided, and keeps its times",
  async () => {
    // Names of this length take six cells to open.
    const wallets = Array.from({ length: 640 }, (_, at) => `wallets:${`${at}`.padEnd(190, "x")}`);
    const salaries = wallets.map((name, at) => deposit(`salary-${at}`, [name]));
    const fillers = Array.from({ length: 1200 }, (_, at) => deposit(`filler-${at}`, [wallets[0]!]));
    const { ledger, books, times, opsAdded } = await undoInGroups(
      [post(8190, deposit("wrong", wallets.slice(0, 500)))],
      [transfer(1n), post(3000, ...salaries), post(1), transfer(2n), post(5000, ...fillers)],
    );
    expect(opsAdded).toBeGreaterThan(4);
    const entries = await all(books.entries());
    expect(entries.filter(({ lines }) => lines.length === 1)).toHaveLength(1840);
    expect(entries[640]).toMatchObject({ key: "salary-639", recorded: momentText(times[2]!) });
    expect(await ledger.lookupTransfers([1n, 2n])).toMatchObject([
      { timestamp: times[1] },
      { timestamp: times[4] },
    ]);
  },
);

nightlyTest("settings stay although an entry of their own op now opens their name", async () => {
  const freeze = { kind: Kind.settings, content: [1, ...text(ada), ...text('{"frozen":true}')] };
  const { books } = await undoInGroups(
    [post(9, deposit("wrong", [ada]))],
    [post(9, deposit("opens", [ada])), request(BookOperation.change, 9, freeze)],
  );
  expect(await books.account(ada)).toMatchObject({ frozen: true });
});
