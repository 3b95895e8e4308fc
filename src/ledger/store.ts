/**
 * The storage that the ledger sees: tables of fixed-width rows with dense row numbers, declared
 * here and implemented by `storage/`. The ledger knows nothing of blocks, pages or disks.
 *
 * Phases of one request:
 * - *prefetch* (asynchronous): `fetch` copies rows from disk into the ledger's memory; `bring` loads mutable rows.
 * - *commit* (synchronous): reads fetched rows and rows appended by this op; appends and changes rows.
 * - *compact*: the storage seals full blocks and paces its writes.
 * - *checkpoint*: at some ops only.
 *
 * Row numbers have up to 40 bits, so they are kept in `Float64Array`s and never shifted. They start at the table's
 * `firstRow`, which is 0 except in tests of large numbers.
 */
import type { FormatSettings } from "../core/format-level.ts";

/** Immutable, append-only rows. All except those of the current op are on disk. */
export interface AppendTable {
  readonly name: string;
  readonly rowWords: number;
  readonly firstRow: number;
  /** The number of the next row. Counts the rows appended by the current op. */
  readonly count: number;
  /**
   * Adds a row and returns its number. The caller then writes all `rowWords` words at `tailWords[tailAt]`, whose
   * previous content is arbitrary.
   */
  append(): number;
  /** Adds from one to `countMax` rows that are contiguous from `tailAt` on, and returns how many. */
  appendRun(countMax: number): number;
  readonly tailWords: Uint32Array;
  readonly tailAt: number;
  /**
   * Finds a row appended by the current op (since the last `compact`) and returns its word index in `foundWords`.
   * Earlier rows require `fetch`.
   */
  find(row: number): number;
  readonly foundWords: Uint32Array;
  /** How many rows are contiguous in `foundWords` from this row of the current op on: at least one. */
  runFrom(row: number): number;
  /** First row of the current op: `find` accepts rows from here on. */
  readonly opFirstRow: number;
  /** Undoes appends of the current op: keeps rows below `count`. */
  truncate(count: number): void;
}

/**
 * Rows that change in place. Memory holds all of them, or at least those of the current op, the last row, and those
 * loaded for the request in progress.
 */
export interface PagedTable {
  readonly name: string;
  /** Bytes of a row: a power of two, 1…4096. */
  readonly rowSize: number;
  readonly firstRow: number;
  readonly count: number;
  /**
   * Memory of the rows, cut into slabs of 2^slabShift rows: see indexes/row-places.ts.
   * Both views show the same memory; slabs are added as rows are, never moved.
   */
  readonly slabWords: readonly Uint32Array[];
  readonly slabBytes: readonly Uint8Array[];
  readonly slabShift: number;
  /** Every row is in memory: none needs `want`. */
  readonly complete: boolean;
  /**
   * Requests a row, which `LedgerStore.bring` then loads. Call it before reading or changing the row. Returns true if
   * the row is in memory already.
   */
  want(row: number): boolean;
  /** Requests the rows in [first, end). */
  wantRange(first: number, end: number): void;
  /** Adds a zeroed row, marks it as changed, and returns its number. */
  append(): number;
  /** As `count` calls of `append`. */
  appendZeros(count: number): void;
  /** Must be called before a row is changed in place. Cheap when its page is dirty already. */
  touch(row: number): void;
  /** One byte per page of 2^pageShift rows. Where it equals `touchedState`, `touch` would do nothing. */
  readonly pageStates: Uint8Array;
  readonly pageShift: number;
  readonly touchedState: number;
  /** Undoes appends of the current op: keeps rows below `count`; the rest is zeroed. */
  truncate(count: number): void;
}

/** A key that `IndexCursor.seek` has no row for, in the direction of its walk. */
export const noRow = -1;
/** `IndexCursor.seek` needs a block; `read` loads it. */
export const unread = -2;
/** `RowScan.nextRow` has used up its steps. */
export const paused = -3;

/**
 * A sorted index: keys with rows, each pair once; for one key, in the order of rows. Entries are
 * added at the end of a request and never undone; no row comes before one added earlier.
 */
export interface SortedIndex {
  readonly name: string;
  /** Words of a key: 2 or 4. */
  readonly keyWords: number;
  /** Adds an entry to an index with keys of two words. */
  addShort(row: number, keyLow: number, keyHigh: number): void;
  /** Adds an entry to an index with keys of four words. The key is at key[keyAt]. */
  addLong(row: number, key: Uint32Array, keyAt: number): void;
  /** As `addShort` for each of `count` entries of four words: the row, then the key. Not for an index with masks. */
  addEntries(entries: Uint32Array, count: number): void;
  /** Adds the entries of `count` rows, whose records start at words[at]. Rows whose key is zero get none. */
  addColumn(firstRow: number, count: number, words: Uint32Array, at: number, column: Column): void;
  /** Adds two entries for each of `count` rows, with the keys debitRows[at + i] · 2 and creditRows[at + i] · 2 + 1. */
  addSides(
    firstRow: number,
    count: number,
    debitRows: Float64Array,
    creditRows: Float64Array,
    at: number,
  ): void;
}

