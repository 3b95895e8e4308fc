// @module-tag quick
/** A thread that hangs while it opens a data file renews no lock: another machine may have taken the file over. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";

let folder = "";
let path = "";
/** Called while the file is synced. */
let whileSyncing = (): void => {};

vi.mock("../../src/native/system/page-cache.ts", () => ({
  checkPageCache: (_path: string, fd: number) => {
    whileSyncing();
    return { readFd: fd, bypassesCache: false, note: null };
  },
}));
const { closeDataFile, openDataFile } = await import("../../src/io/files.ts");

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-slow-"));
  path = join(folder, "file");
  writeFileSync(path, new Uint8Array(4096));
  // A machine that shares its volumes.
  vi.stubEnv("PACIOLI_TEST_PLACE", "one/1/");
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

const open = () => openDataFile(path, { directIo: false });

test("a lock that another machine has taken meanwhile is not ours", () => {
  const lock = `${path}.lock`;
  let taken = "";
  whileSyncing = () => {
    taken = readFileSync(lock, "utf8")
      .replace(/^pid .*$/m, "pid 1")
      .replace(/^id .*$/m, "id other");
    writeFileSync(lock, taken);
  };
  expect(open).toThrow(/in use by/);
  expect(readFileSync(lock, "utf8")).toBe(taken);
});

test("one that was removed meanwhile is not ours, either", () => {
  whileSyncing = () => rmSync(`${path}.lock`);
  expect(open).toThrow(/in use by/);
});

test("one that nobody has touched is", () => {
  whileSyncing = () => {};
  closeDataFile(open());
});
