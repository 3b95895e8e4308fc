/**
 * `change_book`: charts, locks and the settings of names. Each change appends a whole new version. A chart or settings
 * name the version that they replace, so two concurrent changes cannot undo each other: the second is `outdated`, and
 * its client merges again.
 *
 * A client from before level 8 does not see the field `shared`, and so sends a version without it. That must remove no
 * limit, so the ledger *carries* the field over. Likewise, it infers the field `branch` (protocol/books/branch-settings.ts).
 */
import { inferredBranch, statesBranch } from "../../protocol/books/branch-settings.ts";
import {
  bookNamePattern,
  type Chart,
  chartFault,
  type SharedLimits,
  type StoredSettings,
  settingsFault,
  storedSettingsFault,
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
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import { countRows } from "../../protocol/books/items.ts";
import { settingsAt } from "../../protocol/books/records.ts";
import { withFields } from "../../protocol/books/shared.ts";
import { textAt, WordReader } from "../../protocol/books/words.ts";
import { type IndexCursor, noRow, unread } from "../store.ts";
import { applySettings, bookAccountLayout, writeAccountKey } from "./book-accounts.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import { Above, aboveOf } from "./frozen-branches.ts";
import { Domain, keyWords } from "./keys.ts";
import { type BookParts, loadSettings } from "./parts.ts";
import { writeTime } from "./plain-rows.ts";
import { cellsFor } from "./records.ts";
import { again, writeWorkPerRow } from "./room.ts";
import { checkDate } from "./rules.ts";
import { Count } from "./shared/count.ts";
import { type Below, countOf, LimitBranch } from "./shared/limit-branch.ts";
import { loadSums } from "./shared/reads.ts";
import { applyOwnLimits } from "./shared/sums.ts";

const head = recordLayout.word;
const { ok, malformed, outdated } = BookStatus;

export class ChangeBook {
  private readonly reader = new WordReader();
  private readonly time = new Uint32Array(2);
  private readonly keys = new Uint32Array(bookLimits.currencies * keyWords);
  private readonly cursor: IndexCursor;
  private readonly count: Count;
  private readonly branch: LimitBranch;
  /** The last text of the item in progress. */
  private jsonAt = 0;

  constructor(private readonly parts: BookParts) {
    this.cursor = parts.disk.store.accountIndexes.createCursor();
    this.count = new Count(parts);
    this.branch = new LimitBranch(parts);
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
    if (kind === ItemKind.count && this.parts.sharesLimits) return yield* this.countAccounts(book);
    return kind === ItemKind.lock ? this.lock(book) : malformed;
  }

  /** Reads the item's last text. Returns undefined if anything about the item is malformed. */
  private readJson(bytesMax: number): unknown {
    const { reader } = this;
    this.jsonAt = reader.text(bytesMax);
    if (!reader.finished) return undefined;
    const text = textAt(reader.memory, this.jsonAt);
    try {
      return JSON.parse(text);
    } catch (error) {
      if (error instanceof SyntaxError) return undefined;
      throw error;
    }
  }

  /**
   * Begins a record whose content is the item's from `contentAt` on.
   * @param carried - Fields that are added to its JSON.
   */
  private begin(
    kind: number,
    book: number,
    sequence: number,
    contentAt: number,
    carried?: object,
  ): void {
    const { record, envelope } = this.parts;
    const { memory } = envelope;
    const end = carried === undefined ? this.reader.at : this.jsonAt;
    record.begin(kind, book, this.time);
    record.set(head.sequence, sequence);
    record.copy(memory.words, contentAt, end - contentAt);
    if (carried !== undefined) record.text(withFields(textAt(memory, this.jsonAt), carried));
    record.endContent();
    record.copyText(memory.words, envelope.posterAt);
  }

  /** After `begin`: the size of the record's JSON. */
  private jsonBytes(contentAt: number): number {
    const { record } = this.parts;
    if (record.full) return Number.POSITIVE_INFINITY;
    return record.memory.words[recordHeadWords + this.jsonAt - contentAt]!;
  }

  private *define(book: Book | null): Work<number> {
    const { envelope, directory, record, room } = this.parts;
    const version = this.reader.word();
    const contentAt = this.reader.at;
    const chart = this.readJson(bookLimits.chartBytes) as Chart;
    if (!bookNamePattern.test(textAt(envelope.memory, envelope.bookAt))) return malformed;
    if (chartFault(chart) !== null) return malformed;
    if (chart.shared !== undefined && !this.parts.sharesLimits) return malformed;
    if (version !== (book?.chartVersion ?? 0)) return outdated;
    // Comparing two charts can take as long as a full request of entries.
    room.spend(Number.POSITIVE_INFINITY);
    const carried = chart.shared === undefined ? book?.rules.chart.shared : undefined;
    chart.shared ??= carried;
    if (book !== null && !(yield* this.mayReplace(book, chart))) return BookStatus.chartConflict;
    const { booksMax, chartsBytesMax } = this.parts.disk.store.settings.level;
    if (book === null && directory.count === booksMax) return BookStatus.tooManyBooks;
    const number = book?.number ?? directory.count + 1;
    this.begin(RecordKind.chart, number, version + 1, contentAt, carried && { shared: carried });
    const bytes = this.jsonBytes(contentAt);
    const othersBytes = directory.chartsBytes - (book?.chartBytes ?? 0);
    if (bytes > bookLimits.chartBytes || othersBytes + bytes > chartsBytesMax)
      return BookStatus.tooLarge;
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

  /** A pattern comes into force only after all accounts have joined its sums. */
  private *mayReplace(book: Book, next: Chart): Work<boolean> {
    const { rules } = book;
    if (rules.conflict(next) !== null) return false;
    const gained = rules.shared.gainedBy(next.shared);
    if (gained.length === 0) return true;
    const wereDeclared = gained.every((text) => Object.hasOwn(rules.shared.shared, text));
    return wereDeclared && (yield* this.count.isComplete(book));
  }

  private *countAccounts(book: Book): Work<number> {
    const { reply, room } = this.parts;
    const accounts = this.reader.word(bookLimits.countedAccounts);
    if (!this.reader.finished || accounts === 0) return malformed;
    if (reply.left === 0 || !room.fits(0, 0, 0, countRows(accounts))) return again;
    reply.word((yield* this.count.run(book, accounts)) ? 1 : 0);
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
    const { room, loaded, coversBranches } = parts;
    const { memory } = reader;
    const version = reader.word();
    const nameAt = reader.text(bookLimits.nameBytes);
    const spare = coversBranches ? statesBranch.length : 0;
    const settings = this.readJson(bookLimits.settingsBytes + spare) as StoredSettings;
    const faultOf = coversBranches ? storedSettingsFault : settingsFault;
    if (faultOf(settings, book.rules.chart) !== null || !isName(memory, nameAt)) return malformed;
    if (settings.frozenBelow !== undefined && !parts.extendsEntries) return malformed;
    if (settings.shared !== undefined && !parts.sharesLimits) return malformed;
    const found = yield* loadSettings(parts, book, memory, nameAt);
    const before = found.version === 0 ? {} : settingsAt(loaded.memory, 0);
    const branch = coversBranches && !this.isStated(settings) && inferredBranch(before, settings);
    if (branch) settings.branch = branch;
    const { level } = parts.disk.store.settings;
    if (!book.rules.allowsSettings(textAt(memory, nameAt), settings, level))
      return BookStatus.unknownAccount;
    room.spend(book.ledgers.length + (found.version === 0 ? 0 : cellsFor(loaded.word(head.words))));
    const [wasAbove, above] = [aboveOf(before), aboveOf(settings)];
    // A dry run names a version that never applies, and must learn of this refusal too.
    const below =
      (above & ~wasAbove & Above.limits) === 0 ? null : yield* this.findCounted(book, nameAt);
    if (typeof below === "number") return below;
    if (version !== found.version) return outdated;
    const carries = settings.shared === undefined && Object.keys(before.shared ?? {}).length > 0;
    const added = { ...(carries && { shared: before.shared }), ...(branch && { branch }) };
    const countsUp = yield* this.concernsAccounts(book, nameAt, wasAbove ^ above);
    this.begin(
      RecordKind.settings,
      book.number,
      version,
      nameAt,
      carries || branch ? added : undefined,
    );
    const status = this.appendSettings(book, nameAt, found.first, above, countsUp);
    if (status !== ok) return status;
    yield* this.updateAccounts(book, nameAt, settings);
    if (settings.shared) yield* this.updateSums(book, nameAt, settings.shared);
    if (below !== null) yield* this.branch.count(book, nameAt, below);
    if (((wasAbove | above) & Above.limits) !== 0) yield* this.branch.apply(book, nameAt, settings);
    return ok;
  }

  private isStated({ branch }: StoredSettings): boolean {
    return branch !== undefined || this.json.startsWith(statesBranch);
  }

  private get json(): string {
    return textAt(this.reader.memory, this.jsonAt);
  }

  /** The accounts below a name that gets a first limit on its branch, or a status. Each needs a row of the room. */
  private *findCounted(book: Book, nameAt: number): Work<Below | number> {
    const { room } = this.parts;
    const countMax = Math.min(bookLimits.limitedAccounts, room.accountsLeft);
    const below = yield* this.branch.findBelow(book, nameAt, countMax + 1);
    const count = below === null ? countMax + 1 : countOf(below);
    room.spend(writeWorkPerRow * count);
    if (below !== null && count <= countMax) return below;
    return countMax < bookLimits.limitedAccounts ? again : BookStatus.accountsBelow;
  }

  /** Whether accounts must look at the names above them again. @param changed - `Above` bits. */
  private *concernsAccounts(book: Book, nameAt: number, changed: number): Work<boolean> {
    if ((changed & Above.frozenBelow) !== 0 || (changed !== 0 && book.freezes === 0)) return true;
    return (
      (changed & Above.frozen) !== 0 && (yield* this.branch.findBelow(book, nameAt, 1))?.size !== 0
    );
  }

  /** After `begin`. Returns a status. @param first - The name's first record, or `none`. */
  private appendSettings(
    book: Book,
    nameAt: number,
    first: number,
    above: number,
    countsUp: boolean,
  ): number {
    const { record, room } = this.parts;
    // The space that states `branch` is free, so that the largest settings of a lower level can be copied.
    const hasOneSpace = this.json.startsWith(`${statesBranch}{`);
    const spare = this.parts.coversBranches && hasOneSpace ? statesBranch.length : 0;
    if (this.jsonBytes(nameAt) > bookLimits.settingsBytes + spare) return BookStatus.tooLarge;
    if (first !== none) record.setRow(head.target, first);
    record.set(head.detail, above);
    if (countsUp) {
      record.setRow(head.row, book.freezes + 1);
      // Its key among the freezes lies on a second cell.
      record.zeros(cellWords + 1 - record.at);
    }
    if (!room.fits(cellsFor(record.at))) return again;
    record.append();
    if (countsUp) book.freezes += 1;
    return ok;
  }

  private *updateSums(book: Book, nameAt: number, limits: SharedLimits): Work {
    const { accounts } = this.parts;
    for (const row of yield* loadSums(this.parts, book, nameAt)) {
      accounts.table.touch(row);
      applyOwnLimits(accounts.words(row), accounts.at(row), book, limits);
    }
  }

  private *updateAccounts(book: Book, nameAt: number, settings: StoredSettings): Work {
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
