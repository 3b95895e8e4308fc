/**
 * The four tables of the feed, each read in the order of its rows, a chunk at a time. Every table ascends in time, and
 * an event shows only what never changes in its row. Positions count from a table's first row.
 */
import { copyWords } from "../../core/copy-words.ts";
import { wordRange } from "../../core/u128.ts";
import { recordLayout } from "../../protocol/books/format.ts";
import type { WordWriter } from "../../protocol/books/words.ts";
import { FeedKind } from "../../protocol/feed.ts";
import { balanceWords, expiryRecord, transferCodeFlagsMask } from "../../protocol/records.ts";
import type { Book } from "../books/directory.ts";
import type { Disk, Work } from "../books/disk.ts";
import { bookTerm, List } from "../books/keys.ts";
import type { BookParts } from "../books/parts.ts";
import { chunkRecords } from "../books/records.ts";
import { TermWalk } from "../books/term-walk.ts";
import { accountClosedBit } from "../ledger-state.ts";
import { recordConstants } from "../record-constants.ts";
import { EntryBalances } from "./entry-balances.ts";

const { recordWords, expiryWords, timestampWord, codeFlagsWord, accountBalancesWord } =
  recordConstants;
const head = recordLayout.word;
const expiry = expiryRecord.word;

export abstract class Source {
  /** Behind the last event that was written. */
  position = 0;
  /** The events of the chunk, and the first that was not written. */
  count = 0;
  next = 0;

  /** @param words - The memory of a chunk. */
  constructor(
    readonly kind: number,
    readonly words: Uint32Array,
  ) {}

  /** The position behind the newest event. */
  abstract get end(): number;
  /** Where the next event's time is in `words`. */
  abstract get timeAt(): number;
  /** Loads the chunk at `position`. It is empty only if no event follows. */
  abstract load(countMax: number): Work;
  /** Writes the next event as an item. */
  abstract write(reply: WordWriter): void;

  /** Makes the event before an untrusted position the next one. Returns false if there is none. */
  *loadBefore(position: number): Work<boolean> {
    this.position = position - 1;
    yield* this.load(1);
    return true;
  }

  advance(): void {
    this.position += 1;
    this.next += 1;
  }

  /** While there is a next event: an upper bound of the events that are left. */
  get remaining(): number {
    return this.end - this.position;
  }
}

/** A source with one event for each row. */
abstract class RowSource extends Source {
  constructor(
    kind: number,
    private readonly table: { readonly firstRow: number; readonly count: number },
    private readonly chunkRows: number,
    private readonly rowWords = recordWords,
    private readonly timeWord = timestampWord,
  ) {
    super(kind, new Uint32Array(chunkRows * rowWords));
  }

  get end(): number {
    return this.table.count - this.table.firstRow;
  }

  get timeAt(): number {
    return this.next * this.rowWords + this.timeWord;
  }

  *load(countMax: number): Work {
    this.next = 0;
    this.count = Math.min(countMax, this.chunkRows, this.remaining);
    if (this.count > 0) yield* this.fetch(this.table.firstRow + this.position);
  }

  protected abstract fetch(first: number): Work;

  write(reply: WordWriter): void {
    reply.word(this.kind);
    reply.word(recordWords);
    reply.copy(this.words, this.next * recordWords, recordWords);
  }
}

export class AccountSource extends RowSource {
  constructor(private readonly disk: Disk) {
    super(FeedKind.account, disk.state.accounts, 512);
  }

  protected *fetch(first: number): Work {
    const { disk, words, count } = this;
    const { state } = disk;
    if (!state.accounts.complete) {
      state.accounts.wantRange(first, first + count);
      yield* disk.bring();
    }
    for (let row = first, at = 0; row < first + count; row += 1, at += recordWords) {
      copyWords(words, at, state.accountWords(row), state.accountAt(row), recordWords);
      words.fill(0, at + accountBalancesWord, at + accountBalancesWord + balanceWords);
      words[at + codeFlagsWord]! &= ~accountClosedBit;
    }
  }
}

function hideInternalFlags(transfers: Uint32Array, count: number): void {
  for (let index = 0; index < count; index += 1)
    transfers[index * recordWords + codeFlagsWord]! &= transferCodeFlagsMask;
}

export class TransferSource extends RowSource {
  constructor(private readonly disk: Disk) {
    super(FeedKind.transfer, disk.state.transfers, 4096);
  }

  protected *fetch(first: number): Work {
    yield* this.disk.fetchRun(this.disk.state.transfers, first, this.count, this.words);
    hideInternalFlags(this.words, this.count);
  }
}

/** Few, because each may need another block of transfers. */
const chunkExpiries = 128;

export class ExpirySource extends RowSource {
  private readonly rows = new Float64Array(chunkExpiries);
  private readonly transfers = new Uint32Array(chunkExpiries * recordWords);

