// @module-tag quick
import {
  closeSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { addonError } from "../../test/support/error-numbers.ts";
import { has } from "../../test/support/systems.ts";
import { Errno } from "../io/io.ts";
import { PortableIo } from "../io/portable/portable-io.ts";
import * as addons from "../native/addon.ts";
import { GridGrowth, type GrowthOptions, startReserve } from "./grid-growth.ts";
import { guardIo } from "./guarded-io.ts";

const mebibyte = 1024 * 1024;
const gridAt = 8192;

let folder = "";
let path = "";
let fd = 0;
let grown = 0;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-growth-"));
  path = join(folder, "file");
  writeFileSync(path, new Uint8Array(gridAt + 5000).fill(7));
  fd = openSync(path, "r+");
  grown = 0;
});

afterEach(() => {
  vi.restoreAllMocks();
  closeSync(fd);
  rmSync(folder, { recursive: true, force: true });
});

/** An addon that gives no memory, so that the portable allocator is used. */
const standIn = { allocate: () => null } as unknown as addons.NativeAddon;

/** @param preallocate - Null: there is no addon. */
function growth(
  preallocate: ((size: number) => number) | null,
  changes: Partial<GrowthOptions> = {},
): GridGrowth {
  const addon = has.addon ? addons.loadAddon() : standIn;
  if (addon === null) throw new Error("the addon is built where the tests run");
  vi.spyOn(addons, "loadAddon").mockReturnValue(
    preallocate === null ? null : { ...addon, filePreallocate: (_fd, size) => preallocate(size) },
  );
  const io = new PortableIo();
  io.start(() => {});
  return new GridGrowth({
    io: io.files,
    file: { path, fd, sizeBytes: statSync(path).size, isDevice: false },
    gridAt,
    defer: setImmediate,
    onGrown: () => {
      grown += 1;
    },
    ...changes,
  });
}

const extend = (file: GridGrowth, gridBytes: number): Promise<number> =>
  new Promise((resolve) => {
    let inside = true;
    file.extend(gridBytes, (result) => {
      expect(inside).toBe(false);
      resolve(result);
    });
    inside = false;
  });

test.each([
  ["a file system without fallocate", () => addonError("ENOTSUP")],
  ["a file system that answers EINVAL", () => addonError("EINVAL")],
  ["no addon", null],
])("%s: zeros are written behind what is in use", async (_, preallocate) => {
  const file = growth(preallocate);
  expect(await extend(file, 3 * mebibyte)).toBe(0);
  const content = readFileSync(path);
  expect(content.length).toBe(gridAt + 3 * mebibyte + startReserve);
  expect(content.subarray(0, gridAt + 5000).every((byte) => byte === 7)).toBe(true);
  expect(content.subarray(gridAt + 5000).every((byte) => byte === 0)).toBe(true);
  expect(statSync(path).blocks * 512).toBeGreaterThanOrEqual(content.length - 8192);
  expect(grown).toBe(1);
  // Blocks are written; the next growth leaves them alone.
  writeFileSync(path, new Uint8Array(content.length).fill(8));
  expect(await extend(file, 5 * mebibyte)).toBe(0);
  const later = readFileSync(path);
  expect(later.length).toBe(content.length + 2 * mebibyte);
  expect(later.lastIndexOf(8)).toBe(content.length - 1);
});

test("what a failed step took is given back, and smaller ones are tried", async () => {
  const before = statSync(path).size;
  const sizes: number[] = [];
  const room = gridAt + 40 * mebibyte;
  const file = growth((size) => {
    sizes.push(size);
    // As ext4: what there was is taken.
    truncateSync(path, Math.min(size, room));
    return size <= room ? 0 : Errno.noSpace;
  });
  expect(await extend(file, 22 * mebibyte)).toBe(0);
  expect(sizes.length).toBe(2);
  expect(sizes[0]).toBeGreaterThan(room);
  expect(statSync(path).size).toBe(sizes[1]);
  expect(sizes[1]).toBe(gridAt + 22 * mebibyte + startReserve);
  file.opened(0);
  expect(await extend(file, 30 * mebibyte)).toBe(Errno.noSpace);
  expect(statSync(path).size).toBe(sizes[1]);
  expect(before).toBeLessThan(sizes[1]!);
});

test.each([
  [240, 30],
  [4096, 256],
])("a grid of %i MiB gets %i MiB ahead, beside the reserve for a start", async (grid, ahead) => {
  const file = growth(() => 0, { freeBytes: () => 2 ** 40 });
  expect(await extend(file, grid * mebibyte)).toBe(0);
  expect(file.spareBytes(grid * mebibyte)).toBe(ahead * mebibyte);
});

