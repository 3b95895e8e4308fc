/**
 * The storage engine as the replica sees it: the ledger's tables, kept in a grid of checksummed
 * blocks, with a checkpoint every `checkpointInterval` ops.
 *
 * Order of calls, which is asserted:
 *
 *   open → ( op: append, touch, fetch … → compact )*            every op
 *        → freeze → ( op → compact )* → checkpointWrite         every checkpointInterval ops
 *        → checkpointRoot → (superblock made durable) → checkpointDurable → next freeze
 *
 * Addresses are handed out in `compact` (full blocks, table by table; early pages; blocks of runs) and in `freeze`, from the
 * sequence of ops alone: never by completion order, cache size or time. So replicas that executed
 * the same ops hold the same blocks at the same addresses, and a replica that restarts from a
 * checkpoint writes the same blocks to the same addresses again.
 *
 * The tables satisfy `LedgerStore` of `ledger/store.ts`: neither layer may import the other, and a
 * test holds them compatible.
 */

import { assert } from "../core/assert.ts";
import {
  type FormatSettings,
  levelServed,
  settingsFirst,
  settingsOf,
} from "../core/format-level.ts";
import { blockSize, pageSize } from "../core/limits.ts";
import type { IoBuffer } from "../io/io.ts";
import { BookTables } from "./book-tables.ts";
import { CheckpointReader } from "./checkpoint/checkpoint-reader.ts";
import { CheckpointState } from "./checkpoint/checkpoint-state.ts";
import { CheckpointWriter } from "./checkpoint/checkpoint-writer.ts";
import { encodeRoot, rootIsEmpty } from "./checkpoint/root.ts";
import { StateLoader } from "./checkpoint/state-loader.ts";
import { pagedTableFormats, partSize, partsPerBlock, rootWords } from "./format.ts";
import { BlockCache } from "./grid/block-cache.ts";
import { BlockReader } from "./grid/block-reader.ts";
import { CachedReader, cachedReadsMax } from "./grid/cached-reader.ts";
import { Grid } from "./grid/grid.ts";
import { PartChecksums } from "./grid/part-checksums.ts";
import { PartReader, partKey, partsMin } from "./grid/part-reader.ts";
import { RepairQueue } from "./grid/repair-queue.ts";
import { WriteBursts } from "./grid/write-bursts.ts";
import {
  type BlockRepairer,
  recentTransferBytes,
  type StorageOptions,
  type StorageSummary,
  type Trailer,
} from "./options.ts";
import { type QueryReader, QueryReads, queryReadsMax } from "./query-reads.ts";
import { AccountIndexes } from "./runs/account-indexes.ts";
import { BlockFetcher } from "./runs/block-fetcher.ts";
import { positionZero, sameCut } from "./runs/cut-position.ts";
import { FilterLoader } from "./runs/filter-loader.ts";
import { IndexGroup } from "./runs/index-group.ts";
import { restoreIndexes } from "./runs/index-snapshot.ts";
import { IndexesState } from "./runs/index-state.ts";
import { runOptions } from "./runs/options.ts";
import { TransferIndexes } from "./runs/transfer-indexes.ts";
import { summarize } from "./summary.ts";
import { type AppendTable, createAppendTables, sealTables } from "./tables/append-table.ts";
import { EarlyWrites } from "./tables/early-writes.ts";
import { MovedPages } from "./tables/moved-pages.ts";
import { PageCache } from "./tables/page-cache.ts";
import { PageCopies } from "./tables/page-copies.ts";
import { PageFetcher } from "./tables/page-fetcher.ts";
import { PageSpace } from "./tables/page-space.ts";
import { PagedTable, slabSizeLog2Default } from "./tables/paged-table.ts";
import { cachedRowWords, RowFetcher } from "./tables/row-fetcher.ts";

export type { StorageOptions, StorageSummary, Trailer } from "./options.ts";

/** The minimum size of the row cache, in rows. */
const rowsMin = 8;

