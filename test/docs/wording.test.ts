// @module-tag quick
/** The manual writes sizes as the command line takes them. */
import { expect, test } from "vitest";
import { parseSize } from "../../src/formats/terminal/values.ts";
import { pagesIn } from "./pages.ts";

const lines = pagesIn("docs").flatMap(({ prose }) => prose.split("\n"));

test("the sizes in the row of an option can be typed as they stand", () => {
  const rows = lines.filter((line) => /^\| `--[a-z-]+=SIZE`/.test(line));
  const sizes = rows.flatMap((row) => row.match(/\d[\d.,]* ?[KMGT]i?B/g) ?? []);
  expect(sizes.length).toBeGreaterThan(10);
  expect(sizes.filter((size) => parseSize(size) === undefined)).toEqual([]);
});
