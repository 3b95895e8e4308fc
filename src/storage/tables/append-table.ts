/**
 * A table of immutable rows. Row → sheet by division; sheet → block by an array (sheet-refs.ts); no search.
 *
 * The newest sheets lie in a ring of memory, sheet s in slot s mod slots:
 *
 *   … on disk only │ written, still in memory │ sealed, being written │ open │ filling
 *                  memoryFirst                writtenBelow            sealedSheets
 *
 * A slot has the shape of a block, so a block of one sheet is written from there without a copy. Packed blocks are built
 * by sheet-packer.ts or sheet-differences.ts; only a table that packs has open sheets.
 *
 * Invariants:
 * - Blocks are sealed at the end of an op only, so a rolled-back row never meets a write already issued.
 * - A slot is filled again only after its block was written: `hasRoom` is asked between ops.
 */

import { assert } from "../../core/assert.ts";
import { bitCount } from "../../core/bits.ts";
import { copyWords } from "../../core/copy-words.ts";
import { type FormatLevel, levelLatest } from "../../core/format-level.ts";
import { blockSize } from "../../core/limits.ts";
import type { IoBuffer } from "../../io/io.ts";
import { loadAddon } from "../../native/addon.ts";
import { groupRows } from "../../native/kernels/row-differences.ts";
import {
  portableRowKernels,
  type RowKernels,
  unpackRow,
} from "../../native/kernels/row-kernels.ts";
import { isBookRowAt } from "../../protocol/books/plain-ids.ts";
import {
  appendTableFormats,
  BlockType,
  blockHeaderWords,
  blockLayout,
  blockWords,
  differencesAt,
  isDifferences,
  mayOmit,
  payloadSize,
  payloadWords,
  rowsLength,
  sheetsMaxAt,
} from "../format.ts";
import type { Grid, GridClient } from "../grid/grid.ts";
import { recentTransferBytes, type StorageOptions } from "../options.ts";
import type { CutPosition } from "../runs/cut-position.ts";
import { readGroup, SheetDifferences } from "./sheet-differences.ts";
import { SheetPacker } from "./sheet-packer.ts";
import { SheetRefs } from "./sheet-refs.ts";

/** A large ring is committed in steps of a huge page, and this far ahead. Sheets. */
const commitSheets = 32;
const commitAheadSheets = 4 * commitSheets;

/** The tables of an engine, in the order of `appendTableFormats`. */
export function createAppendTables(
  grid: Grid,
  options: StorageOptions,
  origin: CutPosition,
): AppendTable[] {
  const kernels = options.rowKernels ?? loadAddon() ?? portableRowKernels;
  const tables: AppendTable[] = [];
  for (const [index, format] of appendTableFormats.entries()) {
    tables.push(
      new AppendTable(grid, {
        ...format,
        firstRow: format.origin === null ? 0 : origin[format.origin],
        opRowsMax: options.opRowsMax,
        recentSheets: options.recentBlocks,
        slotsMin: index === 0 ? recentTransferBytes(options.cacheBytes) / blockSize : 0,
        transfers: format.name === "balances" ? tables[0]! : null,
        kernels,
        commitAhead: options.commitAhead,
        commitBusy: options.commitBusy,
      }),
    );
  }
  return tables;
}

/** Ends an op. Balances look at its transfers, so its rows count as new until all tables are sealed. */
export function sealTables(tables: readonly AppendTable[], op: number): void {
  for (let index = 0; index < tables.length; index += 1) tables[index]!.seal(op);
  for (let index = 0; index < tables.length; index += 1)
    tables[index]!.opFirstRow = tables[index]!.count;
}

interface AppendTableOptions {
  readonly id: number;
  readonly name: string;
  readonly rowSize: number;
  readonly origin: string | null;
  readonly firstRow: number;
  /** Rows that one op appends at most. */
  readonly opRowsMax: number;
  /** Sheets kept in memory beyond what writing needs. */
  readonly recentSheets: number;
  /** The least size of the ring: 0, or a power of two. Sheets. */
  readonly slotsMin: number;
  readonly packs: boolean;
  /** For balances: the table that gets a row of the same number in the same op. */
  readonly transfers: AppendTable | null;
  readonly kernels: RowKernels;
  readonly commitAhead?: StorageOptions["commitAhead"];
  readonly commitBusy?: StorageOptions["commitBusy"];
}

function windowFor(sheets: number): number {
  let window = 4;
  while (window < sheets) window *= 2;
  return window;
}

export class AppendTable implements GridClient {
  readonly id: number;
  readonly name: string;
  readonly firstRow: number;
  readonly rowWords: number;
  readonly rowsPerSheet: number;
  /** The number of the next row. Counts the rows appended by the current op. */
  count: number;
  /** First row of the current op. */
  opFirstRow: number;
  /** Word index in `tailWords` of the row that `append` handed out last. */
  tailAt = 0;
  readonly tailWords: Uint32Array;
  readonly foundWords: Uint32Array;

