/**
 * A table of mutable rows, written page by page. State of a page:
 *
 *                   touch               freeze               gather (write-out)
 *   absent ◀─▶ clean ─────▶ dirty ───────────────▶ frozen ─────────────────────▶ clean
 *     │          ▲          │   ▲                   │   ▲
 *     │          └──────────┘   └───────────────────┘   │ restorePage
 *     │         writtenEarly     touch: copies it first │
 *     └──────────────────────────────────────────────▶ moving
 *                  freeze, if its block is emptied
 *
 * An absent or moving page is only on disk. page-cache.ts decides which pages those are, and the choice has no visible
 * effect: the dirty set and the pages' new locations depend only on the ops since the last freeze. A frozen page, or
 * its copy, keeps its content from the freeze until it is gathered. A page with a copy may be in any later state.
 *
 * Rows have fixed places in memory. An absent page's memory is discarded, and the page later returns to the same place.
 * So a row is found by its number, whether or not all pages fit into memory.
 *
 * A buffer pool would add a dependent load to every access, and `mmap` would read unverified pages and write at
 * arbitrary times. The price of fixed places is that eviction needs the addon (`madvise`), and that such memory has no
 * huge pages.
 */
import { assert } from "../../core/assert.ts";
import { pageSize } from "../../core/limits.ts";
import { pageWords, refWords } from "../format.ts";
import type { PageCache } from "./page-cache.ts";
import { copyPage, type PageCopies } from "./page-copies.ts";
import { PageDetours } from "./page-detours.ts";
import { PageRefs } from "./page-refs.ts";
import type { PageSpace } from "./page-space.ts";

/** In this order: those below `clean` are not in memory, those above `frozen` need nothing at a touch. */
const absent = 0;
const moving = 1;
const clean = 2;
export const frozen = 3;
const dirty = 4;

/** Flags of a page: recently requested, in the cache's list, wanted, has a copy that waits to be gathered, loaded to move. */
const usedMark = 1;
const listedMark = 2;
const wantedMark = 4;
const copiedMark = 8;
const movedMark = 16;

/** Default for log2 of a slab's size in bytes. */
export const slabSizeLog2Default = 22;

export class PagedTable {
  /** The number of the next row. */
  count: number;
  /** Every page is in memory. */
  complete = true;
  /** Pages that are not in memory, and how many of those must be written elsewhere. */
  private absentPages = 0;
  movingPages = 0;
  /** Dirty pages. Their number decides which pages are written early, so it must not depend on restarts. */
  changedPages = 0;
  /** First row of the current op. */
  opFirstRow: number;
  readonly slabWords: Uint32Array[] = [];
  readonly slabBytes: Uint8Array[] = [];
  readonly slabShift: number;
  /** log2 of the rows in a page. */
  readonly pageShift: number;
  /** Pages per row. Row numbers exceed 32 bits, so they are multiplied, not shifted. */
  private readonly pageScale: number;
  private readonly slabPagesLog2: number;
  /** The pages' places as of the last freeze. */
  readonly refs = new PageRefs();
  private readonly detours = new PageDetours();
  private readonly ref = new Uint32Array(refWords);
  /** Per page-index block: 1 when the current freeze has changed one of its entries. */
  indexDirty: Uint8Array = new Uint8Array(0);
  private refsPerIndex = 1;

  readonly touchedState: number = dirty;
  pageStates: Uint8Array = new Uint8Array(1024);
  private marks: Uint8Array = new Uint8Array(1024);
  /** Per page with a copy: the number of that copy. */
  private copyOf: Int32Array = new Int32Array(1024);
  /** Pages of the last freeze in the order of their units. */
  private frozenPages: Uint32Array = new Uint32Array(1024);
  frozenCount = 0;
  /** The first `gathered` of them were taken over by the write-out. */
  private gathered = 0;

  constructor(
    readonly id: number,
    readonly name: string,
    readonly rowSize: number,
    private readonly copies: PageCopies,
    private readonly cache: PageCache,
    slabSizeLog2: number,
    readonly firstRow = 0,
  ) {
    this.count = firstRow;
    this.opFirstRow = firstRow;
    assert(slabSizeLog2 >= 12, "a slab holds whole pages");
    const rowSizeLog2 = 31 - Math.clz32(rowSize);
    assert(1 << rowSizeLog2 === rowSize, "a row size is a power of two");
    assert(rowSize <= pageSize, "a row fits a page");
    this.pageShift = 12 - rowSizeLog2;
    this.pageScale = 2 ** -this.pageShift;
    this.slabShift = slabSizeLog2 - rowSizeLog2;
    this.slabPagesLog2 = slabSizeLog2 - 12;
  }

