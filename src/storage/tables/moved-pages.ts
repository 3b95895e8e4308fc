/**
 * Reads the pages that a freeze moves out of sparse blocks and that are not in memory. It reads them in the order in
 * which the write-out will gather them, slightly ahead of it. A request that needs one meanwhile loads it itself. The
 * freeze released the source blocks, but they stay intact until the next freeze, which comes after this write-out.
 *
 * Each page is read on its own: most of such a block is dead, and damage there is harmless. The whole block is read
 * only for a page that fails verification, and that read triggers a repair.
 */
import { blockSize } from "../../core/limits.ts";
import type { IoBuffer } from "../../io/io.ts";
import { BlockType, blockLayout, directoryAt, pageWords, refWords } from "../format.ts";
import { BlockReader, type BlockRequest, type BlockSource } from "../grid/block-reader.ts";
import type { Grid } from "../grid/grid.ts";
import type { DamagedBlock } from "../options.ts";
import { type PageRead, PageReader } from "./page-reader.ts";
import type { PagedTable } from "./paged-table.ts";

/** Pages read at the same time, and blocks of damaged ones. */
const pagesDepth = 32;
const blocksDepth = 2;
/** Pages of the freeze that are looked at beyond those gathered. */
const aheadPages = 512;

export class MovedPages implements BlockSource {
  private readonly pageReader: PageReader;
  private readonly buffer: IoBuffer;
  private reader: BlockReader | null = null;
  /** Pages that could not be verified, as `tagOf` has them: the first one is read next. */
  private readonly damagedPages: number[] = [];
  private readonly ref = new Uint32Array(refWords);
  /** The page that is looked at next: its table, its place in that table's part of the freeze, and in all. */
  private table = 0;
  private index = 0;
  private position = 0;
  private end = 0;

  /**
   * @param paged - By their ids.
   * @param onArrived - Called when pages have arrived.
   */
  constructor(
    private readonly grid: Grid,
    private readonly paged: readonly PagedTable[],
    private readonly onDamaged: (block: DamagedBlock) => void,
    private readonly onArrived: () => void,
  ) {
    this.pageReader = new PageReader(grid, pagesDepth, (read) => this.pageRead(read));
    this.buffer = grid.io.allocate(blocksDepth * blockSize);
  }

  /** A freeze has listed its pages. */
  begin(): void {
    // The previous freeze was written out, so requests have loaded any pages left in this list.
    this.damagedPages.length = 0;
    this.table = 0;
    this.index = 0;
    this.position = 0;
    this.end = 0;
  }

  /**
   * The write-out has gathered `gathered` pages of the freeze. Reads those of the next pages that are not in memory.
   */
  readAhead(gathered: number): void {
    this.end = gathered + aheadPages;
    if (this.grid.halted || this.paged.every((table) => table.movingPages === 0)) return;
    this.readPages();
  }

  private readPages(): void {
    while (this.findMoving()) {
      const read = this.pageReader.take();
      if (read === null) return;
      const table = this.paged[this.table]!;
      const page = table.frozenPage(this.index);
      read.tag = page * this.paged.length + this.table;
      read.count = 1;
      read.units[0] = table.locate(page, read.ref);
      this.pageReader.start(read);
      this.index += 1;
      this.position += 1;
    }
  }

  /** Goes on to the next page that has to be read; false when there is none within reach. */
  private findMoving(): boolean {
    while (this.table < this.paged.length && this.position < this.end) {
      const table = this.paged[this.table]!;
      if (this.index === table.frozenCount) {
        this.table += 1;
        this.index = 0;
      } else if (table.isMoving(table.frozenPage(this.index))) {
        return true;
      } else {
        this.index += 1;
        this.position += 1;
      }
    }
    return false;
  }

  private pageRead(read: PageRead): void {
    if (!this.take(read.tag, read.ref, read.units[0]!, read) && !read.sound) {
      this.damagedPages.push(read.tag);
      this.reader ??= new BlockReader(this.grid, this.buffer, this.grid.repairs);
      if (!this.reader.running) this.reader.run(this, ignore);
    }
    this.readPages();
    this.onArrived();
  }

  /** Returns true if the page needs no further read: this read or a request loaded it, or its reference has changed. */
  private take(tag: number, ref: Uint32Array, unit: number, read: PageRead): boolean {
    const table = this.paged[tag % this.paged.length]!;
    const page = Math.floor(tag / this.paged.length);
    if (!table.isMoving(page) || table.locate(page, this.ref) !== unit) return true;
    for (let word = 0; word < refWords; word += 1) if (this.ref[word] !== ref[word]) return true;
    if (!read.sound) return false;
    table.restorePage(page, this.pageReader.buffer.words, read.pageAt(0));
    return true;
  }

  next(request: BlockRequest): boolean {
    for (;;) {
      const tag = this.damagedPages.shift();
      if (tag === undefined) return false;
      const table = this.paged[tag % this.paged.length]!;
      const page = Math.floor(tag / this.paged.length);
      if (!table.isMoving(page)) continue; // Another read or a request loaded it.
      table.locate(page, request.ref);
      request.type = BlockType.pages;
      request.table = table.id;
      request.first = page * 2 ** table.pageShift;
      request.count = 1 << table.pageShift;
      return true;
    }
  }

  /** A request may have loaded the page meanwhile. The next freeze then reuses the address of its block. */
  needs(request: BlockRequest): boolean {
    const table = this.paged[request.table]!;
    const page = request.first / request.count;
    if (!table.isMoving(page)) return false;
    table.locate(page, this.ref);
    return this.ref.every((word, index) => word === request.ref[index]);
  }

  received(request: BlockRequest, words: Uint32Array, at: number): void {
    const address = request.ref[0]!;
    const count = words[at + blockLayout.word.count]!;
    for (let unit = 1; unit <= count; unit += 1) {
      const table = this.paged[words[at + directoryAt(unit)]!]!;
      const page = words[at + directoryAt(unit) + 1]!;
      if (!table.isMoving(page)) continue;
      if (table.locate(page, this.ref) !== unit || this.ref[0] !== address) continue;
      table.restorePage(page, words, at + unit * pageWords);
    }
    this.onArrived();
  }

  damaged(_request: BlockRequest, block: DamagedBlock): void {
    this.onDamaged(block);
  }
}

function ignore(): void {}
