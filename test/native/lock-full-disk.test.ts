// @module-tag quick
/** The lock file on a disk without a free block: files can be made there, but not written. */
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { needs } from "../support/systems.ts";

const disk = vi.hoisted(() => ({ full: false, links: true }));

vi.mock("node:fs", async (importOriginal) => {
  const fs = await importOriginal<typeof import("node:fs")>();
  const unless = <T extends (...args: never[]) => unknown>(refuses: () => boolean, call: T): T =>
    ((...args: never[]) => {
      if (refuses()) throw Object.assign(new Error("no space left"), { code: "ENOSPC" });
      return call(...args);
    }) as T;
  return {
    ...fs,
    writeFileSync: unless(() => disk.full, fs.writeFileSync),
    symlinkSync: unless(() => disk.full && !disk.links, fs.symlinkSync),
  };
});

let folder = "";
let path = "";

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-full-"));
  path = join(folder, "file");
  writeFileSync(path, "content");
});

afterEach(() => {
  disk.full = false;
  disk.links = true;
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true, force: true });
});

type Files = typeof import("../../src/io/files.ts");

async function load(environment: Record<string, string>): Promise<Files> {
  vi.resetModules();
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  return import("../../src/io/files.ts");
}

const withoutKernel = { PACIOLI_NO_ADDON: "1", PATH: "/nowhere" };

test.each([{}, { PACIOLI_NO_ADDON: "1" }, withoutKernel])(
  "a file is opened and locked on a full disk, with %o",
  needs("symbolicLinks"),
  async (environment) => {
    const files = await load(environment);
    disk.full = true;
    const file = files.openDataFile(path, { directIo: false });
    expect(readdirSync(folder)).toEqual(["file", "file.lock"]);
    expect(readlinkSync(`${path}.lock`)).toContain(`,${process.pid},`);
    expect(() => files.openDataFile(path, { directIo: false })).toThrow(
      /is in use by this process/,
    );
    // Another process finds it when there is room again.
    disk.full = false;
    expect(() => files.openDataFile(path, { directIo: false })).toThrow(
      /is in use by this process/,
    );
    files.closeDataFile(file);
    expect(readdirSync(folder)).toEqual(["file"]);
  },
);

test(
  "where not even a link has room, the kernel's lock is enough, and nothing is left behind",
  needs("addon", "proc", "localDisk"),
  async () => {
    vi.spyOn(process, "platform", "get").mockReturnValue("linux");
    Object.assign(disk, { full: true, links: false });
    const files = await load({});
    const file = files.openDataFile(path, { directIo: false });
    expect(readdirSync(folder)).toEqual(["file"]);
    expect(() => files.openDataFile(path, { directIo: false })).toThrow(/is in use by/);
    files.closeDataFile(file);

    // A process without the kernel's lock has it.
    disk.full = false;
    writeFileSync(`${path}.lock`, lockOf(process.ppid));
    disk.full = true;
    expect(() => files.openDataFile(path, { directIo: false })).toThrow(
      `is in use by process ${process.ppid};`,
    );
    rmSync(`${path}.lock`);

    const without = await load(withoutKernel);
    expect(() => without.openDataFile(path, { directIo: false })).toThrow(
      expect.objectContaining({ code: "ERR_NO_SPACE" }),
    );
    expect(readdirSync(folder)).toEqual(["file"]);
    expect(readFileSync(path, "utf8")).toBe("content");
  },
);

/** What an earlier version writes. */
function lockOf(pid: number): string {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const started = stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19];
  const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  const container = readlinkSync("/proc/self/ns/pid");
  return `pacioli-lock 1\npid ${pid}\nstarted ${started}\nboot ${boot}\ncontainer ${container}\n`;
}
