/**
 * Memory for growing tables, cut from a few large regions. The operating system commits a region's pages as they are
 * touched, so its size costs nothing. But V8 counts each region as external memory, and runs a major garbage collection
 * when that grows. One region of 1 GiB causes one collection; slabs of a few megabytes would cause hundreds.
 *
 * Nothing is freed, because tables only grow. So the arena knows which pages will be touched next, and commits them in
 * advance, a few at a time, in another thread. The first touch of a huge page costs milliseconds on many virtual
 * machines.
 *
 * An allocation that would take much of a region gets its own memory, which is committed to its end in the same steps.
 * Only grown hash tables are that large, and they are filled in order from the start.
 *
 * Invariant: a page is claimed before it is handed out or committed.
 */

import { assert } from "../core/assert.ts";
import {
  commitUnused,
  MemoryError,
  type PageMemory,
  type ReservedMemory,
  reserveLarge,
} from "../native/system/memory.ts";
import { platform } from "../native/system/platform.ts";

/** Bytes of a region. Without the addon, Windows charges all of it to the machine's commit limit at once. */
const regionSize = (platform.overcommits ? 1024 : 128) * 1024 * 1024;

/** Alignment of each allocation. Bytes. */
const alignment = 4096;

/** Maximum size committed in one step: a huge page. Bytes. */
const commitSize = 2 * 1024 * 1024;

/** How far to commit ahead of use: half of the used size, within these bounds. Bytes. */
const aheadMin = 4 * 1024 * 1024;
const aheadMax = 32 * 1024 * 1024;

/** See `commitPages`. */
type CommitPages = (memory: PageMemory, at: number, sizeBytes: number, onDone: () => void) => void;

class Region {
  used = 0;
  /** Bytes from the start that are committed or being committed. */
  private committed = 0;
  private committing = false;

  constructor(
    private readonly memory: ReservedMemory,
    private readonly commit: CommitPages,
  ) {}

  has(sizeBytes: number): boolean {
    return this.used + sizeBytes <= this.memory.sizeBytes;
  }

  cut(count: number, sizeBytes: number): Uint32Array {
    const at = this.used;
    if (!this.memory.claim(at, sizeBytes)) {
      throw new MemoryError(`the system cannot allocate ${sizeBytes} bytes of memory`);
    }
    this.used += sizeBytes;
    this.commitAhead();
    return this.memory.words.subarray(at / 4, at / 4 + count);
  }

  private commitAhead(): void {
    const { sizeBytes } = this.memory;
    const ahead = Math.min(aheadMax, Math.max(aheadMin, this.used / 2));
    if (this.committing || this.committed >= Math.min(this.used + ahead, sizeBytes)) return;
    const at = this.committed;
    const stepSize = Math.min(commitSize, sizeBytes - at);
    if (!this.memory.claim(at, stepSize)) return;
    this.committing = true;
    this.committed += stepSize;
    this.commit(this.memory, at, stepSize, this.onCommitted);
  }

  private readonly onCommitted = (): void => {
    this.committing = false;
    this.commitAhead();
  };
}

/**
 * @param allocate - Returns zeroed memory of this many bytes, committed when touched.
 * @returns A function that allocates zeroed words, disjoint from all earlier allocations.
 */
export function wordArena(
  allocate: (sizeBytes: number) => ReservedMemory,
  commit: CommitPages,
  sizeBytes = regionSize,
): (count: number) => Uint32Array {
  let region: Region | null = null;
  return (count) => {
    assert(count > 0, "memory has a size");
    const pieceSize = Math.ceil((count * 4) / alignment) * alignment;
    if (pieceSize > sizeBytes / 4) {
      return new Region(allocate(pieceSize), commit).cut(count, pieceSize);
    }
    if (region === null || !region.has(pieceSize)) {
      region = new Region(allocate(sizeBytes), commit);
    }
    return region.cut(count, pieceSize);
  };
}

/** For `wordArena`: like `reserveLarge`, but the start of the first region is committed at once. */
export function committingFirst(bytesMax: number): (sizeBytes: number) => ReservedMemory {
  let leftBytes = bytesMax;
  return (sizeBytes) => {
    const region = reserveLarge(sizeBytes);
    const early = Math.min(leftBytes, sizeBytes);
    if (early > 0 && region.claim(0, early)) commitUnused(region, early);
    leftBytes = 0;
    return region;
  };
}
