/**
 * Decides how many sheets each block of a table holds (sheet-refs.ts), and builds the packed blocks. This is part of the
 * format. A block takes as many sheets as fit. It is sealed at the end of the first op after which the next sheet, as far
 * as it is filled, no longer fits. Until then its full sheets are *open*.
 *
 * Invariants:
 * - The decision depends only on the unsealed rows, so a start resumes it from the checkpoint's partial block.
 * - Between ops, the unsealed rows fit one block.
 * - The unwritten sheets are fewer than `window`. A packed block has at least two, so half as many buffers suffice.
 */
import { assert } from "../../core/assert.ts";
import { bitCount } from "../../core/bits.ts";
import { blockSize } from "../../core/limits.ts";
import type { FileIo, IoBuffer } from "../../io/io.ts";
import { packedRowWords, type RowKernels } from "../../native/kernels/row-kernels.ts";
import { blockHeaderWords, blockWords, payloadWords } from "../format.ts";
import { sheetsFit } from "./sheet-refs.ts";

const sheetRows = payloadWords / packedRowWords;

/** Word 0 is always stored, so that no row has the width zero. */
const alwaysStored = 1;

/** A sheet's first rows are scanned apart. If they are too wide to share a block, the others no longer matter. */
const probeRows = 8;

/** The table's memory. */
export interface Sheets {
  readonly tailWords: Uint32Array;
  /** Word index of the sheet's first row. */
  rowsAt(sheet: number): number;
}

export class SheetPacker {
  /** Sealed blocks that are not written yet. */
  readonly buffer: IoBuffer;
  /** Per unsealed sheet, modulo the window: the words that its rows use, or enough of them to rule out packing. */
  private readonly used: Int32Array;
  /** Rows, counted from the table's first. */
  private scanned = 0;

  /** @param window - A power of two. Sheets. */
  constructor(
    io: FileIo,
    private readonly kernels: RowKernels,
    private readonly sheets: Sheets,
    private readonly window: number,
  ) {
    this.buffer = io.allocate((window / 2) * blockSize);
    this.used = new Int32Array(window);
  }

  /** The sheets of the block that is due from the unsealed sheet `first` on, or 0 if none is due. */
  due(first: number, rows: number): number {
    const full = Math.floor(rows / sheetRows) - first;
    if (full === 0) return 0;
    this.scan(first, rows);
    let stored = this.usedBy(first, rows);
    for (let sheets = 1; sheets <= full; sheets += 1) {
      stored |= this.usedBy(first + sheets, rows);
      if (!sheetsFit(sheets + 1, stored)) return sheets;
    }
    return 0;
  }

  private scan(first: number, rows: number): void {
    const { kernels, sheets, used, window } = this;
    for (let row = Math.max(this.scanned, first * sheetRows); row < rows; row = this.scanned) {
      const sheet = Math.floor(row / sheetRows);
      const before = row - sheet * sheetRows;
      const count = Math.min(rows - row, before === 0 ? probeRows : sheetRows - before);
      const at = sheets.rowsAt(sheet) + before * packedRowWords;
      let words = before === 0 ? alwaysStored : used[sheet % window]!;
      if (sheetsFit(2, words)) words |= kernels.usedWords(sheets.tailWords, at, count);
      used[sheet % window] = words;
      this.scanned = row + count;
    }
  }

  private usedBy(sheet: number, rows: number): number {
    return sheet * sheetRows < rows ? this.used[sheet % this.window]! : 0;
  }

  /** Word index in `buffer` of the packed block that begins with sheet `first`. */
  blockAt(first: number): number {
    return Math.floor((first % this.window) / 2) * blockWords;
  }

  /**
   * Fills the payload of the block at target[blockAt …) with the rows from sheet `first` up to row `end`. Returns the set
   * of omitted words.
   */
  pack(target: Uint32Array, blockAt: number, first: number, end: number): number {
    const { kernels, sheets } = this;
    this.scan(first, end);
    const sheetEnd = Math.ceil(end / sheetRows);
    let stored = 0;
    for (let sheet = first; sheet < sheetEnd; sheet += 1) stored |= this.usedBy(sheet, end);
    assert(sheetsFit(sheetEnd - first, stored), "the rows fit one block");
    let to = blockAt + blockHeaderWords;
    for (let sheet = first; sheet < sheetEnd; sheet += 1) {
      const count = Math.min(sheetRows, end - sheet * sheetRows);
      kernels.packRows(target, to, sheets.tailWords, sheets.rowsAt(sheet), count, stored);
      to += count * bitCount(stored);
    }
    target.fill(0, to, blockAt + blockWords);
    return ~stored;
  }
}
