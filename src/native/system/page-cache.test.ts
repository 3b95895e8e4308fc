// @module-tag quick
import {
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { addonError } from "../../../test/support/error-numbers.ts";
import { casesWith, has, needs } from "../../../test/support/systems.ts";
import type { NativeAddon } from "../addon.ts";

const sizeBytes = 256 * 1024;
/** From <linux/magic.h>. */
const [ext4, tmpfs] = [0xef53, 0x0102_1994];
let folder = "";
let path = "";

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-cache-"));
  path = join(folder, "file");
  writeFileSync(path, new Uint8Array(sizeBytes).fill(7));
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.doUnmock("node:fs");
  rmSync(folder, { recursive: true, force: true });
});

async function load(withAddon: boolean) {
  vi.resetModules();
  vi.stubEnv("PACIOLI_NO_ADDON", withAddon ? "0" : "1");
  const files = await import("../../io/files.ts");
  const { loadAddon } = await import("../addon.ts");
  const addon = loadAddon();
  expect(addon !== null).toBe(withAddon);
  vi.unstubAllEnvs();
  return { files, addon: addon as NativeAddon };
}

/** Calls of `node:fs` that fail, in modules that are loaded from then on. */
function failing(calls: Record<string, unknown>): void {
  vi.doMock("node:fs", async (original) => ({ ...(await original<object>()), ...calls }));
}

function systemError(code: string): Error {
  return Object.assign(new Error(code), { code });
}

test.each([true, false])(
  "no page of an opened file is in memory (Direct I/O %s)",
  needs("addon", "uncachedReads", "cachedPages"),
  async (direct) => {
    const { files, addon } = await load(true);
    const fd = openSync(path, "r");
    expect(addon.fileCached(fd)).toBe(sizeBytes);
    const file = files.openDataFile(path, { directIo: direct });
    expect(addon.fileCached(fd)).toBe(0);
    expect(file).toMatchObject({ note: null, bypassesCache: direct, readFd: file.fd });
    files.closeDataFile(file);
    closeSync(fd);
  },
);

test(
  "what stays in memory must be what the disk holds",
  needs("addon", "uncachedReads"),
  async () => {
    const { files, addon } = await load(true);
    vi.spyOn(addon, "fileCached").mockReturnValue(8192);
    const differs = vi.spyOn(addon, "fileCacheDiffers").mockReturnValue(0);
    const file = files.openDataFile(path, { directIo: false });
    expect(file.note).toBeNull();
    files.closeDataFile(file);

    differs.mockReturnValue(4096);
    expect(() => files.openDataFile(path, { directIo: false })).toThrow(
      /^The page cache holds 4 KiB of '.*' that the disk does not have.*then restart the replica\.$/,
    );
    // Direct reads do not see it.
    files.closeDataFile(files.openDataFile(path, { directIo: true }));

    differs.mockReturnValue(-95);
    for (const directIo of [true, false]) {
      const unsure = files.openDataFile(path, { directIo });
      expect(unsure.bypassesCache).toBe(false);
      expect(unsure.note).toMatch(
        /cannot be checked against the disk: 8 KiB of it stay in memory.*\.$/,
      );
      files.closeDataFile(unsure);
    }
  },
);

test("writes of an earlier process that cannot be synced keep the file closed", async () => {
  failing({
    fsyncSync: () => {
      throw systemError("EIO");
    },
  });
  for (const withAddon of [...casesWith("addon", true), false]) {
    const { files, addon } = await load(withAddon);
    // On macOS, the addon makes the call.
    if (withAddon) vi.spyOn(addon, "fileFlush").mockReturnValue(addonError("EIO"));
    for (const directIo of [...casesWith("directIo", true), false]) {
      expect(() => files.openDataFile(path, { directIo })).toThrow(
        /^Earlier writes to '.*' have not reached the disk \(EIO\); check the disk.*\.$/,
      );
    }
  }
});

test(
  "without the addon, reads bypass the memory",
  needs("uncachedReads", "alignedReads"),
  async () => {
    const { files } = await load(false);
    const { loadAddon } = await import("../addon.ts");
    expect(loadAddon()).toBeNull();
    const file = files.openDataFile(path, { directIo: false });
    expect(file.readFd).not.toBe(file.fd);
    expect(file.note).toBeNull();
    // Of a direct read the buffer must lie on a sector, which this one does not.
    expect(() => readSync(file.readFd, new Uint8Array(4097), 1, 4096, 0)).toThrow(/EINVAL/);
    files.closeDataFile(file);
    expect(() => closeSync(file.readFd)).toThrow(/EBADF/);
  },
);

test("where neither can be done, the log says so", async () => {
  const original = openSync;
  failing({
    statfsSync: () => ({ type: ext4 }),
    openSync: (name: string, flags: number, mode?: number) => {
      if (typeof flags === "number" && (flags & constants.O_DIRECT) !== 0)
        throw systemError("EINVAL");
      return original(name, flags, mode);
    },
  });
  const { files } = await load(false);
  const file = files.openDataFile(path, { directIo: false });
  expect(file.readFd).toBe(file.fd);
  expect(file.note).toMatch(
    /cannot be checked against the disk: there is no native addon, and no Direct I\/O/,
  );
  files.closeDataFile(file);
});

test.each([true, false])(
  "without the addon, O_DIRECT is trusted only if reads reach the disk (Direct I/O %s)",
  needs("uncachedReads"),
  async (directIo) => {
    const real = (await load(false)).files;
    const direct = real.openDataFile(path, { directIo });
    expect(direct).toMatchObject({ note: null, bypassesCache: directIo });
    real.closeDataFile(direct);

    // Like ext4 with data=journal: the flag is accepted and ignored.
    const original = openSync;
    failing({
      openSync: (name: string, flags: number, mode?: number) =>
        original(name, typeof flags === "number" ? flags & ~constants.O_DIRECT : flags, mode),
    });
    const { files } = await load(false);
    const cached = files.openDataFile(path, { directIo });
    expect(cached.bypassesCache).toBe(false);
    expect(cached.note).toMatch(/cannot be checked .* may come from the page cache/);
    files.closeDataFile(cached);
  },
);

test("a file on a memory file system is reported", needs("proc"), async () => {
  failing({ statfsSync: () => ({ type: tmpfs }) });
  vi.spyOn(process, "platform", "get").mockReturnValue("linux");
  const { files } = await load(has.addon);
  const file = files.openDataFile(path, { directIo: false });
  expect(file.note).toMatch(/is stored in memory \(tmpfs\)/);
  files.closeDataFile(file);
});
