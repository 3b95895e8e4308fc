// @module-tag quick
/** Backup and restore in the quick tier: one book, from a file to a new file. */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { ada, all, bob, codeOf, line, openShop } from "../books/shop.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { restore } from "./restoring.ts";

afterAll(cleanUp);

test("a restored book has the records of its backup, and keeps its limits", async () => {
  const backup = join(temporaryFolder(), "backup");
  const { ledger, books } = await openShop(join(temporaryFolder(), "shop.pacioli"));
  await books.post("pay", { lines: [line(ada, bob, 30)] });
  const records = await all(books.records());
  await ledger.backup(backup);
  await books.post("after the backup", { lines: [line(ada, bob, 5)] });

  const { files, status, stderr } = await restore([backup]);
  expect(status, stderr).toBe(0);
  const restored = await openBooks(files[0]!);
  onTestFinished(() => restored.close());
  expect(await all(restored.records())).toEqual(records);
  expect(await restored.balance(ada, "USD")).toMatchObject({ posted: "70.00 USD" });
  expect(await codeOf(restored.post("more", { lines: [line(ada, bob, 71)] }))).toBe(
    "below_minimum",
  );
});
