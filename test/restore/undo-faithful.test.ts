/** After an undo, an entry has its old amounts, or it is undone and can be posted again with them. */
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { exportBooks } from "../../src/tools/copy/export/export-books.ts";
import { checkBooks } from "../../src/tools/copy/import/book-steps.ts";
import { writeBooks } from "../../src/tools/copy/import/write-books.ts";
import { resubmitBooks } from "../../src/tools/copy/resubmit/resubmit-books.ts";
import { ada, all, bob, chart, codeOf, fees, line, openShop } from "../books/shop.ts";
import { cleanUp } from "../support/processes/server.ts";
import { openAt } from "./old-ledgers.ts";
import { fresh, undo } from "./undo-entries.ts";

afterAll(cleanUp);

type Entries = Record<string, NewEntry>;

const di = "wallets:di";
const date = "2024-01-20";
const part = (settles: string, action: NewEntry["action"], amount: number): NewEntry => ({
  settles,
  action,
  lines: [line(bob, fees, amount)],
});
const hold = (amount: number): NewEntry => ({ hold: {}, lines: [line(bob, fees, amount)] });

const ways: Record<string, (books: Books, entries: Entries) => Promise<unknown>> = {
  async "one by one"(books, entries) {
    for (const [key, entry] of Object.entries(entries)) await books.post(key, entry);
  },
  "in one request": (books, entries) =>
    books.postMany(Object.entries(entries).map(([key, entry]) => ({ key, entry }))),
};

test.for(Object.keys(ways))("captures and reversals of a changed rest, posted %s", async (way) => {
  // From level 7 on, the deposit that is held again would rightly refuse `bounded`.
  const { ledger, books } = await openAt(6, { chart });
  await books.post("top-up", { date: "2024-01-10", lines: [line("bank", ada, 100)] });
  const entries: Entries = {
    right: { lines: [line("bank", bob, 100)] },
    wrong: { lines: [line("bank", bob, 2000)] },
    room: hold(90),
    longer: part("room", "increase", 110),
    nights: part("room", "capture-part", 150),
    // With a date and so short a link, its item has no word to spare.
    leaves: { date, settles: "room" },
    tab: hold(5),
    more: part("tab", "increase", 50),
    less: part("tab", "release-part", 50),
    same: { settles: "tab", action: "capture" },
    gift: { lines: [line(ada, "wallets:cy", 10)] },
    some: { reverses: "gift", lines: [line("wallets:cy", ada, 4)] },
    rest: { reverses: "gift" },
    deposit: { hold: {}, lines: [line("bank", di, 10)] },
    lower: { settles: "deposit", action: "release-part", lines: [line("bank", di, 4)] },
    arrives: { settles: "deposit", action: "capture" },
    // It stays, although it fails in a rewrite that has captured all 10.
    bounded: { lines: [line("bank", di, 1)], expect: [{ account: di, max: "7 USD", exact: true }] },
  };
  await ways[way]!(books, entries);
  const old = await all(books.entries());
  expect(old).toHaveLength(1 + Object.keys(entries).length);

  const undone = await undo(ledger, "key\nwrong\nsome\nlower");
  expect(undone.changes).toEqual([
    "removed wrong",
    "now_fails longer below_minimum",
    "now_fails nights exceeds_hold",
    "now_fails leaves amount_differs",
    "now_fails more below_minimum",
    "now_fails less exceeds_hold",
    "removed some",
    "now_fails rest amount_differs",
    "removed lower",
    "now_fails arrives amount_differs",
    "held_again room",
    "held_again deposit",
  ]);
  const gone = new Set(undone.rows.slice(0, -2).map(({ key }) => key));
  expect(await all(undone.books.entries())).toMatchObject(
    old.map(({ key, date, recorded, lines }) => ({
      ...{ key, date, recorded },
      ...(gone.has(key) ? { state: "undone", lines: [] } : { lines }),
    })),
  );

  // The two parts of the tab cancel out, and it has ended.
  const path = /now fail are in '(.*?)'/.exec(undone.stdout)![1]!;
  writeFileSync(path, readFileSync(path, "utf8").replace(/^.*"settles":"tab".*\n/gm, ""));
  await undone.books.post("corrected", { lines: [line("bank", bob, 200)] });
  await resubmitBooks(senderOf(undone.ledger)!, await checkBooks(path, true), () => {});
  const { posted } = await books.balance(fees, "USD");
  expect(await undone.books.balance(fees, "USD")).toMatchObject({ posted });
  expect(await undone.books.balance(ada, "USD")).toMatchObject({ posted: "96.00 USD" });
  expect(await undone.books.balance(di, "USD")).toMatchObject({ posted: "7.00 USD" });
});

