/** Books through backup, verify, restore, resize and state sync. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { statusOf } from "../backup/backups.ts";
import { ada, all, bob, codeOf, line, openShop } from "../books/shop.ts";
import { freePorts, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  copyDataFile,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { restore } from "./restoring.ts";

afterAll(cleanUp);

const fresh = () => join(temporaryFolder(), "new");

/** More ops than a development journal holds. */
async function outrun(books: Books, name: string): Promise<void> {
  for (let op = 0; op < 75; op += 1) {
    const date = `2024-03-${10 + (op % 7)}`;
    await books.post(`${name}-${op}`, {
      date,
      tags: { name },
      lines: [line("bank", `wallets:${op % 9}`, 1)],
    });
  }
}

const answersOf = async (books: Books) => ({
  records: await all(books.records()),
  tagged: await all(books.entries({ tags: { name: "first" } })),
  held: await all(books.entries({ state: "held" })),
  report: await books.report("trial-balance", "USD", { through: "2024-03-12" }),
  refusals: [
    await codeOf(books.post("top-up", { lines: [] })),
    await codeOf(books.post("late", { date: "2024-01-31", lines: [] })),
    await codeOf(books.post("frozen", { lines: [line(ada, bob, 1)] })),
  ],
});

test("books give the same answers after a restore, a resize and a state sync", async () => {
  const backup = fresh();
  const { ledger, books } = await openShop(fresh());
  await books.post("hold", { hold: { seconds: 3600 }, lines: [line(ada, "bank", 30)] });
  await books.lock({ through: "2024-01-31" });
  await ledger.backup(backup);
  await outrun(books, "first");
  await books.update(bob, { frozen: true });
  await ledger.backup(backup);
  const answers = await answersOf(books);
  expect(answers.refusals).toEqual(["key_reused", "period_locked", "account_frozen"]);
  expect(await statusOf(backup, "verify")).toMatchObject({ status: 0 });

  const { files, stderr } = await restore([backup], 3, ["--replica-count=3", "--accept-loss"]);
  const ports = await freePorts(3);
  const start = (file: string) => ServerProcess.start(file, { addresses: ports.join() });
  const servers = await Promise.all(files.map(start));
  const client = createClient({ cluster_id: 0n, replica_addresses: ports });
  const served = await openBooks(client);
  expect(await answersOf(served), stderr).toEqual(answers);

  await servers[2]!.stop();
  for (const name of ["second", "third"]) await outrun(served, name);
  const late = await start(files[2]!);
  await until(
    () => /moving to the cluster's checkpoint.*(voting again|up to date)/s.test(late.log),
    () => late.log,
  );
  await servers[1]!.stop();
  await served.post("capture", { settles: "hold" });
  // The synced replica must reach the same checkpoints, or there is no quorum.
  await outrun(served, "fourth");
  const last = await answersOf(served);
  client.destroy();
  await Promise.all([servers[0]!.stop(), late.stop()]);

  const alone = await restore([files[2]!], 1, ["--replica-count=1", "--accept-loss"]);
  const embedded = await openBooks(alone.files[0]!);
  expect(await answersOf(embedded), alone.stderr).toEqual(last);
  await embedded.close();
});

test("across a gap, a backup refuses a ledger that has lost only a lock", async () => {
  const [path, old, backup] = [freshDataFile(), fresh(), fresh()];
  await (await openShop(path)).ledger.close();
  copyDataFile(path, old);
  const [ledger, behind] = [await openLedger(path), await openLedger(old)];
  await (await openBooks(ledger)).lock({ through: "2024-01-31" });
  await ledger.backup(backup);
  for (const each of [ledger, behind]) await outrun(await openBooks(each), "first");
  await expect(behind.backup(backup)).rejects.toThrow(/does not continue the one in/);
  await ledger.backup(backup);
  await Promise.all([ledger.close(), behind.close()]);
});

