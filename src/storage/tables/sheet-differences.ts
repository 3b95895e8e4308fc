/**
 * Blocks that store rows by their differences (native/row-differences.ts). The rows of books use too many words for
 * sheet-packer.ts, but most of those repeat a row shortly before. This is part of the format.
 *
 * Each group of rows has a *slot* of the same size, so a row is found by division and read without the rest of its
 * block. A block takes as many sheets as leave room for its largest group. It is sealed by the rule of sheet-packer.ts,
 * and has the same invariants.
 */
import { assert } from "../../core/assert.ts";
import { type DifferenceKernels, groupRows } from "../../native/row-differences.ts";
import { packedRowWords } from "../../native/row-kernels.ts";
import { blockHeaderWords, blockWords, byDifferences, payloadWords } from "../format.ts";
import type { Sheets } from "./sheet-packer.ts";
import { blockSheetsMax } from "./sheet-refs.ts";

const sheetRows = payloadWords / packedRowWords;
const sheetGroups = sheetRows / groupRows;
assert(Number.isInteger(sheetGroups), "groups fill a sheet");

/** In a block of `count` rows. */
export function slotWords(count: number): number {
  return Math.floor(payloadWords / sheetGroups / Math.ceil(count / sheetRows));
}

/** A block of two sheets has the largest slots. A partial block may use a single sheet's room, but never fills more. */
export const slotWordsMax = slotWords(2 * sheetRows);

/** Word index of the slot with row `index`, in a block of `count` rows. */
export function slotAt(index: number, count: number): number {
  return blockHeaderWords + Math.floor(index / groupRows) * slotWords(count);
}

/** Decodes the group with row `index` of the block at block[blockAt …) to rows[at …). */
export function readGroup(
  kernels: DifferenceKernels,
  block: Uint32Array,
  blockAt: number,
  index: number,
  count: number,
  rows: Uint32Array,
  at: number,
): void {
  const from = blockAt + slotAt(index, count);
  const inGroup = Math.min(groupRows, count - index + (index % groupRows));
  const isSound = kernels.readDifferences(block, from, slotWords(count), rows, at, inGroup);
  assert(isSound, "a block with a sound checksum has the groups that were written");
}

export class SheetDifferences {
  /** Per unsealed sheet, modulo the window: the words of its largest group. */
  private readonly largest: Float64Array;
  private readonly scratch = new Uint32Array(slotWordsMax);
  /** Rows, counted from the table's first. */
  private measured = 0;

  /** @param window - Sheets. */
  constructor(
    private readonly kernels: DifferenceKernels,
    private readonly sheets: Sheets,
    private readonly window: number,
  ) {
    this.largest = new Float64Array(window);
  }

  /** The sheets of the block that is due from the unsealed sheet `first` on, or 0 if none is due. */
  due(first: number, rows: number): number {
    let largest = this.largestOf(first, rows);
    for (let sheets = 1; (first + sheets) * sheetRows <= rows; sheets += 1) {
      largest = Math.max(largest, this.largestOf(first + sheets, rows));
      if (sheets === blockSheetsMax || largest > slotWords((sheets + 1) * sheetRows)) return sheets;
    }
    return 0;
  }

  /** A group only grows with more rows, so an unfinished one is simply measured again. */
  private largestOf(sheet: number, rows: number): number {
    const { largest, scratch, sheets } = this;
    const first = sheet * sheetRows;
    const end = Math.min(rows, first + sheetRows);
    const place = sheet % this.window;
    if (this.measured <= first) largest[place] = 0;
    while (Math.max(first, this.measured) < end) {
      const from = Math.max(first, this.measured - (this.measured % groupRows));
      const count = Math.min(groupRows, end - from);
      const at = sheets.rowsAt(sheet) + (from - first) * packedRowWords;
      const words = this.kernels.writeDifferences(
        scratch,
        0,
        slotWordsMax,
        sheets.tailWords,
        at,
        count,
      );
      largest[place] = Math.max(largest[place]!, words < 0 ? Number.POSITIVE_INFINITY : words);
      this.measured = from + count;
    }
    return largest[place]!;
  }

  /** As `SheetPacker.pack`. */
  pack(target: Uint32Array, blockAt: number, first: number, end: number): number {
    const { kernels, sheets } = this;
    const count = end - first * sheetRows;
    target.fill(0, blockAt + blockHeaderWords, blockAt + blockWords);
    for (let index = 0; index < count; index += groupRows) {
      const words = kernels.writeDifferences(
        target,
        blockAt + slotAt(index, count),
        slotWords(count),
        sheets.tailWords,
        sheets.rowsAt(first + Math.floor(index / sheetRows)) + (index % sheetRows) * packedRowWords,
        Math.min(groupRows, count - index),
      );
      assert(words >= 0, "the rows fit one block");
    }
    return byDifferences;
  }
}
