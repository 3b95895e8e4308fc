/** An undo of books with shared limits, and `inspect integrity` on their sums and parent rows. */
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import type { Books } from "../../src/books/index.ts";
import { Parents } from "../../src/ledger/books/parents.ts";
import { Count } from "../../src/ledger/books/shared/count.ts";
import { DraftSums } from "../../src/ledger/books/shared/draft-sums.ts";
import { defineUntilCrash } from "../books/crashed-define.ts";
import { ada, bob, codeOf, fees, line, openShop } from "../books/shop.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp } from "../support/processes/server.ts";
import { fresh, undo } from "./undo-entries.ts";

afterAll(cleanUp);

const shared = { "wallets:*": { side: "credit", min: "50" } } as const;
const pay = (books: Books, key: string, sum: number) =>
  codeOf(books.post(key, { lines: [line(ada, fees, sum)] }));
const topUps = (count: number) =>
  Array.from({ length: count }, (_, at) => line("bank", `${bob}:${at}`, 1));

/** Enough ops for a checkpoint, which is all that `inspect` reads. */
async function integrityOf(books: Books, ledger: { close(): Promise<void> }, path: string) {
  for (let op = 0; op < 170; op += 1) await books.post(`op-${op}`, { lines: topUps(1) });
  await ledger.close();
  return pacioliHere(["inspect", "integrity", path]);
}

test("an undo keeps a limit from its old moment on, and drops what it now refuses", async () => {
  const { ledger, books } = await openShop(fresh());
  await books.post("wrong", { lines: [line("bank", `${ada}:savings`, 200), ...topUps(300)] });
  await pay(books, "before", 60);
  await books.define({ shared });
  await pay(books, "after", 10);
  await books.post("top-up 2", { lines: [line("bank", ada, 30)] });

  const undone = await undo(ledger, "key\nwrong");
  expect(undone.changes).toEqual(["removed wrong", "now_fails after below_minimum"]);
  expect(undone.stdout).toContain("entries that now fail are in");
  expect([await pay(undone.books, "a", 20.01), await pay(undone.books, "b", 20)]).toEqual([
    "below_minimum",
    "ok",
  ]);
  const { status, stdout } = await integrityOf(undone.books, undone.ledger, undone.path);
  expect(stdout).toContain("2 sums compared with their accounts");
  expect(status).toBe(0);
});

test("an undo keeps which limits cover their branch, and inspect compares their sums", async () => {
  const { ledger, books } = await openShop(fresh());
  await books.post("wrong", { lines: [line("bank", `${ada}:savings`, 200), ...topUps(3)] });
  await books.post("debt", {
    lines: [line(`${ada}:loan`, fees, 40)],
    force: [{ account: `${ada}:loan`, past: ["limits"] }],
  });
  await books.update(ada, { min: "50", exact: true });
  await pay(books, "before", 20);
  await books.update(ada, { min: "50" });
  await pay(books, "after", 10);
  for (const max of ["1000", null]) await books.update(bob, { max });

  const undone = await undo(ledger, "key\nwrong");
  expect(undone.changes).toEqual(["removed wrong", "now_fails after below_minimum"]);
  const { status, stdout } = await integrityOf(undone.books, undone.ledger, undone.path);
  expect(stdout).toContain("1 sums compared with their accounts");
  expect(status).toBe(0);
});

test("inspect names the sum of a name that misses an entry", async () => {
  const path = fresh();
  const { ledger, books } = await openShop(path);
  await books.post("first", { lines: topUps(2) });
  await books.update(bob, { max: "1000" });
  vi.spyOn(DraftSums.prototype, "write").mockImplementationOnce(() => {});
  onTestFinished(() => void vi.restoreAllMocks());
  const { status, stdout, stderr } = await integrityOf(books, ledger, path);
  expect(stdout + stderr).toContain(`the sum of "${bob}" (book main) differs from its accounts`);
  expect(status).not.toBe(0);
});

test("refusals are judged under the limit, even if they would have made its count longer", async () => {
  const { ledger, books } = await openShop(fresh());
  await pay(books, "wrong", 100);
  const gifts = topUps(600).map((each) => ({ ...each, debit: ada, amount: "0.01 USD" }));
  expect(await codeOf(books.post("gifts", { lines: gifts }))).toBe("below_minimum");
  await books.define({ shared });
  expect([await pay(books, "too much", 45), await pay(books, "covered", 44)]).toEqual([
    "below_minimum",
    "below_minimum",
  ]);

  const undone = await undo(ledger, "key\nwrong");
  expect(undone.changes).toEqual([
    "removed wrong",
    "stays_rejected gifts below_minimum",
    "stays_rejected covered below_minimum",
  ]);
});

test("inspect passes a file whose count is not complete", async () => {
  const path = fresh();
  const { ledger, books } = await openShop(path);
  await books.post("many", { lines: topUps(20) });
  // The end of the first currency takes 16 of them.
  await defineUntilCrash(ledger, "main", shared, 21);
  await books.post("new", { lines: [line("bank", `${bob}:new`, 1), ...topUps(20)] });
  const { status, stdout } = await integrityOf(books, ledger, path);
  expect(stdout).toContain("2 sums compared with their accounts");
  expect(status).toBe(0);
});

test.each([
  ["misses an entry", DraftSums.prototype, "write", "wallets:bob"],
  ["lacks an account", Count.prototype, "joinAccount", "wallets:ada"],
])("inspect names the branch whose sum %s", async (_, owner, method, branch) => {
  const path = fresh();
  const { ledger, books } = await openShop(path);
  const bug = vi.spyOn(owner as unknown as Record<string, () => void>, method).mockReturnValue();
  onTestFinished(() => bug.mockRestore());
  await books.define({ shared });
  const { status, stdout } = await integrityOf(books, ledger, path);
  expect(stdout.match(/the sum of .* differs/g)).toEqual([
    `the sum of "${branch}" (book main) differs`,
  ]);
  expect(status).not.toBe(0);
});

test("inspect names an account that lacks the row of a name above it", async () => {
  const path = fresh();
  const { ledger, books } = await openShop(path);
  const bug = vi.spyOn(Parents.prototype as unknown as { gather(): number }, "gather");
  onTestFinished(() => bug.mockRestore());
  bug.mockImplementationOnce(function (this: Parents) {
    this["keysEnd"].fill(0);
    return 0;
  });
  await books.post("savings", { lines: [line("bank", `${ada}:savings`, 1)] });
  const { status, stdout } = await integrityOf(books, ledger, path);
  expect(stdout.match(/above the account .* do not/g)).toEqual([
    `above the account "${ada}:savings" do not`,
  ]);
  expect(status).not.toBe(0);
});