  /** Sheets whose blocks have an address, and the number of those blocks. */
  sealedSheets = 0;
  sealedBlocks = 0;
  readonly refs = new SheetRefs();
  /** Every sheet below it is on disk. */
  writtenBelow = 0;
  /** The first sheet of the block whose write starts next. */
  private writeNext = 0;

  /** Row at which the sheet being filled ends. */
  private sheetEndRow: number;
  private nextAt = 0;
  /** Sheets from here on are in memory. */
  private memoryFirst = 0;
  private readonly slotMask: number;
  /** Per slot: 1 when the write of the block that begins there has completed out of order. */
  private readonly slotWritten: Uint8Array;
  private readonly buffer: IoBuffer;
  private readonly sheetsPerOp: number;
  /** Sheets that may be unwritten. So many stay in memory, or `slotsMin` if that is more. */
  private window: number;
  private readonly slotsMin: number;
  private readonly commitAhead: StorageOptions["commitAhead"];
  private slotsCommitted = 0;
  readonly kernels: RowKernels;
  readonly packs: boolean;
  private readonly holdsPlainRows: boolean;
  private readonly transfers: AppendTable | null;
  /** Whether the level omits words of this table, and its `differencesAt`. */
  private omits = false;
  private form = 0;
  /** Whether the open block stores differences, which only balances need to remember. Null while no sheet is open. */
  private openDiffers: boolean | null = null;
  /** Created on first use, because many tables never fill a sheet. */
  private packerMade: SheetPacker | null = null;
  private differences: SheetDifferences | null = null;

  constructor(
    readonly grid: Grid,
    options: AppendTableOptions,
  ) {
    const { rowSize, firstRow, kernels } = options;
    this.id = options.id;
    this.name = options.name;
    this.firstRow = firstRow;
    this.kernels = kernels;
    this.packs = options.packs;
    this.holdsPlainRows = options.origin === "transfers";
    this.transfers = options.transfers;
    this.count = firstRow;
    this.opFirstRow = firstRow;
    this.sheetEndRow = firstRow;
    this.rowWords = rowSize / 4;
    this.rowsPerSheet = payloadSize / rowSize;
    this.sheetsPerOp = Math.ceil(options.opRowsMax / this.rowsPerSheet);
    // The sheets of an op, those of the op before still being written, and the one in between.
    this.window = windowFor(2 * this.sheetsPerOp + 2 + options.recentSheets);
    this.slotsMin = options.slotsMin;
    this.commitAhead = options.commitAhead;
    const slots = Math.max(this.windowAt(levelLatest), this.slotsMin);
    this.slotMask = slots - 1;
    this.slotWritten = new Uint8Array(slots);
    // Most ledgers fill the tables of plain rows quickly, so their memory is worth huge pages.
    this.buffer = grid.io.allocate(slots * blockSize, this.holdsPlainRows);
    if (this.holdsPlainRows && this.packs) options.commitBusy?.(this.buffer);
    this.tailWords = this.buffer.words;
    this.foundWords = this.buffer.words;
  }

  /** From the end of this op on, unsealed rows are packed as the level says. */
  configure(level: FormatLevel): void {
    this.window = this.windowAt(level);
    this.omits = mayOmit(level, this, 0);
    this.form = differencesAt(level, this.id);
    if (this.differences?.form !== this.form) this.differences = null;
  }

  /** Open sheets are not written until more rows come, so an op must fit behind them. */
  private windowAt(level: FormatLevel): number {
    return Math.max(this.window, windowFor(sheetsMaxAt(level, this) + this.sheetsPerOp));
  }

  /** Its buffer also takes the blocks of differences. It outlives a raise, so it has the widest window. */
  private get packer(): SheetPacker {
    this.packerMade ??= new SheetPacker(
      this.grid.io,
      this.kernels,
      this,
      this.windowAt(levelLatest),
    );
    return this.packerMade;
  }

  /** For the block that begins with the full sheet `first`. */
  private packerFor(first: number): SheetPacker | SheetDifferences | null {
    if (!this.differs(first)) return this.omits ? this.packer : null;
    this.differences ??= new SheetDifferences(this.kernels, this.form, this, this.window);
    return this.differences;
  }

