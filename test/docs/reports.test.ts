// @module-tag quick
import { expect, test } from "vitest";
import { generalLedgerSheet } from "../../src/formats/sheets/report-sheets.ts";
import { pagesIn, sourcesIn } from "./pages.ts";

test("the page on reports names every option, field and column of the general ledger", () => {
  const { text } = sourcesIn("src/books").find(({ path }) => path.endsWith("report-types.ts"))!;
  const names = [...text.match(/(?<=^ {2})\w+(?=\??[:(])/gm)!, ...generalLedgerSheet.columns];
  const { prose } = pagesIn("docs/reports.md")[0]!;
  expect(names.filter((name) => !new RegExp(`\`${name}\\b`).test(prose))).toEqual([]);
});