nightlyTest(
  "a restore to an earlier moment lists later records of books, and not their lines",
  async () => {
    const [path, backup] = [fresh(), fresh()];
    const { ledger, books } = await openShop(fresh());
    const { recorded } = (await books.entry("top-up"))!;
    await books.post("later", { lines: [line(ada, bob, 1)] });
    await books.lock({ through: "2024-01-31" });
    await ledger.backup(backup);
    const { stdout, stderr } = await pacioliHere([
      "restore",
      `--from=${backup}`,
      `--until=${recorded}`,
      path,
    ]);
    expect(stdout, stderr).toMatch(/wrote 0 later transfers.*\nwrote 2 later records of books/);
    const rows = readFileSync(`${path}.later-transfers.csv.books.jsonl`, "utf8").split("\n", 2);
    expect(rows.map((row) => JSON.parse(row))).toMatchObject([
      { book: "main", key: "later" },
      { type: "lock" },
    ]);
  },
);

/** Serves the ledger as it was. `without` deletes a line from the later records, and resubmits the rest. */
async function goBack(ledger: Ledger, moment: string) {
  const [path, backup] = [fresh(), fresh()];
  await ledger.backup(backup);
  await pacioliHere(["restore", `--from=${backup}`, `--until=${moment}`, path]);
  const { port } = await ServerProcess.start(path);
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  onTestFinished(() => client.destroy());
  const file = `${path}.later-transfers.csv.books.jsonl`;
  const without = async (text: string) => {
    writeFileSync(file, readFileSync(file, "utf8").replace(new RegExp(`.*${text}.*\n`), ""));
    const { status, stdout, stderr } = await pacioliHere(["resubmit", `--addresses=${port}`, file]);
    return `${status} ${stdout}${stderr}`;
  };
  return { books: await openBooks(client), without, file };
}

test("resubmit writes the later records that are left in the file, once", async () => {
  const { ledger, books: old } = await openShop(fresh());
  const hold = { hold: { seconds: 1 }, lines: [line(ada, bob, 5)] };
  const { recorded } = await old.post("earlier hold", hold);
  const order = { lines: [line(ada, bob, 1)], expect: [{ account: ada, version: recorded }] };
  await Promise.all([old.post("order", order), old.post("later hold", hold)]);
  await old.post("mistake", { lines: [line("bank", bob, 900)] });
  await old.post("spends it", { lines: [line(bob, "bank", 500)] });
  await old.update(bob, { title: "Bob" });
  await old.update(bob, { frozen: true });
  await old.update(ada, { title: "outdated" });
  await old.define({ currencies: { EUR: 2 } });
  await old.post("euros", { date: "2024-01-20", lines: [line("bank", ada, "1 EUR")] });
  await until(
    async () => (await old.entry("later hold"))!.state === "expired",
    () => "an expiry",
  );
  await old.lock({ through: "2024-01-31" });
  const { books, without } = await goBack(ledger, recorded);
  await books.update(ada, { title: "Ada" });
  expect(await without("mistake")).toMatch(/^1 .*line \d: wallets:bob would have -499.00 USD/);
  expect(await without("spends it")).toMatch(/^1 .*wallets:ada changed after the restore/);
  expect(await without("outdated")).toMatch(/^0 3 entries/);
  const records = await all(books.records());
  expect(await without("nothing")).toMatch(/^0 3 entries/);
  expect(await without("summary")).toMatch(/^1 .*lacks its summary/);
  expect(await books.post("order", order)).toMatchObject({ replayed: true });
  expect(await all(books.records())).toEqual(records);
  expect(await books.chart()).toEqual(await old.chart());
  expect(await books.account(bob)).toEqual(await old.account(bob));
  expect(await books.balance(ada, "USD")).toMatchObject({ available: "99.00 USD" });
});

