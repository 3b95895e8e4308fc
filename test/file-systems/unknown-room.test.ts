/** File systems of FUSE need not know their size, and then say that all of it is zero: that is no full disk. */
import { closeSync, mkdtempSync, openSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { PortableIo } from "../../src/io/portable/portable-io.ts";
import { GridGrowth, startReserve } from "../../src/server/grid-growth.ts";

vi.mock("node:fs", async (original) => ({
  ...(await original<object>()),
  statfsSync: () => ({ blocks: 0, bavail: 0, bsize: 4096 }),
}));

test("a data file grows where the file system does not tell its size", async () => {
  const folder = mkdtempSync(join(tmpdir(), "pacioli-room-"));
  const path = join(folder, "file");
  writeFileSync(path, new Uint8Array(8192));
  const fd = openSync(path, "r+");
  try {
    const io = new PortableIo();
    io.start(() => {});
    const growth = new GridGrowth({
      io: io.files,
      file: { path, fd, sizeBytes: 8192, isDevice: false },
      gridAt: 8192,
      defer: setImmediate,
      onGrown: () => {},
    });
    // A replica that serves asks whether there is room, and leaves some.
    growth.opened(0);
    const wanted = 2 * startReserve;
    expect(await new Promise((resolve) => growth.extend(wanted, resolve))).toBe(0);
    expect(statSync(path).size).toBeGreaterThanOrEqual(8192 + wanted);
  } finally {
    closeSync(fd);
    rmSync(folder, { recursive: true });
  }
});
