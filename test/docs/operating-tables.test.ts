/** The generated tables of options and metrics are current. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { projectRoot } from "../../src/service/project-root.ts";

test("the tables are what the script generates from the present definitions", () => {
  const script = join(projectRoot, "scripts/operating-tables.mjs");
  const { status, stderr } = spawnSync(process.execPath, [script, "--check"], { encoding: "utf8" });
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
});
