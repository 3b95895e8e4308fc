/** Raising the version in the superblock: crashes, bad copies, earlier and later releases. */

import { describe, expect, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { sectorSize } from "../../src/core/limits.ts";
import { superblockCopySize, superblockCopySpacing } from "../../src/wal/data-file.ts";
import { scratchMemory } from "../../src/wal/headers.ts";
import { sealSuperblock, superblockLayout } from "../../src/wal/superblock-layout.ts";
import { loadRelease } from "../releases/in-process.ts";
import { lastRelease } from "../releases/modules.ts";
import { failOnFatal, formatted, openSuperblock, smallFormat } from "./harness.ts";
import { Crash, type MemoryFileIo } from "./memory-file-io.ts";

const latest = levelLatest.number;
const last = loadRelease(lastRelease);
const image = formatted();
const noHeaders = new Uint32Array(0);
const refusal = `The data file has format version ${latest}, this program reads 1 to 8.`;

function openLast(io: MemoryFileIo): ReturnType<typeof openSuperblock> {
  return openSuperblock(io, failOnFatal, last.Superblock);
}

function loseWrites(io: MemoryFileIo, copy: number): void {
  const sector = (copy * superblockCopySpacing) / sectorSize;
  io.deaf.add(sector).add(sector + 1);
}

/** Raises the version and then the view, until the power fails. @returns Whether the raise was acknowledged. */
function raise(io: MemoryFileIo): { raised: boolean; crashed: boolean } {
  const superblock = openSuperblock(io);
  let raised = false;
  superblock.updateFileVersion(latest, () => {
    raised = true;
    superblock.updateView(1, 1, 0, noHeaders, 0, () => {});
  });
  try {
    io.run();
  } catch (error) {
    if (!(error instanceof Crash)) throw error;
    return { raised, crashed: true };
  }
  return { raised, crashed: false };
}

describe("a crash at every write", () => {
  test.each([-1, 0, 1, 2, 3])("with copy %i losing its writes", (deaf) => {
    const outcomes = new Set<string>();
    for (let crashAt = 0, crashed = true; crashed; crashAt += 1) {
      for (let seed = 1; seed <= 6; seed += 1) {
        const io = image.clone(seed, { garbage: true });
        if (deaf !== -1) loseWrites(io, deaf);
        io.crashAtWrite = crashAt;
        const result = raise(io);
        crashed = result.crashed;
        const after = io.afterCrash(seed);
        if (result.raised) {
          expect(() => openLast(after)).toThrow(refusal);
          expect(after.writes).toBe(0);
        }
        const { fileVersion } = openSuperblock(after);
        if (result.raised) expect(fileVersion).toBe(latest);
        // Opening has rewritten the other copies, so both releases agree from now on.
        if (fileVersion === latest) expect(() => openLast(after)).toThrow(refusal);
        else expect(openLast(after).sequence).toBe(1);
        outcomes.add(`${result.raised} ${fileVersion}`);
      }
    }
    expect([...outcomes].sort()).toEqual(["false 1", `false ${latest}`, `true ${latest}`]);
  });
});

test("a raise that two copies lose is not acknowledged", () => {
  const io = image.clone(1);
  loseWrites(io, 1);
  loseWrites(io, 3);
  expect(() => raise(io)).toThrow("the disk cannot be trusted");
});

test("the format options, and so the format id, keep version 1", () => {
  const io = image.clone(1);
  raise(io);
  const superblock = openSuperblock(io);
  expect(superblock.fileVersion).toBe(latest);
  expect(superblock.formatOptions).toEqual(openSuperblock(image.clone(1)).formatOptions);
  expect([1, latest, latest + 1].map((level) => superblock.isReadyFor(level))).toEqual([
    true,
    true,
    false,
  ]);
});

describe("a later version", () => {
  const known = levelLatest.fileVersion;

  function withLaterVersion(copies: readonly number[], sealed: boolean): MemoryFileIo {
    const io = image.clone(1);
    for (const copy of copies) {
      const memory = scratchMemory(superblockCopySize);
      memory.bytes.set(io.peek(copy * superblockCopySpacing, superblockCopySize));
      memory.words[superblockLayout.word.formatVersion] = known + 1;
      if (sealed) sealSuperblock(memory, copy);
      io.poke(copy * superblockCopySpacing, memory.bytes);
    }
    return io;
  }

  test.each([[[0]], [[0, 1]], [[0, 1, 2, 3]]])("in copies %j refuses the file", (copies) => {
    const io = withLaterVersion(copies, true);
    expect(() => openSuperblock(io)).toThrow(
      `format version ${known + 1}, this program reads 1 to ${known}.`,
    );
    expect(io.writes).toBe(0);
  });

  test("in a copy with a wrong checksum is damage, and is repaired", () => {
    const superblock = openSuperblock(withLaterVersion([0], false));
    expect(superblock.fileVersion).toBe(1);
    expect(superblock.rewritten?.damaged).toBe(true);
  });
});

describe("the level at which a file holds its ledger back", () => {
  /** A file as the releases up to 0.6.0 formatted it. They wrote their own level for a single server, unasked. */
  function formattedEarlier(replicaCount: number, levelMax: number): MemoryFileIo {
    const io = formatted(1, {}, { ...smallFormat, replicaCount });
    openLast(io).rewrite(
      (words) => {
        words[superblockLayout.word.levelMax] = levelMax;
      },
      () => {},
    );
    io.run();
    return io;
  }

  test.each([
    [1, 0, 0],
    [1, 3, 0],
    [1, 8, 0],
    [3, 0, 0],
    [3, 3, 8],
    [3, 8, 8],
  ])("of %i replicas, which an earlier release wrote as %i, is %i", (count, written, read) => {
    expect(openSuperblock(formattedEarlier(count, written)).levelMax).toBe(read);
  });

  test.each([
    [1, undefined, 0],
    [1, 8, 8],
    [3, undefined, 0],
    [3, 8, 8],
  ])("of %i replicas, formatted with %s, is %i, also after 0.6.0", (count, levelMax, read) => {
    const io = formatted(1, {}, { ...smallFormat, replicaCount: count, levelMax });
    expect(openSuperblock(io).levelMax).toBe(read);
    openLast(io).updateView(5, 5, 0, noHeaders, 0, () => {});
    io.run();
    expect(openSuperblock(io)).toMatchObject({ view: 5, levelMax: read });
  });
});
