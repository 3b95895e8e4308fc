/**
 * The grid's on-disk format: block header, block types, references, tables. Everything here is
 * part of the format; sizes of memory and caches are not, and never decide what is written.
 *
 * A block is 64 KiB: a header of 256 bytes and a payload. It is known by its reference, (address,
 * checksum), which its referrer holds: a stale or misdirected block carries a checksum of its own
 * that is sound, but not the one that was asked for.
 *
 * The checksum covers the first part of the block, where the checksums of all other parts stand. So
 * the reference pins every byte, while one part can be read and verified without the rest. Parts are
 * 8 KiB long, and the header has room for seven checksums; but in a page block they are its pages
 * of 4 KiB, with a directory of their own.
 */

import { assert } from "../core/assert.ts";
import { bitCount } from "../core/bits.ts";
import { dataFormat } from "../core/data-format.ts";
import { type FormatLevel, levelLatest } from "../core/format-level.ts";
import { defineLayout } from "../core/layout.ts";
import { blockSize, headerSize, pageSize } from "../core/limits.ts";

export const blockLayout = defineLayout("Block", headerSize, [
  ["checksum", 16],
  ["cluster", 16],
  ["address", 8],
  /** The op whose end sealed the block; for blocks of a checkpoint, the checkpoint's op. */
  ["op", 8],
  /** First row, page-index entry, table-index entry, or position in a chain. */
  ["first", 8],
  ["version", 4],
  ["type", 4],
  ["table", 4],
  /** Payload bytes in use; the rest is zero. */
  ["length", 4],
  /** Rows, entries or pages in the payload. */
  ["count", 4],
  /** In a packed block of rows: bit w is set if word w of every row is zero and not stored. Or see `byDifferences`. */
  ["omitted", 4],
  /** Of the parts from the second on; zero in a page block. */
  ["partChecksums", 112],
  ["reserved", 64],
]);

export const blockVersion = dataFormat.blockVersion;

/** Wire and disk values: never reuse one. */
export const BlockType = {
  /** A full block of an append table. */
  rows: 1,
  /** The unsealed rows of an append table as of a checkpoint: its partial block. */
  tail: 2,
  pages: 3,
  pageIndex: 4,
  tableIndex: 5,
  trailer: 6,
  freeSet: 7,
  manifest: 8,
  /** Entries of a sorted run. */
  run: 9,
  /** Filters of a sorted run's blocks. */
  filter: 10,
  /** References and fences of a sorted run. */
  runIndex: 11,
} as const;
export type BlockType = (typeof BlockType)[keyof typeof BlockType];

export const checksumBytes = 16;
export const headerBytes = headerSize;
export const blockWords = blockSize / 4;
export const blockHeaderWords = headerSize / 4;
/** Bytes of a block after its header. */
export const payloadSize = blockSize - headerSize;
export const payloadWords = payloadSize / 4;

/** A reference: address, then four words of checksum. Address 0 is no block. */
export const refWords = 5 satisfies typeof dataFormat.refWords;
/** References in one index block. */
export const indexRefs = payloadWords / refWords;

/** The unit that is read and verified on its own, in all blocks except page blocks. */
export const partSize = dataFormat.partSize;
export const partWords = partSize / 4;
export const partsPerBlock = blockSize / partSize;
/** Words of a block's part checksums. */
export const partChecksumWords = ((partsPerBlock - 1) * checksumBytes) / 4;

export const pageWords = pageSize / 4;
/** Pages in a page block: units 1 … 15. Unit 0 holds the header and the directory. */
export const pagesPerBlock = blockSize / pageSize - 1;
/** Bits of a unit's number. */
export const unitShift = 4 satisfies typeof dataFormat.unitShift;
/** Directory entry of a unit: table, page, four words of checksum. */
export const directoryEntryWords = dataFormat.directoryEntryWords;

/** Addresses are below it at every level. */
export const gridBlocksLimit = levelLatest.gridBlocksMax + 1;

/** A chain block's payload starts with the reference to the next one (0: the last). */
export const chainWords = payloadWords - refWords;

