/** `pacioli restore --without` on lists that were booked all or none, and on limits over a branch. */
import { afterAll, expect, test } from "vitest";
import type { Books, NewEntry } from "../../src/books/index.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { checkBooks } from "../../src/tools/copy/import/book-steps.ts";
import { resubmitBooks } from "../../src/tools/copy/resubmit/resubmit-books.ts";
import { ada, all, bob, fees, line, openShop } from "../books/shop.ts";
import { cleanUp } from "../support/processes/server.ts";
import { fresh, undo } from "./undo-entries.ts";

afterAll(cleanUp);

type List = Record<string, NewEntry>;

const pay = (debit: string, credit: string, amount: number): NewEntry => ({
  lines: [line(debit, credit, amount)],
});

async function postList(books: Books, list: List): Promise<string[]> {
  const entries = Object.entries(list).map(([key, entry]) => ({ key, entry }));
  const results = await books.postMany(entries, { atomic: true });
  return results.map((result) => (result.status === "refused" ? result.code : result.status));
}

async function listedKeys(books: Books): Promise<string[]> {
  const records = await all(books.records());
  return records.flatMap((record) => (record.type === "entry" && record.list ? record.key : []));
}

test("a list is removed or fails as a whole, and is posted again as a whole", async () => {
  const { ledger, books } = await openShop(fresh());
  const [cards, transfers] = [`${bob}:cards`, `${bob}:transfers`];
  await books.post("hold", { hold: {}, ...pay(ada, fees, 1) });
  await books.post("earned", pay("bank", transfers, 30));
  const wrong: List = {
    capture: { settles: "hold" },
    wrong: pay(ada, cards, 60),
    bare: { date: "2024-01-10", lines: [] },
  };
  const guarded: List = {
    fee: pay("bank", fees, 1),
    // `upTo` makes it a copy, whose bound must still be that of the branch.
    payout: {
      lines: [{ ...line(transfers, "bank", 10), upTo: transfers }],
      expect: [{ account: bob, min: "50 USD" }],
    },
  };
  const refused: List = { early: pay("bank", fees, 2), large: pay(ada, fees, 70) };
  const stays: List = {
    sale: {
      lines: [{ ...line(transfers, fees, 3), upTo: transfers }],
      expect: [{ account: "wallets", min: "1 USD" }],
    },
    rest: { lines: [{ ...line(transfers, "bank", "all USD"), upTo: bob, floor: "65 USD" }] },
  };
  await postList(books, wrong);
  const { version } = await books.balance(fees, "USD");
  guarded["fee"]!.expect = [{ account: "income", version, currency: "USD" }];
  expect(await postList(books, guarded)).toEqual(["booked", "booked"]);
  expect(await postList(books, refused)).toEqual(["other_refused", "below_minimum"]);
  await postList(books, stays);
  for (const list of [wrong, guarded, stays])
    expect(await postList(books, list)).toContain("replayed");

  const undone = await undo(ledger, "key\nwrong");
  expect(undone.changes).toEqual([
    "removed_with_list capture",
    "removed wrong",
    "removed_with_list bare",
    "now_fails fee other_refused",
    "now_fails payout expectation_failed",
    "saw_other_balance sale",
    "saw_other_balance rest",
    "held_again hold",
    "stays_rejected early other_refused",
    "stays_rejected large below_minimum",
  ]);
  expect(undone.stdout).toContain("booked with them as all or none, and removed too: 2");
  for (const list of [wrong, guarded])
    expect(new Set(await postList(undone.books, list))).toEqual(new Set(["key_reused"]));
  expect(await postList(undone.books, stays)).toEqual(["replayed", "replayed"]);
  expect(await undone.books.entry("early")).toBeUndefined();
  expect(await listedKeys(undone.books)).toEqual(["sale", "rest"]);
  expect(await undone.books.balance(bob, "USD")).toMatchObject({ posted: "15.00 USD" });

  const file = await checkBooks(/now fail are in '(.*?)'/.exec(undone.stdout)![1]!, true);
  const reasons: string[] = [];
  const resubmit = () => resubmitBooks(senderOf(undone.ledger)!, file, (why) => reasons.push(why));
  await expect(resubmit()).rejects.toThrow("only a part of the file, or none");
  expect(reasons[1]).toMatch(/line 2: .*wallets:bob/);
  expect(await listedKeys(undone.books)).toHaveLength(2);
  await undone.books.post("right", pay("bank", cards, 45));
  await resubmit();
  await resubmit();
  expect(await listedKeys(undone.books)).toHaveLength(4);
  expect(await undone.books.balance(bob, "USD")).toMatchObject({ posted: "50.00 USD" });
});

test("an entry that would take another amount drops its list, and a divided op keeps the others whole", async () => {
  const { ledger, books } = await openShop(fresh());
  const part = (settles: string): NewEntry => ({
    ...pay(ada, fees, 1),
    settles,
    action: "capture-part",
  });
  const sales = (name: string): List =>
    Object.fromEntries([1, 2, 3, 4, 5].map((at) => [`${name}-${at}`, pay("bank", fees, at)]));
  for (const key of ["a", "b"]) await books.post(key, { hold: {}, ...pay(ada, fees, 10) });
  await books.post("wrong-a", part("a"));
  await books.post("wrong-b", part("b"));
  await postList(books, { "before-a": pay("bank", bob, 1), "rest-a": { settles: "a" } });
  // In one op, the part hides from the look ahead that the capture will differ.
  await Promise.all([
    postList(books, sales("first")),
    books.post("right-b", part("b")),
    postList(books, { "rest-b": { settles: "b" }, "after-b": pay("bank", bob, 1) }),
    postList(books, sales("last")),
  ]);

  const undone = await undo(ledger, "key\nwrong-a\nwrong-b");
  expect(undone.changes.filter((row) => row.startsWith("now_fails"))).toEqual([
    "now_fails before-a other_refused",
    "now_fails rest-a amount_differs",
    "now_fails rest-b amount_differs",
    "now_fails after-b other_refused",
  ]);
  expect(await listedKeys(undone.books)).toEqual(
    Object.keys({ ...sales("first"), ...sales("last") }),
  );
  expect(await undone.books.balance(bob, "USD")).toMatchObject({ posted: "0.00 USD" });
});
