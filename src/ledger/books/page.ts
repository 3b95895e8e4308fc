/**
 * The read in progress: its query, the moment that it sees, and the page that it fills.
 *
 * A read runs between two ops, so each page is kept short: by its limit, by the entries that it examines, and by the
 * reads that it waits for. Records and postings never change, and a moment stands for a number of each. So the pages of
 * one list show one state, whatever was written between them. A moment between entries that were booked all or none
 * stands for their end.
 */

import { copyWords } from "../../core/copy-words.ts";
import { u64CompareAt, u64ReadNumber, u64WriteNumber } from "../../core/u128.ts";
import { itemEnd, itemHeadWords } from "../../protocol/books/envelope.ts";
import {
  bookLimits,
  dayMax,
  ItemKind,
  pageLayout,
  QueryFlag,
  queryLayout,
  queryRowMax,
  recordLayout,
} from "../../protocol/books/format.ts";
import { listPosition } from "../../protocol/books/marks.ts";
import { WordReader } from "../../protocol/books/words.ts";
import { none, type Work } from "./disk.ts";
import type { BookParts } from "./parts.ts";
import { TermWalk } from "./term-walk.ts";

const query = queryLayout.word;
const field = pageLayout.word;

export class Page {
  /** The position of the list: its next day, and the next row within that. */
  from = 0;
  row = 0;
  through = 0;
  limit = 0;
  currency = 0;
  flags = 0;
  changedThrough = 0;
  /** The query's item in the request, and its text. */
  at = 0;
  textAt = 0;
  tags = 0;
  tagsAt = 0;
  /** The cells and postings that existed at the moment. */
  cells = 0;
  postings = 0;
  count = 0;
  more = false;

  readonly knownAt = new Uint32Array(2);
  private readonly moment = new Uint32Array(2);
  private readonly reader = new WordReader();
  private readonly times: TermWalk;
  private headAt = 0;
  private itemAt = 0;

  constructor(private readonly parts: BookParts) {
    this.times = new TermWalk(parts.disk, parts.disk.books.times);
  }

  /** Reads the query of the item at `at`. Returns false if it is malformed. */
  open(at: number): boolean {
    const { memory } = this.parts.envelope;
    const reader = this.reader.open(memory, at + itemHeadWords, itemEnd(memory.words, at));
    this.at = at;
    const queryAt = reader.skip(queryLayout.size / 4);
    this.textAt = reader.text(bookLimits.keyBytes);
    this.tags = reader.word(bookLimits.tags);
    this.tagsAt = reader.at;
    for (let tag = 0; tag < this.tags; tag += 1) reader.text(bookLimits.tagBytes + 1);
    if (!reader.finished) return false;
    const { words } = memory;
    copyWords(this.knownAt, 0, words, queryAt + query.knownAt, 2);
    this.row = u64ReadNumber(words, queryAt + query.row);
    this.from = words[queryAt + query.from]!;
    this.through = words[queryAt + query.through]!;
    this.limit = words[queryAt + query.limit]!;
    this.currency = words[queryAt + query.currency]!;
    this.flags = words[queryAt + query.flags]!;
    this.changedThrough = words[queryAt + query.changedThrough]!;
    reader.require(this.row <= queryRowMax && this.from <= dayMax && this.through <= dayMax);
    reader.require(this.limit > 0 && this.currency < bookLimits.currencies);
    reader.require(this.flags < 2 * QueryFlag.newest);
    const listsHolds = words[at] === ItemKind.listEntries && (this.flags & QueryFlag.held) !== 0;
    reader.require(this.changedThrough <= (listsHolds && this.parts.extendsEntries ? dayMax : 0));
    return reader.sound;
  }

  /** Whether the query of another page asks for the same days at the same moment. */
  sharesTimes(other: Page): boolean {
    const { words } = this.parts.envelope.memory;
    const knownAt = itemHeadWords + query.knownAt;
    const sameMoment = u64CompareAt(words, this.at + knownAt, words, other.at + knownAt) === 0;
    return sameMoment && this.from === other.from && this.through === other.through;
  }

  *begin(): Work {
    const { disk, loaded, reply, room } = this.parts;
    const { knownAt, moment, times } = this;
    const { lastRecord } = disk.state.bookTimes;
    this.count = 0;
    this.more = false;
    this.headAt = reply.at;
    reply.zeros(pageLayout.size / 4);
    this.itemAt = reply.at;
    // A later moment could still gain records, so the answer names one that cannot.
    if ((knownAt[0]! | knownAt[1]!) === 0 || u64CompareAt(knownAt, 0, lastRecord, 0) >= 0)
      knownAt.set(lastRecord);
    this.cells = disk.books.cells.count;
    this.postings = disk.books.postings.count;
    for (
      moment.set(knownAt);
      u64CompareAt(moment, 0, lastRecord, 0) < 0;
      times.copyTime(moment, 0)
    ) {
      yield* times.seekTime(moment, queryRowMax);
      yield* loaded.load(times.row, 1);
      if (listPosition(loaded.word(recordLayout.word.postings)) > 0) {
        room.spend(1);
        continue;
      }
      this.cells = times.row;
      this.postings = loaded.row(recordLayout.word.postingsBefore);
      return;
    }
  }

  /** Whether the request has done enough. A list asks after it has made some progress. */
  get isTired(): boolean {
    return this.isTiredAfter(none);
  }

  /** The same, within what was loaded when the request had so many waits. */
  isTiredAfter(paidFor: number): boolean {
    const { room, disk } = this.parts;
    return room.isSpent || disk.isTired(paidFor);
  }

  /**
   * Counts the item that was just written, and returns true. If it did not fit, drops it and returns false. A page whose
   * first item did not fit stays full, so that the client asks again with more room.
   */
  keep(): boolean {
    const { reply } = this.parts;
    if (reply.full) {
      if (this.count > 0) reply.backTo(this.itemAt);
      return false;
    }
    this.count += 1;
    this.itemAt = reply.at;
    return true;
  }

  /** The direction of the list. */
  get step(): number {
    return (this.flags & QueryFlag.newest) === 0 ? 1 : -1;
  }

  /** The position is beyond the list's last day. */
  get isPastEnd(): boolean {
    return this.step * (this.from - this.through) > 0;
  }

  /** Row −1 stands for the end of the day before. */
  moveTo(day: number, row: number): void {
    this.from = row < 0 ? day - 1 : day;
    this.row = row < 0 ? queryRowMax : row;
  }

  /** The list goes on here. */
  pause(day: number, row: number): void {
    this.from = day;
    this.row = row;
    this.more = true;
  }

  finish(chartVersion: number): void {
    const { reply } = this.parts;
    if (reply.full) return;
    const { words } = reply.memory;
    copyWords(words, this.headAt + field.knownAt, this.knownAt, 0, 2);
    u64WriteNumber(words, this.headAt + field.row, this.row);
    words[this.headAt + field.from] = this.from;
    words[this.headAt + field.more] = this.more ? 1 : 0;
    words[this.headAt + field.count] = this.count;
    words[this.headAt + field.chartVersion] = chartVersion;
  }
}
