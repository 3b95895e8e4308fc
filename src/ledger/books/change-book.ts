/**
 * `change_book`: charts, locks and the settings of names. Each change appends a whole new version. A chart or settings
 * name the version that they replace, so two concurrent changes cannot undo each other: the second is `outdated`, and
 * its client merges again.
 */
import {
  bookNamePattern,
  type Chart,
  chartFault,
  type Settings,
  settingsFault,
} from "../../protocol/books/chart.ts";
import { isName } from "../../protocol/books/entry.ts";
import { itemEnd, itemHeadWords, itemSpan } from "../../protocol/books/envelope.ts";
import {
  BookStatus,
  bookLimits,
  cellWords,
  dayMax,
  ItemKind,
  RecordKind,
  recordLayout,
} from "../../protocol/books/format.ts";
import { textAt, WordReader } from "../../protocol/books/words.ts";
import { type IndexCursor, noRow, unread } from "../store.ts";
import { applySettings, bookAccountLayout, writeAccountKey } from "./book-accounts.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import { Domain, keyWords } from "./keys.ts";
import { type BookParts, loadSettings } from "./parts.ts";
import { writeTime } from "./plain-rows.ts";
import { cellsFor } from "./records.ts";
import { again } from "./room.ts";
import { checkDate } from "./rules.ts";

const head = recordLayout.word;
const { ok, malformed, outdated } = BookStatus;

export class ChangeBook {
  private readonly reader = new WordReader();
  private readonly time = new Uint32Array(2);
  private readonly keys = new Uint32Array(bookLimits.currencies * keyWords);
  private readonly cursor: IndexCursor;

  constructor(private readonly parts: BookParts) {
    this.cursor = parts.disk.store.accountIndexes.createCursor();
  }

  *run(end: Uint32Array): Work {
    const { envelope, room, reply } = this.parts;
    const { words } = envelope.memory;
    let back = envelope.span;
    for (let at = envelope.itemsAt; reply.results < envelope.items; at = itemEnd(words, at)) {
      reply.beginResult();
      if (reply.full || room.isSpent) return;
      back -= itemSpan(words, at);
      writeTime(this.time, 0, end, back);
      this.reader.open(envelope.memory, at + itemHeadWords, itemEnd(words, at));
      if (!reply.endResult(yield* this.change(words[at]!))) return;
    }
  }

  private *change(kind: number): Work<number> {
    const book = this.parts.findBook();
    if (kind === ItemKind.chart) return yield* this.define(book);
    if (book === null) return BookStatus.unknownBook;
    if (kind === ItemKind.settings) return yield* this.update(book);
    return kind === ItemKind.lock ? this.lock(book) : malformed;
  }

  /** Reads the item's last text. Returns undefined if anything about the item is malformed. */
  private readJson(bytesMax: number): unknown {
    const { reader } = this;
    const at = reader.text(bytesMax);
    if (!reader.finished) return undefined;
    const text = textAt(reader.memory, at);
    try {
      return JSON.parse(text);
    } catch (error) {
      if (error instanceof SyntaxError) return undefined;
      throw error;
    }
  }

  /** Begins a record whose content is the item's from `contentAt` on. */
  private begin(kind: number, book: number, sequence: number, contentAt: number): void {
    const { record, envelope } = this.parts;
    const { words } = envelope.memory;
    record.begin(kind, book, this.time);
    record.set(head.sequence, sequence);
    record.copy(words, contentAt, this.reader.at - contentAt);
    record.endContent();
    record.copyText(words, envelope.posterAt);
  }

  private *define(book: Book | null): Work<number> {
    const { envelope, directory, record, room } = this.parts;
    const version = this.reader.word();
    const contentAt = this.reader.at;
    const chart = this.readJson(bookLimits.chartBytes) as Chart;
    if (!bookNamePattern.test(textAt(envelope.memory, envelope.bookAt))) return malformed;
    if (chartFault(chart) !== null) return malformed;
    if (version !== (book?.chartVersion ?? 0)) return outdated;
    // Comparing two charts can take as long as a full request of entries.
    room.spend(Number.POSITIVE_INFINITY);
    if (book !== null && book.rules.conflict(chart) !== null) return BookStatus.chartConflict;
    const { booksMax, chartsBytesMax } = this.parts.disk.store.settings.level;
    if (book === null && directory.count === booksMax) return BookStatus.tooManyBooks;
    const addedBytes = envelope.memory.words[contentAt]! - (book?.chartBytes ?? 0);
    if (directory.chartsBytes + addedBytes > chartsBytesMax) return BookStatus.tooLarge;
    this.begin(RecordKind.chart, book?.number ?? directory.count + 1, version + 1, contentAt);
    record.copyText(envelope.memory.words, envelope.bookAt);
    const currencies = Object.keys(chart.currencies).length;
    let claimed = directory.lastLedger;
    for (let currency = 0; currency < currencies; currency += 1) {
      const known = book?.ledgers[currency];
      if (known === undefined) claimed = yield* this.freeLedger(claimed + 1);
      record.word(known ?? claimed);
    }
    if (!room.fits(cellsFor(record.at))) return again;
    directory.adopt(record.memory, record.append());
    return ok;
  }

