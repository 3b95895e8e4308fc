/**
 * Gives readers the blocks of runs: from the cache, from the write queue, or from disk, many at a time. A block that is
 * not on disk yet is copied from the write queue into the cache. So a block that was found is always in the cache,
 * regardless of how and when it was written.
 *
 * A block stays in the cache until the next lookup or read. A caller that uses it later checks `holds` first.
 */
import { assert } from "../../core/assert.ts";
import type { RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { BlockType, blockWords, partWords, refWords } from "../format.ts";
import type { BlockCache } from "../grid/block-cache.ts";
import type { BlockRequest } from "../grid/block-reader.ts";
import type { CachedReader, CachedSource } from "../grid/cached-reader.ts";
import type { Grid } from "../grid/grid.ts";
import { type PartReader, type PartSource, partKey } from "../grid/part-reader.ts";
import type { Run } from "./run.ts";
import type { RunBuilder } from "./run-builder.ts";
import type { RunWrites } from "./run-writes.ts";

export class BlockFetcher {
  /** They decode what is fetched. */
  readonly kernels: RunKernels;
  private readonly writes: RunWrites;
  private readonly ref = new Uint32Array(refWords);

  constructor(
    private readonly grid: Grid,
    private readonly cache: BlockCache,
    private readonly reader: CachedReader,
    private readonly partCache: BlockCache,
    private readonly partReader: PartReader,
    builder: RunBuilder,
  ) {
    this.kernels = builder.kernels;
    this.writes = builder.writes;
  }

  /** The cache slot of a block of `run`, or −1 if it has to be read from disk. */
  find(run: Run, block: number): number {
    run.refs.copy(block, this.ref, 0);
    return this.findRef();
  }

  /** As `find`, for a block of filters. They follow its header. */
  findFilters(run: Run, filterBlock: number): number {
    run.filterRefs.copy(filterBlock, this.ref, 0);
    return this.findRef();
  }

  private findRef(): number {
    const address = this.ref[0]!;
    let slot = this.cache.find(address);
    if (slot < 0) {
      if (!this.grid.isUnwritten(address)) return -1;
      slot = this.copyUnwritten(address);
    }
    const { words } = this.cache.piece(slot);
    const at = this.cache.wordAt(slot);
    for (let word = 1; word < refWords; word += 1) {
      assert(
        words[at + word - 1] === this.ref[word],
        "the cache has the block that is referred to",
      );
    }
    return slot;
  }

  private copyUnwritten(address: number): number {
    const from = this.writes.find(address);
    assert(from >= 0, "what is not on disk is in memory");
    const slot = this.cache.take();
    const source = this.writes.buffer.words.subarray(from, from + blockWords);
    this.cache.piece(slot).words.set(source, this.cache.wordAt(slot));
    this.cache.fill(slot, address);
    return slot;
  }

  /** True while `slot`, which `find` returned, still has that block of `run`. */
  holds(slot: number, run: Run, block: number): boolean {
    return this.cache.holds(slot, run.refs.address(block));
  }

  /** The memory of a slot's block, and where in it the block begins. */
  words(slot: number): Uint32Array {
    return this.cache.piece(slot).words;
  }

  blockAt(slot: number): number {
    return this.cache.wordAt(slot);
  }

  /** The slot of a part of a block of `run` in the cache of parts, or −1. */
  findPart(run: Run, block: number, part: number): number {
    return this.partCache.find(partKey(run.refs.address(block), part));
  }

  /** As `holds`, of a slot that `findPart` returned. */
  holdsPart(slot: number, run: Run, block: number, part: number): boolean {
    return this.partCache.holds(slot, partKey(run.refs.address(block), part));
  }

  partWords(slot: number): Uint32Array {
    return this.partCache.piece(slot).words;
  }

  /** Where the block would begin in `partWords`, if all of it were there. */
  blockOfPartAt(slot: number, part: number): number {
    return this.partCache.wordAt(slot) - part * partWords;
  }

  /** Reads parts of blocks that neither `find` nor `findPart` had: see `PartReader.run`. */
  readParts(source: PartSource, onDone: () => void): void {
    this.partReader.run(source, onDone);
  }

  /** Reads the blocks that `source` names, which `find` did not have: see `CachedReader.run`. */
  read(source: CachedSource, onDone: () => void): void {
    this.reader.run(source, onDone);
  }
}

/** Asks for a block of a run. */
export function requestBlock(request: BlockRequest, run: Run, block: number): void {
  run.refs.copy(block, request.ref, 0);
  request.type = BlockType.run;
  request.table = run.index;
  request.first = block;
  request.count = 1;
}
