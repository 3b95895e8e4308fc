// @module-tag quick
import { expect, test } from "vitest";
import { memoryDefault, memoryDevelopment, memoryWith } from "./compose.ts";

const mebibyte = 1024 * 1024;

test.each([
  ["the preset", memoryDefault, undefined, 256],
  ["a large cache", memoryDefault, 8192, 256],
  ["half of the preset's cache", memoryDefault, 512, 128],
  ["a tiny cache", memoryDefault, 1, 64],
  ["development", memoryDevelopment, undefined, 16],
  ["development with a large cache", memoryDevelopment, 8192, 16],
])("copies of pages, with %s", (_, preset, cacheMiB, copiesMiB) => {
  const bytes = cacheMiB === undefined ? undefined : cacheMiB * mebibyte;
  const memory = memoryWith(preset, undefined, bytes);
  expect(memory.pageCopyBytes / mebibyte).toBe(copiesMiB);
  expect(memory.cacheAccountsBytes).toBe(bytes ?? preset.cacheAccountsBytes);
  expect(memory.cacheGridBytes).toBe(preset.cacheGridBytes);
});
