/**
 * Writes a draft that has passed all rules: first the accounts that it opens and the sums of late postings, then its
 * record, transfers and postings. Only the first part may wait for the disk, and no read runs before the request ends.
 *
 * The entry has the last nanosecond of its span. Its transfers end there, and the accounts that it opens precede them.
 */
import { assert } from "../../core/assert.ts";
import { copyWords } from "../../core/copy-words.ts";
import {
  u64CompareAt,
  u64ReadNumber,
  u64WriteNumber,
  u128Copy,
  u128Subtract,
} from "../../core/u128.ts";
import {
  linkFlags,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import { listBits } from "../../protocol/books/marks.ts";
import { settingsAt } from "../../protocol/books/records.ts";
import { paddingOf, remaindersShift } from "../../protocol/books/remainders.ts";
import { textWords } from "../../protocol/books/words.ts";
import { balanceWords, TransferFlag } from "../../protocol/records.ts";
import { heldTotal, Total } from "./amounts.ts";
import {
  applySettings,
  bookAccountLayout,
  bookAccountWords,
  writeNameKey,
} from "./book-accounts.ts";
import { nodeCellsMax, sumWords } from "./day-tree.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import { type Draft, Stage } from "./draft.ts";
import { Invariants } from "./invariants.ts";
import { keyWords } from "./keys.ts";
import { type BookParts, loadSettings } from "./parts.ts";
import { indexPosting, PostingFlag, postingLayout } from "./postings.ts";
import { cellsFor } from "./records.ts";
import { DraftSums } from "./shared/draft-sums.ts";
import { mayHaveNameSums } from "./shared/name-sums.ts";

const head = recordLayout.word;
const field = bookAccountLayout.word;
const posting = postingLayout.word;

export class Booking {
  private readonly change = new Uint32Array(sumWords);
  private readonly nameKey = new Uint32Array(keyWords);
  private readonly invariants: Invariants;
  /** It takes some megabytes, and most ledgers share no limits. */
  private sums: DraftSums | null = null;

  constructor(
    private readonly parts: BookParts,
    private readonly draft: Draft,
  ) {
    this.invariants = new Invariants(draft, parts.disk.state);
  }

  /** A name may have settings before it is used with a currency. */
  *loadUnopened(book: Book): Work {
    const { draft, parts } = this;
    const { moves } = draft;
    assert(draft.stage === Stage.applied, "settings reach a draft before the rules judge it");
    for (let place = 0; place < draft.count; place += 1) {
      if (draft.rows[place] !== none || parts.index.isKnownAbsent(this.keyOfName(place))) continue;
      const { version } = yield* loadSettings(parts, book, moves.memory, moves.nameAt(place));
      if (version === 0) continue;
      parts.room.spend(cellsFor(parts.loaded.word(head.words)));
      applySettings(
        draft.accounts,
        place * bookAccountWords,
        book,
        settingsAt(parts.loaded.memory, 0),
      );
    }
  }

  /** Gives an applied draft its sums, if it may have any. Returns true if they must be found before they are applied. */
  gatherSums(book: Book): boolean {
    const hasNames = book.freezes > 0 && mayHaveNameSums(this.draft);
    if (book.rules.shared.isEmpty && !hasNames) return false;
    this.sums ??= new DraftSums(this.parts, this.draft);
    this.draft.sums = this.sums;
    return this.sums.gather(book, hasNames);
  }

  private keyOfName(place: number): Uint32Array {
    const { accountKeys, moves } = this.draft;
    return writeNameKey(this.nameKey, accountKeys, place * keyWords, moves.currency(place));
  }

  /** Whether the request has room for all that the draft may append. With `reserves`, it then keeps that room. */
  fits(posterWords: number, reserves = false): boolean {
    const { draft } = this;
    const { entry, link, moves } = draft;
    const left = link.leftWords + (link.renewed > 0 ? 1 : 0);
    let words = recordHeadWords + entry.end - entry.at + posterWords;
    if (entry.has(linkFlags)) words += moves.end - moves.at;
    if (link.owners.length > 0) words += paddingOf(words) + link.remainders.at;
    let cells = cellsFor(words + left);
    for (let place = 0; draft.opens > 0 && place < draft.count; place += 1) {
      if (!draft.isOpened(place)) continue;
      cells +=
        2 * cellsFor(recordHeadWords + textWords(moves.memory.words, moves.nameAt(place)) + 3);
    }
    cells += draft.late * nodeCellsMax;
    const { room } = this.parts;
    const accounts = draft.opens + (draft.sums?.opens ?? 0);
    const fits = room.fits(cells, draft.transfers, draft.count, accounts);
    if (fits && reserves) room.reserve(cells, draft.transfers, draft.count, accounts);
    return fits;
  }

  /** Whether no plain client has taken an id that the draft needs. */
  *idsAreFree(): Work<boolean> {
    const { entry, time, transfers, opens } = this.draft;
    const { plain } = this.parts;
    for (let back = transfers; back < transfers + opens; back += 1) {
      if (!(yield* plain.isAccountFree(time, back))) return false;
    }
    // The ids of its own lines were looked up with the whole request.
    if (!entry.has(linkFlags)) return true;
    plain.planTransfers(time, transfers);
    return (yield* plain.freeIds()) === transfers;
  }

  /** The first part, if the draft `mustPrepare`. */
  *prepare(book: Book): Work {
    const { draft, change } = this;
    assert(draft.stage === Stage.accepted, "only an accepted draft is prepared");
    draft.stage = Stage.prepared;
    let back = draft.transfers + draft.opens;
    for (let place = 0; place < draft.count; place += 1) {
      if (draft.isOpened(place)) {
        back -= 1;
        yield* this.open(book, place, back);
      } else if (draft.isLate(place)) {
        const at = place * bookAccountWords + field.tree;
        this.writeChange(change, 0, place);
        const before = u64ReadNumber(draft.accounts, at) - 1;
        const root = yield* this.parts.tree.add(before, draft.day, change, 0);
        u64WriteNumber(draft.accounts, at, root + 1);
      }
    }
  }

  private *open(book: Book, place: number, back: number): Work {
    const { index, record, plain, accounts } = this.parts;
    const { draft } = this;
    const { moves, time } = draft;
    const nameAt = moves.nameAt(place);
    const key = this.keyOfName(place);
    index.hash.remember(book.number, moves.memory, nameAt, key);
    if (index.isKnownAbsent(key) || (yield* index.find(key)) === none) {
      this.beginRecord(RecordKind.settings, book);
      record.copyText(moves.memory.words, nameAt);
      record.text("{}");
      record.endContent();
      record.text("");
      record.append();
    }
    const at = place * bookAccountWords;
    const currency = moves.currency(place);
    const plainRow = plain.createAccount(
      time,
      back,
      book.ledgers[currency]!,
      draft.field(place, field.type),
    );
    u64WriteNumber(draft.accounts, at + field.plainRow, plainRow);
    draft.sums?.join(place);
    draft.rows[place] = accounts.append(draft.accounts, at);
    this.beginRecord(RecordKind.account, book);
    record.set(head.detail, currency);
    record.setRow(head.row, draft.rows[place]!);
    record.copyText(moves.memory.words, nameAt);
    record.endContent();
    record.text("");
    record.append();
  }

  private beginRecord(kind: number, book: Book, postings = 0): void {
    const { record } = this.parts;
    const { time, entry } = this.draft;
    record.begin(kind, book.number, time);
    record.set(head.postings, postings | (entry.marks & listBits));
  }

  /** The second part. The poster's text is at poster[posterAt]. */
  write(kind: number, book: Book, poster: Uint32Array, posterAt: number): void {
    const { draft } = this;
    const { entry, link, moves } = draft;
    const { record, disk } = this.parts;
    const ready = draft.mustPrepare ? Stage.prepared : Stage.accepted;
    assert(draft.stage === ready, "a draft is written once, after it was accepted and prepared");
    this.invariants.assertBalanced();
    let postings = 0;
    for (let place = 0; place < draft.count; place += 1) if (draft.uses[place] !== 0) postings += 1;
    this.beginRecord(kind, book, postings);
    record.set(head.day, draft.day);
    const skipped = link.released + (link.renewed > 0 ? draft.bookedLines : 0);
    record.setRow(head.row, disk.state.transfers.count + skipped);
    record.copy(entry.memory.words, entry.at, entry.end - entry.at);
    if (entry.isMarked) entry.unmark(record.memory.words, recordHeadWords);
    record.endContent();
    record.copyText(poster, posterAt);
    if (entry.has(linkFlags)) {
      record.setRow(head.target, link.row);
      record.set(head.sequence, link.sequence);
      record.set(head.detail, link.outcome | (link.owners.length << remaindersShift));
      record.copy(moves.memory.words, moves.at, moves.end - moves.at);
      if (link.renewed > 0) record.word(link.isForced ? 1 : 0);
      if (link.owners.length > 0) {
        record.zeros(paddingOf(record.at));
        record.copy(link.remainders.memory.words, 0, link.remainders.at);
      }
      record.copy(link.left, 0, link.leftWords);
    }
    const row = record.append(draft);
    this.writeTransfers();
    this.invariants.assertBooked();
    for (let place = 0; place < draft.count; place += 1) {
      if (draft.uses[place] !== 0) this.writePosting(place, row);
    }
    draft.sums?.write();
    if (entry.memory.words[entry.secondsAt] !== 0) this.expectExpiry();
    draft.stage = Stage.booked;
  }

  private expectExpiry(): void {
    const { state } = this.parts.disk;
    const { entry, time } = this.draft;
    state.computeExpiry(time, 0, entry.memory.words, entry.secondsAt);
    if (u64CompareAt(state.expiresAt, 0, state.bookTimes.nextDeadline, 0) >= 0) return;
    state.bookTimes.nextDeadline.set(state.expiresAt);
    state.bookTimes.nextRow = 0;
  }

  private plainRow(place: number): number {
    return u64ReadNumber(this.draft.accounts, place * bookAccountWords + field.plainRow);
  }

  /** The voids of the hold that it settles, its own lines, and what a part holds again. */
  private writeTransfers(): void {
    const { plain } = this.parts;
    const { link, moves, time, lineFlags, transfers, bookedLines } = this.draft;
    let back = transfers - 1;
    for (let line = 0; line < link.released; line += 1, back -= 1) {
      plain.voids(link.firstPending + line, link.pendingTime, link.released - 1 - line);
      this.writeHeldLine(line, back, TransferFlag.voidPendingTransfer, link.held);
    }
    const { words } = moves.memory;
    for (let line = 0; line < bookedLines; line += 1, back -= 1) {
      const debit = this.plainRow(moves.debit(line));
      const credit = this.plainRow(moves.credit(line));
      plain.createTransfer(time, back, lineFlags, debit, credit, words, moves.amountAt(line));
    }
    for (let line = 0; line < link.renewed; line += 1, back -= 1)
      this.writeHeldLine(line, back, TransferFlag.pending, link.left);
    assert(back === -1, "the transfers end at the entry's time");
  }

  private writeHeldLine(line: number, back: number, flags: number, amounts: Uint32Array): void {
    const { link, time } = this.draft;
    const debit = this.plainRow(link.places[link.target.moves.debit(line)]!);
    const credit = this.plainRow(link.places[link.target.moves.credit(line)]!);
    this.parts.plain.createTransfer(time, back, flags, debit, credit, amounts, 4 * line);
  }

  /** Writes what the draft debits and credits to an account. */
  private writeChange(target: Uint32Array, to: number, place: number): void {
    const { before, after } = this.draft;
    const at = place * balanceWords;
    u128Subtract(target, to, after, at + Total.debits, before, at + Total.debits);
    u128Subtract(target, to + 4, after, at + Total.credits, before, at + Total.credits);
  }

  private writePosting(place: number, entryRow: number): void {
    const { draft } = this;
    const { accounts, after, day, time } = draft;
    const { postings, postingTerms } = this.parts.disk.books;
    const from = place * bookAccountWords;
    const totalsAt = place * balanceWords;
    const type = accounts[from + field.type]!;
    let flags = draft.posts(place) ? PostingFlag.posts : 0;
    if (flags !== 0 && day > accounts[from + field.lastDay]!) {
      flags |= PostingFlag.opensDay;
      accounts[from + field.lastDay] = day;
    }
    const row = postings.append();
    const { tailWords: words, tailAt: at } = postings;
    words[at + posting.day] = day;
    words[at + posting.flags] = flags | (type << 8) | (place << 16);
    u64WriteNumber(words, at + posting.account, draft.rows[place]!);
    u64WriteNumber(words, at + posting.entry, entryRow);
    copyWords(words, at + posting.time, time, 0, 2);
    copyWords(words, at + posting.previous, accounts, from + field.posting, 2);
    copyWords(words, at + posting.tree, accounts, from + field.tree, 2);
    this.writeChange(words, at + posting.debit, place);
    u128Copy(words, at + posting.held, after, totalsAt + heldTotal(type));
    u128Copy(words, at + posting.debits, after, totalsAt + Total.debits);
    u128Copy(words, at + posting.credits, after, totalsAt + Total.credits);
    indexPosting(postingTerms, words, at, row);
    u64WriteNumber(accounts, from + field.posting, row + 1);
    copyWords(accounts, from + field.version, time, 0, 2);
    this.parts.accounts.write(draft.rows[place]!, accounts, from);
  }
}
