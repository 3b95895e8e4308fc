/**
 * Where the rows of an append table are. A *sheet* is the rows that fill a block at their full width, so a row's sheet
 * follows by division. A *packed* block holds several sheets, because it omits the words that are zero in all its rows,
 * or that repeat an earlier row.
 *
 * The list has an entry per sheet, and is the payload of the table-index blocks:
 *
 *   a block's first sheet:  address, checksum
 *   each further sheet:     0, its place in the block, the block's sheets, the omitted words, 0
 *
 * Invariants:
 * - All entries of a block are added together.
 * - The entries of a damaged index block are zero. They name no block, and no sheet of another block.
 */
import { bitCount } from "../../core/bits.ts";
import { dataFormat } from "../../core/data-format.ts";
import { packedRowWords } from "../../native/kernels/row-kernels.ts";
import { BlockType, indexRefs, isDifferences, refWords, sheetsMaxOf } from "../format.ts";
import type { BlockRequest } from "../grid/block-reader.ts";
import { RefList } from "./ref-list.ts";

/** Sheets in a block that omits words, at most. */
export const blockSheetsMax = dataFormat.blockSheetsMax;

const placeAt = 1;
const sheetsAt = 2;
const omittedAt = 3;

/** Whether so many sheets fit a block that stores this set of words. */
export function sheetsFit(sheets: number, stored: number): boolean {
  return sheets <= blockSheetsMax && sheets * bitCount(stored) <= packedRowWords;
}

export class SheetRefs extends RefList {
  private readonly further = new Uint32Array(refWords);

  /** Adds a block whose checksum is at words[at]. */
  pushBlock(
    address: number,
    words: Uint32Array,
    at: number,
    sheets: number,
    omitted: number,
  ): void {
    this.push(address, words, at);
    const { further } = this;
    further[sheetsAt] = sheets;
    further[omittedAt] = omitted;
    for (let place = 1; place < sheets; place += 1) {
      further[placeAt] = place;
      this.push(0, further, 1);
    }
  }

  /** The first sheet of the block that holds `sheet`. Its entry is the block's reference. */
  firstOf(sheet: number): number {
    return this.word(sheet, 0) === 0 ? sheet - this.word(sheet, placeAt) : sheet;
  }

  /** The sheets of the block that begins with sheet `first`. */
  sheetsFrom(first: number): number {
    return this.isPacked(first) ? this.word(first + 1, sheetsAt) : 1;
  }

  /** The set of words that this block omits. */
  omittedFrom(first: number): number {
    return this.isPacked(first) ? this.word(first + 1, omittedAt) | 0 : 0;
  }

  /** Requests the block that holds `sheet`. */
  request(sheet: number, table: { id: number; rowsPerSheet: number }, request: BlockRequest): void {
    const first = this.firstOf(sheet);
    this.copy(first, request.ref, 0);
    request.type = BlockType.rows;
    request.table = table.id;
    request.first = first * table.rowsPerSheet;
    request.count = this.sheetsFrom(first) * table.rowsPerSheet;
  }

  override has(sheet: number): boolean {
    return super.has(sheet) || (sheet < this.length && this.word(sheet, placeAt) !== 0);
  }

  /** Counts the blocks. Returns −1 if one is not in use, or if the entries contradict each other. */
  countBlocks(mayOmit: (omitted: number) => boolean, inUse: (address: number) => boolean): number {
    let blocks = 0;
    for (let first = 0; first < this.length; first += this.sheetsFrom(first)) {
      const address = this.address(first);
      if (address === 0 || !inUse(address)) return -1;
      if (this.isPacked(first) && !(mayOmit(this.omittedFrom(first)) && this.isSound(first)))
        return -1;
      blocks += 1;
    }
    return blocks;
  }

  private isSound(first: number): boolean {
    const sheets = this.sheetsFrom(first);
    const omitted = this.omittedFrom(first);
    if (sheets < 2 || first + sheets > this.length) return false;
    if (isDifferences(omitted) ? sheets > sheetsMaxOf(omitted) : !sheetsFit(sheets, ~omitted))
      return false;
    for (let sheet = first + 1; sheet < first + sheets; sheet += 1) {
      if (this.firstOf(sheet) !== first) return false;
    }
    return true;
  }

  private isPacked(first: number): boolean {
    return first + 1 < this.length && this.firstOf(first + 1) === first;
  }

  private word(sheet: number, word: number): number {
    const chunk = Math.floor(sheet / indexRefs);
    return this.chunks[chunk]![(sheet - chunk * indexRefs) * refWords + word]!;
  }
}
