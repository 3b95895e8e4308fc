/**
 * What one request may still use: rows of each table, work, and words of its reply (protocol/books/envelope.ts). All of
 * it is counted from the log and the tables, so every replica ends a write at the same item.
 */
import { assert } from "../../core/assert.ts";
import { roomMax } from "../../protocol/books/envelope.ts";
import { cellWords } from "../../protocol/books/format.ts";
import { noWords, WordWriter } from "../../protocol/books/words.ts";
import type { Request } from "../request.ts";
import type { Disk } from "./disk.ts";

/** In place of a status: the item was not executed, and the request ends before it. */
export const again = 0;

/** Cells that a write may read for each row of its room. Small items can name large records. It decides results. */
export const writeWorkPerRow = 4;

export class Room {
  private rows = 0;
  private cellsEnd = 0;
  private transfersEnd = 0;
  private postingsEnd = 0;
  private accountsEnd = 0;
  private work = 0;
  private readonly reserved = { cells: 0, transfers: 0, postings: 0, accounts: 0 };

  constructor(private readonly disk: Disk) {}

  begin(rows: number, workPerRow = writeWorkPerRow): void {
    const { books, state } = this.disk;
    this.rows = rows;
    this.cellsEnd = books.cells.count + rows;
    this.transfersEnd = state.transfers.count + rows;
    this.postingsEnd = books.postings.count + rows;
    this.accountsEnd = books.accounts.count + rows;
    this.work = workPerRow * rows;
  }

  /** No request could offer more. */
  get isWhole(): boolean {
    return this.rows === roomMax;
  }

  /** @param accounts - With the sums. Without sums they always fit, because a new account has a posting. */
  fits(cells: number, transfers = 0, postings = 0, accounts = 0): boolean {
    const { reserved } = this;
    return (
      reserved.cells + cells <= this.cellsLeft &&
      reserved.transfers + transfers <= this.transfersLeft &&
      reserved.postings + postings <= this.postingsLeft &&
      reserved.accounts + accounts <= this.accountsLeft
    );
  }

  /** For an entry of a list, which is booked only after the later ones were judged. Until `release`. */
  reserve(cells: number, transfers: number, postings: number, accounts: number): void {
    this.reserved.cells += cells;
    this.reserved.transfers += transfers;
    this.reserved.postings += postings;
    this.reserved.accounts += accounts;
  }

  release(): void {
    this.reserved.cells = 0;
    this.reserved.transfers = 0;
    this.reserved.postings = 0;
    this.reserved.accounts = 0;
  }

  get cellsLeft(): number {
    return this.cellsEnd - this.disk.books.cells.count;
  }

  get transfersLeft(): number {
    return this.transfersEnd - this.disk.state.transfers.count;
  }

  get postingsLeft(): number {
    return this.postingsEnd - this.disk.books.postings.count;
  }

  get accountsLeft(): number {
    return this.accountsEnd - this.disk.books.accounts.count;
  }

  get workLeft(): number {
    return this.work;
  }

  spend(work: number): void {
    this.work -= work;
  }

  /** No further item may begin. */
  get isSpent(): boolean {
    return this.work <= 0;
  }
}

/** For each item: `beginResult`, its content, `endResult`. */
export class Reply extends WordWriter {
  results = 0;
  private readonly target = { ...noWords };
  private first = 0;
  private resultAt = 0;

  begin(request: Request, cells: number): void {
    this.target.words = request.reply;
    this.target.bytes = request.replyBytes;
    this.first = request.replyWordAt;
    this.open(this.target, this.first, this.first + cells * cellWords).word(0);
    this.results = 0;
    this.resultAt = this.at;
  }

  /** Drops what the result had so far. */
  beginResult(): void {
    this.backTo(this.resultAt);
    this.zeros(2);
  }

  /** Returns false if the request ends before this item. The item must then have changed nothing. */
  endResult(status: number): boolean {
    if (status === again || this.full) return false;
    this.target.words[this.resultAt] = status;
    this.target.words[this.resultAt + 1] = this.at - this.resultAt - 2;
    this.results += 1;
    this.resultAt = this.at;
    return true;
  }

  /** Keeps only the first results, which end at this word. */
  rewind(results: number, at: number): void {
    this.backTo(at);
    this.results = results;
    this.resultAt = at;
  }

  /** Between two results: a kernel has written so many more from `at` on. */
  adopt(results: number, words: number): void {
    assert(this.at === this.resultAt && words <= this.left, "the results follow the last, and fit");
    this.results += results;
    this.at += words;
    this.resultAt = this.at;
  }

  /** Returns the length of the body in bytes. */
  finish(): number {
    this.backTo(this.resultAt);
    this.target.words[this.first] = this.results;
    while ((this.at - this.first) % cellWords !== 0) this.word(0);
    assert(!this.full, "the reply's room is whole cells");
    return 4 * (this.at - this.first);
  }
}
