/**
 * The options of the storage engine, and its reports. After `onFatal` the engine stops and calls no pending callback.
 */
import type { StorageCounters } from "../core/counters.ts";
import type { ComputeIo, FileHandle, FileIo, IoBuffer } from "../io/io.ts";
import type { RowKernels } from "../native/kernels/row-kernels.ts";
import type { RunOptions } from "./runs/options.ts";

/** Why the engine gave up. Stable: operators' tools may match on it. */
export const FatalCode = {
  /** The grid has reached `gridBlocksMax`. */
  gridFull: "STORAGE_GRID_FULL",
  /** The file system has no room for the grid to grow. */
  diskFull: "STORAGE_DISK_FULL",
  /** A write failed: the state of those sectors is unknown. */
  writeFailed: "STORAGE_WRITE_FAILED",
  /** fdatasync failed: no earlier write may be trusted to be durable. */
  syncFailed: "STORAGE_SYNC_FAILED",
} as const;
export type FatalCode = (typeof FatalCode)[keyof typeof FatalCode];

/** A block that could not be read with the checksum that its reference names. */
export interface DamagedBlock {
  readonly address: number;
  /** The checksum in the reference: what a sound copy of the block must have. */
  readonly checksum: Uint32Array;
  /** For people: "grid block 12 (transfers rows 8160–8669)". */
  readonly name: string;
  /** For people: "checksum mismatch", "holds block 7: a misdirected write", "read error −5". */
  readonly reason: string;
}

/** Gets blocks from other replicas. Declared here, implemented by consensus/repair/block-repair.ts. */
export interface BlockRepairer {
  /** From `repairsMin`, the default, to `repairsMax`. No block is added while this many are wanted or being written. */
  readonly window?: number;
  /**
   * This block is wanted, until `StorageEngine.offerBlock` has taken it or `forget` is called. At most
   * `repairsMax` blocks are wanted at a time, each address once.
   */
  want(block: DamagedBlock): void;
  /** The block at this address is not wanted any more: it is no longer in use. */
  forget(address: number): void;
}

/** Memory that is committed and released page by page. */
export interface SparseMemory {
  /** Committed page by page, as they are used. Arbitrary content. */
  allocateWords(count: number): Uint32Array;
  /** Releases whole pages. Their content is lost, and they can be used again. */
  discard(words: Uint32Array): void;
}

/** See page-cache.ts. */
export interface PageCacheOptions {
  readonly limitBytes: number;
  readonly memory: SparseMemory;
}

