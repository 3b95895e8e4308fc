/**
 * Finds the rows that match one filter, for queries of transfers and of accounts. It first finds both ends of the
 * filter's time range, then walks the indexes with cursors, slice by slice. Ops may complete between two slices. The
 * cursors are then reopened at the row they had reached.
 */
import { AttributeConditions } from "./conditions.ts";
import { Filter } from "./filter.ts";
import type { LedgerState } from "./ledger-state.ts";
import { RowScan } from "./row-scan.ts";
import type { RowTimes } from "./row-times.ts";
import { filterSteps, Progress, sliceSteps } from "./slice.ts";
import { noRow, paused, type QueryStore, unread } from "./store.ts";
import { TimeSearch } from "./time-search.ts";

interface FilterScanOptions {
  readonly state: LedgerState;
  readonly reads: QueryStore;
  /** The indexes for the filter's attribute conditions. */
  readonly indexes: ConstructorParameters<typeof AttributeConditions>[0];
  readonly times: RowTimes;
  /** If null, the scan uses only memory and ends at `Progress.reading`. */
  readonly onFetched: (() => void) | null;
  /** Adds the cursors to a started scan. Returns false if nothing can match. */
  readonly open: () => boolean;
}

export class FilterScan {
  readonly filter = new Filter();
  readonly rows = new RowScan();
  readonly conditions: AttributeConditions;
  private readonly search: TimeSearch;
  /** The rows left to scan, and the version of the indexes when the cursors were opened. */
  private first = 0;
  private last = 0;
  private openedAt = 0;

  constructor(private readonly options: FilterScanOptions) {
    const { indexes, reads, onFetched } = options;
    this.search = new TimeSearch(reads, 2, onFetched);
    this.conditions = new AttributeConditions(indexes, reads);
  }

  beginSlice(): void {
    this.rows.stepsLeft = sliceSteps;
  }

  /** Whether the slice has room for another filter. */
  takesFilter(): boolean {
    if (this.rows.stepsLeft <= 0) return false;
    this.rows.stepsLeft -= filterSteps;
    return true;
  }

  /** Starts the search for the filter's time range. Call it after reading the filter. */
  seekRange(): void {
    const { filter, search } = this;
    search.begin(this.options.times);
    if (filter.hasMin) search.add(filter.min, 0);
    if (filter.hasMax) search.add(filter.max, 0);
  }

  /** Returns false while a read is in flight. */
  findRange(): boolean {
    return this.search.step();
  }

  /**
   * Starts scanning the rows from `first` to `last` that are in the filter's range.
   * @returns False if nothing can match.
   */
  begin(first: number, last: number): boolean {
    const { filter, search } = this;
    this.first = filter.hasMin ? Math.max(first, search.firstAtOrAbove(0)) : first;
    this.last = last;
    if (filter.hasMax) this.last = Math.min(last, search.lastAtOrBelow(filter.hasMin ? 1 : 0));
    return this.open();
  }

  private open(): boolean {
    const { state, open } = this.options;
    this.rows.begin(this.first, this.last, !this.filter.reversed);
    this.openedAt = state.indexes.changes;
    return open();
  }

  /** Call before `next` in each slice. @param changed - Reopen the cursors even if the indexes are unchanged. */
  refresh(changed = false): void {
    const { rows } = this;
    if (!changed && this.openedAt === this.options.state.indexes.changes) return;
    if (rows.finished) return;
    if (rows.ascending) this.first = rows.position;
    else this.last = rows.position;
    this.open();
  }

  /** The next row, or the reason why there is none now (see `progressOf`). */
  next(): number {
    const { rows } = this;
    const { onFetched } = this.options;
    for (;;) {
      const row = rows.nextRow();
      if (row !== unread) return row;
      if (onFetched === null || !rows.read(onFetched)) return unread;
    }
  }
}

/** How the slice or the scan ends when `next` returns no row. Null if it returns a row. */
export function progressOf(row: number): number | null {
  if (row === noRow) return Progress.done;
  if (row === paused) return Progress.more;
  return row === unread ? Progress.reading : null;
}
