/**
 * The addon's kernel for entries (native/ledger/entries.h). It books the common case of `post_entries`, and leaves every
 * other entry to its TypeScript twin, which is ledger/books/post-entries.ts. So replicas with and without it agree.
 *
 * Arguments are flat, as in transfer-kernels.ts. `work` is the memory of ledger/books/kernel-memory.ts, which carries
 * all else from call to call. A request is `words, wordsEnd`.
 */

/** Where a field is in `work`. */
interface WorkField {
  readonly atBytes: number;
  readonly sizeBytes: number;
}

export interface EntryKernels {
  /** The numbers of native/ledger/book_format.h. */
  readonly bookFormat: Readonly<Record<string, number>>;
  readonly entryWorkFields: Readonly<Record<string, WorkField>>;
  readonly entryWorkBytes: number;
  /** How this processor computes SHA-256. */
  readonly shaVariant: "sha-ni" | "armv8-sha2" | "avx512" | "avx2" | "portable";

  /**
   * Validates and hashes the items from number `item` on, which is at words[at], until one is unusual or malformed.
   * Returns the number of that item. Its key and accounts get the numbers from `key` and `account` on.
   */
  planEntries(
    work: Float64Array,
    words: Uint32Array,
    wordsEnd: number,
    item: number,
    at: number,
    key: number,
    account: number,
  ): number;

  /**
   * Completes the plans of the first `count` of `holdItems`, which end the open holds at `holdAt` in `records`. Their
   * accounts get the numbers from `account` on. Returns the next free number.
   */
  planSettlements(
    work: Float64Array,
    words: Uint32Array,
    wordsEnd: number,
    records: Uint32Array,
    recordsEnd: number,
    count: number,
    account: number,
  ): number;

  /** Looks up the account keys from number `first` on. Returns how many it took, which is from one to `countMax`. */
  findBookAccounts(
    work: Float64Array,
    first: number,
    countMax: number,
    slabs: readonly Uint32Array[],
    slabShift: number,
    firstRow: number,
    home: Int32Array,
    next: Int32Array,
    shift: number,
    moved: number,
  ): number;

  /**
   * Books some of the items from `first` on, below `end`, and returns how many. It changes their accounts, writes their
   * results, and leaves their rows and index entries in `work`. If it finds an invariant broken, it says so there.
   * @param prepared - 1 if the last call has stopped at item `first` with `mustPrepare`, and that was done.
   */
  bookEntries(
    work: Float64Array,
    first: number,
    end: number,
    prepared: number,
    bookSlabs: readonly Uint32Array[],
    bookSlabShift: number,
    bookFirstRow: number,
    plainSlabs: readonly Uint32Array[],
    plainSlabShift: number,
    plainFirstRow: number,
    bookPageStates: Uint8Array,
    bookPageShift: number,
    bookTouchedState: number,
    bookPagesFirstRow: number,
    plainPageStates: Uint8Array,
    plainPageShift: number,
    plainTouchedState: number,
    plainPagesFirstRow: number,
    words: Uint32Array,
    wordsEnd: number,
    replyWords: number,
    reply: Uint32Array,
    replyAt: number,
  ): number;
}