export class StorageEngine {
  /** Those of the opened checkpoint, or of the last `configure`. */
  settings: FormatSettings;
  readonly accounts: PagedTable;
  readonly pendingStatus: PagedTable;
  readonly transfers: AppendTable;
  readonly balances: AppendTable;
  readonly expiries: AppendTable;
  readonly usedUpIds: AppendTable;
  readonly transferMarks: AppendTable;
  readonly expiryMarks: AppendTable;
  readonly accountTimes: AppendTable;
  readonly accountMarks: AppendTable;

  readonly indexes: TransferIndexes;
  readonly accountIndexes: AccountIndexes;
  readonly books: BookTables;
  /** For queries that run concurrently with later ops. */
  private readonly queries: QueryReads;

  /** For the scrubber and for checkers in tests. */
  readonly grid: Grid;
  readonly state: CheckpointState;
  private readonly append: readonly AppendTable[];
  private readonly paged: readonly PagedTable[];
  private readonly options: StorageOptions;
  private readonly copies: PageCopies;
  private readonly space: PageSpace;
  /** Blocks of runs. */
  private readonly cache: BlockCache;
  /** Parts of blocks of rows, and of the index of ids. */
  private readonly partCache: BlockCache;
  private readonly fetcher: RowFetcher;
  private readonly pages: PageCache;
  private readonly pageFetcher: PageFetcher;
  private readonly early: EarlyWrites;
  private readonly writer: CheckpointWriter;
  private readonly group: IndexGroup;
  private readonly bursts: WriteBursts;
  private opened = false;
  /** The blocks of runs that are due after the last op are sealed. */
  private runsAdvanced = true;
  /** The op that `compact` ended last. */
  private op = 0;
  private onCompacted: (() => void) | null = null;

