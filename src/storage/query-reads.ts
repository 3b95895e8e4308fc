/**
 * Reads for queries that run interleaved with later ops: rows of append tables and entries of runs. It has its own
 * readers, so such a query and the op in progress do not wait for each other. The caches are shared. It has the shape
 * of the ledger's `QueryStore` (ledger/store.ts).
 *
 * Only one such query reads at a time. Rows are never released, but blocks of runs are: an address may be reused while
 * its old block is being read (cached-reader.ts, part-reader.ts).
 */
import { assert } from "../core/assert.ts";
import type { BlockCache } from "./grid/block-cache.ts";
import { CachedReader } from "./grid/cached-reader.ts";
import type { Grid } from "./grid/grid.ts";
import type { PartChecksums } from "./grid/part-checksums.ts";
import { PartReader } from "./grid/part-reader.ts";
import type { DamagedBlock } from "./options.ts";
import { BlockFetcher } from "./runs/block-fetcher.ts";
import { aheadMax } from "./runs/index-cursor.ts";
import { RowCursor } from "./runs/row-cursor.ts";
import type { RunWrites } from "./runs/run-writes.ts";
import type { AppendTable } from "./tables/append-table.ts";
import { RowFetcher } from "./tables/row-fetcher.ts";

/** Blocks read from at the same time: a quarter of a chunk of rows. */
const partReadsMax = 64;
/** Whole blocks read at the same time: all that a cursor asks for at once. */
export const queryReadsMax = 1 + aheadMax;

assert(partReadsMax > aheadMax, "a cursor names all its blocks when it begins to read");

interface QueryCaches {
  readonly blocks: BlockCache;
  readonly parts: BlockCache;
  readonly rows: BlockCache;
  readonly checksums: PartChecksums;
}

export class QueryReads {
  private readonly reader: CachedReader;
  private readonly partReader: PartReader;
  private readonly rows: RowFetcher;
  private readonly blocks: BlockFetcher;

  constructor(
    grid: Grid,
    caches: QueryCaches,
    writes: RunWrites,
    onDamaged: (block: DamagedBlock) => void,
  ) {
    const { blocks, parts, rows, checksums } = caches;
    this.reader = new CachedReader(grid, blocks, onDamaged, queryReadsMax);
    this.partReader = new PartReader(grid, parts, checksums, onDamaged, partReadsMax);
    this.rows = new RowFetcher(parts, this.partReader, rows);
    this.blocks = new BlockFetcher(grid, blocks, this.reader, parts, this.partReader, writes);
  }

  /** As `StorageEngine.fetch`. */
  fetch(
    table: AppendTable,
    rows: ArrayLike<number>,
    count: number,
    target: Uint32Array,
    onDone: (() => void) | null,
  ): boolean {
    return this.rows.fetch(table, rows, count, target, onDone);
  }

  /** Creates a cursor for the caller to keep. */
  createCursor(): RowCursor {
    return new RowCursor(this.blocks);
  }

  /** The address is being reused: reads of its old block are discarded. */
  forget(address: number): void {
    this.reader.forget(address);
    this.partReader.forget(address);
  }
}