  /** The number of rows. Pages and checkpoints count them from 0, whatever `firstRow` is. */
  get rows(): number {
    return this.count - this.firstRow;
  }

  private pageOf(row: number): number {
    return ((row - this.firstRow) * this.pageScale) | 0;
  }

  append(): number {
    const row = this.count;
    const page = this.pageOf(row);
    if ((this.rows & ((1 << this.pageShift) - 1)) === 0) this.beginPage(page);
    else if (this.pageStates[page]! <= frozen) this.touchPage(page);
    this.count = row + 1;
    return row;
  }

  appendZeros(count: number): void {
    const pageRows = 1 << this.pageShift;
    for (const end = this.count + count; this.count < end;) {
      this.append();
      // The rest of that page is dirty and zero already.
      this.count = Math.min(end, this.count + (-this.rows & (pageRows - 1)));
    }
  }

  touch(row: number): void {
    assert(row < this.count, "the row exists");
    const page = this.pageOf(row);
    if (this.pageStates[page]! > frozen) return;
    this.touchPage(page);
  }

  private touchPage(page: number): void {
    this.changedPages += 1;
    if (this.pageStates[page] === clean) {
      this.pageStates[page] = dirty;
      return;
    }
    assert(this.pageStates[page] === frozen, "what is changed was brought into memory");
    const slab = this.slabWords[page >>> this.slabPagesLog2]!;
    this.copyOf[page] = this.copies.take(slab, this.pageOffset(page));
    this.marks[page] = this.marks[page]! | copiedMark;
    this.pageStates[page] = dirty;
  }

  /** The page's first row is appended: now, or again after a truncation. */
  private beginPage(page: number): void {
    this.reserve(page + 1);
    assert(this.pageStates[page] === absent, "the page held no rows");
    this.pageStates[page] = dirty;
    this.changedPages += 1;
    const at = this.pageOffset(page);
    this.slabWords[page >>> this.slabPagesLog2]!.fill(0, at, at + pageWords);
    this.cache.entered(this.id);
  }

  /** Makes room for `pages` pages. */
  private reserve(pages: number): void {
    if (pages > this.pageStates.length) {
      const length = Math.max(this.pageStates.length * 2, pages);
      const states = new Uint8Array(length);
      states.set(this.pageStates);
      this.pageStates = states;
      const marks = new Uint8Array(length);
      marks.set(this.marks);
      this.marks = marks;
      const copyOf = new Int32Array(length);
      copyOf.set(this.copyOf);
      this.copyOf = copyOf;
    }
    while (this.slabWords.length * 2 ** this.slabPagesLog2 < pages) {
      const words = this.cache.allocate(this.id, pageWords << this.slabPagesLog2);
      this.slabWords.push(words);
      this.slabBytes.push(new Uint8Array(words.buffer, words.byteOffset, words.byteLength));
    }
  }

  truncate(count: number): void {
    assert(count >= this.opFirstRow, "only rows of the current op are undone");
    assert(count <= this.count, "truncation removes rows");
    const slabRows = 2 ** this.slabShift;
    let row = count - this.firstRow;
    while (row < this.rows) {
      // Slab by slab: the rows to be zeroed may lie in two.
      const slab = Math.floor(row / slabRows);
      const slabFirst = slab * slabRows;
      const end = Math.min(this.rows, slabFirst + slabRows);
      this.slabBytes[slab]!.fill(
        0,
        (row - slabFirst) * this.rowSize,
        (end - slabFirst) * this.rowSize,
      );
      row = end;
    }
    const pagesBefore = this.pageCount();
    this.count = count;
    for (let page = this.pageCount(); page < pagesBefore; page += 1) {
      assert(this.pageStates[page] === dirty, "the current op began the page");
      this.pageStates[page] = absent;
      this.marks[page] = 0;
      this.changedPages -= 1;
      this.cache.left(this.id);
    }
  }

  /** Appended rows can no longer be rolled back. */
  opEnded(): void {
    this.opFirstRow = this.count;
  }

  pageCount(): number {
    return Math.ceil(this.rows * this.pageScale);
  }

  /**
   * Requests a row that may be only on disk; `PageFetcher.bring` then loads it for the request. Returns true if it is
   * already in memory.
   */
  want(row: number): boolean {
    assert(row < this.count, "the row exists");
    const page = this.pageOf(row);
    const marks = this.marks[page]!;
    if (this.pageStates[page]! >= clean) {
      this.marks[page] = marks | usedMark;
      return true;
    }
    if ((marks & wantedMark) === 0) {
      this.marks[page] = marks | usedMark | wantedMark;
      this.cache.want(this.id, page);
    }
    return false;
  }

