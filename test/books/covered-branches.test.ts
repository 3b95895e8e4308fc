/** A freeze, a limit from `update` and `upTo` mean their name's branch. Settings from format level 8 keep their meaning. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Books, type Chart, type NewEntry, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { bookLimits } from "../../src/protocol/books/format.ts";
import { type Library, lastRelease, releasedLibrary } from "../releases/modules.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, ServerProcess } from "../support/processes/server.ts";
import { all, codeOf, line, unchecked } from "./shop.ts";

const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2, EUR: 2 },
  accounts: {
    bank: { type: "asset" },
    "firms:*": { type: "asset" },
    "wallets:*": { type: "liability" },
    "sellers:*:due": { type: "liability" },
  },
};
const [acme, ada] = ["firms:acme", "wallets:ada"];

async function ledgerAt(path = ":memory:", levelMax?: number): Promise<Ledger> {
  const ledger = await openLedger(path, levelMax === undefined ? {} : { levelMax });
  onTestFinished(() => ledger.close());
  return ledger;
}

const open = async (ledger?: Ledger): Promise<Books> =>
  openBooks(ledger ?? (await ledgerAt()), { chart });

/** Lets `before` fill a book at level 8, and returns the path of its file. */
async function fileAtLevel8(before: (books: Books) => Promise<unknown>): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "pacioli-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "books.pacioli");
  const old = await ledgerAt(path, 8);
  await before(await open(old));
  await old.close();
  return path;
}

const raised = async (before: (books: Books) => Promise<unknown>): Promise<Ledger> =>
  ledgerAt(await fileAtLevel8(before), 9);

let keys = 0;
const post = (books: Books, entry: NewEntry) => books.post(`k${keys++}`, entry);
const spend = (books: Books, account: string, amount: number | string) =>
  codeOf(post(books, { lines: [line(account, "bank", amount)] }));
const payout = (more = {}) => ({
  lines: [{ ...line(ada, "bank", "all USD"), upTo: ada, ...more }],
});
const paid = async (books: Books, entry: NewEntry) => (await post(books, entry)).lines[0]!.amount;
const cards = (count: number, first = 0) =>
  Array.from({ length: count }, (_, at) => ({
    key: `card ${first + at}`,
    entry: { lines: [line(`${acme}:${first + at}`, "bank", 1)] },
  }));

test("a freeze stops the accounts below its name, also new ones, until it is lifted", async () => {
  const books = await open();
  await spend(books, `${ada}:cash`, 1);
  await books.update(ada, { frozen: true });
  const names = [ada, `${ada}:cash`, `${ada}:new:pot`, `${ada}m`];
  const tried = () => Promise.all(names.map((name) => spend(books, name, 1)));
  expect(await tried()).toEqual(["account_frozen", "account_frozen", "account_frozen", "ok"]);
  const force = [{ account: `${ada}:cash`, past: ["frozen" as const] }];
  await post(books, { lines: [line(`${ada}:cash`, "bank", 1)], force });
  await books.update(ada, { frozen: true, exact: true });
  expect(await tried()).toEqual(["account_frozen", "ok", "ok", "ok"]);
  await books.update(ada, { frozen: false });
  expect(await tried()).toEqual(["ok", "ok", "ok", "ok"]);
});

