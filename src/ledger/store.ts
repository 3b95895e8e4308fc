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
 * Row numbers start at 0.
 */

/** Immutable rows: appended, never changed. Lie on disk but for those of the current op. */
export interface AppendTable {
  readonly name: string;
  readonly rowWords: number;
  /** Rows in the table, those appended by the current op included. */
  readonly count: number;
  /**
   * Adds a row and returns its number. The caller then writes all `rowWords` words at
   * `tailWords[tailAt]`; what lay there before is arbitrary.
   */
  append(): number;
  readonly tailWords: Uint32Array;
  readonly tailAt: number;
  /**
   * Finds a row appended by the current op (since the last `compact`): returns its word index in
   * `foundWords`. Earlier rows are reached by `fetch` alone.
   */
  find(row: number): number;
  readonly foundWords: Uint32Array;
  /** First row of the current op: `find` accepts rows from here on. */
  readonly opFirstRow: number;
  /** Undoes appends of the current op: keeps rows below `count`. */
  truncate(count: number): void;
}

/**
 * Rows that change in place. They are in memory, all of them or only some: those of the current op, the last one,
 * and those that were brought for the request in progress.
 */
export interface PagedTable {
  readonly name: string;
  /** Bytes of a row: a power of two, 1…4096. */
  readonly rowSize: number;
  readonly count: number;
  /**
   * Memory of the rows, cut into slabs of 2^slabShift rows: row r lies in slab r >>> slabShift.
   * Both views show the same memory; slabs are added as rows are, never moved.
   */
  readonly slabWords: readonly Uint32Array[];
  readonly slabBytes: readonly Uint8Array[];
  readonly slabShift: number;
  /** Every row is in memory: none needs `want`. */
  readonly complete: boolean;
  /**
   * Asks for a row: `LedgerStore.bring` has it in memory, before it is read or changed. Returns true when it is there
   * already.
   */
  want(row: number): boolean;
  /** Asks for the rows from `first` on that are below `end`. */
  wantRange(first: number, end: number): void;
  /** Adds a zeroed row, marks it as changed, and returns its number. */
  append(): number;
  /** Must be called before a row is changed in place. Cheap when its page is dirty already. */
  touch(row: number): void;
  /** Undoes appends of the current op: keeps rows below `count`; the rest is zeroed. */
  truncate(count: number): void;
}

/** A key that `IndexCursor.seek` has no row for, in the direction of its walk. */
export const noRow = -1;
/** `IndexCursor.seek` needs a block: `read` brings it. */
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
  /** Adds an entry to an index with keys of four words: the key stands at key[keyAt]. */
  addLong(row: number, key: Uint32Array, keyAt: number): void;
}

/** Where a cut went through: the first transfer row and the first orphaned id beyond it. */
export interface CutPosition {
  readonly transfers: number;
  readonly failedIds: number;
}

/** The sorted indexes over the attributes that transfers have, and accounts. */
export interface AttributeIndexes {
  /** Zero is not indexed in the three of user data. Those of 32 bits and less have a zero second word. */
  readonly userData128: SortedIndex;
  readonly userData64: SortedIndex;
  readonly userData32: SortedIndex;
  readonly ledger: SortedIndex;
  readonly code: SortedIndex;
  /** A cursor of the caller's own, to be kept. */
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
  /** Key: account row · 2 + side (0 where it is debited, 1 where it is credited), 0. */
  readonly accounts: SortedIndex;
  /** Adds an orphaned id, at key[keyAt], by its number, to the index of ids. */
  addOrphaned(number: number, key: Uint32Array, keyAt: number): void;
  /** What comes before is found by `findIds`; the ledger finds the ids from here on itself. */
  readonly covered: CutPosition;
  /** Where the last cut was: at or beyond `covered`. */
  readonly cut: CutPosition;
  /** After a start, when every entry from `covered` on was added again, those of accounts included. */
  rebuilt(): void;
  /**
   * Looks the ids at words[offsets[0 … count)] up among those before `covered`. references[i]: 0 if
   * unknown, row + 1, or −1 − number of an orphaned id. True when done at once; otherwise `onDone` is
   * called later, not from inside. One lookup at a time, and no `fetch` meanwhile.
   */
  findIds(
    words: Uint32Array,
    offsets: Uint32Array,
    count: number,
    references: Int32Array,
    onDone: () => void,
  ): boolean;
}

