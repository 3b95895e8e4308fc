import { expect, test, vi } from "vitest";
import { canDiscard } from "../native/system/memory.ts";
import { booksMisfit, hasRoomToRehearse, memoryOf } from "./server-memory.ts";
import type { ServerOptions } from "./server-options.ts";

vi.mock(import("../native/system/memory.ts"), async (original) => ({
  ...(await original()),
  canDiscard: vi.fn(() => true),
}));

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

test("the grid cache stays small where accounts have no budget", () => {
  vi.mocked(canDiscard).mockReturnValueOnce(false);
  const memory = memoryOf({ ...options, development: false }, 1, () => {}, 16 * 2 ** 30);
  expect(memory.cacheGridBytes).toBe(128 * 2 ** 20);
});

const at = (...hosts: string[]) => hosts.map((host, index) => ({ host, port: 3000 + index }));

test.each<[string, number, Partial<ServerOptions>, number]>([
  ["a small container", 2, {}, 128],
  ["a small machine", 4, {}, 362],
  ["a large machine", 256, {}, 2048],
  ["replicas on machines of their own", 8, { addresses: at("a", "b", "10.0.0.1") }, 1386],
  ["replicas on one machine", 12, { addresses: at("127.0.0.1", "::1", "localhost") }, 362],
  ["a standby beside a replica", 8, { addresses: at("a", "b"), standbys: at("a") }, 362],
  ["memory that other caches may take", 16, { cacheAccountsBytes: 14 * 2 ** 30 }, 128],
  ["development, and the embedded ledger", 256, { development: true }, 16],
  ["a given size", 256, { cacheGridBytes: 2 ** 20 }, 1],
])("the grid cache with %s", (_, gibibytes, given, mebibytes) => {
  const server = { ...options, development: false, ...given };
  const memory = memoryOf(server, 3, (text) => expect.fail(text), gibibytes * 2 ** 30);
  expect(memory.cacheGridBytes / 2 ** 20).toBe(mebibytes);
});

test("members on one host share the memory that a rehearsal needs", () => {
  const hasRoom = (...hosts: string[]) =>
    hasRoomToRehearse({ ...options, addresses: at(...hosts) }, 2 ** 30);
  expect(hasRoom("10.0.0.1", "10.0.0.2", "10.0.0.3")).toBe(true);
  expect(hasRoom("127.0.0.1", "127.0.0.1", "127.0.0.1")).toBe(false);
});
