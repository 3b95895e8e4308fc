/** A compact journal keeps every acknowledged prepare, although large ones spill into the strides of other ops. */
import { expect, test } from "vitest";
import { levelOfCompactJournals } from "../../src/core/format-level.ts";
import { headerSize, messageSizeMax } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import {
  checkFormatOptions,
  compactPreset,
  DataFileLayout,
  developmentPreset,
} from "../../src/wal/data-file.ts";
import type { Journal } from "../../src/wal/journal.ts";
import { PrepareRead } from "../../src/wal/prepare-reads.ts";
import { everyNthSeed, sweep } from "../support/sweeps.ts";
import {
  crashes,
  formatted,
  Model,
  makePrepare,
  openJournal,
  openSuperblock,
  smallFormat,
} from "./harness.ts";
import { type MemoryFileIo, memoryBuffer } from "./memory-file-io.ts";

const format = { ...smallFormat, ...compactPreset };
const layout = new DataFileLayout(format);
const image = formatted(1, {}, format);
const kibibyte = 1024;

/** Writes the ops from 1 on, with prepares of these sizes. */
function write(sizes: readonly number[]): { io: MemoryFileIo; journal: Journal } {
  const io = image.clone(1, {});
  const superblock = openSuperblock(io);
  const { journal } = openJournal(io, superblock, true);
  const buffer = memoryBuffer(messageSizeMax);
  let parent = superblock.checkpointHeader.slice();
  for (const [index, size] of sizes.entries()) {
    makePrepare(buffer, index + 1, 0, index, parent, size - headerSize, 0);
    parent = buffer.words.slice(0, 4);
    journal.writePrepare(buffer, () => {});
    io.run();
  }
  return { io, journal };
}

test("its file is no larger than a development file, and earlier releases refuse it from the start", () => {
  const development = new DataFileLayout({ ...smallFormat, ...developmentPreset });
  expect(layout.gridAt).toBeLessThanOrEqual(development.gridAt);
  const lastSlot = format.slotCount - 1;
  expect(layout.wholePrepareAt(lastSlot, messageSizeMax) + messageSizeMax).toBe(layout.repliesAt);
  expect(openSuperblock(image.clone(1, {})).fileVersion).toBe(levelOfCompactJournals.fileVersion);
});

test("a cluster cannot have one", () => {
  expect(checkFormatOptions({ ...format, replicaCount: 2 })).toBe("a compact journal in a cluster");
});

test.each([
  [32 * kibibyte, 2],
  [256 * kibibyte, 2],
  [256 * kibibyte + 4, 3],
  [768 * kibibyte + 4, 5],
  [messageSizeMax, 5],
])("after op 1 with %i bytes, op %i is the first that may spill", (size, next) => {
  const { journal } = write([size]);
  expect(journal.firstOpFor(2, 32 * kibibyte + 4)).toBe(next);
  expect(journal.hasRoomFor(2, 32 * kibibyte + 4)).toBe(next === 2);
  expect(journal.firstOpFor(2, 32 * kibibyte)).toBe(2);
});

test("a prepare that would overwrite the one before it is a bug", () => {
  expect(() => write([messageSizeMax, headerSize, headerSize, 64 * kibibyte])).toThrow(
    "spills only into free strides",
  );
});

test("a prepare does not spill beyond the last op that fits the ring", () => {
  const { journal } = write(Array<number>(format.slotCount - 3).fill(headerSize));
  const op = format.slotCount - 2;
  expect(journal.hasRoomFor(op, 768 * kibibyte)).toBe(true);
  expect(journal.hasRoomFor(op, messageSizeMax)).toBe(false);
  journal.checkpointDurable(1);
  expect(journal.hasRoomFor(op, messageSizeMax)).toBe(true);
});

const placesOfOp1 = [
  ["slot", layout.prepareAt(1)],
  ["first stride", layout.wholePrepareAt(1, messageSizeMax)],
  ["last stride", layout.wholePrepareAt(4, messageSizeMax) + 8192],
] as const;

test.each(placesOfOp1)("a read, and so the scrubber, finds damage to the %s", (_, at) => {
  const { io, journal } = write([messageSizeMax]);
  const target = memoryBuffer(messageSizeMax);
  const results: PrepareRead[] = [];
  const read = (): void => {
    journal.readPrepare(1, journal.headers, journal.headerAt(1), target, (it) => results.push(it));
    io.run();
  };
  read();
  io.flip(at + 40, 0);
  read();
  expect(results).toEqual([PrepareRead.ok, PrepareRead.damaged]);
});

test.each(placesOfOp1)("a start refuses a large prepare whose %s is damaged", (_, at) => {
  const io = write([messageSizeMax]).io.afterKill(1);
  io.flip(at + 40, 0);
  expect(openJournal(io, openSuperblock(io), true).recovery.fatal).toMatch(/^Op 1 is lost/);
});

test("every write of a run with large prepares can be the last", sweep, () => {
  for (const seed of everyNthSeed(4, 4)) {
    let crashAt = 0;
    for (let crashed = true; crashed; crashAt += 1) {
      const acknowledged = new Map<number, string>();
      const io = image.clone(seed, { garbage: true });
      io.crashAtWrite = crashAt;
      const model = new Model(io, seed, acknowledged, 8, false, 0.6);
      crashed = crashes(() => {
        model.open();
        model.serve(14);
        model.stop();
      });
      new Model(io.afterCrash(seed + 1), seed + 1, acknowledged).open();
    }
    expect(crashAt).toBeGreaterThan(25);
  }
});

test("many lives of one file lose nothing while the ring wraps", sweep, () => {
  for (const seed of everyNthSeed(10, 20)) {
    const random = new Prng(seed);
    const acknowledged = new Map<number, string>();
    let io = image.clone(seed, { garbage: random.chance(0.5) });
    while (acknowledged.size < 2.2 * format.slotCount) {
      io.crashAtWrite = random.chance(0.3) ? random.below(12) : random.below(160);
      // With the longer interval, the live ops nearly fill the ring.
      const interval = random.chance(0.5) ? format.checkpointInterval : 216;
      const model = new Model(io, random.u32(), acknowledged, interval, random.chance(0.5), 0.15);
      crashes(() => {
        model.open();
        model.serve(100);
      });
      io = io.afterCrash(random.u32());
    }
    const last = new Model(io, seed, acknowledged);
    last.open();
    expect(last.recovery.opHead).toBe(acknowledged.size);
  }
});
