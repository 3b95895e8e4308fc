// @module-tag nightly
/** The totals of groups in a data file: built after the raise, built again by an undo, and checked by `inspect`. */
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { PostingSpan } from "../../src/ledger/books/totals/posting-span.ts";
import { ada, chart, fees, line, openShop } from "../books/shop.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, freshDataFile } from "../support/processes/server.ts";
import { libraryAt } from "./old-ledgers.ts";
import { fresh, undo } from "./undo-entries.ts";

afterAll(cleanUp);

const topUps = (batch: number) =>
  Array.from({ length: 1000 }, (_, at) => line("bank", `wallets:${batch}-${at}`, 1));

/** Enough ops for a checkpoint of a development file. */
async function payFees(books: Books): Promise<void> {
  for (let fee = 0; fee < 50; fee += 1)
    await books.post(`fee-${fee}`, { lines: [line(ada, fees, 1)] });
}

test("a raise builds the totals by itself, and an undo leaves its entry out of them", async () => {
  const path = fresh();
  const old = await libraryAt(4).openLedger(path, { levelMax: 4 });
  const oldBooks = await libraryAt(4).openBooks(old);
  await oldBooks.define(chart);
  await oldBooks.post("ada", { date: "2024-01-10", lines: [line("bank", ada, 100)] });
  // More wallets than one page of accounts has.
  for (let batch = 0; batch < 5; batch += 1) {
    await oldBooks.post(`batch-${batch}`, { date: `2024-01-1${batch}`, lines: topUps(batch) });
  }
  await old.close();

  let requests = 0;
  const onRequest = (): void => {
    requests += 1;
  };
  const ledger = await openLedger(path, { onRequest });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  const costOfTotal = async (): Promise<number> => {
    requests = 0;
    expect((await books.balance("wallets", "USD")).posted).toBe("5100.00 USD");
    return requests;
  };
  await expect.poll(costOfTotal, { timeout: 60_000 }).toBe(1);
  // It is large enough to be rolled up.
  await books.post("wrong", { date: "2024-01-11", lines: topUps(1) });

  const undone = await undo(ledger, "key\nwrong\n");
  await payFees(undone.books);
  const total = async (through?: string) =>
    (await undone.books.balance("wallets", "USD", { through })).posted;
  expect([await total(), await total("2024-01-12")]).toEqual(["5050.00 USD", "3100.00 USD"]);
  await undone.ledger.close();
  const { status, stdout } = await pacioliHere(["inspect", "integrity", undone.path]);
  expect(stdout).toContain("3 groups compared with their 5,003 accounts");
  expect(status).toBe(0);
});

test("inspect finds totals that differ from their accounts", async () => {
  const path = freshDataFile();
  const { ledger, books } = await openShop(path);
  // Rollups now skip what is posted.
  const span = vi.spyOn(PostingSpan.prototype, "posts").mockReturnValue(false);
  onTestFinished(() => span.mockRestore());
  await payFees(books);
  await ledger.close();
  span.mockRestore();
  const { status, stdout } = await pacioliHere(["inspect", "integrity", path]);
  expect(stdout).toContain('the totals of "wallets" (book 1, currency 2) differ from its accounts');
  expect(status).not.toBe(0);
});
