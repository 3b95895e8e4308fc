// @module-tag quick
/** The page on books explains every refusal. */
import { expect, test } from "vitest";
import { pagesIn, sourcesIn } from "./pages.ts";

test("the table of refusals has exactly the library's codes", () => {
  const { text } = sourcesIn("src/protocol/books").find(({ path }) => path.endsWith("refused.ts"))!;
  const table = pagesIn("docs/books.md")[0]!.prose.split("| Code |")[1]!;
  const explained = table.match(/^\| `[^|]+/gm)!.flatMap((cell) => cell.match(/\w+/g));
  expect(explained.sort()).toEqual(text.match(/(?<=^ {2}\| ")\w+/gm)!.sort());
});