/** Where a key is in a record. */
export interface Column {
  readonly recordWords: number;
  readonly keyAt: number;
  /** The bits of a short key's two words. */
  readonly lowMask: number;
  readonly highMask: number;
}

/** The position of a cut: the first transfer row and the first used-up id after it. */
export interface CutPosition {
  readonly transfers: number;
  readonly usedUpIds: number;
}

/** The sorted indexes over the attributes that transfers and accounts share. */
export interface AttributeIndexes {
  /** The three user data indexes omit zero. Keys of up to 32 bits have a zero second word. */
  readonly userData128: SortedIndex;
  readonly userData64: SortedIndex;
  readonly userData32: SortedIndex;
  readonly ledger: SortedIndex;
  readonly code: SortedIndex;
  /** Creates a cursor that the caller owns and reuses. */
  createCursor(): IndexCursor;
}

/** The sorted indexes over transfers. They are cut all at once, and only inside `compact`. */
export interface TransferIndexes extends AttributeIndexes {
  /** Key: the id. */
  readonly ids: SortedIndex;
  /**
   * Changes when an entry is added to these indexes or to the account indexes, or when an op ends. Cursors must then be
   * reopened.
   */
  readonly changes: number;
  /** Key: account row · 2 + side (0 where it is debited, 1 where it is credited). */
  readonly accounts: SortedIndex;
  /** Key: the time of expiry. At most one entry per row. Empty unless the level `indexesExpiries`. */
  readonly expiries: SortedIndex;
  /** Creates a cursor over any index with keys of two words, which the caller owns and reuses. */
  createRangeCursor(): RangeCursor;
  createRangeStarts(): RangeStarts;
  /** Adds a used-up id, at key[keyAt], by its number, to the index of ids. */
  addUsedUp(number: number, key: Uint32Array, keyAt: number): void;
  /** `findIds` finds the ids before this position. The ledger finds the later ones itself. */
  readonly covered: CutPosition;
  /** Where the last cut was: at or beyond `covered`. */
  readonly cut: CutPosition;
  /** Call at startup, after adding every entry from `covered` on again, including those of accounts. */
  rebuilt(): void;
  /**
   * Looks the ids at words[offsets[0 … count)] up among those before `covered`. references[i]: 0 if
   * unknown, row + 1, or −1 − number of a used-up id. True when done at once; otherwise `onDone` is
   * called later, not from inside. One lookup at a time, and no `fetch` meanwhile.
   */
  findIds(
    words: Uint32Array,
    offsets: Uint32Array,
    count: number,
    references: Float64Array,
    onDone: () => void,
  ): boolean;
}

/**
 * Walks the rows of one key in either direction, over all entries added so far. It is valid until an entry is added or
 * an op ends, that is, while `TransferIndexes.changes` stays the same.
 */
export interface IndexCursor {
  /**
   * @param key - The key is at key[keyAt].
   * @param start - The caller seeks no row before this one, in the direction of the walk.
   */
  open(
    index: SortedIndex,
    key: Uint32Array,
    keyAt: number,
    ascending: boolean,
    start: number,
  ): void;
  /** After `open`: the approximate number of entries for the key. Affects only speed. */
  readonly estimate: number;
  /**
   * The nearest row at or beyond `target` in the direction of the walk, `noRow`, or `unread`. Targets
   * move in the direction of the walk.
   */
  seek(target: number): number;
  /**
   * Skips rows that only one of two cursors has. Both must walk in the same direction, and `seek` must have returned a
   * row for each. Returns a row such that no common row precedes it in that direction (−1 past the first row), or
   * `unread` if it can skip nothing.
   */
  pass(other: IndexCursor): number;
  /**
   * After `unread`: loads the block, so that the caller can `seek` again. Returns true if it is in memory already.
   * Otherwise calls `onDone` later, never from inside this call. No other fetch may run meanwhile.
   */
  read(onDone: () => void): boolean;
}

/** Reads an index with keys of two words in the order of key and row. It is valid as long as an `IndexCursor`. */
export interface RangeCursor {
  /** Starts at the first entry that is not before the key at key[keyAt] with this row. A `step` of −1 walks down. */
  open(index: SortedIndex, key: Uint32Array, keyAt: number, row: number, step?: number): void;
  /**
   * Writes the next entries, at least one and at most `countMax`, to `rows` and `keys` (two words each). Returns their
   * number, 0 after the last entry, or `unread`.
   */
  take(rows: Float64Array, keys: Uint32Array, countMax: number): number;
  /** As `IndexCursor.read`. */
  read(onDone: () => void): boolean;
}

/** Brings into the cache, with one wait, what several upward `open`s of a `RangeCursor` will need. */
export interface RangeStarts {
  /** The cache might not keep the blocks of more starts. */
  readonly isFull: boolean;
  /** The caller calls `read` before it waits for anything else. */
  want(index: SortedIndex, keyLow: number, keyHigh: number, row: number): void;
  /** As `IndexCursor.read`. */
  read(onDone: () => void): boolean;
}