/**
 * Walks the rows of one key in either direction: those of all entries added so far. Good for as
 * long as nothing is added and no op ends: while `TransferIndexes.changes` stays the same.
 */
export interface IndexCursor {
  /**
   * @param key - The key stands at key[keyAt].
   * @param start - No row before it, in the direction of the walk, will be asked for.
   */
  open(
    index: SortedIndex,
    key: Uint32Array,
    keyAt: number,
    ascending: boolean,
    start: number,
  ): void;
  /** After `open`: about how many entries the key has; decides speed, never a result. */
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
   * After `unread`: brings the block, then `seek` is called again. True when it is there at once;
   * otherwise `onDone` is called later, not from inside. No other fetch meanwhile.
   */
  read(onDone: () => void): boolean;
}

/** The sorted indexes over accounts. They are cut together with those over transfers. */
export interface AccountIndexes extends AttributeIndexes {
  /** Key: the id. */
  readonly ids: SortedIndex;
  /** Accounts before it are found by `findIds`; the ledger finds those from here on itself. */
  readonly covered: number;
  /** Where the last cut was: at or beyond `covered`. */
  readonly cut: number;
  /** As `TransferIndexes.findIds`: 0 if unknown, or row + 1. */
  findIds(
    words: Uint32Array,
    offsets: Uint32Array,
    count: number,
    references: Int32Array,
    onDone: () => void,
  ): boolean;
}

/**
 * The store for queries that run interleaved with later ops: immutable rows and indexes. Only one such query reads at a
 * time, independently of the reads of the op in progress.
 */
export interface QueryStore {
  /** As `LedgerStore.fetch`. */
  fetch(
    table: AppendTable,
    rows: Uint32Array,
    count: number,
    target: Uint32Array,
    onDone: (() => void) | null,
  ): boolean;
  /** A cursor over any of the indexes, of the caller's own, to be kept. Ops may end while it reads. */
  createCursor(): IndexCursor;
}

export interface LedgerStore {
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
  /** 16-byte rows: ids of transfers that failed transiently. */
  readonly failedIds: AppendTable;
  readonly indexes: TransferIndexes;
  readonly accountIndexes: AccountIndexes;
  readonly queries: QueryStore;
  /** 8-byte rows: the timestamp of every 512th transfer, and of every 512th expiry event. */
  readonly transferMarks: AppendTable;
  readonly expiryMarks: AppendTable;
  /** 8-byte rows: the timestamp of every account, and that of every 512th. */
  readonly accountTimes: AppendTable;
  readonly accountMarks: AppendTable;

  /** Rows of paged tables that were brought may go: a request begins, or needs them no more. */
  release(): void;
  /**
   * Brings the rows of paged tables that were asked for; they stay until `release`. Returns true when they are in
   * memory already; otherwise `onDone` is called later, not from inside. No other fetch meanwhile.
   */
  bring(onDone: () => void): boolean;

  /**
   * Copies `count` rows of `table` (numbers in rows[0…count)) one after the other into `target`,
   * starting at word 0. Returns true when it is done already; otherwise `onDone` is called later
   * (never from inside this call). One fetch at a time per store.
   * Rows must be below `table.count`. A row that cannot be read with a valid checksum is never
   * delivered: the store reports it to its owner, which stops the replica.
   * Without `onDone` only what is in memory is copied, and false says that this was not all.
   */
  fetch(
    table: AppendTable,
    rows: Uint32Array,
    count: number,
    target: Uint32Array,
    onDone: (() => void) | null,
  ): boolean;
}