  wantRange(first: number, end: number): void {
    const rows = 1 << this.pageShift;
    for (let row = first; row < end; row += rows - ((row - this.firstRow) & (rows - 1)))
      this.want(row);
  }

  /** After `want`: copies the reference to the block that has the page. Returns the page's unit. */
  locate(page: number, ref: Uint32Array): number {
    if (this.detours.address(page) !== 0) return this.detours.locate(page, ref);
    this.refs.copy(page, ref, 0);
    return this.refs.unit(page);
  }

  /** The block that has the page's last written content, or will have it. 0 if there is none. */
  addressOf(page: number): number {
    const address = this.detours.address(page);
    return address !== 0 || page >= this.refs.length ? address : this.refs.address(page);
  }

  /** The first dirty page from `from` on, or −1. */
  nextChanged(from: number): number {
    return this.changedPages === 0 ? -1 : this.pageStates.indexOf(dirty, from);
  }

  /** Copies a dirty page to target[at …). */
  copyChanged(page: number, target: Uint32Array, at: number): void {
    assert(this.pageStates[page] === dirty, "only changed pages are written early");
    copyPage(target, at, this.slabWords[page >>> this.slabPagesLog2]!, this.pageOffset(page));
  }

  /** That copy is now a unit of the sealed block at block[blockAt …). */
  writtenEarly(
    page: number,
    address: number,
    unit: number,
    block: Uint32Array,
    blockAt: number,
  ): void {
    this.detours.set(page, address, unit, block, blockAt);
    this.pageStates[page] = clean;
    this.changedPages -= 1;
    this.list(page);
  }

  /** Whether a wanted page is in memory. If so, clears its wanted flag. */
  isThere(page: number): boolean {
    if (this.pageStates[page]! < clean) return false;
    this.marks[page] = this.marks[page]! & ~wantedMark;
    return true;
  }

  /** A page that was wanted: its block was read, and has it at source[at …). */
  arrived(page: number, source: Uint32Array, at: number): void {
    this.marks[page] = this.marks[page]! & ~wantedMark;
    // Another reader may have restored the page already.
    if (this.pageStates[page]! < clean) this.restorePage(page, source, at);
  }

  /**
   * The cache calls this to evict a page. Returns true if it may drop the page from its list, because the page is now
   * only on disk or has changed.
   */
  leave(page: number): boolean {
    const marks = this.marks[page]!;
    if (this.pageStates[page] !== clean) {
      this.marks[page] = marks & ~listedMark;
      return true;
    }
    if ((marks & usedMark) !== 0) {
      this.marks[page] = marks & ~usedMark;
      return false;
    }
    if (!this.evict(page)) return false;
    this.marks[page] = marks & copiedMark;
    return true;
  }

  /**
   * The checkpoint has written the page. If it was loaded only to be moved, it leaves at once: no request may come to
   * trim the cache before the rest has moved too. A request in progress has marked its pages, unless all were in memory.
   */
  written(page: number): void {
    const marks = this.marks[page]!;
    this.marks[page] = marks & ~movedMark;
    if ((marks & (movedMark | usedMark)) !== movedMark || this.complete) return;
    if (this.pageStates[page] === clean) this.evict(page);
  }

  /** Discards a clean page. Returns false if it must stay. */
  private evict(page: number): boolean {
    // Rows are appended to the last page without a request to load it.
    if (page === this.pageOf(this.count - 1)) return false;
    if (!this.cache.isOnDisk(this.addressOf(page))) return false;
    this.pageStates[page] = absent;
    this.absentPages += 1;
    this.complete = false;
    this.cache.discard(
      this.id,
      this.slabWords[page >>> this.slabPagesLog2]!,
      this.pageOffset(page),
    );
    return true;
  }

  /** The page is clean, so the cache may evict it. */
  private list(page: number): void {
    if ((this.marks[page]! & listedMark) !== 0) return;
    this.marks[page] = this.marks[page]! | listedMark;
    this.cache.list(this.id, page);
  }

  /**
   * Starts a freeze. Pages written early stay where they are. Lists the dirty pages in page order; the units they had
   * are dead.
   * @param refsPerIndex - Pages per page-index block of this checkpoint.
   */
  freezeDirty(space: PageSpace, refsPerIndex: number): void {
    assert(this.gathered === this.frozenCount, "the freeze before was written out");
    const { refs, detours, ref } = this;
    refs.extend(this.pageCount());
    this.refsPerIndex = refsPerIndex;
    this.indexDirty = new Uint8Array(Math.ceil(refs.length / refsPerIndex));
    for (let page = detours.next(0); page >= 0; page = detours.next(page + 1)) {
      const unit = detours.locate(page, ref);
      this.placePage(page, ref[0]!, unit);
      refs.set(page, ref[0]!, ref, 1);
      detours.remove(page);
    }
    this.frozenCount = 0;
    this.gathered = 0;
    for (let page = this.nextChanged(0); page >= 0; page = this.nextChanged(page + 1)) {
      if (refs.address(page) !== 0) space.kill(refs.address(page));
      this.freezePage(page);
      this.changedPages -= 1;
    }
    assert(this.changedPages === 0, "dirty pages were counted");
  }

