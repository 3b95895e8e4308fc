/**
 * Lists the accounts of one currency under a name, in the order in which they were opened. Balances, statements and
 * reports are sums of this list, which the library forms.
 */

import {
  bookLimits,
  QueryFlag,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import { accountTotals, TotalsFlag } from "../../protocol/books/items.ts";
import type { Words } from "../../protocol/books/words.ts";
import { recordConstants } from "../record-constants.ts";
import { type IndexCursor, noRow, unread } from "../store.ts";
import { incomingTotal } from "./amounts.ts";
import { bookAccountLayout, writeAccountKey } from "./book-accounts.ts";
import { sumWords } from "./day-tree.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import { bookTerm, Domain, keyHigh, keyLow, keyWords, List, termOf } from "./keys.ts";
import type { Page } from "./page.ts";
import type { BookParts } from "./parts.ts";
import { PastTotals } from "./past-totals.ts";
import { postingLayout } from "./postings.ts";
import { cellsFor, chunkRecords } from "./records.ts";

const head = recordLayout.word;
const field = bookAccountLayout.word;
const posting = postingLayout.word;
const { accountBalancesWord } = recordConstants;

/** What an account costs whose totals have to be searched for. */
const searchWork = 32;
const accountCells = cellsFor(recordHeadWords + 1 + bookLimits.nameBytes / 4);

export class ListTotals {
  private readonly totals: PastTotals;
  /** It reads less than a `TermWalk`, which matters for the balance of a single account. */
  private readonly cursor: IndexCursor;
  private readonly key = new Uint32Array(keyWords);
  private readonly rows = new Float64Array(chunkRecords);

  constructor(
    private readonly parts: BookParts,
    private readonly page: Page,
  ) {
    this.totals = new PastTotals(parts);
    this.cursor = parts.disk.state.indexes.createCursor();
  }

  /** The account with the query's name and currency, or `none`. */
  *findAccount(book: Book): Work<number> {
    const { index, accounts, envelope } = this.parts;
    const nameKey = index.hash.of(book.number, Domain.name, envelope.memory, this.page.textAt);
    writeAccountKey(this.key, 0, nameKey, this.page.currency);
    yield* accounts.load(this.key, 0, 1);
    return accounts.find(this.key, 0);
  }

  *run(book: Book): Work {
    const { page, rows } = this;
    const { loaded, envelope } = this.parts;
    if ((page.flags & QueryFlag.exact) !== 0) {
      const account = yield* this.findAccount(book);
      if (account !== none) yield* this.write(account, envelope.memory, page.textAt);
      return;
    }
    this.openCursor(book);
    const chunkRows = this.parts.disk.chunkRows(chunkRecords);
    for (let next = page.row, first = true; ; ) {
      const count = yield* this.loadChunk(next, chunkRows);
      for (let item = 0; item < count; item += 1, first = false) {
        if (!first && (page.count === page.limit || page.isTired))
          return page.pause(page.from, rows[item]!);
        if (!this.isWanted(book, item)) continue;
        const nameAt = loaded.at[item]! + recordHeadWords;
        const kept = yield* this.write(loaded.row(head.row, item), loaded.memory, nameAt);
        if (!kept) return page.pause(page.from, rows[item]!);
      }
      if (count < chunkRows) return;
      next = rows[count - 1]! + 1;
    }
  }

  private openCursor(book: Book): void {
    const { page, key } = this;
    const { envelope, index, disk } = this.parts;
    const { memory } = envelope;
    const list = List.accounts + page.currency;
    const term =
      memory.words[page.textAt] === 0
        ? bookTerm(list, book.number)
        : termOf(list, index.hash.of(book.number, Domain.name, memory, page.textAt), 0);
    key[0] = keyLow(term, 0);
    key[1] = keyHigh(term);
    this.cursor.open(disk.books.terms, key, 0, true, page.row);
  }

  private isWanted(book: Book, item: number): boolean {
    const { loaded } = this.parts;
    const isOurs = this.isAccount(item) && loaded.word(head.book, item) === book.number;
    return isOurs && loaded.word(head.detail, item) === this.page.currency;
  }

  private isAccount(item: number): boolean {
    return this.parts.loaded.word(head.kind, item) === RecordKind.account;
  }

  /** Loads the term's next records from this row on, and their accounts. */
  private *loadChunk(from: number, countMax: number): Work<number> {
    const { cursor, rows } = this;
    const { loaded, accounts, disk } = this.parts;
    let count = 0;
    for (let next = from; count < countMax; ) {
      const row = cursor.seek(next);
      if (row === unread) {
        if (!cursor.read(disk.onRead)) yield;
        continue;
      }
      if (row === noRow || row >= this.page.cells) break;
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
      disk.state.accounts.want(accounts.wide(loaded.row(head.row, item), field.plainRow));
    }
    yield* disk.bring();
    return count;
  }

  /** Returns false if the page has no room for the account. */
  private *write(account: number, name: Words, nameAt: number): Work<boolean> {
    const { page, totals } = this;
    const { reply, accounts, room, disk } = this.parts;
    const words = accounts.words(account);
    const at = accounts.at(account);
    const plain = accounts.wide(account, field.plainRow);
    room.spend(4);
    const isPresent = totals.takePresent(account, page.postings);
    if (!isPresent) {
      room.spend(searchWork);
      if (!(yield* totals.takePast(account, page.postings))) return true;
    }
    reply.copyText(name.words, nameAt);
    const to = reply.reserve(accountTotals.words);
    const type = words[at + field.type]!;
    reply.set(to + accountTotals.type, type);
    if (page.tags > 0 && this.parts.extendsEntries) {
      const flag = isPresent ? TotalsFlag.hasIncoming : TotalsFlag.lacksIncoming;
      const from = disk.state.accountAt(plain) + accountBalancesWord + incomingTotal(type);
      reply.set(to + accountTotals.type, type | flag);
      if (isPresent) reply.copy(disk.state.accountWords(plain), from, 4);
    }
    reply.put(
      to + accountTotals.id,
      disk.state.accountWords(plain),
      disk.state.accountAt(plain),
      4,
    );
    reply.put(to + accountTotals.version, totals.last, posting.time, 2);
    reply.put(to + accountTotals.held, totals.last, posting.held, 4);
    for (let end = 0; end < 2; end += 1) {
      const day = end === 0 ? page.from - 1 : page.through;
      const sumsAt = to + (end === 0 ? accountTotals.before : accountTotals.through);
      if (day <= 0) continue;
      if (day >= words[at + field.lastDay]!) {
        reply.put(sumsAt, totals.last, posting.debits, sumWords);
      } else {
        room.spend(searchWork);
        reply.put(sumsAt, yield* totals.through(account, page.postings, day), 0, sumWords);
      }
    }
    return page.keep();
  }
}
