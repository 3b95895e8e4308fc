import { existsSync, readdirSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test, vi } from "vitest";
import { prefixes, tierOf, tiers } from "./tiers.ts";

const named = Object.values(prefixes).flat();

test("a file has the tier of its folder, unless it is named itself", () => {
  expect(tierOf("test/new-folder/new.test.ts")).toBe("quick");
  expect(tierOf("test/ledger/new.test.ts")).toBe("quick");
  expect(tierOf("test/ledger/model.test.ts")).toBe("long");
  expect(tierOf("test/interop/new.test.ts")).toBe("long");
  expect(tierOf("test/interop/official-client.test.ts")).toBe("quick");
  expect(tierOf("test/process/renewal.test.ts")).toBe("nightly");
});

test("every named path exists, so a renamed file cannot change its tier unnoticed", () => {
  expect(named.filter((path) => !existsSync(path))).toEqual([]);
});

test("no path is named twice", () => {
  expect(named.filter((path, index) => named.indexOf(path) !== index)).toEqual([]);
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
