/**
 * The addon's kernels for batches of transfers (native/ledger/). Each handles the common case of a piece of the ledger's
 * TypeScript, its twin, and leaves every other case to that twin. So replicas with and without the addon agree.
 *
 * A kernel keeps no state, and throws a `RangeError` if a range lies outside its array. Arguments are flat, because
 * reading an object's properties would cost more than a small batch. These groups recur:
 *
 * - A hash table is `home, next, shift, moved`, as in ledger/indexes/hash-slots.ts.
 * - A paged table is `slabs, slabShift, firstRow`, as in ledger/store.ts. A kernel that changes it also gets
 *   `pageStates, pageShift, touchedState`.
 * - `holds, places` are the pending transfers of posts and voids. Each event has a word index into `holds`, or −1.
 * - An array is followed by the index at which its range starts.
 */

/** Events that `findAccounts` and `createPlain` take at most. */
export const kernelEventsMax = 256;

/** `findAccounts` cannot tell: hashes collide, or the row is too large for a slot. */
export const unsureAccount = -2;

/** The hint for an event whose ids the twin must look up. */
export const noHint = 1;

export interface TransferKernels {
  /**
   * Hashes the ids of `count` transfers. Returns the flags of all events, or-ed. An event gets a hint only if
   * neither table has its hash. The hint is 0, except for a post or void: that gets twice the first reference with its
   * pending id's hash, plus 1 if the sealed table has it. Twin: `TransferPrefetch.gatherTransfers`.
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
    hints: Int32Array,
    hintsAt: number,
  ): number;

  /**
   * Looks up the debit and the credit account of `count` events, or of their pending transfers. Each account gets its
   * row, −1 or `unsureAccount`, and its ledger or 0. Returns how many are unsure. Twin: `TransferPrefetch.gatherAccounts`.
   */
  findAccounts(
    count: number,
    slabs: readonly Uint32Array[],
    slabShift: number,
    firstRow: number,
    events: Uint32Array,
    eventsAt: number,
    holds: Uint32Array,
    places: Int32Array,
    placesAt: number,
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
   * Creates transfers until one is not plain, fails a check, has a known hash or needs an untouched page. It undoes a
   * chain that is open there or after `count` events, and returns the number of transfers that it kept. For each it
   * changes both accounts, adds the id to the table and to `ids`, and writes the transfer's row, the row of balances and
   * the result. A post or void also changes its pending transfer's status. Twin: `PlainTransfers.executeEach`.
   * @param accountRows - Two per event, from `findAccounts`.
   * @param references - Two per event, as in `IdSearch`.
   */
  createPlain(
    count: number,
    accountSlabs: readonly Uint32Array[],
    accountSlabShift: number,
    accountFirstRow: number,
    accountPageStates: Uint8Array,
    accountPageShift: number,
    accountTouchedState: number,
    accountRows: Float64Array,
    accountRowsAt: number,
    statusSlabs: readonly Uint8Array[],
    statusSlabShift: number,
    statusFirstRow: number,
    statusPageStates: Uint8Array,
    statusPageShift: number,
    statusTouchedState: number,
    pendingRows: Float64Array,
    pendingRowsAt: number,
    holds: Uint32Array,
    places: Int32Array,
    placesAt: number,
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
