// @module-tag quick
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { version } from "./version.ts";

test("the package and the table of versions name this version", () => {
  expect(JSON.parse(readFileSync("package.json", "utf8")).version).toBe(version);
  expect(readFileSync("docs/operating/upgrades.md", "utf8")).toContain(`\n| ${version} |`);
});