test("an undo names the groups whose sign it changes", async () => {
  const { ledger, books } = await openShop(fresh());
  const [wallet, unpaid] = [{ type: "liability" }, { type: "asset" }] as const;
  await books.define({ accounts: { "customers:*:wallet": wallet, "customers:*:unpaid": unpaid } });
  const topUp = (name: string) => ({ lines: [line("bank", `customers:${name}:wallet`, 20)] });
  const fee = (name: string) => ({ lines: [line(`customers:${name}:unpaid`, fees, 3)] });
  await ways["in one request"]!(books, {
    "al-in": topUp("al"),
    "al-fee": fee("al"),
    "ines-in": topUp("ines"),
    "ines-fee": fee("ines"),
    "jo-in": topUp("jo"),
  });
  const undone = await undo(ledger, "key\nal-fee\nines-in\njo-in");
  expect(undone.stdout).toContain(
    'groups whose sign changes: 1\n  "customers:ines" of book main now counts debits of USD as positive\n',
  );
  const [first] = await all(undone.books.accounts({ under: "customers:ines" }));
  expect(first).toMatchObject({ type: "asset" });
});

test("an undone entry never reads as paid, also after an export and import", async () => {
  const { ledger, books } = await openShop(fresh());
  const payment = { memo: "Order", lines: [line(ada, fees, 1)] };
  const entries: Entries = {
    dated: { ...payment, date },
    undated: payment,
    paid: payment,
    cancelled: { lines: [] },
    // What an undo of release 0.3.0 has left.
    earlier: { date, lines: [] },
    lookalike: { date, lines: [], data: "undo" },
  };
  await ways["in one request"]!(books, entries);
  const undone = await undo(ledger, "key\ndated\nundated");

  const [path, copy] = [`${fresh()}.jsonl`, await openLedger(fresh())];
  onTestFinished(() => copy.close());
  await exportBooks(undone.ledger, { path });
  await writeBooks(senderOf(copy)!, await checkBooks(path));
  for (const each of [undone.books, await openBooks(copy)]) {
    const records = (await all(each.records())).filter((record) => "undone" in record);
    expect(records).toMatchObject([
      { key: "dated", undone: true, date, lines: [] },
      { key: "undated", undone: true, lines: [] },
    ]);
    for (const key of ["dated", "undated"]) {
      const entry = await each.entry(key);
      expect(entry).toMatchObject({ state: "undone", lines: [] });
      expect(entry).not.toHaveProperty("data");
      for (const empty of [{ lines: [] }, { lines: [], memo: "Timed out" }])
        expect(await each.post(key, empty)).toMatchObject({ replayed: true, state: "undone" });
      expect(await codeOf(each.post(key, entries[key]!))).toBe("key_reused");
      expect(await codeOf(each.post("refund", { reverses: key }))).toBe("not_posted");
    }
    for (const key of ["cancelled", "earlier"])
      expect(await each.post(key, { lines: [] })).toMatchObject({
        replayed: true,
        state: "posted",
      });
    for (const key of ["paid", "lookalike"])
      expect(await codeOf(each.post(key, { lines: [] }))).toBe("key_reused");
    expect(await each.entry("lookalike")).toMatchObject({ state: "posted", data: "undo" });
  }

  writeFileSync(path, readFileSync(path, "utf8").replace('"key":"paid"', '"undone":true,$&'));
  await expect(checkBooks(path, true)).rejects.toThrow("an undone entry has only a key and a date");
});
