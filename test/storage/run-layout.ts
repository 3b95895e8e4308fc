/** Runs laid out by hand on a file in memory, and what reads them: for tests of cursors and lookups. */
import { assert } from "../../src/core/assert.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import type { Prng } from "../../src/core/prng.ts";
import { portableRunKernels } from "../../src/native/kernels/sorted-runs/kernels.ts";
import type { RunKernels } from "../../src/native/kernels/sorted-runs/run-kernels.ts";
import { partSize } from "../../src/storage/format.ts";
import { BlockCache } from "../../src/storage/grid/block-cache.ts";
import { CachedReader, cachedReadsMax } from "../../src/storage/grid/cached-reader.ts";
import { Grid } from "../../src/storage/grid/grid.ts";
import { PartChecksums } from "../../src/storage/grid/part-checksums.ts";
import { PartReader, partsMin } from "../../src/storage/grid/part-reader.ts";
import { RepairQueue } from "../../src/storage/grid/repair-queue.ts";
import type { DamagedBlock } from "../../src/storage/options.ts";
import { BlockFetcher } from "../../src/storage/runs/block-fetcher.ts";
import type { CutPosition } from "../../src/storage/runs/cut-position.ts";
import { EntryBuffer } from "../../src/storage/runs/entry-buffer.ts";
import { FilterCache } from "../../src/storage/runs/filter-cache.ts";
import { type RunOptions, runOptions } from "../../src/storage/runs/options.ts";
import { RunBuilder, Unsealed } from "../../src/storage/runs/run-builder.ts";
import { RunWrites } from "../../src/storage/runs/run-writes.ts";
import { SortedIndex } from "../../src/storage/runs/sorted-index.ts";
import { MemoryFile } from "./memory-file.ts";

const cluster = Uint32Array.of(7, 0, 0, 0);
export const allocateWords = (count: number): Uint32Array => new Uint32Array(count);

/** Row, and the words of the key; `usedUp`: the row is the number of a used-up id. */
export interface Entry {
  readonly row: number;
  readonly key: readonly number[];
  readonly usedUp?: boolean;
}

/** Words of an entry, as they stand in a block. */
export function entryOf({ row, key, usedUp }: Entry): number[] {
  return [row % 2 ** 32, usedUp === true ? 0x8000_0000 : Math.floor(row / 2 ** 32), ...key];
}

export class RunLayout {
  readonly file: MemoryFile;
  readonly grid: Grid;
  readonly cache: BlockCache;
  readonly fetcher: BlockFetcher;
  readonly writes: RunWrites;
  readonly options: RunOptions;
  readonly filters: FilterCache;
  readonly builder: RunBuilder;
  /** Whether the next run is packed. */
  packs: () => boolean;
  readonly damaged: DamagedBlock[] = [];
  /** Blocks that are wanted of other replicas, if there are any. */
  readonly wanted: DamagedBlock[] = [];

