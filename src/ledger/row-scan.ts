/**
 * Yields the rows that meet all conditions of a filter, in order, from the indexes alone. Each condition has a cursor
 * over its matching rows. The cursors leapfrog in row order, starting with the one that has the fewest rows. Without a
 * condition, every row in the time range qualifies.
 *
 * The result is a superset: attribute conditions are checked again on the row. So the scan omits a condition that
 * matches far more rows than another.
 *
 * A cursor may need a block from disk. The scan then stops in the middle of a step: `read` loads the block, and
 * `nextRow` resumes.
 *
 * Where the rows of two conditions alternate closely, leaps are short and cost more than they save. The two cursors
 * then scan what both have in memory in one call, up to the next common row (`IndexCursor.pass`).
 *
 * Conditions whose rows alternate but never coincide may take millions of steps without a result. So the scan has a
 * step budget and reports when it is used up. Given more steps, it resumes.
 */
import { assert } from "../core/assert.ts";
import { type IndexCursor, noRow, paused, unread } from "./store.ts";

/** Account, three kinds of user data, ledger, code. */
const conditionsMax = 6;

/**
 * A condition that matches this many times more rows than the most selective one is checked on the rows instead. Index
 * blocks are read one by one, while rows are read many at a time.
 */
const longFactor = 64;

/** After `apartMax` mismatches, the scan tests whether they were close: at most `closeRows` rows apart on average. */
const apartMax = 8;
const closeRows = 16;
/** Cost of one `pass`, in steps. */
const passSteps = 24;

/** A walk over the rows that meet a condition, in one direction; as `IndexCursor` of store.ts. */
interface RowCursor {
  /** The nearest row at or beyond `target` in the direction of the walk, `noRow`, or `unread`. */
  seek(target: number): number;
  read(onDone: () => void): boolean;
}

export class RowScan {
  /** Direction of the walk, and where cursors are to be opened. */
  ascending = true;
  start = 0;
  /** Steps left. The owner refills them. */
  stepsLeft = 0;
  /** There are no more rows. */
  finished = true;

  /** One per condition. Those in use are sorted by length. */
  private readonly cursors: (RowCursor | null)[] = [];
  /** The cursors that can `pass` rows together. */
  private readonly walkers: (IndexCursor | null)[] = [];
  private readonly counts = new Float64Array(conditionsMax);
  private readonly needed = new Uint8Array(conditionsMax);
  private readonly order = new Uint8Array(conditionsMax);
  private conditions = 0;
  private last = 0;
  /** The target row, how many cursors are on it, and which cursor moves next. */
  private target = 0;
  private agreed = 0;
  private condition = 0;
  /** Mismatches since `apartFrom`: rows that not all cursors had. */
  private apart = 0;
  private apartFrom = 0;

  constructor() {
    for (let index = 0; index < conditionsMax; index += 1) {
      this.cursors.push(null);
      this.walkers.push(null);
    }
  }

  /** Starts a scan over the rows from `first` to `last`, with no conditions yet. */
  begin(first: number, last: number, ascending: boolean): void {
    this.ascending = ascending;
    this.start = this.ascending ? first : last;
    this.last = this.ascending ? last : first;
    this.finished = first > last;
    this.conditions = 0;
    this.target = this.start;
    this.agreed = 0;
    this.condition = 0;
    this.apart = 0;
    this.apartFrom = this.start;
  }

  /**
   * Adds a condition.
   * @param cursor - Opened at `start`.
   * @param count - The approximate number of rows that meet it.
   * @param needed - The scan must keep it, because it is not checked on the row.
   * @param walker - The underlying index cursor, if there is exactly one.
   */
  add(cursor: RowCursor, count: number, needed: boolean, walker: IndexCursor | null = null): void {
    const condition = this.conditions;
    assert(condition < conditionsMax, "there are so many conditions");
    this.cursors[condition] = cursor;
    this.walkers[condition] = walker;
    this.counts[condition] = count;
    this.needed[condition] = needed ? 1 : 0;
    let place = condition;
    while (place > 0 && this.counts[this.order[place - 1]!]! > count) {
      this.order[place] = this.order[place - 1]!;
      place -= 1;
    }
    this.order[place] = condition;
    this.conditions += 1;
  }

  /** Call after the last condition. Drops the conditions that cost more than they save. */
  leaveOutLong(): void {
    const countMax = longFactor * this.counts[this.order[0]!]!;
    let kept = 0;
    for (let place = 0; place < this.conditions; place += 1) {
      const condition = this.order[place]!;
      if (place > 0 && this.needed[condition] === 0 && this.counts[condition]! > countMax) continue;
      this.order[kept] = condition;
      kept += 1;
    }
    this.conditions = kept;
  }

  /** Where the scan resumes. It has passed all earlier rows in the direction of the walk. */
  get position(): number {
    return this.target;
  }

  /** Returns the next row, `noRow`, `unread` (call `read` first) or `paused` (no steps left). */
  nextRow(): number {
    if (this.finished) return noRow;
    if (this.conditions === 0 && this.isUsedUp()) return paused;
    while (this.agreed < this.conditions) {
      if (this.isUsedUp()) return paused;
      const row = this.cursors[this.order[this.condition]!]!.seek(this.target);
      if (row === unread) return unread;
      if (row === noRow || (this.ascending ? row > this.last : row < this.last)) {
        this.finished = true;
        return noRow;
      }
      if (row === this.target) {
        this.agreed += 1;
      } else {
        this.target = row;
        this.agreed = 1;
        this.apart += 1;
      }
      this.condition = this.condition + 1 === this.conditions ? 0 : this.condition + 1;
      if (this.apart >= apartMax && this.condition === 0 && !this.pass()) return noRow;
    }
    const row = this.target;
    if (row === this.last) this.finished = true;
    this.target = this.ascending ? row + 1 : row - 1;
    this.agreed = 0;
    this.condition = 0;
    return row;
  }

  /** Lets the first two cursors `pass` rows if their rows are close. Returns false if no rows are left. */
  private pass(): boolean {
    const { target, ascending, order } = this;
    const isClose = Math.abs(target - this.apartFrom) <= this.apart * closeRows;
    this.apart = 0;
    this.apartFrom = target;
    if (!isClose || this.agreed === this.conditions) return true;
    const first = this.walkers[order[0]!]!;
    const second = this.walkers[order[1]!]!;
    if (first === null || second === null) return true;
    const row = first.pass(second);
    if (row === unread) return true;
    this.stepsLeft -= passSteps;
    if (ascending ? row <= target : row >= target) return true;
    this.target = row;
    this.agreed = 0;
    this.finished = ascending ? row > this.last : row < this.last;
    return !this.finished;
  }

  /** Counts a step. */
  private isUsedUp(): boolean {
    this.stepsLeft -= 1;
    return this.stepsLeft < 0;
  }

  /**
   * After `unread`: loads the needed block. Returns true if it is in memory already. Otherwise calls `onDone` later,
   * never from inside this call.
   */
  read(onDone: () => void): boolean {
    return this.cursors[this.order[this.condition]!]!.read(onDone);
  }
}
