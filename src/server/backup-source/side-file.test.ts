// @module-tag quick
import { constants, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";

/** With `isApart`, the data file is linked or mounted into a folder whose file system has no Direct I/O. */
const system = vi.hoisted(() => ({ isApart: false, openedDirect: false }));

vi.mock("node:fs", async (original) => {
  const real = await original<typeof import("node:fs")>();
  function openSync(path: string, flags: number, mode: number): number {
    const fd = real.openSync(path, flags & ~real.constants.O_DIRECT, mode);
    system.openedDirect = (flags & real.constants.O_DIRECT) !== 0;
    if (!system.openedDirect || !system.isApart) return fd;
    // Linux creates the file before it refuses the flag.
    real.closeSync(fd);
    throw Object.assign(new Error("EINVAL"), { code: "EINVAL" });
  }
  function statSync(path: string) {
    const status = real.statSync(path);
    return Object.assign(status, { dev: system.isApart && status.isFile() ? 2 : 1 });
  }
  return { ...real, openSync, statSync };
});

vi.mock("../../io/files.ts", async (original) => ({
  ...(await original<typeof import("../../io/files.ts")>()),
  isBlockDevice: (path: string) => path.endsWith("device"),
}));

const { openSideFile } = await import("./side-file.ts");

const folder = mkdtempSync(join(tmpdir(), "pacioli-side-"));
const dataPath = join(folder, "data");
writeFileSync(dataPath, "");
afterAll(() => rmSync(folder, { recursive: true }));

test.each([
  { directIo: true, isApart: false, direct: constants.O_DIRECT !== undefined },
  { directIo: true, isApart: true, direct: false },
  { directIo: false, isApart: false, direct: false },
])("the side file opens and has no name: %o", async ({ directIo, isApart, direct }) => {
  system.isApart = isApart;
  const file = openSideFile(dataPath, directIo);
  expect(system.openedDirect).toBe(direct);
  // Windows may list a deleted file until it is closed, which happens on another thread.
  if (process.platform !== "win32") expect(readdirSync(folder)).toEqual(["data"]);
  file.close();
  await expect.poll(() => readdirSync(folder), { timeout: 60_000 }).toEqual(["data"]);
});

test("a failure names the folder that was tried, which for a block device is not that of the data file", () => {
  const [missing, temporary] = [join(folder, "missing"), join(folder, "temporary")];
  vi.stubEnv("TMPDIR", temporary);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(() => openSideFile(join(missing, "data"), true)).toThrow(
    `no temporary file can be created in '${missing}' (ENOENT)`,
  );
  expect(() => openSideFile(join(folder, "device"), true)).toThrow(
    `no temporary file can be created in '${temporary}' (ENOENT)`,
  );
});
