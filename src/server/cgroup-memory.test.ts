// @module-tag quick
import { expect, test } from "vitest";
import { cgroupMemoryBytes } from "./cgroup-memory.ts";

const v1 = "5:cpu:/other\n4:memory:/a/b\n0::/\n";

test.each<[string, string, Record<string, string>, number]>([
  ["no groups", "", {}, Number.POSITIVE_INFINITY],
  ["no limit", "0::/a\n", { "a/memory.max": "max\n" }, Number.POSITIVE_INFINITY],
  ["a v2 container", "0::/\n", { "memory.max": "900\n", "memory.high": "800\n" }, 800],
  ["a v2 slice", "0::/a/b\n", { "a/memory.max": "700\n", "a/b/memory.max": "900\n" }, 700],
  ["a v1 container", v1, { "memory/memory.limit_in_bytes": "600\n" }, 600],
  [
    "a v1 service",
    v1,
    { "memory/a/b/memory.limit_in_bytes": "500\n", "memory/other/memory.limit_in_bytes": "1\n" },
    500,
  ],
])("%s", (_, groups, files, expected) => {
  const read = (path: string): string =>
    path === "/proc/self/cgroup" ? groups : (files[path.replace("/sys/fs/cgroup/", "")] ?? "");
  expect(cgroupMemoryBytes(read)).toBe(expected);
});
