// @module-tag quick
/** Export and import in the quick tier: one book, from one ledger in memory to another. */
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { exportBooks } from "../../src/tools/copy/export/export-books.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { ada, all, bob, codeOf, line, openShop } from "../books/shop.ts";
import { closeAll, emptyLedger, exported, newPath } from "./ledgers.ts";

afterAll(closeAll);

test("an exported book is imported with its entries, holds and limits", async () => {
  const { ledger, books } = await openShop();
  await books.post("pay", { lines: [line(ada, bob, 30)] });
  await books.post("hold", { hold: { seconds: 3600 }, lines: [line(ada, bob, 20)] });
  const path = newPath("jsonl");
  const { until } = await exportBooks(ledger, { path });
  const accounts = (await exported(ledger, "accounts", { until })).path;
  const transfers = (await exported(ledger, "transfers", { until })).path;

  const target = await emptyLedger();
  await importLedger(target, await checkFiles({ accounts, transfers, books: path, edited: false }));
  const copy = await openBooks(target);
  expect((await all(copy.entries())).map(({ key }) => key)).toEqual(["top-up", "pay", "hold"]);
  expect(await copy.balance(ada, "USD")).toMatchObject({
    posted: "70.00 USD",
    available: "50.00 USD",
  });
  expect(await codeOf(copy.post("more", { lines: [line(ada, bob, 51)] }))).toBe("below_minimum");
});
