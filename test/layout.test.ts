// @module-tag quick
/**
 * Where tests live. A test in src/ is `X.test.ts` beside the module `X.ts` that it tests. Every other test, and all
 * code that only tests use, is under test/.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

function filesBelow(folder: string): string[] {
  const path = join(import.meta.dirname, "..", folder);
  return readdirSync(path, { recursive: true, encoding: "utf8" }).map((name) => join(path, name));
}

const isTest = (path: string): boolean => path.endsWith(".test.ts");

test("a test in src/ is beside the module of its name", () => {
  const tests = filesBelow("src").filter(isTest);
  expect(tests.length).toBeGreaterThan(0);
  expect(tests.filter((path) => !existsSync(path.replace(/\.test\.ts$/, ".ts")))).toEqual([]);
});

test("no other file in src/ uses the test libraries", () => {
  const modules = filesBelow("src").filter((path) => path.endsWith(".ts") && !isTest(path));
  const library = /from "(?:vitest|fast-check)"/;
  expect(modules.filter((path) => library.test(readFileSync(path, "utf8")))).toEqual([]);
});

test("no test is in a folder that Vitest does not search", () => {
  expect(["bench", "scripts"].flatMap(filesBelow).filter(isTest)).toEqual([]);
});
