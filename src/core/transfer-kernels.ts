/**
 * The addon's kernels for batches of transfers (native/ledger/). Each handles the common case of a piece of the ledger's
 * TypeScript, its twin, and leaves every other case to that twin. So replicas with and without the addon agree.
 *
 * A kernel keeps no state, and throws a `RangeError` if a range lies outside its array. Arguments are flat, because
 * reading an object's properties would cost more than a small batch. These groups recur:
 *
 * - A hash table is `home, next, shift, moved`, as in ledger/indexes/hash-slots.ts.
 * - The accounts are `slabs, slabShift, firstRow`, as in ledger/store.ts.
 * - An array is followed by the index at which its range starts.
 */

/** Events that `findAccounts` and `createPlain` take at most. */
export const kernelEventsMax = 256;

/** `findAccounts` cannot tell: hashes collide, or the row is too large for a slot. */
export const unsureAccount = -2;

export interface TransferKernels {
  /**
   * Hashes the ids of `count` transfers. An event's mark is 0 if it resolves no pending transfer and neither table has
   * its hash. Returns the flags of all events, or-ed. Twin: `TransferPrefetch.gatherTransfers`.
   */
  probeIds(
    count: number,
    events: Uint32Array,
    eventsAt: number,
    seed: number,
    activeHome: Int32Array,
    activeNext: Int32Array,
    activeShift: number,
    activeMoved: number,
    sealedHome: Int32Array,
    sealedNext: Int32Array,
    sealedShift: number,
    sealedMoved: number,
    hashes: Int32Array,
    hashesAt: number,
    marks: Uint8Array,
    marksAt: number,
  ): number;

  /**
   * Looks up `count` account ids that are one record apart. Each gets its row, −1 or `unsureAccount`, and its ledger or
   * 0. Returns how many are unsure. Twin: `TransferPrefetch.gatherAccounts`.
   */
  findAccounts(
    slabs: readonly Uint32Array[],
    slabShift: number,
    firstRow: number,
    count: number,
    ids: Uint32Array,
    idsAt: number,
    seed: number,
    home: Int32Array,
    next: Int32Array,
    shift: number,
    moved: number,
    rows: Float64Array,
    rowsAt: number,
    ledgers: Uint32Array,
    ledgersAt: number,
  ): number;

  /**
   * Creates transfers until one has a flag other than pending, fails a check, has a known hash or needs an untouched
   * page. Returns their number. For each it changes both accounts, adds the id to the table and to `ids`, and writes the
   * transfer's row, the row of balances and the result. Twin: `PlainTransfers.createSimple`.
   * @param references - Two per event, as in `IdSearch`.
   */
  createPlain(
    slabs: readonly Uint32Array[],
    slabShift: number,
    firstRow: number,
    count: number,
    pageStates: Uint8Array,
    pageShift: number,
    touchedState: number,
    debitRows: Float64Array,
    debitRowsAt: number,
    creditRows: Float64Array,
    creditRowsAt: number,
    events: Uint32Array,
    eventsAt: number,
    hashes: Int32Array,
    hashesAt: number,
    references: Float64Array,
    referencesAt: number,
    home: Int32Array,
    next: Int32Array,
    shift: number,
    moved: number,
    ids: Uint32Array,
    idsAt: number,
    firstReference: number,
    transfers: Uint32Array,
    transfersAt: number,
    balances: Uint32Array,
    balancesAt: number,
    results: Uint32Array,
    resultsAt: number,
    firstTimeLow: number,
    firstTimeHigh: number,
  ): number;
}
