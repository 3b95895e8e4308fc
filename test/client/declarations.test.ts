// @module-tag quick
/** The public types reach the declarations of every module that they import, and users' compilers read them all. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const files = readdirSync("dist", { recursive: true, encoding: "utf8" }).filter((name) =>
  name.endsWith(".d.cts"),
);

test.each([
  ["@types/node", /["']node:/],
  ["a TypeScript newer than 4.9", /[<,] ?const \w|\dArray</],
])("the package's declarations do not need %s", (_, pattern) => {
  expect(files).toContain(join("client", "client.d.cts"));
  expect(files.filter((name) => pattern.test(readFileSync(join("dist", name), "utf8")))).toEqual(
    [],
  );
});
