// @module-tag quick
/** The cache model behind `npm run power-cuts`. A disk that kept too much would make every run pass. */
import { expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { Disk, type Fate, sectorBytes } from "./disk.ts";

function write(disk: Disk, sector: number, value: number, count = 1): void {
  disk.write(sector * sectorBytes, new Uint8Array(count * sectorBytes).fill(value));
}

/** One digit for each sector, or `?` if its bytes differ. */
function content(disk: Disk): string {
  return Array.from({ length: disk.medium.length / sectorBytes }, (_, sector) => {
    const bytes = disk.read(sector * sectorBytes, sectorBytes);
    return bytes.every((byte) => byte === bytes[0]) ? bytes[0] : "?";
  }).join("");
}

function afterCut(disk: Disk, fate: Fate = "none", seed = 1): string {
  disk.cut(fate, new Prng(seed));
  disk.powerOn();
  return content(disk);
}

const newDisk = (): Disk => new Disk(4 * sectorBytes);

test("reads see the newest write, and a cut keeps only what was flushed", () => {
  const disk = newDisk();
  write(disk, 0, 1, 3);
  disk.beginFlush()();
  write(disk, 1, 2, 3);
  write(disk, 2, 3);
  expect(content(disk)).toBe("1232");
  expect(afterCut(disk)).toBe("1110");
});

test("a flush does not cover a write that completes after it began", () => {
  const disk = newDisk();
  write(disk, 0, 1, 2);
  const complete = disk.beginFlush();
  write(disk, 1, 2, 2);
  complete();
  expect(afterCut(disk)).toBe("1100");
});

test("flushes may complete out of order, and one that has not completed covers nothing", () => {
  const disk = newDisk();
  write(disk, 0, 1);
  const first = disk.beginFlush();
  write(disk, 1, 2);
  const second = disk.beginFlush();
  write(disk, 2, 3);
  disk.beginFlush();
  second();
  first();
  expect(afterCut(disk)).toBe("1200");
});

test("nothing becomes durable between a cut and the return of power", () => {
  const disk = newDisk();
  write(disk, 0, 1);
  const complete = disk.beginFlush();
  expect(disk.cut("none", new Prng(1))).toBe(1);
  complete();
  write(disk, 1, 2);
  disk.beginFlush()();
  expect(content(disk)).toBe("1200");
  disk.powerOn();
  expect(content(disk)).toBe("0000");
  write(disk, 2, 3);
  disk.beginFlush()();
  expect(afterCut(disk)).toBe("0030");
});

test("a disk that ignores flushes loses flushed writes", () => {
  const disk = newDisk();
  disk.ignoresFlushes = true;
  write(disk, 0, 1);
  disk.beginFlush()();
  expect(afterCut(disk)).toBe("0000");
});

function outcomes(fate: Fate): string[] {
  const all = Array.from({ length: 60 }, (_, seed) => {
    const disk = newDisk();
    write(disk, 0, 1, 2);
    write(disk, 2, 2);
    return afterCut(disk, fate, seed);
  });
  return [...new Set(all)].sort();
}

test("unflushed writes survive in any combination, whole or torn between sectors", () => {
  expect(outcomes("none")).toEqual(["0000"]);
  expect(outcomes("writes")).toEqual(["0000", "0020", "1100", "1120"]);
  expect(outcomes("sectors").join(" ")).toBe("0000 0020 0100 0120 1000 1020 1100 1120");
});

test("the superblock of ext4 is never torn", () => {
  const all = Array.from({ length: 20 }, (_, seed) => {
    const disk = newDisk();
    write(disk, 0, 1, 4);
    return afterCut(disk, "sectors", seed).slice(2);
  });
  expect(new Set(all)).toEqual(new Set(["00", "11"]));
});
