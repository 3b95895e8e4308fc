/**
 * Finds the holds of all books that were open at one moment, without visiting those that had ended. It works in short
 * steps, and ops may run between them:
 *
 * 1. It scans the statuses of transfers, a byte each. A pending transfer of a book leads by its time to its hold.
 * 2. It reads the records since the moment, and adds the holds that they settle.
 *
 * A hold that was open at the moment had pending transfers. Step 1 finds them, or else a record has voided them in the
 * meantime, which step 2 finds.
 *
 * Invariant: no transfer becomes pending again. So a full page of statuses without an open hold is scanned only once.
 */
import { assert } from "../../core/assert.ts";
import { u64CompareAt, u64ReadNumber } from "../../core/u128.ts";
import {
  cellWords,
  EntryFlag,
  Outcome,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import { recordConstants } from "../record-constants.ts";
import { none, type Work } from "./disk.ts";
import { HoldCensus } from "./hold-census.ts";
import type { Page } from "./page.ts";
import type { BookParts } from "./parts.ts";
import { cellsFor, chunkRecords, type LoadedRecords } from "./records.ts";
import { TermWalk } from "./term-walk.ts";

const head = recordLayout.word;
const { recordWords, ledgerWord, userData64Word } = recordConstants;

/** Statuses that are loaded, and known to have no open hold, together: a page of their table. */
const pageRows = 4096;
const chunkPages = 64;
/** What a page of statuses costs, and a hold. A transfer or a cell costs 1. */
const pageWork = 8;
const holdWork = 16;

export class HoldSurvey {
  /** What it has found so far, or null between two surveys. */
  census: HoldCensus | null = null;
  /** By page: 1 if it is full and has no pending transfer of a book. */
  private settled = new Uint8Array(0);
  /** Step 1. Its rows count from the table's first. */
  private nextStatus = 0;
  private statusEnd = 0;
  /** The pages from here to `nextStatus` had no open hold. */
  private quietPage = 0;
  /** Step 2. Its end is `none` until it begins. */
  private nextCell = 0;
  private cellsEnd = none;
  private work = 0;
  private readonly times: TermWalk;
  private readonly rows = new Float64Array(chunkRecords);
  private readonly words = new Uint32Array(chunkRecords * Math.max(recordWords, cellWords));
  private readonly time = new Uint32Array(2);

  /** @param record - Memory that the list does not need between two chunks. */
  constructor(
    private readonly parts: BookParts,
    private readonly page: Page,
    private readonly record: LoadedRecords,
  ) {
    this.times = new TermWalk(parts.disk, parts.disk.books.times);
  }

  /** For the page's moment. Drops a survey in progress. */
  begin(): void {
    const { pendingStatus } = this.parts.disk.state;
    this.census = new HoldCensus(this.page.cells);
    this.nextStatus = 0;
    this.statusEnd = pendingStatus.count - pendingStatus.firstRow;
    this.quietPage = 0;
    this.nextCell = this.page.cells;
    this.cellsEnd = none;
    this.time.fill(0);
    const pages = Math.ceil(this.statusEnd / pageRows);
    if (pages <= this.settled.length) return;
    const settled = new Uint8Array(2 * pages);
    settled.set(this.settled);
    this.settled = settled;
  }

  /** Does about so much work, unless the page tires first. Returns the census once it is complete. */
  *advance(work: number): Work<HoldCensus | null> {
    const { census } = this;
    assert(census !== null, "a survey has begun");
    this.work = work;
    do {
      if (this.nextStatus < this.statusEnd) yield* this.scanStatuses(census);
      if (this.nextStatus < this.statusEnd && !census.isOverfull) continue;
      if (this.cellsEnd === none) this.cellsEnd = this.parts.disk.books.cells.count;
      if (this.nextCell < this.cellsEnd) yield* this.scanRecords(census);
      if (this.nextCell < this.cellsEnd && !census.isOverfull) continue;
      census.sort();
      this.census = null;
      return census;
    } while (!this.isTired);
    return null;
  }

  private get isTired(): boolean {
    return this.work <= 0 || this.page.isTired;
  }

  private spend(work: number): void {
    this.work -= work;
    this.parts.room.spend(work);
  }

  private *scanStatuses(census: HoldCensus): Work {
    const { rows, words, time } = this;
    const { disk } = this.parts;
    const { transfers, bookLedgers } = disk.state;
    const count = yield* this.gatherPending();
    yield* disk.fetch(transfers, rows, count, words);
    this.spend(count);
    for (let item = 0, found = false; item < count; item += 1) {
      const at = item * recordWords;
      if (!bookLedgers.has(words[at + ledgerWord]!)) continue;
      const row = rows[item]! - transfers.firstRow;
      if (found && this.isTired) {
        this.nextStatus = row;
        break;
      }
      this.settleBefore(row);
      this.quietPage = Math.floor(row / pageRows) + 1;
      // The lines of a hold share its time.
      if (u64CompareAt(words, at + userData64Word, time, 0) === 0) continue;
      time.set(words.subarray(at + userData64Word, at + userData64Word + 2));
      yield* this.add(census, yield* this.findHold());
      found = true;
    }
    this.settleBefore(this.nextStatus);
  }

  /** Lists the pending transfers of the next pages, and moves past them. */
  private *gatherPending(): Work<number> {
    const { settled, statusEnd, rows } = this;
    const { disk } = this.parts;
    const { pendingStatus } = disk.state;
    const { firstRow } = pendingStatus;
    const after = (page: number): number => {
      const next = settled.indexOf(0, page + 1);
      return next < 0 ? settled.length : next;
    };
    const first = after(Math.floor(this.nextStatus / pageRows) - 1);
    let end = first;
    for (let pages = disk.chunkRows(chunkPages); pages > 0; pages -= 1, end = after(end)) {
      if (end * pageRows >= statusEnd) break;
      const last = Math.min(statusEnd, (end + 1) * pageRows);
      pendingStatus.wantRange(firstRow + end * pageRows, firstRow + last);
    }
    yield* disk.bring();
    let count = 0;
    for (let page = first; page < end; page = after(page)) {
      const last = firstRow + Math.min(statusEnd, (page + 1) * pageRows);
      const from = firstRow + Math.max(this.nextStatus, page * pageRows);
      this.spend(pageWork);
      for (let row = disk.state.nextPending(from, last); row < last; count += 1) {
        if (count === disk.chunkRows(chunkRecords)) {
          this.nextStatus = row - firstRow;
          return count;
        }
        rows[count] = row;
        row = disk.state.nextPending(row + 1, last);
      }
    }
    this.nextStatus = Math.min(statusEnd, end * pageRows);
    return count;
  }

  private settleBefore(row: number): void {
    const page = Math.floor(row / pageRows);
    this.settled.fill(1, this.quietPage, page);
    this.quietPage = Math.max(this.quietPage, page);
  }

  /** The hold whose pending transfers have `time`, which is its own or that of its newest part. */
  private *findHold(): Work<number> {
    const { times, record, time } = this;
    // The accounts that an entry opens have its time too, and come first.
    for (let row = 0; ; row = times.row + 1) {
      yield* times.seekTime(time, row);
      yield* record.load(times.row, 1);
      assert(u64CompareAt(record.memory.words, head.time, time, 0) === 0, "a line has its entry");
      if (record.word(head.kind) !== RecordKind.entry) continue;
      return record.word(head.detail) === Outcome.adjusted ? record.row(head.target) : times.row;
    }
  }

  private *scanRecords(census: HoldCensus): Work {
    const { words, nextCell: first } = this;
    const { disk } = this.parts;
    const wanted = Math.min(disk.chunkRows(chunkRecords), this.cellsEnd - first);
    const end = first + (yield* disk.fetchRun(disk.books.cells, first, wanted, words));
    this.spend(end - first);
    do {
      const at = (this.nextCell - first) * cellWords;
      const kind = words[at + head.kind];
      this.nextCell += cellsFor(words[at + head.words]!);
      if (kind !== RecordKind.entry && kind !== RecordKind.expiry) continue;
      if ((words[at + recordHeadWords]! & EntryFlag.settles) === 0) continue;
      yield* this.add(census, u64ReadNumber(words, at + head.target));
      if (this.isTired) return;
    } while (this.nextCell < end);
  }

  private *add(census: HoldCensus, hold: number): Work {
    this.spend(holdWork);
    if (hold >= census.cells) return;
    yield* this.record.load(hold, 1);
    census.add(this.record.word(head.day), hold);
  }
}