  /**
   * Whether that block stores differences. Those of plain transfers and their balances do not, because omitting words
   * takes less time. Balances follow the transfer that fills their first sheet. It is of the op in which the block
   * opens, but may be on disk only after a restart, so the answer is kept.
   */
  private differs(first: number): boolean {
    const { transfers } = this;
    if (this.form === 0) return false;
    if (!this.holdsPlainRows) return true;
    if (transfers === null) return isBookRowAt(this.tailWords, this.rowsAt(first));
    if (first === this.sealedSheets && this.openDiffers !== null) return this.openDiffers;
    const row = this.firstRow + (first + 1) * this.rowsPerSheet - 1;
    const isOfOp = row >= transfers.opFirstRow && row < transfers.count;
    return isOfOp && isBookRowAt(transfers.foundWords, transfers.find(row));
  }

  /** The number of rows. Blocks and checkpoints count them from 0, whatever `firstRow` is. */
  get rows(): number {
    return this.count - this.firstRow;
  }

  append(): number {
    const row = this.count;
    if (row === this.sheetEndRow) this.beginSheet(row);
    this.tailAt = this.nextAt;
    this.nextAt += this.rowWords;
    this.count = row + 1;
    return row;
  }

  appendRun(countMax: number): number {
    const row = this.append();
    const count = Math.min(countMax, this.sheetEndRow - row);
    this.nextAt += (count - 1) * this.rowWords;
    this.count = row + count;
    return count;
  }

  runFrom(row: number): number {
    const inSheet = (row - this.firstRow) % this.rowsPerSheet;
    return Math.min(this.count - row, this.rowsPerSheet - inSheet);
  }

  private beginSheet(row: number): void {
    const sheet = this.rows / this.rowsPerSheet;
    assert(sheet < this.writtenBelow + this.window, "a slot is filled again after it was written");
    this.nextAt = this.rowsAt(sheet);
    this.sheetEndRow = row + this.rowsPerSheet;
    this.memoryFirst = Math.max(this.memoryFirst, sheet + 1 - Math.max(this.window, this.slotsMin));
    // In a large ring's first round, fresh pages would cost this thread more than executing the transfers.
    if (sheet > 0 && sheet % commitSheets === 0 && this.slotsCommitted < this.slotsMin) {
      const slot = (sheet + commitAheadSheets) & this.slotMask;
      this.commitAhead?.(this.buffer, slot * blockSize, commitSheets * blockSize);
      this.slotsCommitted += commitSheets;
    }
  }

  /** Word index in the ring of a sheet's first row. */
  rowsAt(sheet: number): number {
    return (sheet & this.slotMask) * blockWords + blockHeaderWords;
  }

  find(row: number): number {
    assert(row >= this.opFirstRow, "the row is of the current op");
    assert(row < this.count, "the row exists");
    return this.locate(row);
  }

  /** Word index in `foundWords` of a row whose sheet is in memory, or −1. */
  locate(row: number): number {
    const position = row - this.firstRow;
    const sheet = Math.floor(position / this.rowsPerSheet);
    if (sheet < this.memoryFirst) return -1;
    return this.rowsAt(sheet) + (position - sheet * this.rowsPerSheet) * this.rowWords;
  }

  truncate(count: number): void {
    assert(count >= this.opFirstRow, "only rows of the current op are undone");
    assert(count <= this.count, "truncation removes rows");
    this.count = count;
    this.place();
  }

  /** Derives the place of the next row from `count`. */
  private place(): void {
    const sheet = Math.floor(this.rows / this.rowsPerSheet);
    const inSheet = this.rows - sheet * this.rowsPerSheet;
    if (inSheet === 0) {
      this.sheetEndRow = this.count; // The next append begins a sheet.
      return;
    }
    this.sheetEndRow = this.firstRow + (sheet + 1) * this.rowsPerSheet;
    this.nextAt = this.rowsAt(sheet) + inSheet * this.rowWords;
  }

  /** The sheets of the block that is due from the unsealed sheet `first` on, or 0 if none is due. */
  private due(first: number): number {
    if ((first + 1) * this.rowsPerSheet > this.rows) return 0;
    return this.packerFor(first)?.due(first, this.rows) ?? 1;
  }

  /** At the end of an op: blocks that `seal` will need addresses for. */
  blocksToSeal(): number {
    let first = this.sealedSheets;
    for (let blocks = 0; ; blocks += 1) {
      const sheets = this.due(first);
      if (sheets === 0) return blocks;
      first += sheets;
    }
  }

  /** At the end of an op: gives every block that is due its address and its checksum. */
  seal(op: number): void {
    for (;;) {
      const sheets = this.due(this.sealedSheets);
      if (sheets === 0) break;
      this.sealBlock(op, this.sealedSheets, sheets);
    }
    if (this.tailRows() >= this.rowsPerSheet) this.openDiffers = this.differs(this.sealedSheets);
  }

