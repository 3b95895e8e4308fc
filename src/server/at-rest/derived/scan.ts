/** Walks whole tables of a checkpoint, a chunk at a time, and reports how far a check has come. */
import type { Disk, Work } from "../../../ledger/books/disk.ts";
import { RowPlaces } from "../../../ledger/indexes/row-places.ts";
import type { AppendTable, PagedTable } from "../../../ledger/store.ts";

/** Tests shrink them. No result depends on them. */
export interface ScanLimits {
  readonly chunkRows: number;
  /** Filters stay in memory until they have so many slices. */
  readonly slicesMax: number;
}

/** The slices take about 18 MiB. */
export const scanLimits: ScanLimits = { chunkRows: 8192, slicesMax: 8192 };

export type VisitRow = (words: Uint32Array, at: number, row: number) => void;

export const rowsIn = ({ count, firstRow }: AppendTable | PagedTable): number => count - firstRow;

export class Scan {
  private done = 0;

  /** @param all - The rows and index entries that the check will visit. */
  constructor(
    readonly disk: Disk,
    readonly limits: ScanLimits,
    private readonly all: number,
    private readonly onProgress: (done: number, all: number) => void,
  ) {}

  readonly advance = (rows: number): void => {
    this.done += rows;
    this.onProgress(this.done, this.all);
  };

  /** @param beside - A table with the same row numbers. Its row is in memory during each visit. */
  *rows(table: AppendTable, visit: VisitRow, beside: PagedTable | null = null): Work {
    const { disk } = this;
    const chunkRows = Math.min(this.limits.chunkRows, rowsIn(table));
    const words = new Uint32Array(chunkRows * table.rowWords);
    for (let row = table.firstRow; row < table.count;) {
      const count = yield* disk.fetchRun(table, row, chunkRows, words);
      if (beside !== null) yield* this.bring(beside, row, row + count);
      for (let index = 0; index < count; index += 1, row += 1)
        visit(words, index * table.rowWords, row);
      this.advance(count);
    }
  }

  *pagedRows(table: PagedTable, visit: VisitRow): Work {
    const places = new RowPlaces(table.slabShift, table.firstRow);
    for (let row = table.firstRow; row < table.count;) {
      const count = Math.min(this.limits.chunkRows, table.count - row);
      yield* this.bring(table, row, row + count);
      for (const end = row + count; row < end; row += 1)
        visit(table.slabWords[places.slab(row)]!, (places.index(row) * table.rowSize) / 4, row);
      this.advance(count);
    }
  }

  private *bring(table: PagedTable, first: number, end: number): Work {
    this.disk.store.release();
    table.wantRange(first, end);
    yield* this.disk.bring();
  }
}