  constructor(options: StorageOptions) {
    this.options = options;
    const runs = runOptions(options.cluster, options.runs);
    const { origin } = runs;
    this.settings = sameCut(origin, positionZero) ? settingsFirst : settingsOf(levelServed);
    this.grid = new Grid(options);
    this.bursts = new WriteBursts(options.burstBlocks ?? 0);
    const { counters } = this.grid;
    this.copies = new PageCopies(
      Math.floor(options.pageCopyBytes / pageSize),
      options.allocateWords,
    );
    this.space = new PageSpace(this.grid.freeSet, counters);
    const { pageCache } = options;
    this.pages = new PageCache(
      pageCache?.limitBytes ?? 0,
      pageCache?.memory ?? null,
      options.allocateWords,
      (address) => !this.grid.isUnwritten(address),
      counters,
    );
    const paged = pagedTableFormats.map(
      (format) =>
        new PagedTable(
          format.id,
          format.name,
          format.rowSize,
          this.copies,
          this.pages,
          options.slabSizeLog2 ?? slabSizeLog2Default,
          origin[format.origin],
        ),
    );
    const append = createAppendTables(this.grid, options, origin);
    this.pages.serve(paged);
    this.paged = paged;
    this.append = append;
    this.accounts = paged[0]!;
    this.pendingStatus = paged[1]!;
    this.transfers = append[0]!;
    this.balances = append[1]!;
    this.expiries = append[2]!;
    this.usedUpIds = append[3]!;
    this.transferMarks = append[4]!;
    this.expiryMarks = append[5]!;
    this.accountTimes = append[6]!;
    this.accountMarks = append[7]!;
    const cacheBytes = options.cacheBytes - recentTransferBytes(options.cacheBytes);
    this.cache = new BlockCache(
      options.io,
      cacheBytes / 8,
      cachedReadsMax + queryReadsMax,
      blockSize,
      counters.blockCache,
    );
    this.partCache = new BlockCache(
      options.io,
      cacheBytes / 2,
      partsMin,
      partSize,
      counters.partCache,
    );
    const rowCache = new BlockCache(
      options.io,
      cacheBytes / 4,
      rowsMin,
      cachedRowWords * 4,
      counters.rowCache,
    );
    // Like the other caches, and unlike tables, it takes memory only as it fills.
    const checksums = new PartChecksums(cacheBytes / 8, (count) => new Uint32Array(count));
    this.grid.partChecksums = checksums;
    const reader = new CachedReader(this.grid, this.cache, options.onDamaged);
    const partReader = new PartReader(this.grid, this.partCache, checksums, options.onDamaged);
    this.fetcher = new RowFetcher(this.partCache, partReader, rowCache);
    this.pageFetcher = new PageFetcher(this.grid, this.pages, this.cache, reader);
    const { transfers, usedUpIds, accounts } = this;
    const [cells, postings, bookAccounts] = [append[8]!, append[9]!, paged[2]!];
    this.group = new IndexGroup(
      this.grid,
      runs,
      { transfers, usedUpIds, accounts, cells, postings, bookAccounts },
      options.allocateWords,
      options.onDamaged,
    );
    options.commitBusy?.(this.group.writes.buffer);
    const blocks = new BlockFetcher(
      this.grid,
      this.cache,
      reader,
      this.partCache,
      partReader,
      this.group.builder,
    );
    const caches = { blocks: this.cache, parts: this.partCache, rows: rowCache, checksums };
    this.queries = new QueryReads(this.grid, caches, this.group.builder, options.onDamaged);
    this.indexes = new TransferIndexes(this.group, blocks);
    this.accountIndexes = new AccountIndexes(this.group, blocks);
    const ofTotals = [paged[3]!, append[10]!, append[11]!, append[12]!] as const;
    this.books = new BookTables(
      cells,
      postings,
      bookAccounts,
      ...ofTotals,
      this.group,
      blocks,
      this.fetcher,
    );
    this.state = new CheckpointState(new IndexesState(this.group.options), { append, paged });
    this.early = new EarlyWrites(this.grid, paged, this.space);
    this.writer = new CheckpointWriter(
      this.grid,
      this.state,
      append,
      paged,
      this.group,
      this.space,
      this.early,
      pageCache === undefined
        ? null
        : new MovedPages(this.grid, paged, options.onDamaged, () => this.progress()),
      options.checkpointInterval,
      options.rowsPerStep,
    );
    this.grid.onProgress = () => this.progress();
    this.grid.onAcquired = (address) => {
      this.queries.forget(address);
      this.cache.forget(address);
      for (let part = 0; part < partsPerBlock; part += 1) {
        this.partCache.forget(partKey(address, part));
      }
    };
    this.group.onProgress = () => this.progress();
    this.configure(this.settings);
  }

  /** The pages of all tables that the next checkpoint must write. */
  get changedPages(): number {
    return this.early.changedPages;
  }

  createQueryStore(): QueryReader {
    return this.queries.createReader();
  }

  /** Call before `open`. Reads then wait for damaged blocks while `repairer` fetches them. */
  repairFrom(repairer: BlockRepairer): void {
    assert(!this.opened, "told before it opens");
    assert(this.grid.repairs === null, "one repairer");
    this.grid.repairs = new RepairQueue(this.grid, repairer);
  }

  /**
   * Offers a block that the repairer received. Returns false if no block or a different one is wanted.
   * @param wordAt - The block's position in `buffer`. The block is copied.
   */
  offerBlock(address: number, buffer: IoBuffer, wordAt: number): boolean {
    return this.grid.repairs?.offer(address, buffer, wordAt) ?? false;
  }

  /**
   * Loads the checkpoint that `root` (at least `rootWords` words; all zero is the empty state)
   * refers to. `onDone(null)`, or a sentence that says what is wrong; damaged blocks are reported
   * through `onDamaged` too. With a repairer, the engine waits for them instead. `onDone` may be called synchronously.
   */
  open(root: Uint32Array, onDone: (error: string | null) => void): void {
    assert(!this.opened, "opened once");
    assert(root.length >= rootWords, "a root has rootWords words");
    this.opened = true;
    if (rootIsEmpty(root)) {
      onDone(null);
      return;
    }
    const { onDamaged } = this.options;
    const blockReader = new BlockReader(this.grid, this.grid.staging, this.grid.repairs);
    const reader = new CheckpointReader(blockReader, this.state, this.grid.freeSet, onDamaged);
    reader.read(root, (error) => {
      if (error !== null) {
        onDone(error);
        return;
      }
      const { state, append, paged, space, pages } = this;
      this.configure(state.settings);
      const loader = new StateLoader(state, append, paged, space, pages, onDamaged);
      blockReader.run(loader, () => {
        const missing = loader.result();
        if (missing === null) this.openIndexes(blockReader, onDone);
        else onDone(missing);
      });
    });
  }