test("a name without a type can be frozen, and its limit is refused with what to write", async () => {
  const books = await open();
  await books.update("sellers:bob", { frozen: true });
  expect(await spend(books, "sellers:bob:due", 1)).toBe("account_frozen");
  const shown = (await books.account("sellers:bob"))!;
  expect(shown).toMatchObject({ frozen: true, groupOnly: true });
  await expect(books.update("sellers:bob", { min: "0" })).rejects.toThrow(/chart's shared/);
  const alone = books.update("sellers:bob", { frozen: true, exact: true });
  await expect(alone).rejects.toThrow(/without exact/);
  await books.update("sellers:bob", { ...shown, frozen: false });
  expect(await spend(books, "sellers:bob:due", 1)).toBe("ok");
});

test("a freeze refuses no line of zero, and blames the line that moves money", async () => {
  const books = await open();
  await books.update(ada, { frozen: true });
  const zero = line(`${ada}:cash`, "bank", 0);
  await post(books, { lines: [zero, line("bank", acme, 5)] });
  const moving = post(books, { lines: [zero, line("bank", `${ada}:cash`, 5)] });
  await expect(moving).rejects.toMatchObject({ code: "account_frozen", line: 1 });
});

test.each([[[0, 1, 2]], [[0, 2, 1]], [[1, 0, 2]], [[1, 2, 0]], [[2, 0, 1]], [[2, 1, 0]]])(
  "a limit counts the name's own account and those below it, in the order %j",
  async (order) => {
    const books = await open();
    const steps = [
      () => books.update(acme, { max: { USD: "100" } }),
      () => spend(books, acme, 30),
      () => post(books, { hold: {}, lines: [line(`${acme}:ada`, "bank", 30)] }),
    ];
    for (const step of order) await steps[step]!();
    for (const name of [acme, `${acme}:ada`, `${acme}:bob:card`])
      await expect(post(books, { lines: [line(name, "bank", 40.01)] })).rejects.toMatchObject({
        code: "above_maximum",
        account: acme,
      });
    expect(await spend(books, `${acme}:bob`, 40)).toBe("ok");
    expect(await spend(books, `${acme}:bob`, "500 EUR")).toBe("ok");
  },
);

test("a limit also binds the name's own account, whatever is below it", async () => {
  const books = await open();
  await books.update(ada, { min: "0" });
  await post(books, { lines: [line("bank", `${ada}:saved`, 50)] });
  expect(await spend(books, ada, 1)).toBe("below_minimum");
});

test("a list counts the accounts that it opens, and is refused as a whole", async () => {
  const books = await open();
  await books.update(acme, { max: "100" });
  const list = (last: number) =>
    [line(acme, "bank", 40), line(`${acme}:a`, "bank", 40), line(acme, "bank", last)].map(
      (each, at) => ({ key: `${at}`, entry: { lines: [each] } }),
    );
  const statuses = async (last: number) =>
    (await books.postMany(list(last), { atomic: true })).map(({ status }) => status);
  expect(await statuses(21)).toEqual(["refused", "refused", "refused"]);
  expect(await statuses(20)).toEqual(["booked", "booked", "booked"]);
  expect(await spend(books, acme, 0.01)).toBe("above_maximum");
});

test("nine nested limits bind beside four shared ones of the other side", async () => {
  const books = await open();
  const names = Array.from({ length: 9 }, (_, depth) => acme + ":a".repeat(depth));
  await spend(books, names[8]!, 1);
  for (const [depth, name] of names.entries()) await books.update(name, { max: `${100 - depth}` });
  const shared = names.slice(0, 4).map((name) => [name, { side: "credit", max: "0" }]);
  await unchecked(books).define({ shared: Object.fromEntries(shared) });
  expect(await spend(books, names[8]!, 91)).toBe("ok");
  for (const name of names.slice(0, 8).reverse()) {
    const beyond = post(books, { lines: [line(`${name}:b`, "bank", 1.01)] });
    await expect(beyond).rejects.toMatchObject({ code: "above_maximum", account: name });
    expect(await spend(books, `${name}:b`, 1)).toBe("ok");
  }
});

test("a limit can be removed and set again, and then counts what came between", async () => {
  const books = await open();
  await books.update(acme, { max: "10" });
  await spend(books, `${acme}:a`, 10);
  await books.update(acme, { max: null });
  expect([await spend(books, `${acme}:a`, 5), await spend(books, `${acme}:b`, 5)]).toEqual([
    "ok",
    "ok",
  ]);
  await books.update(acme, { max: "21" });
  expect([await spend(books, acme, 1), await spend(books, `${acme}:b`, 1)]).toEqual([
    "ok",
    "above_maximum",
  ]);
});

test("a branch may outgrow what one update can count, but then gets no first limit", async () => {
  const books = await open();
  const { limitedAccounts } = bookLimits;
  await books.postMany(cards(limitedAccounts));
  await books.update(acme, { max: `${limitedAccounts + 1}` });
  const results = await books.postMany(cards(2, limitedAccounts));
  expect(results).toMatchObject([{ status: "booked" }, { code: "above_maximum" }]);
  await books.update(acme, { max: "1", min: "0" });
  await books.update(acme, { max: null, min: null });
  for (const dryRun of [true, false])
    await expect(books.update(acme, { max: "1" }, { dryRun })).rejects.toMatchObject({
      code: "accounts_below",
      message: expect.stringContaining("shared"),
    });
  await books.update(acme, { max: "1", exact: true });
  expect(await spend(books, `${acme}:0`, 5)).toBe("ok");
});

test("upTo stops at the floor of the account and of its branch, unless it is exact", async () => {
  const books = await open();
  await post(books, { lines: [line("bank", ada, 100), line(`${ada}:disputes`, "bank", 30)] });
  const dry = async (more: object) =>
    (await books.post("dry", payout(more), { dryRun: true })).lines[0]!.amount;
  expect(await dry({})).toBe("70.00 USD");
  expect(await dry({ floor: "20 USD" })).toBe("50.00 USD");
  expect(await dry({ exact: true })).toBe("100.00 USD");
  expect(await dry({ credit: `${ada}:saved` })).toBe("100.00 USD");
  await post(books, { lines: [line("bank", `${ada}:saved`, 500)] });
  expect(await dry({ floor: "20 USD" })).toBe("80.00 USD");
});

test("upTo on a name with too many accounts below it says what to write", async () => {
  const books = await open();
  await books.postMany(cards(bookLimits.branchAccounts));
  const repay = (more = {}) => ({ lines: [{ ...line("bank", acme, 1), upTo: acme, ...more }] });
  await expect(post(books, repay())).rejects.toThrow(/shared.*exact: true to the line/);
  expect(await paid(books, repay({ exact: true }))).toBe("0.00 USD");
});

test("one entry may pay out hundreds of names that have accounts below them", async () => {
  const books = await open();
  const names = Array.from({ length: 300 }, (_, at) => `wallets:${at}`);
  const debts = names.flatMap((name) => [line("bank", name, 3), line(`${name}:fees`, "bank", 1)]);
  await post(books, { lines: debts });
  const lines = names.map((name) => ({ ...line(name, "bank", "all USD"), upTo: name }));
  const amounts = (await post(books, { lines })).lines.map(({ amount }) => amount);
  expect(new Set(amounts)).toEqual(new Set(["2.00 USD"]));
});

test.each([
  ["settings", (books: Books) => books.update(ada, { title: "Ada", exact: true })],
  ["a wrong field", (books: Books) => books.update(ada, { exact: ["title" as "min"] })],
  [
    "a line",
    (books: Books) => post(books, payout({ amount: "1 USD", upTo: undefined, exact: true })),
  ],
  ["a branch above", (books: Books) => post(books, payout({ upTo: "wallets", exact: true }))],
])("exact is refused where it would mean nothing: %s", async (_, call) => {
  await expect(call(await open())).rejects.toMatchObject({ code: "malformed" });
});

async function withOldSettings(books: Books): Promise<void> {
  await books.update(acme, { max: "10", frozen: true });
  await books.update(ada, { min: "0", exact: true });
  expect(await spend(books, `${acme}:card`, 50)).toBe("ok");
}

test("settings from level 8 keep their meaning until that field is written again", async () => {
  const books = await open(await raised(withOldSettings));
  const missBelow = async () => (await books.define({}, { dryRun: true })).missBelow;
  await books.update(acme, { title: "Acme" });
  await books.update(acme, { ...(await books.account(acme))!, title: "Acme Inc." });
  expect(await books.account(acme)).toMatchObject({ max: "10", exact: ["frozen", "max"] });
  expect(await missBelow()).toEqual([{ account: acme, fields: ["frozen", "max"] }]);
  expect(await spend(books, `${acme}:card`, 1)).toBe("ok");
  await books.update(acme, { max: "10" });
  await books.update(acme, (await books.account(acme))!);
  expect(await spend(books, `${acme}:card`, 1)).toBe("above_maximum");
  expect(await missBelow()).toEqual([{ account: acme, fields: ["frozen"] }]);
  await books.update(acme, { frozen: true });
  expect(await spend(books, `${acme}:card`, 1)).toBe("account_frozen");
  expect(await books.account(acme)).not.toHaveProperty("exact");
  expect(await missBelow()).toBeUndefined();
});

test("the last release's library is bound too, and can read and edit such a name", async () => {
  const { port } = await ServerProcess.start(await fileAtLevel8(withOldSettings), {
    args: ["--level-max=9"],
  });
  onTestFinished(cleanUp);
  await untilLevel([port], 9);
  const connect = (library: Library): Promise<Books> => {
    const client = library.createClient({ cluster_id: 0n, replica_addresses: [port] });
    onTestFinished(() => client.destroy());
    return library.openBooks(client);
  };
  const old = await connect(releasedLibrary(lastRelease));
  const books = await connect({ createClient, openBooks });
  await old.update(acme, { ...(await old.account(acme))!, title: "Acme" });
  expect(await spend(old, `${acme}:card`, 1)).toBe("ok");
  await old.update(acme, { max: "11" });
  await old.update(acme, { ...(await old.account(acme))!, title: "Acme Inc." });
  const card = post(old, { lines: [line(`${acme}:card`, "bank", 1)] });
  await expect(card).rejects.toMatchObject({ code: "above_maximum", account: acme });
  const shown = { name: acme, type: "asset", title: "Acme Inc.", max: "11", frozen: true };
  expect(await all(old.accounts({ under: acme }))).toContainEqual(shown);
  expect(await books.account(acme)).toEqual({
    ...shown,
    exact: ["frozen"],
    version: expect.any(String),
  });
});

test("a retry matches across the raise, with or without exact", async () => {
  const debt = { lines: [line("bank", ada, 100), line(`${ada}:disputes`, "bank", 30)] };
  const ledger = await raised(async (books) => {
    await post(books, debt);
    await books.post("plain", payout());
    await post(books, debt);
    await books.post("exact", payout({ exact: true }));
    expect(await books.post("plain", payout({ exact: true }))).toMatchObject({ replayed: true });
  });
  const books = await open(ledger);
  for (const key of ["plain", "exact"])
    for (const exact of [false, true])
      expect(await books.post(key, payout({ exact }))).toMatchObject({
        replayed: true,
        lines: [{ amount: "100.00 USD" }],
      });
});
