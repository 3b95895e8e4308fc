/** `pacioli restore --without` on requests that several books have shared. */
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { BundleRun } from "../../src/ledger/books/bundle-run.ts";
import { ada, all, bob, chart, fees, line, openShop } from "../books/shop.ts";
import { cleanUp } from "../support/processes/server.ts";
import { fresh, undo } from "./undo-entries.ts";

afterAll(cleanUp);

const pay = (debit: string, credit: string, amount: number): NewEntry => ({
  lines: [line(debit, credit, amount)],
});

/** Makes the calls to "main" in one bundle, between those to two other books. They use the same keys, and must not change. */
async function undoAmongOthers(
  prepare: (main: Books) => Promise<unknown>,
  calls: (main: Books) => Promise<unknown>[],
) {
  const { ledger, books } = await openShop(fresh());
  const names = ["left", "right"];
  const others = await Promise.all(names.map((book) => openBooks(ledger, { book, chart })));
  for (const other of others) await other.post("top-up", pay("bank", ada, 100));
  await prepare(books);
  const bundles = vi.spyOn(BundleRun.prototype, "start");
  onTestFinished(() => bundles.mockRestore());
  await Promise.all([
    // It occupies the session.
    ledger.lookupAccounts([1n]),
    others[0]!.post("wrong", pay(ada, bob, 1)),
    ...calls(books),
    others[1]!.post("wrong", pay(ada, bob, 2)),
  ]);
  expect(bundles).toHaveBeenCalledOnce();
  const undone = await undo(ledger, "book,key\nmain,wrong");
  for (const [at, book] of names.entries()) {
    const restored = await openBooks(undone.ledger, { book });
    expect(await all(restored.records())).toEqual(await all(others[at]!.records()));
  }
  return undone;
}

test("an entry is removed from one section, and what needed it fails in another", async () => {
  const undone = await undoAmongOthers(
    async () => {},
    (main) => [
      main.post("wrong", pay(ada, bob, 60)),
      main.lock({ through: "2024-01-31" }),
      main.post("spent", pay(bob, fees, 50)),
      main.post("stays", pay(ada, fees, 5)),
    ],
  );
  expect(undone.changes).toEqual(["removed wrong", "now_fails spent below_minimum"]);
  expect(await undone.books.balance(ada, "USD")).toMatchObject({ posted: "95.00 USD" });
  expect(await all(undone.books.records())).toContainEqual(
    expect.objectContaining({ type: "lock" }),
  );
});

test("a bundle that must be divided keeps the times of all its records", async () => {
  const part: NewEntry = { ...pay(ada, fees, 1), settles: "hold", action: "capture-part" };
  const undone = await undoAmongOthers(
    (main) => main.post("hold", { hold: {}, ...pay(ada, fees, 10) }),
    // Only a smaller op shows beforehand that the rest would be another amount.
    (main) => [
      main.post("wrong", part),
      main.post("part", part),
      main.lock({ through: "2024-01-31" }),
      main.post("rest", { settles: "hold" }),
    ],
  );
  expect(undone.changes).toContain("now_fails rest amount_differs");
  expect(await undone.books.balance(ada, "USD")).toMatchObject({
    posted: "99.00 USD",
    available: "90.00 USD",
  });
});