  constructor(private readonly disk: Disk) {
    super(FeedKind.expiry, disk.state.expiries, chunkExpiries, expiryWords, expiry.timestamp);
  }

  protected *fetch(first: number): Work {
    const { disk, words, rows, count } = this;
    yield* disk.fetchRun(disk.state.expiries, first, count, words);
    for (let index = 0, at = 0; index < count; index += 1, at += expiryWords)
      rows[index] =
        words[at + expiry.transferRowHigh]! * wordRange + words[at + expiry.transferRow]!;
    yield* disk.fetch(disk.state.transfers, rows, count, this.transfers);
    hideInternalFlags(this.transfers, count);
  }

  override write(reply: WordWriter): void {
    reply.word(this.kind);
    reply.word(2 + recordWords);
    reply.copy(this.words, this.timeAt, 2);
    reply.copy(this.transfers, this.next * recordWords, recordWords);
  }
}

/**
 * The position behind a record is its first cell's row plus one. Records are found only through indexes: a client could
 * name a cell inside a record, whose content another client has made to look like a record.
 */
export class RecordSource extends Source {
  private book: Book | null = null;
  /** Of the record before `position`. */
  private readonly time = new Uint32Array(2);
  private readonly rows = new Float64Array(chunkRecords);
  private readonly byTime: TermWalk;
  private readonly byBook: TermWalk;
  private readonly introduced = new Set<number>();
  private addsBalances = false;
  /** Most ledgers are never asked for balances, so they need no memory for them. */
  private balances: EntryBalances | null = null;

  constructor(private readonly parts: BookParts) {
    super(FeedKind.record, parts.loaded.memory.words);
    this.byTime = new TermWalk(parts.disk, parts.disk.books.times);
    this.byBook = new TermWalk(parts.disk, parts.disk.books.terms);
  }

  /** Begins a page. @param book - Null for all. */
  select(book: Book | null, addsBalances: boolean): void {
    this.book = book;
    this.addsBalances = addsBalances;
    if (addsBalances) this.balances ??= new EntryBalances(this.parts);
    this.time.fill(0);
    this.introduced.clear();
  }

  get end(): number {
    return this.parts.disk.state.bookTimes.lastHead;
  }

  get timeAt(): number {
    return this.parts.loaded.at[this.next]! + head.time;
  }

  override get remaining(): number {
    return this.end - this.rows[this.next]!;
  }

  override *loadBefore(position: number): Work<boolean> {
    const { byTime, time, words } = this;
    const { disk } = this.parts;
    const row = position - 1;
    this.next = 0;
    this.rows[0] = row;
    yield* disk.fetchRun(disk.books.cells, row, 1, words);
    copyWords(time, 0, words, head.time, 2);
    yield* byTime.seekTime(time, row);
    return byTime.term !== Number.POSITIVE_INFINITY && byTime.row === row;
  }

  *load(countMax: number): Work {
    const { book, rows, byTime, byBook, end } = this;
    const wanted = Math.min(countMax, chunkRecords);
    let count = 0;
    for (let row = this.position; count < wanted && row < end; count += 1) {
      if (book !== null) {
        if (!(yield* byBook.seek(bookTerm(List.records, book.number), 0, row))) break;
      } else if (count === 0) yield* byTime.seekTime(this.time, row);
      else yield* byTime.seek(byTime.term, byTime.day, row);
      rows[count] = book === null ? byTime.row : byBook.row;
      row = rows[count]! + 1;
    }
    this.next = 0;
    this.count = count === 0 ? 0 : yield* this.parts.loaded.loadAll(rows, count);
    if (this.addsBalances) this.count = yield* this.balances!.load(this.count);
  }

  write(reply: WordWriter): void {
    const { words } = this;
    const at = this.parts.loaded.at[this.next]!;
    const length = words[at + head.words]!;
    if (!this.introduced.has(words[at + head.book]!)) this.introduce(reply, words[at + head.book]!);
    reply.word(this.kind);
    reply.word(2 + length + (length & 1));
    reply.wide(this.rows[this.next]! + 1);
    reply.copy(words, at, length);
    reply.zeros(length & 1);
    if (this.addsBalances) this.balances!.write(reply, this.next);
  }

  private introduce(reply: WordWriter, number: number): void {
    const { name, rules } = this.parts.directory.numbered(number);
    this.introduced.add(number);
    reply.word(FeedKind.book);
    reply.word(0);
    const from = reply.at;
    reply.word(number);
    reply.text(name);
    reply.text(JSON.stringify(rules.chart.currencies));
    reply.zeros((reply.at - from) & 1);
    if (!reply.full) reply.memory.words[from - 1] = reply.at - from;
  }

  override advance(): void {
    copyWords(this.time, 0, this.words, this.timeAt, 2);
    this.position = this.rows[this.next]! + 1;
    this.next += 1;
  }
}
