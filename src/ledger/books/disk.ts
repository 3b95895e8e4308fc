/**
 * How books wait for the storage. Work that may wait is a generator, which yields once for each read in flight and is
 * resumed when that read ends. So it reads from top to bottom, and still runs without promises.
 */
import type { LedgerState } from "../ledger-state.ts";
import { ReadTurn } from "../read-turn.ts";
import type { AppendTable, BookStore, LedgerStore } from "../store.ts";
import type { ReadBudgets } from "./read-budgets.ts";

export type Work<Result = void> = Generator<void, Result, void>;

/** No such row. */
export const none = -1;

export class Disk {
  /** Reads that the request has waited for. It depends on the caches, so it may shorten a page but decides no write. */
  waits = 0;
  /** The work in progress may be dropped after any wait: see `repeatable`. */
  isRepeatable = false;
  private rows = new Float64Array(64);

  constructor(
    readonly state: LedgerState,
    readonly store: LedgerStore,
    readonly books: BookStore,
    readonly onRead: () => void,
    readonly budgets: ReadBudgets,
    readonly turn = new ReadTurn(),
  ) {}

  /** A read has had its share of waits, and an op is waiting for it. */
  get mustGiveWay(): boolean {
    const { turn } = this;
    return this.waits - turn.earlierWaits >= this.budgets.waitsMin && turn.isOver && turn.opWaits();
  }

  /**
   * Whether a read has waited often enough.
   * @param paidFor - What it reads next was loaded when it had so many waits. Until it waits again, stopping gains nothing.
   */
  isTired(paidFor = none): boolean {
    return this.waits >= this.budgets.waitsMax || (this.waits > paidFor && this.mustGiveWay);
  }

  /** Marks work that changes nothing but scratch memory and caches. */
  *repeatable<Result>(work: Work<Result>): Work<Result> {
    this.isRepeatable = true;
    const result = yield* work;
    this.isRepeatable = false;
    return result;
  }

  /** How many rows to load together into memory that holds `capacity`. */
  chunkRows(capacity: number): number {
    return Math.min(capacity, this.budgets.chunkRowsMax);
  }

  *fetch(table: AppendTable, rows: ArrayLike<number>, count: number, target: Uint32Array): Work {
    if (!this.store.fetch(table, rows, count, target, this.onRead)) yield;
  }

  /** Fetches up to `countMax` rows from `first` on. Returns how many there were. */
  *fetchRun(table: AppendTable, first: number, countMax: number, into: Uint32Array): Work<number> {
    const count = Math.min(countMax, table.count - first);
    if (count > this.rows.length) this.rows = new Float64Array(2 * count);
    for (let index = 0; index < count; index += 1) this.rows[index] = first + index;
    if (!this.store.fetch(table, this.rows, count, into, this.onRead)) yield;
    return count;
  }

  /** Loads the wanted rows of paged tables, and the wanted plain accounts. They stay until the next request. */
  *bring(): Work {
    while (!this.state.bring(this.onRead)) yield;
  }
}
