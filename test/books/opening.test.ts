// @module-tag quick
/** `openBooks` with a chart. test/types has what the compiler makes of it. */
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { ada, chart, codeOf, line, openShop } from "./shop.ts";

afterAll(cleanUp);

test("the chart creates a book, or is merged into it", async () => {
  const { books, ledger } = await openShop();
  const other = await openBooks(ledger, { book: "other", chart });
  expect(await other.chart()).toEqual({ ...chart, inherit: true });
  expect(await codeOf(other.post("k", { lines: [line("bank", ada, 1)] }))).toBe("ok");

  await openBooks(ledger, { chart: { currencies: { EUR: 2 } } });
  expect((await books.chart())!.currencies).toEqual({ ...chart.currencies, EUR: 2 });
});

test("a refused chart leaves a given ledger open", async () => {
  const { books, ledger } = await openShop();
  const opening = openBooks(ledger, { chart: { currencies: { USD: 3 } } });
  expect(await codeOf(opening)).toBe("chart_conflict");
  expect(await books.chart()).toEqual({ ...chart, inherit: true });
});

test("a refused chart closes the file that was opened for it", async () => {
  const path = join(temporaryFolder(), "books.pacioli");
  expect(await codeOf(openBooks(path, { chart: { ...chart, zone: "Mars" } }))).toBe("malformed");
  // It would be locked.
  await (await openLedger(path)).close();
});