/** An index in which each key has one row. All indexes are cut together. */
export interface UniqueIndex {
  /** Key: the id. */
  readonly ids: SortedIndex;
  /** `findIds` finds the keys before this row. The ledger finds the later ones itself. */
  readonly covered: number;
  /** Where the last cut was: at or beyond `covered`. */
  readonly cut: number;
  /** As `TransferIndexes.findIds`: 0 if unknown, or row + 1. */
  findIds(
    words: Uint32Array,
    offsets: Uint32Array,
    count: number,
    references: Float64Array,
    onDone: () => void,
  ): boolean;
}

export interface AccountIndexes extends AttributeIndexes, UniqueIndex {}

/** The tables and indexes of books/. Their rows have 128 bytes and start at 0. Empty unless the level `keepsBooks`. */
export interface BookStore {
  readonly cells: AppendTable;
  readonly postings: AppendTable;
  readonly accounts: PagedTable;
  /** Over cells. */
  readonly keys: UniqueIndex;
  readonly terms: SortedIndex;
  readonly times: SortedIndex;
  readonly postingTerms: SortedIndex;
  /** Complete runs have the postings before this row. */
  readonly postingsCovered: number;
  readonly accountKeys: UniqueIndex;
  /** Those of books/totals/, with rows of 64, 256, 32 and 128 bytes. Empty unless the level `keepsTotals`. */
  readonly members: PagedTable;
  readonly groups: AppendTable;
  readonly rollups: AppendTable;
  readonly sums: AppendTable;
  /** Caches the cells or sums from `first` on, which this op has appended. Only speed depends on it. */
  keepNewest(table: AppendTable, first: number): void;
  /** The current op is idle, so the indexes may use it to cover the newest rows. Only if the level `padsIndexes`. */
  padIndexes(): void;
}

/**
 * The store for queries that run interleaved with later ops: immutable rows and indexes. It serves one query at a
 * time, independently of other such stores and of the op in progress.
 */
export interface QueryStore {
  /** As `LedgerStore.fetch`. */
  fetch(
    table: AppendTable,
    rows: ArrayLike<number>,
    count: number,
    target: Uint32Array,
    onDone: (() => void) | null,
  ): boolean;
  /** Creates a cursor over any index, which the caller owns and reuses. Ops may end while it reads. */
  createCursor(): IndexCursor;
}

export interface LedgerStore {
  /** Those of the opened checkpoint, or of the last `configure`. */
  readonly settings: FormatSettings;
  /** Changes the settings within an op that adds no rows. The level never falls. */
  configure(settings: FormatSettings): void;

  /** 128-byte rows: the wire's Account, balances current. */
  readonly accounts: PagedTable;
  /** 1 byte per transfer row: see PendingStatus. */
  readonly pendingStatus: PagedTable;
  /** 128-byte rows: the wire's Transfer as stored (plus internal flag bits, see records.ts). */
  readonly transfers: AppendTable;
  /** 128-byte rows, row number = transfer row: balances of both accounts after the transfer. */
  readonly balances: AppendTable;
  /** Expiry events for the change feed (160-byte rows: layout in records.ts). */
  readonly expiries: AppendTable;
  /** 16-byte rows: the used-up ids, whose transfers failed transiently. */
  readonly usedUpIds: AppendTable;
  readonly indexes: TransferIndexes;
  readonly accountIndexes: AccountIndexes;
  /** A store for tests of plain records may have none. */
  readonly books?: BookStore;
  createQueryStore(): QueryStore;
  /** 8-byte rows: the timestamp of every 512th transfer, and of every 512th expiry event. */
  readonly transferMarks: AppendTable;
  readonly expiryMarks: AppendTable;
  /** 8-byte rows: the timestamp of every account, and that of every 512th. */
  readonly accountTimes: AppendTable;
  readonly accountMarks: AppendTable;

  /** Allows eviction of the loaded rows of paged tables: a request begins, or no longer needs them. */
  release(): void;
  /**
   * Loads the requested rows of paged tables; they stay until `release`. Returns true if they are in memory already.
   * Otherwise calls `onDone` later, never from inside this call. No other fetch may run meanwhile.
   */
  bring(onDone: () => void): boolean;

  /**
   * Copies `count` rows of `table` (numbers in rows[0…count)) one after the other into `target`,
   * starting at word 0. Returns true when it is done already; otherwise `onDone` is called later
   * (never from inside this call). One fetch at a time per store.
   * Rows must be below `table.count`. A row that cannot be read with a valid checksum is never
   * delivered: the store reports it to its owner, which stops the replica.
   * Without `onDone`, it copies only rows in memory, and returns false if any are missing.
   */
  fetch(
    table: AppendTable,
    rows: ArrayLike<number>,
    count: number,
    target: Uint32Array,
    onDone: (() => void) | null,
  ): boolean;
}
