/**
 * Lets a list of names pass settings that later ones have replaced. A list notes each long run of them as a *gap*, and
 * later lists with the same conditions skip it. So the replaced versions are visited once after a start.
 *
 * Invariants:
 * - Every record of the list within a gap was replaced by a record before the cell `since`.
 * - The gaps of a list are in order, and do not touch.
 * - All of this is in memory and decides only where a page ends. Replicas may differ.
 */
import type { Disk } from "./disk.ts";
import type { Page } from "./page.ts";

/** The one that was used longest ago makes room, and within a list the gap with the fewest records. */
const listsMax = 64;
const gapsMax = 1024;
/** A shorter run is only kept as part of another. */
const recordsMin = 16;

interface Gap {
  /** Rows, without `end`. */
  first: number;
  end: number;
  since: number;
  records: number;
}

export class NameGaps {
  private readonly lists = new Map<string, Gap[]>();
  /** Of the list in progress. */
  private key = "";
  private gaps: Gap[] = [];

  constructor(
    private readonly disk: Disk,
    private readonly page: Page,
  ) {}

  begin(terms: readonly number[]): this {
    this.key = terms.join();
    this.gaps = this.lists.get(this.key) ?? [];
    if (this.lists.delete(this.key)) this.lists.set(this.key, this.gaps);
    return this;
  }

  skip(): boolean {
    const { page } = this;
    const gap = this.gaps[this.countEndedBy(page.row)];
    if (gap === undefined || gap.first > page.row || gap.since > page.cells || page.from > 0)
      return false;
    page.moveTo(0, gap.end);
    return true;
  }

  /** All of the list's records in these rows were replaced at the page's moment. */
  add(firstRow: number, endRow: number, records: number): void {
    const { gaps, lists } = this;
    const gap = { first: firstRow, end: endRow, since: this.page.cells, records };
    const first = this.countEndedBy(gap.first - 1);
    let end = first;
    for (; end < gaps.length && gaps[end]!.first <= gap.end; end += 1) {
      const other = gaps[end]!;
      gap.first = Math.min(gap.first, other.first);
      gap.end = Math.max(gap.end, other.end);
      gap.since = Math.max(gap.since, other.since);
      gap.records += other.records;
    }
    if (end === first && records < this.disk.chunkRows(recordsMin)) return;
    gaps.splice(first, end - first, gap);
    if (gaps.length > gapsMax) {
      const least = gaps.reduce((a, b) => (b.records < a.records ? b : a));
      gaps.splice(gaps.indexOf(least), 1);
    }
    lists.set(this.key, gaps);
    if (lists.size > listsMax) lists.delete(lists.keys().next().value!);
  }

  private countEndedBy(row: number): number {
    let low = 0;
    for (let high = this.gaps.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.gaps[middle]!.end <= row) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
