// @module-tag quick
/** Two nodes of one block device, as two containers have them: files here, which the mocked calls take for devices. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { closeDataFile, openDataFile } from "../../src/io/files.ts";
import { needs } from "../support/systems.ts";

/** The descriptor that has claimed the device. */
const device = vi.hoisted(() => ({ claim: -1 }));

vi.mock("node:fs", async (importOriginal) => {
  const fs = await importOriginal<typeof import("node:fs")>();
  return {
    ...fs,
    fstatSync: (fd: number, options?: object) =>
      Object.assign(fs.fstatSync(fd, options), { isBlockDevice: () => true }),
    openSync: (path: string, flags: string | number, mode?: number) => {
      const claims = flags === (fs.constants.O_RDWR | fs.constants.O_EXCL);
      if (claims && device.claim >= 0) throw Object.assign(new Error("busy"), { code: "EBUSY" });
      const fd = fs.openSync(path, flags, mode);
      if (claims) device.claim = fd;
      return fd;
    },
    closeSync: (fd: number) => {
      if (fd === device.claim) device.claim = -1;
      fs.closeSync(fd);
    },
  };
});

test("a device is open once, whatever its nodes", needs("devices"), () => {
  const folder = mkdtempSync(join(tmpdir(), "pacioli-device-"));
  try {
    const nodes = ["one", "two"].map((name) => join(folder, name));
    for (const node of nodes) writeFileSync(node, "content");
    for (let round = 0; round < 2; round += 1) {
      const file = openDataFile(nodes[0]!, { directIo: false });
      expect(() => openDataFile(nodes[1]!, { directIo: false })).toThrow(
        expect.objectContaining({ code: "ERR_FILE_LOCKED" }),
      );
      closeDataFile(file);
      closeDataFile(openDataFile(nodes[1]!, { directIo: false }));
    }
    expect(device.claim).toBe(-1);
    expect(readdirSync(folder)).toEqual(["one", "two"]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