  private *freeLedger(from: number): Work<number> {
    const { cursor, keys } = this;
    const { state, store, onRead } = this.parts.disk;
    const { firstRow } = state.accounts;
    for (let ledger = from; ; ledger += 1) {
      keys[0] = ledger;
      keys[1] = 0;
      cursor.open(store.accountIndexes.ledger, keys, 0, true, firstRow);
      let row = cursor.seek(firstRow);
      for (; row === unread; row = cursor.seek(firstRow)) if (!cursor.read(onRead)) yield;
      if (row === noRow) return ledger;
    }
  }

  /** A lock moves back only if the item says so. A delayed or repeated one thus reopens nothing. */
  private lock(book: Book): number {
    const { envelope, record, room } = this.parts;
    const { reader } = this;
    const day = reader.word(dayMax);
    const reopens = reader.word(1) === 1;
    if (!reader.finished || day === 0) return malformed;
    if (day === book.lockedThrough || (day < book.lockedThrough && !reopens)) return ok;
    if (envelope.chartVersion !== book.chartVersion) return outdated;
    const status = checkDate(day, envelope.today, this.time);
    if (status !== ok) return status;
    this.begin(RecordKind.lock, book.number, book.locks + 1, reader.at);
    record.set(head.day, day);
    if (!room.fits(cellsFor(record.at))) return again;
    record.append();
    book.locks += 1;
    book.lockedThrough = day;
    return ok;
  }

  private *update(book: Book): Work<number> {
    const { parts, reader } = this;
    const { record, room } = parts;
    const { memory } = reader;
    const version = reader.word();
    const nameAt = reader.text(bookLimits.nameBytes);
    const settings = this.readJson(bookLimits.settingsBytes) as Settings;
    if (settingsFault(settings, book.rules.chart) !== null || !isName(memory, nameAt))
      return malformed;
    if (settings.frozenBelow !== undefined && !parts.extendsEntries) return malformed;
    if (!book.rules.allowsSettings(textAt(memory, nameAt), settings))
      return BookStatus.unknownAccount;
    const found = yield* loadSettings(parts, book, memory, nameAt);
    room.spend(
      book.ledgers.length + (found.version === 0 ? 0 : cellsFor(parts.loaded.word(head.words))),
    );
    if (version !== found.version) return outdated;
    this.begin(RecordKind.settings, book.number, version, nameAt);
    if (version > 0) record.setRow(head.target, found.first);
    const freezes = settings.frozenBelow === true ? 1 : 0;
    const changesFreeze = freezes !== (version === 0 ? 0 : parts.loaded.word(head.detail));
    record.set(head.detail, freezes);
    if (changesFreeze) {
      record.setRow(head.row, book.freezes + 1);
      // Its key among the freezes lies on a second cell.
      record.zeros(cellWords + 1 - record.at);
    }
    if (!room.fits(cellsFor(record.at))) return again;
    record.append();
    if (changesFreeze) book.freezes += 1;
    yield* this.updateAccounts(book, nameAt, settings);
    return ok;
  }

  private *updateAccounts(book: Book, nameAt: number, settings: Settings): Work {
    const { index, accounts } = this.parts;
    const { keys } = this;
    const nameKey = index.hash.of(book.number, Domain.name, this.reader.memory, nameAt);
    const currencies = book.ledgers.length;
    for (let currency = 0; currency < currencies; currency += 1) {
      writeAccountKey(keys, currency * keyWords, nameKey, currency);
    }
    yield* accounts.load(keys, 0, currencies);
    for (let currency = 0; currency < currencies; currency += 1) {
      const row = accounts.find(keys, currency * keyWords);
      if (row === none) continue;
      if (accounts.words(row)[accounts.at(row) + bookAccountLayout.word.currency] !== currency)
        continue;
      accounts.table.touch(row);
      applySettings(accounts.words(row), accounts.at(row), book, settings);
    }
  }
}