  /** Continues it: adds the pages that did not change and lie in blocks to be emptied. */
  freezeMoved(space: PageSpace): void {
    const pages = this.pageCount();
    for (let page = 0; page < pages; page += 1) {
      const state = this.pageStates[page]!;
      if (state !== clean && state !== absent) continue;
      const address = this.refs.address(page);
      if (!space.moves(address)) continue;
      space.kill(address);
      this.freezePage(page);
      if (state === clean) continue;
      // Read before it is gathered: see moved-pages.ts.
      this.pageStates[page] = moving;
      this.refs.copy(page, this.ref, 0);
      this.detours.set(page, address, this.refs.unit(page), this.ref, 1);
      this.movingPages += 1;
    }
  }

  private freezePage(page: number): void {
    if (this.frozenCount === this.frozenPages.length) {
      const larger = new Uint32Array(this.frozenPages.length * 2);
      larger.set(this.frozenPages);
      this.frozenPages = larger;
    }
    this.frozenPages[this.frozenCount] = page;
    this.frozenCount += 1;
    this.pageStates[page] = frozen;
  }

  /** True if the page is only on disk. */
  isAbsent(page: number): boolean {
    return this.pageStates[page]! < clean;
  }

  /** True when the page is to be written elsewhere and has to be read first. */
  isMoving(page: number): boolean {
    return this.pageStates[page] === moving;
  }

  frozenPage(index: number): number {
    assert(index < this.frozenCount, "the page was frozen");
    return this.frozenPages[index]!;
  }

  /**
   * Gives `count` frozen pages, from the `first` of the freeze on, the units of a block from `unit` on. The
   * checksums in their references follow when they are written.
   */
  place(first: number, count: number, address: number, unit: number): void {
    assert(first + count <= this.frozenCount, "the pages were frozen");
    for (let index = 0; index < count; index += 1) {
      this.placePage(this.frozenPages[first + index]!, address, unit + index);
    }
  }

  private placePage(page: number, address: number, unit: number): void {
    this.refs.place(page, address, unit);
    this.indexDirty[Math.floor(page / this.refsPerIndex)] = 1;
  }

  /** Copies the next frozen page, as it was at the freeze, to target[at …). Returns its number. */
  gather(target: Uint32Array, at: number): number {
    const page = this.frozenPage(this.gathered);
    this.gathered += 1;
    if ((this.marks[page]! & copiedMark) !== 0) {
      this.copies.give(this.copyOf[page]!, target, at);
      this.marks[page] = this.marks[page]! & ~copiedMark;
      return page;
    }
    assert(this.pageStates[page] === frozen, "a frozen page stays so until it is gathered");
    copyPage(target, at, this.slabWords[page >>> this.slabPagesLog2]!, this.pageOffset(page));
    this.pageStates[page] = clean;
    this.list(page);
    return page;
  }

  /** At start: rows and pages as of a checkpoint; their content follows by `restorePage`. */
  restore(rows: number): void {
    assert(this.rows === 0, "restored once, at start");
    this.count += rows;
    this.opFirstRow = this.count;
    this.cache.expect(this.id, this.pageCount());
    this.reserve(this.pageCount());
    this.absentPages = this.pageCount();
    this.complete = this.absentPages === 0;
  }

  /** The page comes back into memory, as it is on disk. */
  restorePage(page: number, source: Uint32Array, at: number): void {
    copyPage(this.slabWords[page >>> this.slabPagesLog2]!, this.pageOffset(page), source, at);
    this.cache.entered(this.id);
    this.absentPages -= 1;
    this.complete = this.absentPages === 0;
    if (this.pageStates[page] === moving) {
      this.movingPages -= 1;
      this.detours.remove(page);
      this.marks[page] = this.marks[page]! | movedMark;
      this.pageStates[page] = frozen;
      return;
    }
    assert(this.pageStates[page] === absent, "the page was on disk alone");
    this.pageStates[page] = clean;
    this.list(page);
  }

  /** Word index of a page in its slab. */
  private pageOffset(page: number): number {
    return (page & ((1 << this.slabPagesLog2) - 1)) * pageWords;
  }
}
