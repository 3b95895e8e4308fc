// @module-tag quick
import { rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { temporaryFolder } from "../../test/support/processes/server.ts";

// Real devices need root: files stand in for them.
vi.mock("../io/files.ts", async (original) => ({
  ...(await original<object>()),
  isBlockDevice: (path: string) => path.endsWith(".device"),
}));
const { checkNewFile } = await import("./new-data-file.ts");

const folder = temporaryFolder();
afterAll(() => rmSync(folder, { recursive: true }));

test("a device is taken when it is empty", () => {
  const path = join(folder, "empty.device");
  writeFileSync(path, "");
  truncateSync(path, 4 * 1024 * 1024);
  expect(() => checkNewFile(path)).not.toThrow();
});

// A partition table, ext4 and btrfs have their marks there.
test.each([510, 1080, 65_600])("a device with something at %i is left alone", (at) => {
  const path = join(folder, `${at}.device`);
  writeFileSync(path, Buffer.concat([Buffer.alloc(at), Buffer.from("S"), Buffer.alloc(2 ** 21)]));
  expect(() => checkNewFile(path)).toThrow(/is not empty and is not overwritten/);
});

test("a file that exists is left alone, empty or not", () => {
  const path = join(folder, "file");
  writeFileSync(path, "");
  expect(() => checkNewFile(path)).toThrow(/exists and is not overwritten/);
});