  /** The last part of `open`. */
  private openIndexes(blockReader: BlockReader, onDone: (error: string | null) => void): void {
    const { options, builder } = this.group;
    const { indexes } = this.state;
    const filters = new FilterLoader(indexes, options.kernels, builder, this.options.onDamaged);
    blockReader.run(filters, () => {
      this.op = this.state.op;
      restoreIndexes(this.group, indexes);
      this.group.restored();
      onDone(filters.result());
    });
  }

  /**
   * Shuts down: starts no more I/O and runs no callback except `onQuiet`. Calls `onQuiet`, possibly synchronously, once
   * no I/O is in flight. The engine is unusable afterwards.
   */
  quiesce(onQuiet: () => void): void {
    this.grid.quiesce(onQuiet);
  }

  /** Changes the settings within an op. They apply from its `compact` on. */
  configure(settings: FormatSettings): void {
    assert(settings.level.number >= this.settings.level.number, "the level never falls");
    this.settings = settings;
    this.grid.freeSet.levelMax = settings.level.gridBlocksMax;
    for (const table of this.append) table.configure(settings.level);
    if (settings.level.masksRows) this.group.beginMasks();
    this.group.builder.packs = settings.level.packsRuns;
  }

  /** A trailer of the checkpoint that was opened or frozen last; length 0 if there is none. */
  trailer(index: number): Trailer {
    const chain = this.state.trailers[index];
    assert(chain !== undefined, "trailers are numbered from 0");
    return { words: chain.words, length: index < this.state.trailerCount ? chain.length : 0 };
  }

  /**
   * Copies the rows listed in rows[0 … count) into `target`, in that order. Returns true if already done; otherwise
   * calls `onDone` later, never synchronously. One fetch at a time. Without `onDone`, it copies only rows that are in
   * memory, and false means that some were not.
   */
  fetch(
    table: AppendTable,
    rows: ArrayLike<number>,
    count: number,
    target: Uint32Array,
    onDone: (() => void) | null,
  ): boolean {
    return this.fetcher.fetch(table, rows, count, target, onDone);
  }

  /** Allows eviction of the loaded rows of paged tables: a new request begins, or this one no longer needs them. */
  release(): void {
    this.pages.trim();
  }

  /**
   * Loads the requested rows of paged tables. Returns true if they are already in memory; otherwise calls `onDone`
   * later, never synchronously. No other fetch may run meanwhile.
   */
  bring(onDone: () => void): boolean {
    return this.pageFetcher.bring(onDone);
  }

  /**
   * Ends op `op`: gives full blocks their addresses, starts writes and paces the write-out of the frozen state. Returns
   * true if the next op may start now; otherwise calls `onDone` when it may, never synchronously.
   */
  compact(op: number, onDone: () => void): boolean {
    assert(this.opened, "opened before the first op");
    assert(op > this.op, "ops rise");
    assert(this.onCompacted === null, "one op at a time");
    if (this.grid.halted) return false;
    this.op = op;
    const runBlocksMax = this.group.endOp(op);
    let blocks = this.early.plan(op, this.settings);
    for (let index = 0; index < this.append.length; index += 1) {
      blocks += this.append[index]!.blocksToSeal();
    }
    if (blocks + runBlocksMax > this.grid.freeSet.available) {
      this.grid.failFull(blocks + runBlocksMax);
      return false;
    }
    sealTables(this.append, op);
    for (let index = 0; index < this.paged.length; index += 1) this.paged[index]!.opEnded();
    this.early.place();
    this.copies.growAhead(this.early.changedPages);
    const { sealedBlocks } = this.group.writes;
    this.runsAdvanced = this.group.advance();
    blocks += this.runsAdvanced ? this.group.writes.sealedBlocks - sealedBlocks : runBlocksMax;
    if (blocks > 0) this.grid.reserveFile();
    const saturated = this.grid.saturated || this.writer.behind;
    this.bursts.add(blocks + this.writer.pace(op), this.grid.writing, saturated);
    if (this.copies.overLimit) this.writer.hurry();
    if (!this.runsAdvanced || !this.hasRoom() || this.writer.awaited) this.bursts.release();
    this.startWrites();
    if (this.grid.halted) return false;
    if (this.runsAdvanced && this.hasRoom()) return true;
    this.onCompacted = onDone;
    return false;
  }

