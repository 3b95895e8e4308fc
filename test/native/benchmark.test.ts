/** The type checker covers the benchmarks in TypeScript. This one is C++, and uses the addon's headers. */
import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

test.runIf(process.platform === "linux")("the benchmark of durable writes compiles", () => {
  const source = "bench/durable-write/durable-write.cc";
  const { status, stderr } = spawnSync(
    process.env["CXX"] ?? "c++",
    ["-std=c++20", "-fsyntax-only", source],
    { encoding: "utf8" },
  );
  expect(status, stderr).toBe(0);
});
