/**
 * The constants of sorted runs, and which indexes there are. All of it is part of the format: it decides which blocks
 * are written where, and the manifest stores it. Tests and the simulator make everything small, so that few rows pass
 * every path.
 */

import { assert } from "../../core/assert.ts";
import { dataFormat } from "../../core/data-format.ts";
import type { FormatLevel } from "../../core/format-level.ts";
import { runKernels } from "../../native/kernels/sorted-runs/kernels.ts";
import type { RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { nativeLayout } from "../../native/layout.ts";
import { eventsMax } from "../../protocol/operations.ts";
import { indexNames, payloadSize } from "../format.ts";
import { type CutPosition, type IndexedTable, positionZero } from "./cut-position.ts";

/** Words of an entry with a key of 64 bits, and of one with 128 bits: row, then key. */
export const entryWordsShort = 4 satisfies typeof dataFormat.entryWordsShort;
export const entryWordsLong = 6 satisfies typeof dataFormat.entryWordsLong;
export type EntryWords = typeof entryWordsShort | typeof entryWordsLong;

assert(
  nativeLayout.entryWordsShort === dataFormat.entryWordsShort,
  "kernels use the format's short entries",
);
assert(
  nativeLayout.entryWordsLong === dataFormat.entryWordsLong,
  "kernels use the format's long entries",
);
assert(nativeLayout.filterWords === dataFormat.filterWords, "kernels use the format's filter size");
assert(
  nativeLayout.filterIdsMax === dataFormat.filterIdsMax,
  "kernels use the format's ids per filter",
);

export interface RunConstants {
  /** Ops in a bar: cuts happen at its end. */
  readonly barOps: number;
  /** The end of a bar cuts if at least this many rows were added to the indexed tables since the last cut. */
  readonly cutRows: number;
  /** Entries in each block of a run but its last. */
  readonly blockEntriesShort: number;
  readonly blockEntriesLong: number;
  /** The first row numbers. Zero, except in tests of large numbers: such a storage starts at the latest level. */
  readonly origin: CutPosition;
}

export const runConstantsDefault: RunConstants = {
  barOps: 32,
  cutRows: dataFormat.cutRows,
  blockEntriesShort: payloadSize / 4 / entryWordsShort,
  blockEntriesLong: payloadSize / 4 / entryWordsLong,
  origin: positionZero,
};

/** The engine's options for runs. Tests and the simulator set them; a server uses the defaults. */
export interface RunOptions extends RunConstants {
  readonly kernels: RunKernels;
  /** Seed of the filters, a word. */
  readonly filterSeed: number;
  /** Blocks in memory that are sealed and being written: sizes memory, not format. */
  readonly writeBlocks: number;
  /** Entries that are sorted at a time, before they are in a run: sizes memory, not format. */
  readonly segmentEntries: number;
  /** Ids that are looked up in one round; more of them take several. Sizes memory, not format. */
  readonly roundIds: number;
  /** The budget for filters in memory, which is taken as needed. Sizes memory, not format. */
  readonly filterCacheBytes: number;
}

/** Holds the whole filters of 150 million random ids, even while all of them are merged. */
export const filterCacheBytesDefault = 2 ** 30;
export const filterCacheBytesMax = 2 ** 36;

export const writeBlocksDefault = 128;

/** Ids of a request with as many events as there can be, two each. */
const requestIdsMax = 2 * eventsMax;

export function runOptions(cluster: Uint32Array, given: Partial<RunOptions> = {}): RunOptions {
  return {
    ...runConstantsDefault,
    kernels: given.kernels ?? runKernels(),
    filterSeed: (cluster[0]! ^ cluster[1]! ^ cluster[2]! ^ cluster[3]!) >>> 0,
    writeBlocks: writeBlocksDefault,
    segmentEntries: 32_768,
    roundIds: requestIdsMax,
    filterCacheBytes: filterCacheBytesDefault,
    ...given,
  };
}

/** Runs of a level that are merged into one of the next. */
export const levelRuns = dataFormat.levelRuns;

/** Filters in a block of filters. */
export const blockFilters = dataFormat.blockFilters;

/** No block of the grid has more sheets (block-shape.ts). */
export const sheetsLimit = 16;

/** Small blocks get few sheets, so that the runs of tests still take several blocks of the grid. */
export function sheetsMax(blockEntries: number): number {
  return Math.min(sheetsLimit, 3 + Math.floor(blockEntries / 128));
}

/** A merge or a cut may use this share of the time until its output is needed: three quarters. */
export const paceNumerator = dataFormat.paceNumerator;
export const paceDenominator = dataFormat.paceDenominator;

interface IndexFormat {
  readonly name: string;
  readonly table: IndexedTable;
  readonly entryWords: EntryWords;
  readonly filtered: boolean;
}

function indexOf(
  table: IndexedTable,
  number: number,
  entryWords: EntryWords,
  filtered = false,
): IndexFormat {
  return { name: indexNames[number]!, table, entryWords, filtered };
}

/** The position of an index here is its number; part of the format. */
export const indexFormats: readonly IndexFormat[] = [
  indexOf("transfers", 0, entryWordsLong, true),
  indexOf("transfers", 1, entryWordsShort),
  indexOf("transfers", 2, entryWordsLong),
  indexOf("transfers", 3, entryWordsShort),
  indexOf("transfers", 4, entryWordsShort),
  indexOf("transfers", 5, entryWordsShort),
  indexOf("transfers", 6, entryWordsShort),
  indexOf("accounts", 7, entryWordsLong, true),
  indexOf("accounts", 8, entryWordsLong),
  indexOf("accounts", 9, entryWordsShort),
  indexOf("accounts", 10, entryWordsShort),
  indexOf("accounts", 11, entryWordsShort),
  indexOf("accounts", 12, entryWordsShort),
  indexOf("transfers", 13, entryWordsShort),
  indexOf("cells", 14, entryWordsLong, true),
  indexOf("cells", 15, entryWordsShort),
  indexOf("cells", 16, entryWordsShort),
  indexOf("postings", 17, entryWordsShort),
  indexOf("bookAccounts", 18, entryWordsLong, true),
];

/** Positions in `indexFormats`. */
export const IndexId = {
  ids: 0,
  accounts: 1,
  userData128: 2,
  userData64: 3,
  userData32: 4,
  ledger: 5,
  code: 6,
  accountIds: 7,
  accountUserData128: 8,
  accountUserData64: 9,
  accountUserData32: 10,
  accountLedger: 11,
  accountCode: 12,
  expiries: 13,
  recordKeys: 14,
  recordTerms: 15,
  recordTimes: 16,
  postingTerms: 17,
  bookAccountKeys: 18,
} as const;

/** Whether new rows share their entries in this index, at a level that `masksRows`: see row-masks.ts. */
export function hasMasks(index: number): boolean {
  return index === IndexId.ledger || index === IndexId.code;
}

/** The indexes that a level has: the first so many. The others stay empty. */
export function indexCount(level: FormatLevel): number {
  if (level.keepsBooks) return indexFormats.length;
  return level.indexesExpiries ? IndexId.expiries + 1 : IndexId.expiries;
}

/** Bit 31 of an entry's second word, in the index of ids: the rest is the number of a used-up id. */
export const usedUpBit = 0x8000_0000;
