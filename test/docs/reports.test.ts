// @module-tag quick
import { expect, test } from "vitest";
import { generalLedgerSheet } from "../../src/formats/sheets/report-sheets.ts";
import { pagesIn, sourcesIn } from "./pages.ts";

function missingIn(page: string, names: readonly string[]): string[] {
  const { prose } = pagesIn(page)[0]!;
  return names.filter((name) => !new RegExp(`\`${name}\\b`).test(prose));
}

test("the page on reports names every column of the general ledger", () => {
  expect(missingIn("docs/reports.md", generalLedgerSheet.columns)).toEqual([]);
});

test("that page or the reference names every option and field of a report", () => {
  const { text } = sourcesIn("src/books").find(({ path }) => path.endsWith("report-types.ts"))!;
  const names = text.match(/(?<=^ {2})\w+(?=\??[:(])/gm)!;
  expect(missingIn("docs/reference/books.md", missingIn("docs/reports.md", names))).toEqual([]);
});
