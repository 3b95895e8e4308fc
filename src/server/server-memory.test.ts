import { expect, test } from "vitest";
import { booksMisfit, memoryOf } from "./server-memory.ts";
import type { ServerOptions } from "./server-options.ts";

const options: ServerOptions = {
  path: "",
  addresses: [],
  standbys: [],
  backend: "auto",
  drive: "owned",
  directIo: false,
  grouping: true,
  development: true,
  cacheGridBytes: undefined,
  cacheAccountsBytes: undefined,
};

test("a given filter cache reaches the replica, and counts towards the machine's memory", () => {
  const warnings: string[] = [];
  const memory = memoryOf({ ...options, cacheFiltersBytes: 2 ** 50 }, 3, (text) => {
    warnings.push(text);
  });
  expect(memory.cacheFiltersBytes).toBe(2 ** 50);
  expect(warnings).toEqual([expect.stringContaining("--cache-filters")]);
});

test("the accounts of books have a second cache", () => {
  const served = { ...options, development: false };
  expect(booksMisfit(served, 2 * 1024 ** 3)).toContain("twice; the caches may take 2.1 GiB");
  expect(booksMisfit(served, 3 * 1024 ** 3)).toBeNull();
});
