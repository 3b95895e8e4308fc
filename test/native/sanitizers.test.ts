// @module-tag nightly
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

test("the C++ holds under the address and undefined behaviour sanitizers", () => {
  const script = fileURLToPath(new URL("../../scripts/test-native.mjs", import.meta.url));
  const result = spawnSync(process.execPath, [script], { encoding: "utf8" });
  const output = result.stderr + result.stdout;
  expect(result.status, output).toBe(0);
  expect(output).toContain("native tests passed");
  expect(output).toContain("smoke test passed");
  expect(output).toMatch(/Tests .*\d+ passed/);
});
