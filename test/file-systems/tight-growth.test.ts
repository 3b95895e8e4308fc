/** Runs tight-growth.mjs over a real XFS, where this user may mount one. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";

test("on XFS, growth needs room for the added part only", () => {
  const program = join(import.meta.dirname, "tight-growth.mjs");
  const result = spawnSync(process.execPath, [program], { encoding: "utf8" });
  if (result.status === 77) console.log(`Not tested over a real file system: ${result.stdout}`);
  else expect(result.status, result.stdout + result.stderr).toBe(0);
});
