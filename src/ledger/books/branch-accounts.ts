/**
 * Walks the accounts of one currency at and below a name, in the order in which they were opened. The walk follows a
 * term, so it may also meet accounts of other names: the caller compares them.
 */
import {
  bookLimits,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import type { Words } from "../../protocol/books/words.ts";
import { type IndexCursor, noRow, unread } from "../store.ts";
import { bookAccountLayout } from "./book-accounts.ts";
import type { Book } from "./directory.ts";
import type { Work } from "./disk.ts";
import { bookTerm, Domain, keyHigh, keyLow, keyWords, List, termOf } from "./keys.ts";
import type { BookParts } from "./parts.ts";
import { cellsFor, chunkRecords } from "./records.ts";

const head = recordLayout.word;
const accountCells = cellsFor(recordHeadWords + 1 + bookLimits.nameBytes / 4);

export class BranchAccounts {
  /** The cells of the records that `load` has put into `parts.loaded`. */
  readonly rows = new Float64Array(chunkRecords);
  /** It reads less than a `TermWalk`, which matters for a name with a single account. */
  private readonly cursor: IndexCursor;
  private readonly key = new Uint32Array(keyWords);
  private book = 0;
  private currency = 0;

  constructor(private readonly parts: BookParts) {
    this.cursor = parts.disk.state.indexes.createCursor();
  }

  /**
   * @param length - The name is so many bytes of the text. With 0, the walk covers the whole book.
   * @param from - No earlier cell will be loaded.
   */
  open(book: Book, currency: number, text: Words, at: number, length: number, from: number): void {
    const { key } = this;
    const { index, disk } = this.parts;
    const list = List.accounts + currency;
    const term =
      length === 0
        ? bookTerm(list, book.number)
        : termOf(list, index.hash.of(book.number, Domain.name, text, at, length), 0);
    key[0] = keyLow(term, 0);
    key[1] = keyHigh(term);
    this.book = book.number;
    this.currency = currency;
    this.cursor.open(disk.books.terms, key, 0, true, from);
  }

  /** Loads the term's next records between these cells, and their accounts. Returns their number. */
  *load(from: number, end: number, countMax: number): Work<number> {
    const { cursor, rows } = this;
    const { loaded, accounts, disk } = this.parts;
    let count = 0;
    for (let next = from; count < countMax;) {
      const row = cursor.seek(next);
      if (row === unread) {
        if (!cursor.read(disk.onRead)) yield;
        continue;
      }
      if (row === noRow || row >= end) break;
      rows[count] = row;
      count += 1;
      next = row + 1;
    }
    yield* loaded.loadAll(rows, count, accountCells);
    for (let item = 0; item < count; item += 1) {
      if (this.isAccount(item)) accounts.table.want(loaded.row(head.row, item));
    }
    yield* disk.bring();
    for (let item = 0; item < count; item += 1) {
      if (!this.isAccount(item)) continue;
      const row = loaded.row(head.row, item);
      disk.state.accounts.want(accounts.wide(row, bookAccountLayout.word.plainRow));
    }
    yield* disk.bring();
    return count;
  }

  isAccount(item: number): boolean {
    return this.parts.loaded.word(head.kind, item) === RecordKind.account;
  }

  /** Whether the loaded record is an account of the book and currency. */
  isWanted(item: number): boolean {
    const { loaded } = this.parts;
    const isOurs = this.isAccount(item) && loaded.word(head.book, item) === this.book;
    return isOurs && loaded.word(head.detail, item) === this.currency;
  }
}