/** Words of a superblock that belong to the storage: see checkpoint/root.ts. */
export const rootWords = dataFormat.rootWords;

assert(Number.isInteger(indexRefs), "references fill an index block");
assert(
  blockLayout.word.partChecksums + partChecksumWords === blockLayout.word.reserved,
  "the header has a checksum for every part but the first",
);
assert(1 << unitShift === pagesPerBlock + 1, "a unit number has unitShift bits");
assert(
  headerSize + pagesPerBlock * directoryEntryWords * 4 <= pageSize,
  "the directory fits the first unit",
);

/**
 * Table ids are part of the format, and a block's type says which list it means. `origin` names the field of
 * `RunConstants.origin` at which a table's row numbers start. A table that `packs` has packed blocks, at a level that
 * has them.
 */
export const pagedTableFormats = [
  { id: 0, name: "accounts", rowSize: 128, origin: "accounts" },
  { id: 1, name: "pending status", rowSize: 1, origin: "transfers" },
  { id: 2, name: "book accounts", rowSize: 128, origin: "bookAccounts" },
  { id: 3, name: "group members", rowSize: 64, origin: "bookAccounts" },
] as const;

export const appendTableFormats = [
  { id: 2, name: "transfers", rowSize: 128, origin: "transfers", packs: true },
  { id: 3, name: "balances", rowSize: 128, origin: "transfers", packs: true },
  { id: 4, name: "expiries", rowSize: 160, origin: "transfers", packs: false },
  { id: 5, name: "failed ids", rowSize: 16, origin: "usedUpIds", packs: false },
  { id: 6, name: "transfer marks", rowSize: 8, origin: null, packs: false },
  { id: 7, name: "expiry marks", rowSize: 8, origin: null, packs: false },
  { id: 8, name: "account times", rowSize: 8, origin: "accounts", packs: false },
  { id: 9, name: "account marks", rowSize: 8, origin: null, packs: false },
  { id: 10, name: "book cells", rowSize: 128, origin: "cells", packs: false },
  { id: 11, name: "postings", rowSize: 128, origin: "postings", packs: true },
  { id: 12, name: "groups", rowSize: 256, origin: null, packs: false },
  // The rollups of books. `inspect` shows this name, so it stays.
  { id: 13, name: "group seals", rowSize: 32, origin: null, packs: false },
  { id: 14, name: "group sums", rowSize: 128, origin: null, packs: false },
] as const;

/**
 * In place of the omitted words of a block: it stores its rows by their differences, in words or in bytes
 * (tables/sheet-differences.ts). A packed block has neither value, because it never omits word 0. A block with the
 * sheets of a run has the first value.
 */
export const byDifferences = -1;
export const byByteDifferences = -3;

export function isDifferences(omitted: number): boolean {
  return omitted === byDifferences || omitted === byByteDifferences;
}

/** The sheets that a block with these omitted words holds at most. */
export function sheetsMaxOf(omitted: number): number {
  return omitted === byByteDifferences ? dataFormat.byteSheetsMax : dataFormat.blockSheetsMax;
}

/** By id: transfers, cells and postings. Balances and group sums have differences only in bytes. */
const tablesWithDifferences = [2, 10, 11];
const tablesWithByteDifferences = [...tablesWithDifferences, 3, 14];

/** How the level writes this table's rows of books: as one of the two kinds of differences, or 0 for neither. */
export function differencesAt(level: FormatLevel, id: number): number {
  if (level.storesByteDifferences && tablesWithByteDifferences.includes(id))
    return byByteDifferences;
  return level.storesDifferences && tablesWithDifferences.includes(id) ? byDifferences : 0;
}

/** Whether a block of this table may have these omitted words at the level. An earlier level may have written it. */
export function mayOmit(
  level: FormatLevel,
  table: { id: number; packs: boolean },
  omitted: number,
): boolean {
  if (omitted === byDifferences)
    return level.storesDifferences && tablesWithDifferences.includes(table.id);
  if (omitted === byByteDifferences) return differencesAt(level, table.id) === omitted;
  return level.packsRows && table.packs;
}

