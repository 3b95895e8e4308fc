/** The generated reference of `pacioli/books` is current and complete. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { projectRoot } from "../../src/service/project-root.ts";

const read = (path: string): string => readFileSync(join(projectRoot, path), "utf8");
const page = read("docs/reference/books.md");

/** Reads the text, not the syntax tree, so that it shares no mistake with the script. */
function exportsOf(path: string): string[] {
  const statements = read(path).matchAll(
    /^export (?:\* from "(.+)"|(?:type )?\{([^}]+)\}|(?:async )?\w+ (\w+))/gm,
  );
  return [...statements].flatMap(([, file, list, name]) => {
    if (file !== undefined) return exportsOf(join(dirname(path), file));
    return name ?? list!.match(/\w+(?=\s*(?:,|$))/g)!;
  });
}

test("the page is what the script generates from the present types", () => {
  const script = join(projectRoot, "scripts/books-reference.mjs");
  const generated = execFileSync(process.execPath, [script, "--print"], { encoding: "utf8" });
  expect(page, "run node scripts/books-reference.mjs").toBe(generated);
});

test("the page has one heading for each export", () => {
  const [exported] = page.split("\n## Supporting types\n");
  const headings = exported!.match(/(?<=^#+ `)\w+(?=`$)/gm)!;
  expect(headings.sort()).toEqual(exportsOf("src/books/index.ts").sort());
});

test("a result that may be undefined says so, even after an optional field", () => {
  expect(page).toMatch(/^chart\(.*\): .*\?: .* \| undefined>;$/m);
});
