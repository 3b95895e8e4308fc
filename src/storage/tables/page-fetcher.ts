/**
 * Loads the pages that a request asked for back into memory, many at a time. If one or two pages of a block are wanted,
 * it reads only those. If more are wanted, or a page fails verification, it reads the whole block, once. One fetch runs
 * at a time.
 */
import { assert } from "../../core/assert.ts";
import { BlockType, directoryAt, pageWords, refWords } from "../format.ts";
import type { BlockCache } from "../grid/block-cache.ts";
import { BlockGroups } from "../grid/block-groups.ts";
import type { BlockRequest } from "../grid/block-reader.ts";
import type { CachedReader, CachedSource } from "../grid/cached-reader.ts";
import type { Grid } from "../grid/grid.ts";
import type { PageCache } from "./page-cache.ts";
import { type PageRead, PageReader, pagesApartMax } from "./page-reader.ts";

/** Blocks of which single pages are read at the same time. */
const readsMax = 64;

export class PageFetcher implements CachedSource {
  /** Blocks, with the wanted pages in them as indexes into the cache's list. */
  private readonly groups = new BlockGroups(1024);
  private groupNext = 0;
  /** Groups whose blocks are read whole. */
  private readonly whole: number[] = [];
  private wholeNext = 0;
  private readonly pageReader: PageReader;
  private readonly ref = new Uint32Array(refWords);
  private onDone: (() => void) | null = null;
  private readonly onRead: () => void;

  constructor(
    grid: Grid,
    private readonly pages: PageCache,
    private readonly cache: BlockCache,
    private readonly reader: CachedReader,
  ) {
    this.pageReader = new PageReader(grid, readsMax, (read) => this.pagesRead(read));
    this.onRead = () => this.finish();
  }

  /** Returns true if all wanted pages are in memory; otherwise calls `onDone` later, never synchronously. */
  bring(onDone: () => void): boolean {
    assert(this.onDone === null, "one fetch at a time");
    const { pages, cache, groups, ref } = this;
    const count = pages.wantedCount;
    if (count === 0) return true;
    groups.begin(count);
    this.groupNext = 0;
    this.whole.length = 0;
    this.wholeNext = 0;
    for (let index = 0; index < count; index += 1) {
      const entry = pages.wanted[index]!;
      if (this.came(entry)) continue;
      const unit = pages.tableOf(entry).locate(pages.pageOf(entry), ref);
      const slot = cache.find(ref[0]!);
      if (slot < 0) groups.add(ref[0]!, index);
      else {
        const { words } = cache.piece(slot);
        const at = cache.wordAt(slot);
        this.take(entry, unit, words, at, at + unit * pageWords);
      }
    }
    if (groups.length === 0) {
      pages.wantedCount = 0;
      return true;
    }
    this.onDone = onDone;
    this.readPages();
    this.readBlocks();
    return false;
  }

  /** @param at - The position of page `unit` of the block whose first page is at `blockAt`. */
  private take(entry: number, unit: number, words: Uint32Array, blockAt: number, at: number): void {
    const table = this.pages.tableOf(entry);
    const page = this.pages.pageOf(entry);
    assert(words[blockAt + directoryAt(unit)] === table.id, "the block names the page's table");
    assert(words[blockAt + directoryAt(unit) + 1] === page, "the block names the page");
    this.pages.counters.pagesFetched += 1;
    table.arrived(page, words, at);
  }

  /** Starts as many reads of single pages as the limit allows. After the last one, reads whole blocks. */
  private readPages(): void {
    while (this.groupNext < this.groups.length) {
      if (this.groupCame(this.groupNext)) {
        this.groupNext += 1;
        continue;
      }
      if (this.isWhole(this.groupNext)) {
        this.whole.push(this.groupNext);
      } else {
        const read = this.pageReader.take();
        if (read === null) return;
        this.startPages(read, this.groupNext);
      }
      this.groupNext += 1;
    }
  }

  private isWhole(group: number): boolean {
    const { head, next } = this.groups;
    let pages = 0;
    for (let index = head[group]!; index >= 0; index = next[index]!) {
      if (!this.came(this.pages.wanted[index]!)) pages += 1;
    }
    return pages > pagesApartMax;
  }

  private startPages(read: PageRead, group: number): void {
    const { groups, pages } = this;
    read.tag = group;
    read.count = 0;
    for (let index = groups.head[group]!; index >= 0; index = groups.next[index]!) {
      const entry = pages.wanted[index]!;
      if (this.came(entry)) continue;
      read.units[read.count] = pages.tableOf(entry).locate(pages.pageOf(entry), read.ref);
      read.pageTags[read.count] = entry;
      read.count += 1;
    }
    this.pageReader.start(read);
  }

  private pagesRead(read: PageRead): void {
    if (read.sound) {
      const { words } = this.pageReader.buffer;
      for (let place = 0; place < read.count; place += 1) {
        const unit = read.units[place]!;
        this.take(read.pageTags[place]!, unit, words, read.wordAt, read.pageAt(place));
      }
    } else {
      this.whole.push(read.tag);
    }
    this.readPages();
    this.readBlocks();
  }

  /** When the reads of pages are over: reads what is left, or ends the fetch. */
  private readBlocks(): void {
    if (this.pageReader.busy) return;
    this.passCame();
    if (this.wholeNext < this.whole.length) this.reader.run(this, this.onRead);
    else this.finish();
  }

  private passCame(): void {
    const { whole } = this;
    while (this.wholeNext < whole.length && this.groupCame(whole[this.wholeNext]!)) {
      this.wholeNext += 1;
    }
  }

  /**
   * moved-pages.ts may have loaded a moving page since it was requested, but not the other pages of its block. The
   * page's reference then names its new block, which this request must not read.
   */
  private came(entry: number): boolean {
    return this.pages.tableOf(entry).isThere(this.pages.pageOf(entry));
  }

  /** True if all wanted pages of the block arrived. */
  private groupCame(group: number): boolean {
    const { head, next } = this.groups;
    let all = true;
    for (let index = head[group]!; index >= 0; index = next[index]!) {
      if (!this.came(this.pages.wanted[index]!)) all = false;
    }
    return all;
  }

  next(request: BlockRequest): boolean {
    const { groups, pages } = this;
    this.passCame();
    if (this.wholeNext === this.whole.length) return false;
    const group = this.whole[this.wholeNext]!;
    this.wholeNext += 1;
    let index = groups.head[group]!;
    while (this.came(pages.wanted[index]!)) index = groups.next[index]!;
    const entry = pages.wanted[index]!;
    const table = pages.tableOf(entry);
    const page = pages.pageOf(entry);
    table.locate(page, request.ref);
    request.type = BlockType.pages;
    request.table = table.id;
    request.first = page * 2 ** table.pageShift;
    request.count = 1 << table.pageShift;
    request.tag = group;
    return true;
  }

  received(request: BlockRequest, words: Uint32Array, at: number): void {
    const { groups, pages, ref } = this;
    for (let index = groups.head[request.tag]!; index >= 0; index = groups.next[index]!) {
      const entry = pages.wanted[index]!;
      if (this.came(entry)) continue;
      const unit = pages.tableOf(entry).locate(pages.pageOf(entry), ref);
      this.take(entry, unit, words, at, at + unit * pageWords);
    }
  }

  private finish(): void {
    const { onDone } = this;
    assert(onDone !== null, "a running fetch has an owner");
    this.onDone = null;
    this.pages.wantedCount = 0;
    onDone();
  }
}