/** The sheets that a block of this table holds at most, at the level. */
export function sheetsMaxAt(level: FormatLevel, table: { id: number; packs: boolean }): number {
  const differences = differencesAt(level, table.id);
  return differences !== 0 || mayOmit(level, table, 0) ? sheetsMaxOf(differences) : 1;
}

/** The payload bytes in use in a block of rows. */
export function rowsLength(count: number, rowSize: number, omitted: number): number {
  return isDifferences(omitted) ? payloadSize : count * (rowSize - 4 * bitCount(omitted));
}

/** Of the tables in both lists, those that a level has. The others stay empty. */
export function tablesAt<Append, Paged>(
  level: FormatLevel,
  { append, paged }: { readonly append: readonly Append[]; readonly paged: readonly Paged[] },
): { readonly append: readonly Append[]; readonly paged: readonly Paged[] } {
  if (level.keepsTotals) return { append, paged };
  return level.keepsBooks
    ? { append: append.slice(0, 10), paged: paged.slice(0, 3) }
    : { append: append.slice(0, 8), paged: paged.slice(0, 2) };
}

/** Index ids are positions in this list. runs/options.ts describes each index. */
export const indexNames = [
  "transfer ids",
  "transfers of accounts",
  "transfers by user_data_128",
  "transfers by user_data_64",
  "transfers by user_data_32",
  "transfers by ledger",
  "transfers by code",
  "account ids",
  "accounts by user_data_128",
  "accounts by user_data_64",
  "accounts by user_data_32",
  "accounts by ledger",
  "accounts by code",
  "transfers by expiry",
  "record keys",
  "records by term",
  "records by time",
  "postings of accounts",
  "book account keys",
] as const;

for (const format of appendTableFormats) {
  assert(payloadSize % format.rowSize === 0, "rows fill a block");
  assert(!format.packs || format.rowSize === 128, "a word set has a bit for each word of a row");
}

function tableName(type: BlockType, id: number): string {
  const isPaged = type === BlockType.pages || type === BlockType.pageIndex;
  const formats = isPaged ? pagedTableFormats : appendTableFormats;
  return formats.find((format) => format.id === id)?.name ?? `table ${id}`;
}

function indexName(id: number): string {
  return indexNames[id] ?? `index ${id}`;
}

/** Describes a block for operators: "grid block 12 (transfers rows 8160–8669)". */
export function blockName(
  address: number,
  type: BlockType,
  table: number,
  first: number,
  count: number,
): string {
  return `grid block ${address} (${describe(type, table, first, count)})`;
}

function describe(type: BlockType, table: number, first: number, count: number): string {
  const range = `${first}–${first + Math.max(count, 1) - 1}`;
  switch (type) {
    case BlockType.rows:
      return `${tableName(type, table)} rows ${range}`;
    case BlockType.tail:
      return `${tableName(type, table)} last rows ${range}`;
    case BlockType.pages:
      return `${tableName(type, table)} rows ${range} and other pages`;
    case BlockType.pageIndex:
      return `${tableName(type, table)} index of pages ${range}`;
    case BlockType.tableIndex:
      return `${tableName(type, table)} index of blocks ${range}`;
    case BlockType.trailer:
      return `trailer ${table} part ${first}`;
    case BlockType.freeSet:
      return `free set part ${first}`;
    case BlockType.manifest:
      return `manifest part ${first}`;
    case BlockType.run:
      return `${indexName(table)}, run block ${first}`;
    case BlockType.filter:
      return `${indexName(table)}, run filters ${range}`;
    case BlockType.runIndex:
      return `${indexName(table)}, run references part ${first}`;
  }
}

/** Byte offset, in a page block, of the checksum of a unit's page. */
export function pageChecksumAt(unit: number): number {
  return (directoryAt(unit) + 2) * 4;
}

/** Word offset, in a page block, of a unit's directory entry: table, page, checksum. */
export function directoryAt(unit: number): number {
  return blockHeaderWords + (unit - 1) * directoryEntryWords;
}
