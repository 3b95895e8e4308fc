/** What an undo does to the entries that nobody named, and when it stops for `--accept`. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { ada, all, bob, chart, codeOf, fees, line, openShop } from "../books/shop.ts";
import { makeAccount, makeSettling, makeTransfer } from "../reference/make.ts";
import { TransferFlag } from "../reference/records.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, ServerProcess } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { attempt, fresh, undo } from "./undo-entries.ts";

afterAll(cleanUp);

test("entries that now fail keep their keys used, and resubmit posts them once under new ones", async () => {
  const { ledger, books: old } = await openShop(fresh());
  const { recorded } = await old.post("wrong", { lines: [line("bank", bob, 900)] });
  const details = { date: "2024-03-01", memo: "Zwei\nZeilen", tags: { a: "b" }, data: [{ n: 1 }] };
  const order = {
    ...details,
    lines: [line(bob, fees, 30)],
    expect: [{ account: bob, version: recorded, min: "1.00 USD" }],
  };
  const longKey = "é".repeat(128);
  await old.post(longKey, order);
  await old.post("refund", { reverses: longKey, lines: [line(fees, bob, 4)] });
  await old.post("hold", { hold: {}, lines: [line(bob, fees, 7)] });
  await old.post("capture", { settles: "hold" });
  await old.post("lapsed", { hold: { seconds: 1 }, lines: [line(bob, fees, 9)] });
  while ((await old.entry("lapsed"))!.state !== "expired") await sleep(300);

  const { path, stdout, changes } = await attempt(ledger, "key\nwrong", "--accept=all");
  expect(changes).toEqual([
    "removed wrong",
    `now_fails ${longKey} below_minimum`,
    "now_fails refund entry_not_found",
    "now_fails hold below_minimum",
    "now_fails capture entry_not_found",
    "now_fails lapsed below_minimum",
    "no_longer_expires lapsed",
  ]);
  expect(stdout).toContain("entries to remove, whose keys stay used: 1");
  const { port } = await ServerProcess.start(path);
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  onTestFinished(() => client.destroy());
  const books = await openBooks(client);
  await books.post("right", { lines: [line("bank", bob, 90)] });
  expect(await codeOf(books.post(longKey, order))).toBe("key_reused");
  expect(await codeOf(books.post("capture", { settles: "hold" }))).toBe("key_reused");

  const file = /now fail are in '(.*?)'/.exec(stdout)![1]!;
  for (let run = 0; run < 2; run += 1) {
    const { status, stderr } = await pacioliHere(["resubmit", `--addresses=${port}`, file]);
    expect(status, stderr).toBe(0);
    expect(await books.balance(bob, "USD")).toMatchObject({
      posted: "57.00 USD",
      held: "0.00 USD",
    });
  }
  const { key, entry, replaces } = JSON.parse(readFileSync(file, "utf8").split("\n")[0]!);
  expect(replaces).toBe(longKey);
  expect(await books.post(key, entry)).toMatchObject({
    ...details,
    expect: [{ account: bob, min: "1.00 USD" }],
    replayed: true,
  });
});

nightlyTest("what an undo drops is not posted where it is still booked", async () => {
  const oldPath = fresh();
  const { ledger, books: old } = await openShop(oldPath);
  await old.post("wrong", { lines: [line("bank", bob, 900)] });
  await old.post("hold", { hold: { seconds: 600 }, lines: [line(bob, fees, 7)] });
  await old.post("capture", { settles: "hold" });
  expect((await attempt(ledger, "key\nwrong")).stdout).not.toContain(".books.jsonl");
  const { path, stdout } = await attempt(ledger, "key\nwrong", "--accept=all");
  const file = /now fail are in '(.*?)'/.exec(stdout)![1]!;
  await ledger.close();
  const restored = await openBooks(path);
  await restored.post("right", { lines: [line("bank", bob, 90)] });
  await restored.close();
  const resubmitTo = async (dataFile: string) =>
    pacioliHere(["resubmit", `--addresses=${(await ServerProcess.start(dataFile)).port}`, file]);

  expect(await resubmitTo(oldPath)).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/line 1: it replaces "hold".*nothing was submitted/s),
  });
  writeFileSync(file, readFileSync(file, "utf8").replace(/^.*"replaces":"capture".*\n/m, ""));
  // The hold now ends nowhere in the file, so it gets its deadline.
  expect((await resubmitTo(path)).status).toBe(0);
});

nightlyTest(
  "resubmit fails while a hold whose capture was refused is open without its deadline",
  async () => {
    const { ledger, books: old } = await openShop(fresh());
    await old.post("wrong", { lines: [line("bank", bob, 900)] });
    await old.post("hold", { hold: { seconds: 600 }, lines: [line(bob, fees, 7)] });
    await old.post("capture", { settles: "hold", lines: [line(bob, fees, 500)] });
    const { path, stdout } = await attempt(ledger, "key\nwrong", "--accept=all");
    const file = /now fail are in '(.*?)'/.exec(stdout)![1]!;
    const restored = await openBooks(path);
    await restored.post("right", { lines: [line("bank", bob, 90)] });
    await restored.close();
    const { port } = await ServerProcess.start(path);
    for (let run = 0; run < 2; run += 1) {
      expect(await pacioliHere(["resubmit", `--addresses=${port}`, file])).toMatchObject({
        status: 1,
        stderr: expect.stringMatching(/line 1: the hold "hold~\w+" is open without its deadline/),
      });
      writeFileSync(file, readFileSync(file, "utf8").replace(/^.*"replaces":"capture".*\n/m, ""));
    }
  },
);

test("entries that expected versions stay and replay, and are listed if the account changes", async () => {
  const { ledger, books } = await openShop(fresh());
  await books.post("cent", { lines: [line(ada, fees, 0.01)] });
  const guarded = async (key: string, account: string, lines: ReturnType<typeof line>[]) => {
    const { version } = await books.balance(account, "USD");
    const entry = { lines, expect: [{ account, version }] };
    await books.post(key, entry);
    return entry;
  };
  const first = await guarded("first", ada, [line(ada, bob, 10)]);
  await guarded("second", ada, [line(ada, bob, 10)]);
  await guarded("elsewhere", bob, [line(bob, "bank", 1)]);

  const undone = await undo(ledger, "key\ncent");
  expect(undone.changes).toEqual([
    "removed cent",
    "saw_other_balance first",
    "saw_other_balance second",
  ]);
  expect(await undone.books.post("first", first)).toMatchObject({ replayed: true });
  expect(await undone.books.balance(bob, "USD")).toMatchObject({ posted: "19.00 USD" });
});

nightlyTest("a change within a lock needs --accept, and one after it does not", async () => {
  const { ledger, books } = await openShop(fresh());
  await books.post("filed", { date: "2024-12-31", lines: [line("bank", fees, 9)] });
  await books.post("open", { date: "2025-01-01", lines: [line("bank", bob, 9)] });
  await books.post("backdated", { date: "2024-06-01", lines: [line(bob, fees, 9)] });
  await books.post("free", { date: "2025-01-01", lines: [line("bank", fees, 9)] });
  await books.lock({ through: "2024-12-31" });

  const stopped = await attempt(ledger, "key\nfiled");
  expect(stopped).toMatchObject({ status: 1, changes: ["removed filed", "locked_period"] });
  expect(stopped.stderr).toContain("--accept=");
  expect(existsSync(stopped.path)).toBe(false);
  expect((await attempt(ledger, "key\nopen")).stdout).toContain(
    "book main: locked through 2024-12-31; 1 of its entries from 2024-06-01 to 2024-06-01 would differ",
  );
  expect(await attempt(ledger, "key\nfree")).toMatchObject({ status: 0 });
});

nightlyTest("a hold that opens again needs --accept, unless it is removed too", async () => {
  const { ledger, books } = await openShop(fresh());
  await books.post("hold", { hold: {}, lines: [line(ada, bob, 5)] });
  await books.post("release", { settles: "hold", lines: [] });
  await ledger.createAccounts([makeAccount(1n), makeAccount(2n)]);
  const fields = { flags: TransferFlag.pending, user_data_64: 77n, timeout: 9000 };
  await ledger.createTransfers([
    makeTransfer(1n, 1n, 2n, 5n, fields),
    makeSettling(2n, 1n, 0n, TransferFlag.voidPendingTransfer),
  ]);

  expect(await attempt(ledger, "id,key\n2,\n,release")).toMatchObject({
    status: 1,
    changes: ["removed release", "removed 2", "held_again 1", "held_again hold"],
    rows: [{}, { pending_id: "1" }, { flags: "2", user_data_64: "77", timeout: "9000" }, {}],
  });
  expect(await attempt(ledger, "id,key\n1,\n2,\n,hold\n,release")).toMatchObject({ status: 0 });
});

nightlyTest(
  "a key is removed from the only book that has it, and never guessed among several",
  async () => {
    const { ledger, books } = await openShop(fresh());
    const shop = await openBooks(ledger, { book: "shop" });
    await shop.define(chart);
    const sale = { lines: [line("bank", fees, 1)] };
    for (const key of ["both", "'=twin", "=twin"]) await books.post(key, sale);
    for (const key of ["both", "=only"]) await shop.post(key, sale);

    const { status, stderr } = await attempt(ledger, "key\nboth", "--accept=all");
    expect(status).toBe(1);
    expect(stderr).toContain('entry "both" of book main or entry "both" of book shop; say which');
    expect((await attempt(ledger, "key\n'=twin")).stderr).toContain("name it in a JSON file");
    expect((await attempt(ledger, "key\n'=only")).rows).toMatchObject([{ book: "shop" }]);
    const undone = await undo(ledger, "key\nboth", "--book=shop");
    expect(undone.rows).toMatchObject([{ book: "shop", key: "both" }]);
    expect(await all(undone.books.records())).toEqual(await all(books.records()));
  },
);
