/**
 * Reads the blocks that a source names from disk into the cache, in order and many at a time. It serves one source at a
 * time and allocates nothing while reading. It waits for a damaged block if another replica has it. Otherwise the read
 * never completes, and the owner stops the replica.
 *
 * Ops may complete while a query reads blocks of runs. A block whose address is reused meanwhile is no longer needed:
 * the reader neither verifies nor caches it, and continues without it.
 */
import { assert } from "../../core/assert.ts";
import type { DamagedBlock } from "../options.ts";
import type { BlockCache } from "./block-cache.ts";
import { BlockRequest } from "./block-reader.ts";
import type { Grid } from "./grid.ts";
import { VerifiedRead } from "./verified-read.ts";

/** Blocks read at the same time. */
export const cachedReadsMax = 32;

export interface CachedSource {
  /** Fills in the next block to read, which is on disk and not in the cache. False: no more. */
  next(request: BlockRequest): boolean;
  /** A verified block at words[at …). Valid inside the call only. */
  received(request: BlockRequest, words: Uint32Array, at: number): void;
}

class Read extends VerifiedRead {
  cacheSlot = 0;

  constructor(grid: Grid, reader: CachedReader) {
    super(grid, new BlockRequest(), {
      arrived: () => reader.arrived(this),
      damaged: (block) => reader.damaged(this, block),
      unneeded: () => reader.unneeded(this),
    });
  }
}

export class CachedReader {
  private readonly reads: readonly Read[];
  private readonly idle: Read[];
  private source: CachedSource | null = null;
  private onDone: (() => void) | null = null;

  /**
   * @param slotsSpared - If above 0, only a source's first block is sure to be read. The others are read with it or not
   *   at all, and leave this many slots of the cache to other readers.
   */
  constructor(
    private readonly grid: Grid,
    private readonly cache: BlockCache,
    private readonly onDamaged: (block: DamagedBlock) => void,
    readsMax = cachedReadsMax,
    private readonly slotsSpared = 0,
  ) {
    assert(cache.slots >= readsMax, "every read has a cache slot");
    this.reads = Array.from({ length: readsMax }, () => new Read(grid, this));
    this.idle = [...this.reads];
  }

  /** The address is being reused. */
  forget(address: number): void {
    if (this.source === null) return;
    for (let index = 0; index < this.reads.length; index += 1) {
      const read = this.reads[index]!;
      if (read.request.ref[0] === address) read.stale = true;
    }
  }

  /** `source` must have a block to read. Calls `onDone` when all blocks have arrived, never synchronously. */
  run(source: CachedSource, onDone: () => void): void {
    assert(this.source === null, "one source at a time");
    this.source = source;
    this.onDone = onDone;
    this.startReads();
    assert(this.idle.length < this.reads.length, "a block is read");
  }

  private startReads(): void {
    const source = this.source;
    assert(source !== null, "a running reader has a source");
    while (this.idle.length > 0) {
      const read = this.idle[this.idle.length - 1]!;
      if (!source.next(read.request)) return;
      this.idle.pop();
      const address = read.request.ref[0]!;
      assert(!this.grid.isUnwritten(address), "what is not on disk is in memory");
      read.cacheSlot = this.cache.take();
      read.start(this.cache.piece(read.cacheSlot), this.cache.wordAt(read.cacheSlot));
      if (this.cache.unpinned <= this.slotsSpared) return;
    }
  }

  /** Internal: the block cannot be repaired. The run stays open. */
  damaged(read: Read, block: DamagedBlock): void {
    this.cache.abandon(read.cacheSlot);
    this.onDamaged(block);
  }

  /** Internal: the block is in its cache slot, verified. */
  arrived(read: Read): void {
    const source = this.source;
    assert(source !== null, "reads in flight keep the reader running");
    const { words } = this.cache.piece(read.cacheSlot);
    source.received(read.request, words, this.cache.wordAt(read.cacheSlot));
    this.cache.fill(read.cacheSlot, read.request.ref[0]!);
    this.finish(read);
  }

  /** Internal: the block is no longer in use. */
  unneeded(read: Read): void {
    this.cache.abandon(read.cacheSlot);
    this.finish(read);
  }

  private finish(read: Read): void {
    this.idle.push(read);
    if (this.slotsSpared === 0) this.startReads();
    if (this.idle.length < this.reads.length) return;
    const onDone = this.onDone;
    assert(onDone !== null, "a running reader has an owner");
    this.source = null;
    this.onDone = null;
    onDone();
  }
}
