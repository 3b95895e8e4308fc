/** Runs a program of this folder as a test. A missing prerequisite skips the test, with the program's reason. */
import { spawnSync } from "node:child_process";
import { delimiter, join } from "node:path";
import { expect, type TestContext } from "vitest";

/** As in disks.mjs. */
const cannotRun = 77;

/** Filled by scripts/download.mjs. */
const unpacked = join(import.meta.dirname, "..", "..", "build", "xfsprogs");

export function expectProgramPasses(context: TestContext, name: string, ...args: string[]): void {
  const program = join(import.meta.dirname, name);
  const env = { ...process.env, PATH: `${process.env["PATH"]}${delimiter}${unpacked}` };
  const result = spawnSync(process.execPath, [program, ...args], { encoding: "utf8", env });
  context.skip(result.status === cannotRun, result.stdout.trim());
  expect(result.status, result.stdout + result.stderr).toBe(0);
}
