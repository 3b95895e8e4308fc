// @module-tag quick
import { randomBytes } from "node:crypto";
import { closeSync, fsyncSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { needs } from "../../test/support/systems.ts";
import { loadAddon } from "../native/addon.ts";
import { readPart, uncached } from "./stored-files.ts";
import { folderAt } from "./system-host.ts";

const folder = uncached(folderAt(mkdtempSync(join(tmpdir(), "pacioli-reads-"))));
const content = randomBytes(2 ** 20 + 5000);
writeFileSync(join(folder.path, "file"), content);

afterAll(() => rmSync(folder.path, { recursive: true }));

test.each([
  [0, Infinity],
  [7, 2 ** 20],
  [4096, 1],
  [content.length - 3, 100],
])("a read from byte %i of length %d needs no alignment", async (from, length) => {
  const { bytes } = await readPart(folder, "file", Infinity, from, length);
  expect(content.subarray(from, from + length).equals(bytes)).toBe(true);
});

test("it bypasses the page cache", needs("addon", "uncachedReads", "cachedPages"), async () => {
  const fd = openSync(join(folder.path, "file"), "r");
  fsyncSync(fd);
  loadAddon()!.fileDropCached(fd);
  await readPart(folder, "file", Infinity);
  const cachedBytes = loadAddon()!.fileCached(fd);
  closeSync(fd);
  expect(cachedBytes).toBe(0);
});
