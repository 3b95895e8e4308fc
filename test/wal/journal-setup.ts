/** A formatted file and a chain of prepares, for the tests of a running journal. */
import { expect } from "vitest";
import { headerWords, sectorSize } from "../../src/core/limits.ts";
import type { IoBuffer } from "../../src/io/io.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { headerOp } from "../../src/wal/headers.ts";
import type { Journal } from "../../src/wal/journal.ts";
import type { PrepareRead } from "../../src/wal/prepare-reads.ts";
import {
  failOnFatal,
  formatted,
  makePrepare,
  openJournal,
  openSuperblock,
  smallFormat,
} from "./harness.ts";
import { type MemoryFileIo, memoryBuffer } from "./memory-file-io.ts";

export const layout = new DataFileLayout(smallFormat);
export const { slotCount } = layout;
export const image = formatted();
export const ordered = { ordered: true };

export function open(
  io: MemoryFileIo,
  onFatal = failOnFatal,
  single = true,
  ticks = false,
): Journal {
  return openJournal(io, openSuperblock(io), single, onFatal, ticks).journal;
}

/** Prepares that chain from the root on. */
export class Chain {
  private readonly parent = new Uint32Array(headerWords);

  constructor(journal: Journal) {
    const at = journal.headerAt(0);
    this.parent.set(journal.headers.subarray(at, at + headerWords));
  }

  next(bodySize = 1000, view = 1, salt = 0): IoBuffer {
    const buffer = memoryBuffer(1024 * 1024 + sectorSize);
    const op = headerOp(this.parent, 0) + 1;
    makePrepare(buffer, op, view, op - 1, this.parent, bodySize, salt);
    this.parent.set(buffer.words.subarray(0, headerWords));
    return buffer;
  }
}

export const nothing = (): void => undefined;

export function read(io: MemoryFileIo, journal: Journal, like: IoBuffer): [PrepareRead, IoBuffer] {
  const target = memoryBuffer(1024 * 1024);
  let result = 0;
  journal.readPrepare(headerOp(like.words, 0), like.words, 0, target, (found) => {
    result = found;
  });
  expect(result).toBe(0); // Never from inside the call.
  io.run();
  return [result as PrepareRead, target];
}
