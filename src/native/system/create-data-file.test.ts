// @module-tag quick
/** New files on a simulated disk: one that cannot fit is refused early, and one that can is never refused. */
import * as fs from "node:fs";
import { afterEach, expect, test, vi } from "vitest";
import { addonError } from "../../../test/support/error-numbers.ts";
import { needs } from "../../../test/support/systems.ts";
import { loadAddon, type NativeAddon } from "../addon.ts";
import { createDataFile } from "./create-data-file.ts";

vi.mock("node:fs", { spy: true });
vi.mock("./flush.ts", () => ({ flushSync: () => {} }));
vi.mock("../addon.ts", () => ({ loadAddon: vi.fn(() => null) }));

afterEach(() => {
  vi.resetAllMocks();
  vi.restoreAllMocks();
});

const mebibyte = 2 ** 20;
const [ext4, tmpfs] = [0xef53, 0x0102_1994];
const refusal = expect.objectContaining({
  code: "ERR_NO_SPACE",
  message:
    "There is not enough space for 'file'; it needs 1,000 MiB and the disk has 100 MiB free, " +
    "so free some space or choose another disk.",
});

function fail(code: string): never {
  throw Object.assign(new Error(code), { code });
}

/** Sizes are in MiB. `costs` and `takes`: what a written MiB does to the free space, and to the file's blocks. */
function diskWith({ type = 0, blocks = 5000, free = 100, reserved = 0, costs = 1, takes = 1 }) {
  const disk = { written: 0 };
  vi.mocked(fs.statfsSync).mockImplementation(() => {
    const bavail = free - costs * disk.written;
    return { type, blocks, bavail, bfree: bavail + reserved, bsize: mebibyte } as fs.StatsFs;
  });
  vi.mocked(fs.fstatSync).mockImplementation(
    () => ({ blocks: (takes * disk.written * mebibyte) / 512 }) as fs.Stats,
  );
  vi.mocked(fs.ftruncateSync).mockImplementation(() => {});
  vi.mocked(fs.writeSync).mockImplementation(() => {
    disk.written += 1;
    return mebibyte;
  });
  return disk;
}

function preallocationFails(code: "EINVAL" | "ENOSPC"): void {
  const addon: Partial<NativeAddon> = {
    allocate: () => null,
    fileWriteInPlace: () => 0,
    filePreallocate: () => addonError(code),
  };
  vi.mocked(loadAddon).mockReturnValue(addon as NativeAddon);
}

function create(deviceBytes: number | null = null): void {
  createDataFile("file", -1, { sizeBytes: 1000 * mebibyte }, deviceBytes);
}

test.each([ext4, tmpfs])("file system %d refuses before any write", (type) => {
  const disk = diskWith({ type });
  expect(create).toThrow(refusal);
  expect(disk.written).toBe(0);
});

test("a file beyond the maximum size keeps its own error", () => {
  diskWith({ type: ext4 });
  vi.mocked(fs.ftruncateSync).mockImplementation(() => fail("EFBIG"));
  expect(create).toThrow(expect.objectContaining({ code: "ERR_FILE_SIZE" }));
});

test("another file system refuses after a sample", () => {
  const disk = diskWith({});
  expect(create).toThrow(refusal);
  expect(disk.written).toBe(4);
});

test("beside another writer, it refuses after all samples", () => {
  const disk = diskWith({ costs: 3 });
  expect(create).toThrow(refusal);
  expect(disk.written).toBe(16);
});

test.each([
  ["has just enough space", { type: tmpfs, free: 1000 }],
  ["reports no size", { type: tmpfs, blocks: 0, free: 0 }],
  ["reports constant numbers", { costs: 0 }],
  ["compresses", { costs: 1 / 32 }],
  ["compresses while another program writes", { takes: 0 }],
  ["is still freeing a removed file", { costs: -1 }],
])("a disk that %s gets the file", (_, options) => {
  const disk = diskWith(options);
  create();
  expect(disk.written).toBeGreaterThanOrEqual(1000);
});

test("neither a block device nor a failure of statfs is a reason to refuse", () => {
  diskWith({ type: tmpfs });
  expect(() => create(1000 * mebibyte)).not.toThrow();
  vi.mocked(fs.statfsSync).mockImplementation(() => fail("ENOSYS"));
  expect(create).not.toThrow();
});

test("reserved blocks count only for a process that may use them", needs("proc"), () => {
  const createAs = (user: number, proc: string) => () => {
    diskWith({ type: ext4, reserved: 900 });
    vi.spyOn(process, "geteuid").mockReturnValue(user);
    vi.mocked(fs.readFileSync).mockReturnValue(proc);
    create();
  };
  expect(createAs(1000, "CapEff:\t0000000")).toThrow(refusal);
  expect(createAs(0, "CapEff:\t0000000")).not.toThrow();
  expect(createAs(1000, "CapEff:\t1000000")).not.toThrow();
  expect(createAs(1000, "CapEff:\t0000000\nrw,resuid=1000")).not.toThrow();
});

test("a refusal by the system gives the sizes too", () => {
  diskWith({ free: 2000 });
  vi.mocked(fs.writeSync).mockImplementation(() => fail("EDQUOT"));
  expect(create).toThrow("needs 1,000 MiB and the disk has 2,000 MiB free, so check the quota");
  diskWith({ costs: 0 });
  preallocationFails("ENOSPC");
  expect(create).toThrow(refusal);
});

test("zeros are written if preallocation answers EINVAL", () => {
  const disk = diskWith({ free: 2000 });
  preallocationFails("EINVAL");
  create();
  expect(disk.written).toBe(1000);
});
