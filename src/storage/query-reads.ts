/**
 * Reads for queries that run interleaved with later ops: rows of append tables and entries of runs. Each such query has
 * its own reader, so it waits neither for the op in progress nor for other queries. The caches are shared.
 *
 * Rows are never released, but blocks of runs are: an address may be reused while its old block is being read
 * (cached-reader.ts, part-reader.ts).
 */
import { assert } from "../core/assert.ts";
import { queriesRunningMax } from "../core/limits.ts";
import type { BlockCache } from "./grid/block-cache.ts";
import { CachedReader, cachedReadsMax } from "./grid/cached-reader.ts";
import type { Grid } from "./grid/grid.ts";
import type { PartChecksums } from "./grid/part-checksums.ts";
import { PartReader } from "./grid/part-reader.ts";
import type { DamagedBlock } from "./options.ts";
import { BlockFetcher } from "./runs/block-fetcher.ts";
import { aheadMax } from "./runs/index-cursor.ts";
import { RowCursor } from "./runs/row-cursor.ts";
import type { RunBuilder } from "./runs/run-builder.ts";
import type { AppendTable } from "./tables/append-table.ts";
import { RowFetcher } from "./tables/row-fetcher.ts";

/**
 * Blocks that the first reader, which a lone query gets, reads from at the same time: a quarter of a chunk of rows. The
 * others have `queryReadsMax`, because the journal's writes queue behind all of them.
 */
const partReadsMax = 64;
/** Whole blocks read at the same time: all that a cursor asks for at once. */
export const queryReadsMax = 1 + aheadMax;

assert(partReadsMax > aheadMax, "a cursor names all its blocks when it begins to read");

/** Slots of the block cache that reading ahead leaves free: those of an op, and one for each query. */
const slotsSpared = cachedReadsMax + queriesRunningMax;
assert(queriesRunningMax < queryReadsMax, "the smallest cache has more than the spared slots");

interface QueryCaches {
  readonly blocks: BlockCache;
  readonly parts: BlockCache;
  readonly rows: BlockCache;
  readonly checksums: PartChecksums;
}

export class QueryReads {
  private readonly readers: QueryReader[] = [];

  constructor(
    private readonly grid: Grid,
    private readonly caches: QueryCaches,
    private readonly builder: RunBuilder,
    private readonly onDamaged: (block: DamagedBlock) => void,
  ) {}

  /** At most `queriesRunningMax` readers may read at the same time. */
  createReader(): QueryReader {
    const { grid, caches, builder, onDamaged, readers } = this;
    const partReads = readers.length === 0 ? partReadsMax : queryReadsMax;
    const reader = new QueryReader(grid, caches, builder, onDamaged, partReads);
    readers.push(reader);
    return reader;
  }

  /** The address is being reused: reads of its old block are discarded. */
  forget(address: number): void {
    for (const reader of this.readers) reader.forget(address);
  }
}

/** Has the shape of the ledger's `QueryStore` (ledger/store.ts). */
export class QueryReader {
  private readonly reader: CachedReader;
  private readonly partReader: PartReader;
  private readonly rows: RowFetcher;
  private readonly blocks: BlockFetcher;

  constructor(
    grid: Grid,
    caches: QueryCaches,
    builder: RunBuilder,
    onDamaged: (block: DamagedBlock) => void,
    partReads: number,
  ) {
    const { blocks, parts, rows, checksums } = caches;
    this.reader = new CachedReader(grid, blocks, onDamaged, queryReadsMax, slotsSpared);
    this.partReader = new PartReader(grid, parts, checksums, onDamaged, partReads);
    this.rows = new RowFetcher(parts, this.partReader, rows);
    this.blocks = new BlockFetcher(grid, blocks, this.reader, parts, this.partReader, builder);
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

  forget(address: number): void {
    this.reader.forget(address);
    this.partReader.forget(address);
  }
}
