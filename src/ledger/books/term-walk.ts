/**
 * Walks an index in the order of term, day and row. A short step forward reads on, and any other opens the cursor anew.
 * So a report that visits its accounts in order reads each block of the index once.
 */
import { dayBits, dayMax } from "../../protocol/books/format.ts";
import { type RangeCursor, type SortedIndex, unread } from "../store.ts";
import type { Disk, Work } from "./disk.ts";
import { keyHigh, keyLow, termLowRange } from "./keys.ts";

const chunkEntries = 128;
/** Reading so many chunks costs about as much as opening the cursor. */
const chunksMax = 4;

export class TermWalk {
  /** The entry that `seek` found. After the last one, the term is infinite. */
  term = 0;
  day = 0;
  row = 0;
  private readonly cursor: RangeCursor;
  private readonly rows = new Float64Array(chunkEntries);
  private readonly keys = new Uint32Array(2 * chunkEntries);
  private count = 0;
  private next = 0;
  /** What was sought last, and the version of the indexes then. */
  private readonly sought = { term: 0, day: 0, row: 0 };
  private changes = -1;
  private step = 1;

  constructor(
    private readonly disk: Disk,
    private readonly index: SortedIndex,
  ) {
    this.cursor = disk.state.indexes.createRangeCursor();
  }

  /** Moves to the first entry that is not before this one, downwards if `step` is −1. Returns whether it has the term. */
  *seek(term: number, day: number, row: number, step = 1): Work<boolean> {
    const { sought, cursor, disk } = this;
    const forward =
      step === this.step &&
      step * (term - sought.term || day - sought.day || row - sought.row) >= 0;
    this.step = step;
    sought.term = term;
    sought.day = day;
    sought.row = row;
    if (!forward || this.changes !== disk.state.indexes.changes) this.open();
    for (let chunks = 0; !this.advance(); chunks += 1) {
      if (chunks === chunksMax) this.open();
      this.next = 0;
      for (;;) {
        this.count = cursor.take(this.rows, this.keys, disk.chunkRows(chunkEntries));
        if (this.count !== unread) break;
        if (!cursor.read(disk.onRead)) yield;
      }
      if (this.count > 0) continue;
      this.term = Number.POSITIVE_INFINITY;
      break;
    }
    return this.term === term;
  }

  /** The same for an index whose keys are times. */
  *seekTime(time: Uint32Array, row: number): Work {
    yield* this.seek(time[1]! * termLowRange + (time[0]! >>> dayBits), time[0]! & dayMax, row);
  }

  copyTime(target: Uint32Array, at: number): void {
    target[at] = keyLow(this.term, this.day);
    target[at + 1] = keyHigh(this.term);
  }

  private open(): void {
    const { keys, sought } = this;
    keys[0] = keyLow(sought.term, sought.day);
    keys[1] = keyHigh(sought.term);
    this.cursor.open(this.index, keys, 0, sought.row, this.step);
    this.changes = this.disk.state.indexes.changes;
    this.count = 0;
  }

  /** Returns false if the whole chunk is before what is sought. */
  private advance(): boolean {
    const { keys, sought } = this;
    for (; this.next < this.count; this.next += 1) {
      const low = keys[2 * this.next]!;
      this.term = keys[2 * this.next + 1]! * termLowRange + (low >>> dayBits);
      this.day = low & dayMax;
      this.row = this.rows[this.next]!;
      if (
        this.step * (this.term - sought.term || this.day - sought.day || this.row - sought.row) >=
        0
      )
        return true;
    }
    return false;
  }
}