nightlyTest(
  "resubmit keeps an operator's freeze and lock that equal lines of its file",
  async () => {
    const { ledger, books: old } = await openShop(fresh());
    const { recorded } = (await old.entry("top-up"))!;
    await old.update(ada, { frozen: true });
    await old.update(ada, { frozen: false, title: "thawed" });
    await old.lock({ through: "2024-02-29" });
    await old.lock({ through: "2024-01-31", reopen: true });
    const { books, without } = await goBack(ledger, recorded);
    await books.update(ada, { frozen: true });
    await books.lock({ through: "2024-02-29" });
    const records = await all(books.records());
    expect(await without("nothing")).toMatch(/^1 .*wallets:ada: this would lift/);
    expect(await without("thawed")).toMatch(/^1 .*lock of book main: this would lift/);
    expect(await without("2024-01-31")).toMatch(/^0 /);
    expect(await all(books.records())).toEqual(records);
  },
);

/** Each kind of change has a mistake, and then a harmless change that repeats it. */
async function mistakenChanges() {
  const { ledger, books: old } = await openShop(fresh());
  await old.lock({ through: "2024-03-31" });
  const { recorded } = await old.post("last", { lines: [] });
  await old.update(ada, { min: { JPY: "-900000" } });
  await old.update(ada, { title: "Household" });
  await old.define({
    revision: 1,
    accounts: { "wallets:*": { type: "liability", min: "-800000" } },
  });
  const accounts = { "wallets:*": { min: { EUR: "-800000" } } };
  await old.define({ currencies: { EUR: 2 }, accounts, revision: 3, fiscalYearStart: "04-01" });
  await old.lock({ through: "2024-01-15", reopen: true });
  await old.lock({ through: "2024-02-29" });
  const restored = await goBack(ledger, recorded);
  const rewrite = (edit: (text: string) => string) =>
    writeFileSync(restored.file, edit(readFileSync(restored.file, "utf8")));
  const deleteMistakes = () =>
    rewrite((text) =>
      text.replace(/.*\n(.*\n)/g, (both, kept) => (/summary/.test(both) ? both : kept)),
    );
  return { ...restored, old, rewrite, deleteMistakes };
}

nightlyTest("resubmit replays only what each chart, lock and settings changed", async () => {
  const { books, without, deleteMistakes } = await mistakenChanges();
  deleteMistakes();
  expect(await without("nothing")).toMatch(/^0 /);
  expect(await books.account(ada)).toMatchObject({ title: "Household", min: "0" });
  expect(await books.chart()).toMatchObject({
    currencies: { EUR: 2 },
    revision: 3,
    fiscalYearStart: "04-01",
    lockedThrough: "2024-03-31",
  });
  const records = await all(books.records());
  expect(await without("nothing")).toMatch(/^0 /);
  expect(await all(books.records())).toEqual(records);
});

nightlyTest(
  "in an edited file of 0.2.0, resubmit stops at a line that may repeat a deleted one",
  async () => {
    const { books, without, rewrite, deleteMistakes } = await mistakenChanges();
    rewrite((text) => text.replace(/,"(changed|reopen)":.*/g, "}"));
    deleteMistakes();
    const records = await all(books.records());
    expect(await without("nothing")).toMatch(/^1 .*wallets:ada: this may also repeat/);
    expect(await without("Household")).toMatch(/^1 .*chart of book main: this may also repeat/);
    expect(await without("EUR")).toMatch(/^1 .*lock of book main: this may also repeat/);
    expect(await all(books.records())).toEqual(records);
  },
);

nightlyTest(
  "resubmit books nothing if a captured hold has expired since, and points to undo",
  async () => {
    const { ledger, books: old } = await openShop(fresh());
    const { recorded } = await old.post("hold", {
      hold: { seconds: 3 },
      lines: [line(ada, bob, 5)],
    });
    await Promise.all([
      old.post("pay", { lines: [line(ada, bob, 1)] }),
      old.post("capture", { settles: "hold" }),
    ]);
    const { books, without } = await goBack(ledger, recorded);
    await until(
      async () => (await books.entry("hold"))!.state === "expired",
      () => "an expiry",
    );
    expect(await without("nothing")).toMatch(
      /^1 .*line 2: the hold .* has expired\n.*nothing was submitted.*restore --without/,
    );
    expect(await books.entry("pay")).toBeUndefined();
  },
);
