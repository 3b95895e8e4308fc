/** What an import of books refuses, verifies and keeps: snapshots, balances, deadlines and posters. */
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { Prng } from "../../src/core/prng.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { exportAny } from "../../src/tools/copy/export/export-any.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { ada, all, bob, chart, codeOf, fees, line, openShop } from "../books/shop.ts";
import { openAt } from "../restore/old-ledgers.ts";
import { fresh, undo } from "../restore/undo-entries.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp } from "../support/processes/server.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";
import { closeAll, emptyLedger, newPath } from "./ledgers.ts";

afterAll(closeAll);
afterAll(cleanUp);

async function saved(ledger: Ledger, what: "accounts" | "transfers" | "books"): Promise<string> {
  const path = newPath("jsonl");
  await exportAny(ledger, { what, format: "jsonl", path });
  return path;
}

const filesOf = async (ledger: Ledger) => ({
  accounts: await saved(ledger, "accounts"),
  transfers: await saved(ledger, "transfers"),
  books: await saved(ledger, "books"),
  edited: false,
});

test.each<[string, (books: Books) => Promise<unknown>]>([
  ["a release", (books) => books.post("release", { settles: "hold", lines: [] })],
  ["a freeze", (books) => books.update(bob, { frozen: true })],
  ["a lock", (books) => books.lock({ through: "2024-01-31" })],
  ["a chart", (books) => books.define({ currencies: { EUR: 2 } })],
  ["an entry without lines", (books) => books.post("note", { lines: [] })],
])("a file of books that lacks only %s is refused", async (_, change) => {
  const { ledger, books } = await openShop();
  await books.post("hold", { hold: {}, lines: [line(ada, bob, 20)] });
  const older = await saved(ledger, "books");
  await change(books);
  const files = await filesOf(ledger);
  await expect(checkFiles({ ...files, books: older })).rejects.toThrow("different snapshots");
  expect(await checkFiles(files)).toMatchObject({ booksMatch: true });
});

test("newer books with other balances are refused, and with --edited not called a match", async () => {
  const { ledger, books } = await openShop();
  await books.post("hold", { hold: {}, lines: [line(ada, bob, 20)] });
  const older = await filesOf(ledger);
  await books.post("release", { settles: "hold", lines: [] });
  const newer = await saved(ledger, "books");
  await expect(checkFiles({ ...older, books: newer })).rejects.toThrow("different snapshots");
  const command = ["import", "--dry-run", "--edited", older.accounts, older.transfers];
  expect((await pacioliHere([...command, `--books=${newer}`])).stdout).toContain("do not add up");
  expect((await pacioliHere([...command, `--books=${older.books}`])).stdout).toMatch(
    /^all balances match/m,
  );
});

test.each(["debits_posted", "credits_posted", "debits_pending"] as const)(
  "an import fails if the cluster ends with other %s",
  async (field) => {
    const checked = await checkFiles(await filesOf((await openShop()).ledger));
    checked.booksFile!.totals.get("main")!.accounts.get(`USD ${ada}`)![field] += 1n;
    await expect(importLedger(await emptyLedger(), checked)).rejects.toThrow(
      "wallets:ada of book main has other balances",
    );
  },
);

test("an import copies the title and tags of a group, unless the ledger is below level 9", async () => {
  const { ledger, books } = await openShop();
  await books.update("income", { title: "Removed" });
  await books.update("income", { title: null });
  await books.update("wallets", { title: "Wallets", tags: { kind: "float" }, frozen: true });
  const checked = await checkFiles(await filesOf(ledger));
  const target = await emptyLedger();
  await importLedger(target, checked);
  const copied = await all((await openBooks(target)).accounts());
  expect(copied).toEqual(await all(books.accounts()));
  expect(copied).toContainEqual(expect.objectContaining({ title: "Wallets", frozen: true }));
  await expect(importLedger((await openAt(8)).ledger, checked)).rejects.toThrow("format level 9");
});

const hourMs = 3_600_000;

/** A book whose clock is ten hours behind that of the cluster into which it is imported. */
async function importedLater(entries: Record<string, NewEntry>) {
  const startMs = Date.now() - 10 * hourMs;
  const ledger = await openLedger(":memory:", { now: () => startMs });
  onTestFinished(() => ledger.close());
  const old = await openBooks(ledger);
  await old.define({ ...chart, revision: 7, fiscalYearStart: "04-01" });
  await old.post("top-up", { lines: [line("bank", ada, 100)] });
  for (const [key, entry] of Object.entries(entries)) await old.post(key, entry);
  const checked = await checkFiles(await filesOf(ledger));
  const target = await emptyLedger();
  await importLedger(target, checked);
  return { old, books: await openBooks(target), again: () => importLedger(target, checked) };
}

const hold = (hours: number) => ({ hold: { seconds: 3600 * hours }, lines: [line(ada, bob, 20)] });

