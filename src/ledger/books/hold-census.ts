/**
 * The holds of all books that were open at one moment, by day and row, which is the order of lists. No hold opens again,
 * so a list at that moment or a later one may pass every older record that the census lacks.
 */
import { dayBits } from "../../protocol/books/format.ts";
import type { Page } from "./page.ts";

/** They take 8 MiB. With more, the census passes nothing. */
const holdsMax = 2 ** 20;
/** A position is one exact number of day and row. So a census also passes nothing once records take 4 TiB. */
const rowRange = 2 ** (53 - dayBits);

export class HoldCensus {
  isOverfull: boolean;
  private count = 0;
  private positions = new Float64Array(8);

  /** @param cells - Those that existed at its moment. */
  constructor(readonly cells: number) {
    this.isOverfull = cells >= rowRange;
  }

  /** In any order, and perhaps twice. */
  add(day: number, row: number): void {
    if (this.count === holdsMax) this.isOverfull = true;
    if (this.isOverfull) return;
    if (this.count === this.positions.length) {
      const positions = new Float64Array(2 * this.count);
      positions.set(this.positions);
      this.positions = positions;
    }
    this.positions[this.count] = day * rowRange + row;
    this.count += 1;
  }

  /** After the last `add`. */
  sort(): void {
    this.positions = this.positions.subarray(0, this.count).sort();
  }

  /** Moves the page to the next position at which an open hold may be. Returns false if it is at one. */
  skip(page: Page): boolean {
    const { from, step } = page;
    const isBehind = this.cells < page.cells;
    if (this.isOverfull || (isBehind && page.row >= this.cells)) return false;
    const here = from * rowRange + Math.min(page.row, this.cells);
    const next = this.positions[step > 0 ? this.countBefore(here) : this.countBefore(here + 1) - 1];
    if (next === here) return false;
    const day = next === undefined ? page.through + step : Math.floor(next / rowRange);
    // A later hold may have any date, so a census that is behind cannot pass a whole day.
    if (isBehind && day !== from) page.moveTo(from, step > 0 ? this.cells : -1);
    else page.moveTo(day, (next ?? 0) % rowRange);
    return true;
  }

  private countBefore(position: number): number {
    let low = 0;
    for (let high = this.count; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.positions[middle]! < position) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
