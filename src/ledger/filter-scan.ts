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
  /** Of the conditions that a filter has. */
  readonly indexes: ConstructorParameters<typeof AttributeConditions>[0];
  readonly times: RowTimes;
  /** Null: only what is in memory is looked at; `Progress.reading` is the end then. */
  readonly onFetched: (() => void) | null;
  /** Adds the cursors to a scan that has begun. False: there is nothing to find. */
  readonly open: () => boolean;
}

export class FilterScan {
  readonly filter = new Filter();
  readonly rows = new RowScan();
  readonly conditions: AttributeConditions;
  private readonly search: TimeSearch;
  /** The rows that are left to be scanned, and what the indexes were like when cursors were opened there. */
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

  /** The filter was read: its range is to be sought. */
  seekRange(): void {
    const { filter, search } = this;
    search.begin(this.options.times);
    if (filter.hasMin) search.add(filter.min, 0);
    if (filter.hasMax) search.add(filter.max, 0);
  }

  /** False: a read is under way. */
  findRange(): boolean {
    return this.search.step();
  }

  /**
   * Begins with the rows of the filter's range from `first` to `last`.
   * @returns False when there is nothing to find.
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

  /** Before `next`, in each slice. @param changed - The cursors are good no more, whatever the indexes say. */
  refresh(changed = false): void {
    const { rows } = this;
    if (!changed && this.openedAt === this.options.state.indexes.changes) return;
    if (rows.finished) return;
    if (rows.ascending) this.first = rows.position;
    else this.last = rows.position;
    this.open();
  }

  /** The next row; or why there is none in this moment, for `progressOf`. */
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

/** How a slice ends, or the scan, when `next` gives no row; null when it does. */
export function progressOf(row: number): number | null {
  if (row === noRow) return Progress.done;
  if (row === paused) return Progress.more;
  return row === unread ? Progress.reading : null;
}
