/**
 * Loads a checkpoint's partial blocks into memory, and as many of each table's last pages as its cache holds. Other
 * pages are not read, so the time of a start does not grow with them. Each page is found through its block's directory,
 * and is accepted only if the page's own reference points there.
 */

import { assert } from "../../core/assert.ts";
import { BlockType, pageWords } from "../format.ts";
import { AddressSet } from "../grid/address-set.ts";
import type { BlockRequest, BlockSource } from "../grid/block-reader.ts";
import type { DamagedBlock } from "../options.ts";
import type { AppendTable } from "../tables/append-table.ts";
import type { PageCache } from "../tables/page-cache.ts";
import type { PageSpace } from "../tables/page-space.ts";
import type { PagedTable } from "../tables/paged-table.ts";
import type { CheckpointState } from "./checkpoint-state.ts";
import { forEachLivePage, RefCursor, requestPage, Visit } from "./ref-cursor.ts";

export class StateLoader implements BlockSource {
  private readonly cursor: RefCursor;
  /** By table: the first page to load. */
  private readonly firstPages: readonly number[];
  /** The next page whose block is requested, and the blocks requested so far. */
  private table = 0;
  private page = 0;
  private readonly requested = new AddressSet();
  private pagesLoaded = 0;
  private damagedBlocks = 0;
  private firstDamage = "";

  constructor(
    private readonly state: CheckpointState,
    private readonly append: readonly AppendTable[],
    private readonly paged: readonly PagedTable[],
    space: PageSpace,
    cache: PageCache,
    private readonly onDamaged: (block: DamagedBlock) => void,
  ) {
    this.cursor = new RefCursor(state, Visit.tails);
    for (let index = 0; index < append.length; index += 1) {
      const { rows, blocks } = state.append[index]!;
      append[index]!.restore(rows, blocks);
    }
    for (let index = 0; index < paged.length; index += 1) {
      const { rows, refs } = state.paged[index]!;
      paged[index]!.restore(rows);
      for (let page = 0; page < refs.length; page += 1) space.add(refs.address(page));
    }
    // The last page is always loaded, because rows are appended to it.
    this.firstPages = state.paged.map(({ id, pages }) =>
      Math.max(0, pages - Math.max(1, cache.limitOf(id))),
    );
  }

  next(request: BlockRequest): boolean {
    if (this.cursor.next(request)) return true;
    for (; this.table < this.state.paged.length; this.table += 1, this.page = 0) {
      const part = this.state.paged[this.table]!;
      this.page = Math.max(this.page, this.firstPages[this.table]!);
      for (; this.page < part.pages; this.page += 1) {
        if (!this.requested.add(part.refs.address(this.page))) continue;
        requestPage(part, this.page, request);
        return true;
      }
    }
    return false;
  }

  received(request: BlockRequest, words: Uint32Array, at: number): void {
    if (request.type === BlockType.pages) {
      this.receivePages(request, words, at);
      return;
    }
    const table = this.append.find((candidate) => candidate.id === request.table);
    assert(table !== undefined, "requests name known tables");
    table.restoreTail(words, at);
  }

  private receivePages(request: BlockRequest, words: Uint32Array, at: number): void {
    forEachLivePage(this.state, request, words, at, (table, page, unit) => {
      if (page < this.firstPages[table]!) return;
      this.paged[table]!.restorePage(page, words, at + unit * pageWords);
      this.pagesLoaded += 1;
    });
  }

  damaged(_request: BlockRequest, block: DamagedBlock): void {
    this.damagedBlocks += 1;
    if (this.damagedBlocks === 1) this.firstDamage = `${block.name}: ${block.reason}`;
    this.onDamaged(block);
  }

  /** After reading: null, or what is missing. */
  result(): string | null {
    if (this.damagedBlocks > 0) {
      const others = this.damagedBlocks - 1;
      return `${this.firstDamage}${others > 0 ? ` (and ${others} more)` : ""}.`;
    }
    let pages = 0;
    for (const part of this.state.paged) pages += part.pages - this.firstPages[part.id]!;
    if (this.pagesLoaded === pages) return null;
    return `${pages - this.pagesLoaded} pages are not in their blocks: this is a bug; keep a copy of the data file and the log.`;
  }
}
