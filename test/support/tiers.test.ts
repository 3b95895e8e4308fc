import { readdirSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test, vi } from "vitest";
import { tierOf, tiers } from "./tiers.ts";

/** In two parts, so that this file does not get the tag. */
const tag = (name: string): string => `// @module-${"tag"} ${name}\n`;

test("a file is long, unless its first line names another tier", () => {
  expect(tierOf("a", "test();")).toBe("long");
  expect(tierOf("a", `${tag("quick")}test();`)).toBe("quick");
  expect(tierOf("a", tag("nightly").replace("\n", "\r\n"))).toBe("nightly");
});

test.each([
  ["misspelt", tag("quik")],
  ["misplaced", `test();\n${tag("quick")}`],
  ["second", tag("quick") + tag("nightly")],
])("a %s tag is refused", (_, text) => {
  expect(() => tierOf("a.test.ts", text)).toThrow("a.test.ts may have one module tag");
});

test("vitest's configuration has every test file in exactly one tier", async () => {
  const included: string[] = [];
  for (const tier of tiers) {
    vi.stubEnv("PACIOLI_TIER", tier);
    vi.resetModules();
    const { default: config } = await import(resolve("vitest.config.ts"));
    for (const project of config.test.projects) included.push(...project.test.include);
  }
  const all = ["src", "test"].flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".test.ts"))
      .map((name) => `${folder}/${name}`.replaceAll("\\", "/")),
  );
  expect(included.sort()).toEqual(all.sort());
});