test("open holds keep their deadlines, and their retries still match", async () => {
  const { old, books, again } = await importedLater({ open: hold(24), overdue: hold(3) });
  const deadlineIn = async (each: Books) => {
    const entry = (await each.entry("open"))!;
    return Date.parse(entry.recorded) + 1000 * entry.hold!.seconds!;
  };
  const lateMs = (await deadlineIn(books)) - (await deadlineIn(old));
  expect(lateMs).toBeGreaterThanOrEqual(0);
  expect(lateMs).toBeLessThan(hourMs);
  expect(await books.entry("overdue")).toMatchObject({ state: "expired" });
  expect(await books.chart()).toMatchObject({ revision: 7, fiscalYearStart: "04-01" });
  expect(await books.post("open", hold(24))).toMatchObject({ replayed: true, state: "held" });
  expect(await books.post("overdue", hold(3))).toMatchObject({ replayed: true });
  expect(await codeOf(books.post("open", { ...hold(24), lines: [line(ada, bob, 21)] }))).toBe(
    "key_reused",
  );
  // The copy also has a date and fewer seconds, but a retry may differ in those.
  const guarded = { ...hold(24), expect: [{ account: ada, min: "0 USD" }] };
  await expect(books.post("open", guarded)).rejects.toMatchObject({ field: "expect" });
  await expect(books.post("open", hold(1))).rejects.toMatchObject({ field: "hold.seconds" });
  expect(await codeOf(books.post("open", hold(1)))).toBe("key_reused");
  expect(await codeOf(old.post("open", hold(25)))).toBe("key_reused");
  await again();
  expect(await books.balance(ada, "USD")).toMatchObject({ available: "80.00 USD" });
});

test("an import does not judge a bound of level 6 again, which had relied on a hold", async () => {
  const old = await openAt(6, { chart });
  // Up to this level, `max` bounds the available balance.
  const sweep = { lines: [line(ada, bob, 80)], expect: [{ account: ada, max: "0.00 USD" }] };
  await old.books.post("top-up", { lines: [line("bank", ada, 100)] });
  await old.books.post("open", hold(3));
  await old.books.post("sweep", sweep);
  const { copy } = await copyOf((await old.reopen()).ledger, await emptyLedger());
  expect(await copy.post("sweep", sweep)).toMatchObject({ replayed: true });
  expect(await codeOf(copy.post("again", { ...sweep, lines: [] }))).toBe("expectation_failed");
});

async function copyOf(ledger: Ledger, target: Ledger) {
  const send = senderOf(target)!;
  let writes = 0;
  const counting: SendRequest = (request) => {
    if (request.operation === Operation.postEntries) writes += 1;
    return send(request);
  };
  const checked = await checkFiles(await filesOf(ledger));
  await importLedger(withSender(counting, target), checked);
  return { copy: await openBooks(target), writes };
}

nightlyTest(
  "the empty entry that an undo leaves of a release in a locked period is imported",
  async () => {
    const { ledger, books } = await openShop(fresh());
    await books.post("hold", { date: "2024-01-11", hold: {}, lines: [line(ada, bob, 20)] });
    await books.lock({ through: "2024-01-31" });
    await books.post("release", { date: "2024-01-12", settles: "hold", lines: [] });
    const undone = await undo(ledger, "key\nrelease\n");
    const { copy } = await copyOf(undone.ledger, await emptyLedger());
    expect(await copy.entry("release")).toMatchObject({ date: "2024-01-12", lines: [] });
    expect(await codeOf(copy.post("note", { date: "2024-01-12", lines: [] }))).toBe(
      "period_locked",
    );
  },
);

const postersOf = (ledger: Ledger) =>
  Promise.all(["a", "b", "c"].map((by) => openBooks(ledger, { by })));
const keysIn = async (books: Books) => (await all(books.entries())).map(({ key, by }) => key + by);

test("posters that take turns on a limited account share one write", async () => {
  const { ledger, books } = await openShop();
  const posters = await postersOf(ledger);
  for (let sale = 0; sale < 60; sale += 1)
    await posters[sale % 3]!.post(`sale-${sale}`, { lines: [line(ada, fees, 1)] });
  const copied = await copyOf(ledger, await emptyLedger());
  expect(copied.writes).toBe(1);
  expect(await keysIn(copied.copy)).toEqual(await keysIn(books));
});

test.each(firstInCi(1, [1, 2]))(
  "an import keeps the order and results of several posters, seed %i",
  async (seed) => {
    const random = new Prng(seed);
    const { ledger, books } = await openShop();
    await books.define({ accounts: { "free:*": { type: "liability" } } });
    const posters = await postersOf(ledger);
    const names = ["bank", ada, bob, ...Array.from({ length: 8 }, (_, at) => `free:${at}`)];
    const pick = <T>(list: readonly T[]): T => list[random.range(0, list.length - 1)]!;
    const [holds, posted] = [["top-up"], ["top-up"]];
    for (let step = 0; step < 300; step += 1) {
      const [poster, account, key] = [pick(posters), pick(names), `e${step}`];
      const lines = [line(account, pick(names), random.range(1, 40))];
      const { available } = await books.balance(account, "USD");
      const entry = pick<NewEntry>([
        { lines },
        { lines },
        { lines, hold: {} },
        { settles: holds.at(-1), ...pick([{}, { lines: [] }]) },
        { reverses: pick(posted.slice(-5)) },
        { lines: [], expect: [{ account, min: available, max: available }] },
      ]);
      const settings = pick([{ min: "0" }, { min: null }, { frozen: true }, { frozen: false }]);
      if (random.chance(0.05)) await poster.update(account, settings);
      else if ((await codeOf(poster.post(key, entry))) === "ok")
        (entry.hold ? holds : posted).push(key);
    }
    const { copy } = await copyOf(ledger, await emptyLedger());
    const factsIn = async (each: Books) => ({
      entries: (await all(each.entries())).map(({ key, by, lines, state }) => [
        key,
        by,
        lines,
        state,
      ]),
      accounts: await Promise.all(names.map((name) => each.account(name))),
      limited: await all(each.statement(ada, "USD")),
    });
    expect(await factsIn(copy)).toEqual(await factsIn(books));
  },
);
