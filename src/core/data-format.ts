/**
 * The constants of the data format: numbers that decide which bytes a replica writes, at which address,
 * or which result it returns. All replicas of a cluster, and every program that opens their files, must
 * agree on them. These are the same at every format level, and data-format.test.ts pins them. To change one, move it to
 * format-level.ts and add a level.
 *
 * The module that implements a constant binds it to a module-level `const` and explains it there. Hot
 * loops read that binding, not this object. Strides and shifts of inner loops (`as const` here) are
 * repeated as literals, which the compiler checks and the bundler can inline across chunks.
 * Sizes are in bytes, and words have 32 bits.
 *
 * Defined elsewhere:
 * - Options chosen per cluster, which the superblock records: `FormatOptions` in wal/data-file.ts.
 * - Record layouts and the lists of tables and indexes: next to the code that encodes them.
 * - Sizes of caches, queues and buffers. They are tunable and never decide what an op writes.
 */
const released = {
  // Messages and the log.
  headerSize: 256,
  messageSizeMax: 1024 * 1024,
  pipelinePrepareMax: 8,
  groupRequestsMax: 64,
  replicasMax: 6,
  standbysMax: 6,

  // Zones of the data file.
  sectorSize: 4096,
  replySlotSize: 256 * 1024,
  replyBodyStoredMax: 245_728,
  checkpointStateSize: 1024,
  superblockCopies: 4,
  superblockCopySize: 8 * 1024,
  superblockCopySpacing: 16 * 1024,
  gridAlignment: 64 * 1024,
  storageRootSize: 640,

  // Blocks and checkpoints.
  blockVersion: 2,
  blockSize: 64 * 1024,
  pageSize: 4096,
  partSize: 8192,
  refWords: 5 as const,
  unitShift: 4 as const,
  directoryEntryWords: 6,
  rootWords: 128,
  trailersMax: 8,
  blockSheetsMax: 8,
  byteSheetsMax: 16,

  // Moving pages out of sparse blocks. These decide addresses.
  pageSlackBlocks: 16,
  pageMoveMin: 64,
  pageSparseMax: 7,
  // Pages that one op writes early, at most.
  earlyPagesMax: 2 ** 15,

  // Sorted runs. Their pace decides at which op a block gets its address.
  entryWordsShort: 4 as const,
  entryWordsLong: 6 as const,
  levelRuns: 4,
  blockFilters: 7,
  paceNumerator: 3,
  paceDenominator: 4,
  levelsMax: 16,
  cutRows: 2 ** 17,
  spanRows: 16,
  // The kernels are compiled for these two (native/layout.ts).
  filterWords: 2304,
  filterIdsMax: 2720,

  // The ledger.
  markRows: 512,
  pulseExpiryMax: 8190,
};

export const dataFormat = Object.freeze(released);
