/**
 * Bounds the memory of changed pages. When an op ends with more of them than the cluster's budget, the excess is written
 * to new page blocks. Those pages are then clean and may be evicted, and the next checkpoint refers to their blocks.
 *
 * A hand sweeps over the tables in page order and takes the changed pages that it meets. It returns to the start at
 * every freeze, so a replica that restarts from a checkpoint chooses the same pages. The order in which an op changed
 * its pages has no influence.
 *
 * Invariants:
 * - Which pages go to which addresses depends only on the ops and the settings.
 * - The op waits until its blocks are written. So no page changes in between, and a later checkpoint's sync covers them.
 * - Nothing durable refers to these blocks before that checkpoint. After a crash, replay writes them again.
 */
import { assert } from "../../core/assert.ts";
import { dataFormat } from "../../core/data-format.ts";
import type { FormatSettings } from "../../core/format-level.ts";
import { pagesPerBlock, pageWords } from "../format.ts";
import type { Grid, GridClient } from "../grid/grid.ts";
import { nameUnit, sealPages } from "./page-block.ts";
import type { PageSpace } from "./page-space.ts";
import type { PagedTable } from "./paged-table.ts";

export class EarlyWrites implements GridClient {
  /** Pages written early since the last freeze. */
  pagesSinceFreeze = 0;
  /** More than one op can change, so a surplus always shrinks. It limits the pause after the budget was lowered. */
  private readonly pagesMax: number = dataFormat.earlyPagesMax;
  private handTable = 0;
  private handPage = 0;
  /** The pages of the op that is ending, with their tables, and the addresses of their blocks. */
  private pages = new Uint32Array(0);
  private tableIds = new Uint8Array(0);
  private addresses = new Uint32Array(0);
  private count = 0;
  private op = 0;
  private blocksStarted = 0;
  private blocksWritten = 0;

  /** @param tables - By their ids. */
  constructor(
    private readonly grid: Grid,
    private readonly tables: readonly PagedTable[],
    private readonly space: PageSpace,
  ) {}

  /** Pages that changed since they were last frozen or written. */
  get changedPages(): number {
    let pages = 0;
    for (let id = 0; id < this.tables.length; id += 1) pages += this.tables[id]!.changedPages;
    return pages;
  }

  /** The blocks of the last op are on disk. */
  get done(): boolean {
    return this.blocksWritten * pagesPerBlock >= this.count;
  }

  /** At the end of an op: decides how many pages are written. Returns the number of blocks that `place` acquires. */
  plan(op: number, { level, changedPagesMax }: FormatSettings): number {
    assert(this.done, "the op before has waited for its blocks");
    const changed = this.changedPages;
    const excess = level.writesPagesEarly ? Math.max(0, changed - changedPagesMax) : 0;
    // Whole blocks, if that many pages have changed.
    const blocks = Math.min(
      Math.ceil(excess / pagesPerBlock),
      Math.floor(this.pagesMax / pagesPerBlock),
    );
    this.count = Math.min(changed, blocks * pagesPerBlock);
    this.op = op;
    this.blocksStarted = 0;
    this.blocksWritten = 0;
    return blocks;
  }

  /** Chooses the pages and gives their blocks addresses. */
  place(): void {
    const { count, space } = this;
    if (count > this.pages.length) {
      const length = 2 ** Math.ceil(Math.log2(count));
      this.pages = new Uint32Array(length);
      this.tableIds = new Uint8Array(length);
      this.addresses = new Uint32Array(Math.ceil(length / pagesPerBlock));
    }
    for (let index = 0; index < count; index += 1) {
      const page = this.nextChanged();
      this.pages[index] = page;
      this.tableIds[index] = this.handTable;
      const address = this.tables[this.handTable]!.addressOf(page);
      if (address !== 0) space.kill(address);
    }
    for (let first = 0; first < count; first += pagesPerBlock) {
      const address = this.grid.acquire();
      space.place(address, Math.min(pagesPerBlock, count - first));
      this.addresses[first / pagesPerBlock] = address;
    }
    this.pagesSinceFreeze += count;
    this.grid.counters.pagesWrittenEarly += count;
  }

  /** Moves the hand past the next changed page, and returns that page. */
  private nextChanged(): number {
    for (let tables = 0; ; tables += 1) {
      assert(tables <= this.tables.length, "changed pages were counted");
      const page = this.tables[this.handTable]!.nextChanged(this.handPage);
      this.handPage = page + 1;
      if (page >= 0) return page;
      this.handTable = (this.handTable + 1) % this.tables.length;
    }
  }

  /** Starts writes, as long as the grid accepts them. */
  writePlaced(): void {
    while (this.blocksStarted * pagesPerBlock < this.count) {
      const address = this.addresses[this.blocksStarted]!;
      if (!this.grid.canWrite(address)) return;
      this.write(address, this.blocksStarted * pagesPerBlock);
      this.blocksStarted += 1;
    }
  }

  private write(address: number, first: number): void {
    const { grid, tables, tableIds, pages } = this;
    const { words } = grid.staging;
    const wordAt = grid.nextStaging();
    const count = Math.min(pagesPerBlock, this.count - first);
    for (let unit = 1; unit <= count; unit += 1) {
      const table = tables[tableIds[first + unit - 1]!]!;
      const page = pages[first + unit - 1]!;
      table.copyChanged(page, words, wordAt + unit * pageWords);
      nameUnit(words, wordAt, unit, table.id, page);
    }
    sealPages(grid, address, this.op, count);
    for (let unit = 1; unit <= count; unit += 1) {
      const table = tables[tableIds[first + unit - 1]!]!;
      table.writtenEarly(pages[first + unit - 1]!, address, unit, words, wordAt);
    }
    grid.writeStaged(address, this, 0);
  }

  blockWritten(): void {
    this.blocksWritten += 1;
  }

  /** A freeze has taken all changed pages. */
  frozen(): void {
    assert(this.done, "a freeze follows the end of its op");
    this.pagesSinceFreeze = 0;
    this.handTable = 0;
    this.handPage = 0;
  }
}