test("the last room is for a start", async () => {
  const file = growth(() => Errno.noSpace, {
    file: { path, fd, sizeBytes: gridAt + 20 * mebibyte, isDevice: false },
  });
  expect(file.usableBytes).toBe(gridAt + 4 * mebibyte);
  expect(await extend(file, 20 * mebibyte)).toBe(0);
  expect(await extend(file, 21 * mebibyte)).toBe(Errno.noSpace);
  // It serves: what was executed before is still written, and half of the rest is left.
  expect(file.opened(10 * mebibyte)).toBe(false);
  expect(await extend(file, 15 * mebibyte)).toBe(0);
  expect(await extend(file, 16 * mebibyte)).toBe(Errno.noSpace);
  expect(file.opened(0)).toBe(true);
  expect(await extend(file, 4 * mebibyte)).toBe(0);
  expect(await extend(file, 11 * mebibyte)).toBe(Errno.noSpace);
});

test("a replica that serves leaves the last free space alone", async () => {
  const size = statSync(path).size;
  const free = 30 * mebibyte;
  const sizes: number[] = [];
  const preallocate = (wanted: number): number => {
    sizes.push(wanted);
    return wanted <= size + free ? 0 : Errno.noSpace;
  };
  const file = growth(preallocate, { freeBytes: () => free });
  file.opened(0);
  expect(await extend(file, 14 * mebibyte)).toBe(Errno.noSpace);
  expect(sizes).toEqual([]);
  expect(await extend(file, 12 * mebibyte)).toBe(0);
  expect(sizes.at(-1)).toBeLessThan(size + free);
});

test("a file that another machine has taken over keeps its length", async () => {
  // It has grown there, after this one had come to the end of its first piece of zeros.
  const taken = gridAt + 60 * mebibyte;
  let ours = true;
  const inner = new PortableIo();
  const io = guardIo(inner, () => {
    if (ours && inner.stats.writes > 0) {
      ours = false;
      truncateSync(path, taken);
    }
    return ours;
  });
  io.start(() => undefined);
  const file = growth(() => addonError("ENOTSUP"), { io: io.files, holds: () => ours });
  expect(await extend(file, 3 * mebibyte)).toBe(Errno.canceled);
  expect(statSync(path).size).toBe(taken);
  const allocating = growth(() => expect.unreachable(), { holds: () => false });
  expect(await extend(allocating, 80 * mebibyte)).toBe(Errno.canceled);
  const failing = growth(
    () => {
      ours = false;
      return Errno.noSpace;
    },
    { file: { path, fd, sizeBytes: gridAt, isDevice: false }, holds: () => ours },
  );
  ours = true;
  expect(await extend(failing, 3 * mebibyte)).toBe(Errno.noSpace);
  expect(statSync(path).size).toBe(taken);
});

test("a block device has what it has", async () => {
  const file = growth(() => expect.unreachable(), {
    file: { path, fd, sizeBytes: gridAt + 100 * mebibyte, isDevice: true },
  });
  expect(await extend(file, 80 * mebibyte)).toBe(0);
  expect(await extend(file, 101 * mebibyte)).toBe(Errno.noSpace);
  expect(grown).toBe(0);
});

test("an error of the disk is told as it is", async () => {
  expect(
    await extend(
      growth(() => Errno.io),
      mebibyte,
    ),
  ).toBe(Errno.io);
});

test("a probe succeeds when twice the reserve fits, whatever the file system says of its space", async () => {
  truncateSync(path, gridAt + 8 * mebibyte);
  let quota = gridAt + 39 * mebibyte;
  const file = growth((size) => (size <= quota ? 0 : Errno.noSpace), {
    freeBytes: () => 1024 * mebibyte,
  });
  file.opened(4 * mebibyte);
  const probe = (): Promise<number> => new Promise((resolve) => file.probe(resolve));
  expect(await probe()).toBe(Errno.noSpace);
  quota += mebibyte;
  expect(await probe()).toBe(0);
});

test("the grid's growth waits for a probe, and no probe starts during it", async () => {
  truncateSync(path, gridAt + 8 * mebibyte);
  const file = growth(null);
  file.opened(4 * mebibyte);
  const ends: string[] = [];
  file.probe((result) => ends.push(`probe ${result}, ${statSync(path).size - gridAt}`));
  expect(await extend(file, 30 * mebibyte)).toBe(0);
  const next = extend(file, 40 * mebibyte);
  file.probe(() => ends.push("second probe"));
  expect(await next).toBe(0);
  expect(ends).toEqual([`probe 0, ${40 * mebibyte}`]);
  expect(statSync(path).size).toBe(gridAt + 56 * mebibyte);
});
