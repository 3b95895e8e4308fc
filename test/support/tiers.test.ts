import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { prefixes, tierOf } from "./tiers.ts";

test("a file has the tier of its folder, unless it is named itself", () => {
  expect(tierOf("test/new-folder/new.test.ts")).toBe("quick");
  expect(tierOf("test/ledger/new.test.ts")).toBe("quick");
  expect(tierOf("test/ledger/model.test.ts")).toBe("long");
  expect(tierOf("test/interop/new.test.ts")).toBe("long");
  expect(tierOf("test/interop/official-client.test.ts")).toBe("quick");
});

test("every named path exists, so a renamed file cannot change its tier unnoticed", () => {
  expect([...prefixes.quick, ...prefixes.long].filter((path) => !existsSync(path))).toEqual([]);
});
