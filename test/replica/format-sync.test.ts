// @module-tag quick
/**
 * A new data file must still have a name after a power cut: file and directory are synced before anything is written that
 * makes it a data file, and the directory again when it has got its own name. No disk in memory has directories: this test
 * watches the calls instead.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { formatFile } from "../../src/server/format-file.ts";

const calls = vi.hoisted(() => [] as string[]);

vi.mock("node:fs", async (importOriginal) => {
  const fs = await importOriginal<typeof import("node:fs")>();
  const paths = new Map<number, string>();
  return {
    ...fs,
    openSync: (path: string, ...rest: [number, number?]) => {
      const fd = fs.openSync(path, ...rest);
      paths.set(fd, path);
      return fd;
    },
    fsyncSync: (fd: number) => {
      calls.push(`sync ${paths.get(fd)}`);
      fs.fsyncSync(fd);
    },
  };
});

// On macOS the addon would make the syncs, out of sight of the mock above.
vi.mock("../../src/native/system/platform.ts", async (importOriginal) => {
  const rules = await importOriginal<typeof import("../../src/native/system/platform.ts")>();
  return { ...rules, platform: { ...rules.platform, hidesFlushErrors: false } };
});

vi.mock("../../src/wal/format.ts", async (importOriginal) => {
  const { formatDataFile } = await importOriginal<typeof import("../../src/wal/format.ts")>();
  return {
    formatDataFile: (...args: Parameters<typeof formatDataFile>) => {
      calls.push("format");
      formatDataFile(...args);
    },
  };
});

test("a new file and its directory are synced before it is formatted, and its name is at last", async () => {
  const directory = mkdtempSync(join(tmpdir(), "pacioli-format-"));
  const path = join(directory, "0.pacioli");
  try {
    await formatFile({
      path,
      cluster: 7n,
      replica: 0,
      replicaCount: 1,
      development: true,
      clientsMax: 1,
    });
    const named = calls
      .filter((call) => !call.includes(".lock"))
      .map((call) => call.replace(/[0-9a-f]{8}/, "N"));
    expect(named).toEqual([
      `sync ${path}.N.draft`,
      `sync ${directory}`,
      "format",
      `sync ${directory}`,
    ]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