  constructor(
    seed: number,
    blockEntries: number,
    {
      kernels,
      repairs,
      filterCacheBytes = 2 ** 30,
      taken = 0,
    }: { kernels?: RunKernels; repairs?: boolean; filterCacheBytes?: number; taken?: number } = {},
  ) {
    this.file = new MemoryFile(seed);
    // Plain and packed runs take turns, unless a test says otherwise.
    let runs = seed;
    this.packs = () => runs++ % 3 > 0;
    this.grid = new Grid({
      io: this.file,
      file: 1,
      gridAt: 0,
      gridBytes: 0,
      gridBlocksMax: taken + (1 << 16),
      cluster,
      extend: null,
      onFatal: (text) => assert(false, text),
    });
    if (taken > 0) {
      // The free set pretends that so many addresses are in use.
      const words = taken / 32;
      const { freeSet } = this.grid;
      freeSet.levelMax = levelLatest.gridBlocksMax;
      assert(
        freeSet.decode(new Uint32Array(2 * words).fill(0xffff_ffff, 0, words), 0, words),
        "it fits",
      );
    }
    if (repairs === true) {
      const { wanted } = this;
      this.grid.repairs = new RepairQueue(this.grid, {
        want: (block) => wanted.push(block),
        forget: () => assert(false, "nothing is let go here"),
      });
    }
    this.options = runOptions(cluster, {
      kernels: kernels ?? portableRunKernels,
      blockEntriesShort: blockEntries,
      blockEntriesLong: blockEntries,
      writeBlocks: 16,
      roundIds: 1000,
      filterCacheBytes,
    });
    this.cache = new BlockCache(this.file, 0, cachedReadsMax);
    const reader = new CachedReader(this.grid, this.cache, (block) => this.damaged.push(block));
    this.writes = new RunWrites(this.grid, this.options.writeBlocks);
    this.filters = new FilterCache(this.options, allocateWords);
    this.builder = new RunBuilder(
      this.writes,
      this.options.kernels,
      this.options.filterSeed,
      this.filters,
      allocateWords,
    );
    const parts = new BlockCache(this.file, 0, partsMin, partSize);
    const checksums = new PartChecksums(0, allocateWords);
    this.grid.partChecksums = checksums;
    const partReader = new PartReader(this.grid, parts, checksums, (block) =>
      this.damaged.push(block),
    );
    this.fetcher = new BlockFetcher(this.grid, this.cache, reader, parts, partReader, this.builder);
  }

  index(id: number, segmentEntries = 32): SortedIndex {
    const index = new SortedIndex(id, this.options, allocateWords);
    index.active = this.buffer(index, segmentEntries);
    return index;
  }

  buffer(index: SortedIndex, segmentEntries: number): EntryBuffer {
    return new EntryBuffer(index.entryWords, this.options.kernels, allocateWords, segmentEntries);
  }

  /** Adds a complete run of `entries`, in any order, as the youngest of its level. */
  addRun(
    index: SortedIndex,
    level: number,
    first: CutPosition,
    end: CutPosition,
    entries: readonly Entry[],
  ): void {
    if (entries.length === 0) return;
    const { entryWords, blockEntries } = index;
    const { kernels } = this.options;
    const words = Uint32Array.from(entries.flatMap(entryOf));
    kernels.sortEntries(words, 0, entries.length, entryWords, new Uint32Array(words.length));
    const run = index.createRun(level, first, end);
    run.reserve(Math.ceil(entries.length / blockEntries));
    const to = new Unsealed(run);
    this.builder.packs = this.packs();
    for (let from = 0; from < entries.length; from += blockEntries) {
      const count = Math.min(blockEntries, entries.length - from);
      const block = words.subarray(from * entryWords, (from + count) * entryWords);
      if (this.writes.free < 2) this.write();
      const slot = this.writes.take();
      this.writes.buffer.words.set(block, this.writes.payloadAt(slot));
      this.builder.addBlock(to, slot, count, from + count === entries.length);
      while (!this.builder.seal(to, 1)) this.write();
    }
    run.complete = true;
    this.filters.completed(run);
    index.level(level).push(run);
  }

  /** Everything that is sealed gets to the disk. */
  write(): void {
    this.writes.writeSealed();
    this.file.until(() => {
      this.writes.writeSealed();
      return this.writes.writtenBelow === this.writes.sealedBlocks;
    });
  }

  /** Calls `start`, and waits if that says so. */
  wait(start: (onDone: () => void) => boolean): void {
    let done = false;
    let inside = true;
    const started = start(() => {
      assert(!inside, "not called from inside");
      done = true;
    });
    inside = false;
    if (!started) this.file.until(() => done);
    else assert(!done, "called back or done at once");
  }
}

/** Cuts `count` rows in up to `partsMax` parts at random; levels that fall, as those of runs do. */
export function drawParts(
  random: Prng,
  count: number,
  partsMax: number,
): { first: number; end: number; level: number }[] {
  const cuts = new Set([0, count]);
  for (let part = random.below(partsMax); part > 0; part -= 1) cuts.add(random.below(count + 1));
  const ends = [...cuts].sort((a, b) => a - b);
  let level = 4;
  return ends.slice(1).map((end, index) => {
    level = Math.max(0, level - random.below(2));
    return { first: ends[index]!, end, level };
  });
}
