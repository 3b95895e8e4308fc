import { spawn, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, expect, test } from "vitest";
import { nextOutput } from "./children.ts";
import { until } from "./processes/cluster.ts";
import { cleanUp, temporaryFolder } from "./processes/server.ts";

afterAll(cleanUp);

const dying = () => spawn("sh", ["-c", "echo last words >&2; kill -9 $$"]);

test("a wait for output fails with the last words of a child that dies", async () => {
  const child = dying();
  await expect(nextOutput(child)).rejects.toThrow("ended with SIGKILL:\nlast words");
  await expect(nextOutput(child)).rejects.toThrow("ended with SIGKILL");
});

test("a wait for a condition fails when its child dies", async () => {
  const wait = until(
    () => false,
    () => "its log",
    dying(),
  );
  await expect(wait).rejects.toThrow("ended with SIGKILL: its log");
});

test("a reported death ends the waiting test, and not the next one", () => {
  const root = temporaryFolder();
  const options = { globals: true, runner: resolve("test/support/runner.ts") };
  writeFileSync(
    join(root, "vitest.config.mjs"),
    `export default { test: ${JSON.stringify(options)} };`,
  );
  writeFileSync(
    join(root, "waiting.test.js"),
    `import { unexpectedDeaths } from ${JSON.stringify(resolve("test/support/children.ts"))};
     test("waits", () => new Promise(() => unexpectedDeaths.publish(new Error("it died"))));
     test("follows", () => {});`,
  );
  const report = join(root, "report.json");
  const args = [
    resolve("node_modules/vitest/vitest.mjs"),
    "run",
    "--reporter=json",
    `--outputFile=${report}`,
  ];
  spawnSync(process.execPath, args, { cwd: root });
  expect(JSON.parse(readFileSync(report, "utf8")).testResults[0].assertionResults).toMatchObject([
    { status: "failed", failureMessages: [expect.stringContaining("it died")] },
    { status: "passed" },
  ]);
});
