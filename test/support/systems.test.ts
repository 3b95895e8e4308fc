/** A run on a machine whose probe finds no io_uring. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { cleanUp, temporaryFolder } from "./processes/server.ts";
import { has } from "./systems.ts";

afterAll(cleanUp);

function run(mayLack: string | undefined, ...more: string[]) {
  const everything = Object.fromEntries(Object.keys(has).map((feature) => [feature, null]));
  const probed = JSON.stringify({ ...everything, ring: "io_uring is forbidden" });
  const results = `--outputFile.json=${join(temporaryFolder(), "results.json")}`;
  const args = ["scripts/test.mjs", "--long", "src/native/addon.test.ts", results, ...more];
  const env = { ...process.env, PACIOLI_PROBED: probed, PACIOLI_MAY_LACK: mayLack };
  return spawnSync(process.execPath, args, { env, encoding: "utf8" });
}

test("the run passes, and its last line says what was left out", () => {
  const { status, stdout, stderr } = run(undefined);
  expect(status, stderr).toBe(0);
  expect(stdout).toMatch(/\nLeft out: 1 test because io_uring is forbidden\..*\n$/);
});

test("it fails where every feature is demanded", () => {
  const { status, stderr } = run("");
  expect(status).toBe(1);
  expect(stderr).toContain("demands every feature, but io_uring is forbidden");
});

test("an excuse for io_uring covers no other skipped test", () => {
  const { status, stderr } = run("ring", "--testNamePattern=^(?!a difference)");
  expect(status).toBe(1);
  expect(stderr.match(/must not be skipped: .*/g)).toEqual([
    "must not be skipped: a difference in any number is found",
  ]);
});