  /** True when memory holds the largest op on top of what is still being written. */
  private hasRoom(): boolean {
    if (this.copies.overLimit || !this.early.done) return false;
    for (let index = 0; index < this.append.length; index += 1) {
      if (!this.append[index]!.hasRoom()) return false;
    }
    return true;
  }

  /** Starts the writes that were held back. An owner that calls it once calls it on every tick. */
  tick(): void {
    if (this.bursts.tick()) this.startWrites();
  }

  /** The next op takes long, and executes once the I/O that is started now has been submitted. */
  beforeLongOp(): void {
    if (this.bursts.beforeLongOp()) this.startWrites();
  }

  private startWrites(): void {
    if (this.bursts.holding) return;
    for (let index = 0; index < this.append.length; index += 1) this.append[index]!.writeSealed();
    this.early.writePlaced();
    // Checkpoint blocks go first: behind all blocks of merges, they would be too late.
    this.writer.writeAllowed();
    this.group.writes.writeSealed();
  }

  /** A write or read ended, or the file grew: more I/O may start, and waiting callers may continue. */
  private progress(): void {
    if (this.grid.halted) return;
    this.grid.repairs?.writeAllowed();
    if (!this.runsAdvanced) this.runsAdvanced = this.group.advance();
    this.startWrites();
    this.writer.syncWhenWritten();
    if (this.onCompacted === null || !this.runsAdvanced || !this.hasRoom()) return;
    const onDone = this.onCompacted;
    this.onCompacted = null;
    onDone();
  }

  /**
   * After `compact(op)`: the state as of `op` becomes a checkpoint. Synchronous; the trailers are
   * copied. The previous checkpoint must be durable.
   */
  freeze(op: number, trailers: readonly Trailer[]): void {
    assert(op === this.op, "a freeze follows the end of its op");
    assert(this.onCompacted === null, "a freeze waits for compaction");
    if (this.grid.halted) return;
    if (!this.writer.freeze(op, trailers, this.settings)) return;
    this.grid.reserveFile();
  }

  /**
   * Finishes the write-out of the frozen state and makes it durable. Then calls back, synchronously if that was already
   * done. Ops may continue meanwhile.
   */
  checkpointWrite(onDone: () => void): void {
    if (this.grid.halted) return;
    this.bursts.release();
    this.writer.finish(onDone);
    this.startWrites();
  }

  /** The frozen state is on stable storage already, so `checkpointWrite` would not wait. */
  get checkpointSynced(): boolean {
    return this.writer.synced;
  }

  /** After `checkpointWrite` called back: the `rootWords` words for the superblock. */
  checkpointRoot(target: Uint32Array, at: number): void {
    assert(this.writer.synced, "a root refers to what is on stable storage");
    encodeRoot(this.state, target, at);
  }

  /** The superblock with that root is durable, so the next freeze may reuse the released blocks. */
  checkpointDurable(): void {
    this.writer.durable();
  }

  /** Allocates. */
  summary(): StorageSummary {
    const { settings, grid, state, append, paged, space, copies, pages, group } = this;
    return summarize({ settings, grid, state, append, paged, space, copies, pages, group });
  }
}