export interface StorageOptions {
  readonly io: FileIo;
  readonly file: FileHandle;
  /** Where the grid starts in the file: a multiple of the sector size. Bytes. */
  readonly gridAt: number;
  /** Bytes from `gridAt` that the file holds already; writes go beyond only after `extend`. */
  readonly gridBytes: number;
  /** Blocks of 64 KiB that the grid may grow to: below 2^32. The format level may allow fewer. */
  readonly gridBlocksMax: number;
  /** Cluster id, four words: a block of another cluster is never accepted. */
  readonly cluster: Uint32Array;
  /** Ops between two freezes. The frozen state is written within at most 3/4 of it. */
  readonly checkpointInterval: number;
  /** Rows that one op may append to each table, at most. Sizes memory, not format. */
  readonly opRowsMax: number;
  /** Blocks per append table that stay in memory after they were written; 0 is the minimum. */
  readonly recentBlocks: number;
  /** Memory for blocks read back. Bytes; at least 32 blocks are taken. */
  readonly cacheBytes: number;
  /** How much of the mutable tables stays in memory. Default: everything. */
  readonly pageCache?: PageCacheOptions | undefined;
  /** Limit on copies of frozen pages that were touched before they were written. Above it, ops wait. Bytes. */
  readonly pageCopyBytes: number;
  /** log2 of the bytes by which the tables of mutable rows grow; default: 22. */
  readonly slabSizeLog2?: number | undefined;
  /** For tests: new rows that allow one more write of a checkpoint. It changes only the timing. */
  readonly rowsPerStep?: number | undefined;
  /** Holds blocks back until so many are due, or until `tick`: see grid/write-bursts.ts. Default: 0, never. */
  readonly burstBlocks?: number | undefined;
  /** Constants of sorted runs, for tests and the simulator. Omitted ones have a server's values. */
  readonly runs?: Partial<RunOptions> | undefined;
  /** Default: the addon's, if it loads. */
  readonly rowKernels?: RowKernels | undefined;
  /** Builds blocks of sorted runs in another thread. Default: null, which builds them when they are due. */
  readonly computeIo?: ComputeIo | null | undefined;
  /** Default: counters of its own. */
  readonly counters?: StorageCounters | undefined;
  /** Commits pages in another thread before their first use. Default: that use commits them. */
  readonly commitAhead?: ((buffer: IoBuffer, at: number, sizeBytes: number) => void) | undefined;
  /** Gets each new buffer that a heavy load fills within a second, before its first use. */
  readonly commitBusy?: ((buffer: IoBuffer) => void) | undefined;
  /** Zeroed memory for table slabs. */
  allocateWords(count: number): Uint32Array;
  /**
   * Makes the file hold at least `gridBytes` bytes from `gridAt`, allocated (fallocate), so that
   * later durable writes change no metadata; then calls back, never synchronously, with 0 or a negative errno. Null:
   * the grid just writes beyond the end of the file.
   */
  readonly extend: ((gridBytes: number, onDone: (result: number) => void) => void) | null;
  /** Reports a damaged block that will not be repaired. The block is never served, so its readers wait forever. */
  onDamaged(block: DamagedBlock): void;
  /** The engine gives up. `text` says what happened and what an operator can do. */
  onFatal(text: string, code: FatalCode): void;
}

/** A small byte string that travels with a checkpoint. */
export interface Trailer {
  readonly words: Uint32Array;
  /** Bytes that count, from the start of `words`. */
  readonly length: number;
}

export interface StorageSummary {
  readonly checkpointOp: number;
  readonly blocksMax: number;
  /** Highest address in use: the extent of the grid. */
  readonly blocksHigh: number;
  readonly blocksAcquired: number;
  /** Still acquired, but free at the next freeze. */
  readonly blocksReleased: number;
  readonly pageBlocks: number;
  /** Live pages in those blocks. Without garbage there would be `pageBlocks · 15`. */
  readonly pagesLive: number;
  /** Pages moved out of sparse page blocks, since start. */
  readonly pagesMoved: number;
  readonly pageCopies: number;
  readonly pageCopiesMax: number;
  /** Pages of the mutable tables: in memory now, and evicted and read back since start. */
  readonly pagesInMemory: number;
  readonly pagesEvicted: number;
  readonly pagesFetched: number;
  readonly cacheHits: number;
  readonly cacheMisses: number;
  readonly blocksWritten: number;
  /** Blocks that were damaged or missing and came from another replica, since start. */
  readonly blocksRepaired: number;
  readonly tables: readonly {
    readonly name: string;
    readonly rows: number;
    readonly blocks: number;
  }[];
  readonly indexes: readonly {
    readonly name: string;
    /** In complete runs. */
    readonly entries: number;
    readonly runs: number;
    /** Merges under way. */
    readonly merges: number;
    /** Entry and filter blocks of all runs, including those under construction. */
    readonly blocks: number;
  }[];
}

const mebibyte = 1024 * 1024;

/**
 * The share of `cacheBytes` that keeps the newest transfers where they were written, at no cost per transfer. An
 * account's transfers are scattered, so a query otherwise needs one read for each. The first 128 MiB are for what was
 * read; the ring gets up to half of the rest. Its size is a power of two, and it is one array.
 */
export function recentTransferBytes(cacheBytes: number): number {
  const half = (cacheBytes - 128 * mebibyte) / 2;
  return half < 16 * mebibyte ? 0 : Math.min(1024 * mebibyte, 2 ** Math.floor(Math.log2(half)));
}