  private sealBlock(op: number, first: number, sheets: number): void {
    const buffer = this.bufferOf(sheets);
    const wordAt = this.blockAt(first, sheets);
    const firstRow = first * this.rowsPerSheet;
    const count = sheets * this.rowsPerSheet;
    const omitted =
      sheets === 1 ? 0 : this.packerFor(first)!.pack(buffer.words, wordAt, first, firstRow + count);
    const length = rowsLength(count, 4 * this.rowWords, omitted);
    const address = this.grid.acquire();
    const { id, grid } = this;
    grid.seals.seal(
      buffer,
      wordAt,
      address,
      BlockType.rows,
      id,
      op,
      firstRow,
      count,
      length,
      omitted,
    );
    this.refs.pushBlock(address, buffer.words, wordAt, sheets, omitted);
    this.sealedSheets += sheets;
    this.sealedBlocks += 1;
    this.openDiffers = null;
  }

  /** The memory that a block of so many sheets is written from. */
  private bufferOf(sheets: number): IoBuffer {
    return sheets === 1 ? this.buffer : this.packer.buffer;
  }

  private blockAt(first: number, sheets: number): number {
    return sheets === 1 ? (first & this.slotMask) * blockWords : this.packer.blockAt(first);
  }

  /** Starts writes of sealed blocks, in order, as long as the grid accepts them. */
  writeSealed(): void {
    while (this.writeNext < this.sealedSheets) {
      const first = this.writeNext;
      const address = this.refs.address(first);
      if (!this.grid.canWrite(address)) return;
      const sheets = this.refs.sheetsFrom(first);
      this.grid.write(this.bufferOf(sheets), this.blockAt(first, sheets), address, this, first);
      this.writeNext += sheets;
    }
  }

  blockWritten(first: number): void {
    this.slotWritten[first & this.slotMask] = 1;
    while (
      this.writtenBelow < this.writeNext &&
      this.slotWritten[this.writtenBelow & this.slotMask] === 1
    ) {
      this.slotWritten[this.writtenBelow & this.slotMask] = 0;
      this.writtenBelow += this.refs.sheetsFrom(this.writtenBelow);
    }
  }

  /** True when an op of the largest size would leave no more sheets unwritten than the window has. */
  hasRoom(): boolean {
    const sheet = Math.floor(this.rows / this.rowsPerSheet);
    return sheet + this.sheetsPerOp < this.writtenBelow + this.window;
  }

  /** Rows after the sealed sheets. A checkpoint stores them in the *partial block*. */
  tailRows(): number {
    return this.rows - this.sealedSheets * this.rowsPerSheet;
  }

  /** Fills the payload of the partial block at target[blockAt …). Returns the set of omitted words. */
  copyTail(target: Uint32Array, blockAt: number): number {
    if (this.tailRows() >= this.rowsPerSheet) {
      return this.packerFor(this.sealedSheets)!.pack(target, blockAt, this.sealedSheets, this.rows);
    }
    const from = this.rowsAt(this.sealedSheets);
    const used = this.tailRows() * this.rowWords;
    target.set(this.tailWords.subarray(from, from + used), blockAt + blockHeaderWords);
    target.fill(0, blockAt + blockHeaderWords + used, blockAt + blockWords);
    return 0;
  }

  /** At start: the rows of a checkpoint, after its references have come through `refs`. */
  restore(rows: number, blocks: number): void {
    assert(this.rows === 0, "restored once, at start");
    this.count += rows;
    this.opFirstRow = this.count;
    this.sealedSheets = this.refs.length;
    this.sealedBlocks = blocks;
    this.writtenBelow = this.sealedSheets;
    this.writeNext = this.sealedSheets;
    this.memoryFirst = this.sealedSheets;
    this.place();
  }

  /** At start: the rows of the partial block at source[blockAt …). */
  restoreTail(source: Uint32Array, blockAt: number): void {
    const omitted = source[blockAt + blockLayout.word.omitted]! | 0;
    const width = this.rowWords - bitCount(omitted);
    const count = this.tailRows();
    assert(omitted === 0 || this.omits || this.form !== 0, "only a table that packs omits words");
    if (count >= this.rowsPerSheet) this.openDiffers = isDifferences(omitted);
    if (isDifferences(omitted)) {
      for (let index = 0; index < count; index += groupRows) {
        const to = this.locate(this.count - count + index);
        const last = Math.min(index + groupRows, count) - 1;
        readGroup(this.kernels, omitted, source, blockAt, last, count, this.tailWords, to);
      }
      return;
    }
    assert(width > 0 && count * width <= payloadWords, "the partial block holds all unsealed rows");
    for (let index = 0; index < count; index += 1) {
      const to = this.locate(this.count - count + index);
      copyWords(this.tailWords, to, source, blockAt + blockHeaderWords + index * width, width);
      if (omitted !== 0) unpackRow(this.tailWords, to, ~omitted);
    }
  }
}
