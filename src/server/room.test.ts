// @module-tag quick
import { totalmem } from "node:os";
import { expect, test } from "vitest";
import { cachesMisfit, DiskRoom, filesMisfit, memoryBytes } from "./room.ts";

const gib = 1024 ** 3;

test("caches beyond the memory are told", () => {
  expect(memoryBytes()).toBeGreaterThan(0);
  expect(memoryBytes()).toBeLessThanOrEqual(totalmem());
  expect(cachesMisfit(7 * gib, 8 * gib)).toBeNull();
  expect(cachesMisfit(8 * gib, 8 * gib)).toMatch(/^the caches may take 8.0 GiB .* only 8.0 GiB of/);
});

test("where nothing but more memory helps, that is the advice, and a little memory is no 0.0 GiB", () => {
  const text = cachesMisfit(0.1 * gib, 40 * 1024 ** 2);
  expect(text).toMatch(/^only 40 MiB of memory is available, .* allow its container/);
  expect(text).not.toContain("--cache");
});

test("a file limit that is too low for all connections is reported", () => {
  expect(filesMisfit(320, 1024)).toBeNull();
  expect(filesMisfit(320, null)).toBeNull();
  expect(filesMisfit(4160, 1024)).toMatch(
    /^this process may open 1024 files, but needs 4200 to serve/,
  );
});

test("a file system that fills up is reported, and again when half of the rest is gone", () => {
  const told: string[] = [];
  const room = new DiskRoom("/data/0.pacioli", (text) => told.push(text));
  for (const free of [40, 2, 1.9, 1.8, 1, 0.94, 0.9, 0.46, 30, 1.5]) room.note(free * gib);
  const sizes = told.map((text) => text.slice(0, 7));
  expect(sizes).toEqual(["1.9 GiB", "0.9 GiB", "0.5 GiB", "1.5 GiB"]);
  expect(told[0]).toContain("'/data/0.pacioli'");
});

test("the system is asked", async () => {
  const free = await new Promise<number>((resolve) => {
    const room = new DiskRoom(process.cwd(), () => {});
    room.note = resolve;
    room.check();
  });
  expect(free).toBeGreaterThan(0);
});
