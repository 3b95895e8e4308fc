/**
 * Reads the blocks in which a range cursor would begin, for several starts at once. Each `open` would otherwise wait for
 * the disk by itself. It only fills the cache, so only speed depends on it. It has the shape of the ledger's
 * `RangeStarts` (ledger/store.ts).
 */
import { u64WriteNumber } from "../../core/u128.ts";
import { entryKeyAt } from "../../native/kernels/sorted-runs/run-kernels.ts";
import type { BlockRequest } from "../grid/block-reader.ts";
import { type CachedSource, cachedReadsMax } from "../grid/cached-reader.ts";
import { type BlockFetcher, requestBlock } from "./block-fetcher.ts";
import { entryWordsShort } from "./options.ts";
import type { Run } from "./run.ts";
import type { SortedIndex } from "./sorted-index.ts";

/** So many stay in the smallest cache until they are used. */
const blocksMax = cachedReadsMax / 2;

export class RangeStarts implements CachedSource {
  private readonly first = new Uint32Array(entryWordsShort);
  /** The blocks to read, each once. */
  private readonly runs: Run[] = [];
  private readonly blocks: number[] = [];

  constructor(private readonly fetcher: BlockFetcher) {}

  get isFull(): boolean {
    return this.blocks.length >= blocksMax;
  }

  want(index: SortedIndex, keyLow: number, keyHigh: number, row: number): void {
    const { first } = this;
    u64WriteNumber(first, 0, row);
    first[entryKeyAt] = keyLow;
    first[entryKeyAt + 1] = keyHigh;
    for (const runs of index.levels) {
      for (const run of runs) {
        if (run.compareFence(run.blocks, first, 0) < 0) continue;
        const block = Math.max(0, run.fenceAbove(first, 0) - 1);
        if (this.has(run, block) || this.fetcher.find(run, block) >= 0) continue;
        this.runs.push(run);
        this.blocks.push(block);
      }
    }
  }

  read(onDone: () => void): boolean {
    if (this.blocks.length === 0) return true;
    this.fetcher.read(this, onDone);
    return false;
  }

  /** Internal: the next block to read. */
  next(request: BlockRequest): boolean {
    const run = this.runs.pop();
    if (run !== undefined) requestBlock(request, run, this.blocks.pop()!);
    return run !== undefined;
  }

  /** Internal: the reader puts the block into the cache. */
  received(): void {}

  private has(run: Run, block: number): boolean {
    const address = run.refs.address(block);
    for (let index = 0; index < this.runs.length; index += 1)
      if (this.runs[index]!.refs.address(this.blocks[index]!) === address) return true;
    return false;
  }
}
