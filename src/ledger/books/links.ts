/**
 * Resolves an entry that settles a hold or reverses another entry, its *target*. The entry becomes the target's next
 * *follower*. A hold has at most one, so it is open exactly while it has none. Entries that change a hold and leave it
 * open are its *parts*, and form a chain of their own.
 *
 * Each reversal or part stores what is left of every line of its target. The next one starts from there, so together
 * they never exceed it. A line takes from the target's lines between the same two accounts, in their order. From
 * level 9, refunds.ts adds what bounces give back and what memos name.
 */

import { assert } from "../../core/assert.ts";
import { copyWords } from "../../core/copy-words.ts";
import {
  u64CompareAt,
  u128Add,
  u128Compare,
  u128Copy,
  u128IsZero,
  u128Subtract,
} from "../../core/u128.ts";
import { Action } from "../../protocol/books/extensions.ts";
import {
  BookStatus,
  bookLimits,
  EntryFlag,
  Outcome,
  RecordKind,
  recordLayout,
} from "../../protocol/books/format.ts";
import { allocateWords, WordReader, WordWriter } from "../../protocol/books/words.ts";
import { writeAccountKey } from "./book-accounts.ts";
import { none, type Work } from "./disk.ts";
import type { Draft } from "./draft.ts";
import { Chain, Domain, keyWords } from "./keys.ts";
import type { BookParts } from "./parts.ts";
import { cellsFor, LoadedRecords } from "./records.ts";
import { Refunds } from "./refunds.ts";

const head = recordLayout.word;
const noChain = { length: 0, row: none };

export class Links {
  /** The target. It stays loaded until the entry is booked. */
  readonly record: LoadedRecords;
  /** Holds the accounts of two entries, and the lines of one. */
  private readonly resolved = allocateWords((3 * bookLimits.entryBytes) / 4);
  private readonly writer = new WordWriter();
  private readonly reader = new WordReader();
  private readonly key = new Uint32Array(keyWords);
  private readonly amount = new Uint32Array(4);
  private readonly refunds: Refunds;

  constructor(
    private readonly parts: BookParts,
    private readonly draft: Draft,
  ) {
    this.record = new LoadedRecords(parts.disk);
    this.refunds = new Refunds(parts, draft);
  }

  *loadTarget(row: number): Work {
    const { record } = this;
    const { link } = this.draft;
    yield* record.load(row);
    assert(link.target.openRecord(record.memory, 0), "a stored entry was checked");
    this.parts.room.spend(cellsFor(record.word(head.words)) + link.target.moves.accounts);
    link.row = row;
    copyWords(link.time, 0, record.memory.words, head.time, 2);
  }

  /**
   * Returns a `BookStatus`. With `ok`, the draft has its final movements, and their accounts are in memory.
   * @param isJudged - Its list has passed. The earlier entries of that list may since have changed a bounce below the target.
   */
  *resolve(row: number, isJudged: boolean): Work<number> {
    if (row === none) return BookStatus.entryNotFound;
    yield* this.loadTarget(row);
    return yield* this.draft.entry.has(EntryFlag.settles) ? this.settle() : this.reverse(isJudged);
  }

  private *settle(): Work<number> {
    const { index, loaded, disk } = this.parts;
    const { entry, link, time } = this.draft;
    const { target } = link;
    if (!target.has(EntryFlag.hold)) return BookStatus.notAHold;
    const follower = yield* index.inChain(Chain.followers, link.row, 1);
    if (follower !== none) {
      yield* loaded.load(follower, 1);
      const expired = loaded.word(head.kind) === RecordKind.expiry;
      return expired ? BookStatus.holdExpired : BookStatus.holdEnded;
    }
    if (target.memory.words[target.secondsAt] !== 0) {
      disk.state.computeExpiry(link.time, 0, target.memory.words, target.secondsAt);
      // The pulse has yet to release it.
      if (u64CompareAt(disk.state.expiresAt, 0, time, 0) <= 0) return BookStatus.holdExpired;
    }
    if (entry.extensions.isPart) return yield* this.adjustHold();
    yield* this.endHold(entry.releases ? Outcome.released : Outcome.settled);
    return BookStatus.ok;
  }

  /** Finds what the target holds now, and its pending transfers. Returns the number of its parts. */
  private *loadHeld(): Work<number> {
    const { index, loaded, extendsEntries } = this.parts;
    const { link } = this.draft;
    const last = extendsEntries ? yield* index.endOfChain(Chain.parts, link.row) : noChain;
    yield* this.loadLeft(last.row, link.held);
    const newest = last.row === none ? this.record : loaded;
    link.released = link.target.moves.lines;
    link.firstPending = newest.row(head.row);
    copyWords(link.pendingTime, 0, newest.memory.words, head.time, 2);
    link.isForced =
      last.row === none
        ? link.target.has(EntryFlag.forces)
        : loaded.word(loaded.word(head.words) - 4 * link.released - 1) !== 0;
    return last.length;
  }

  /** A part voids all pending transfers of the hold, and writes new ones for what is left. */
  private *adjustHold(): Work<number> {
    const { entry, link } = this.draft;
    link.sequence = (yield* this.loadHeld()) + 1;
    if (link.sequence > bookLimits.parts) return BookStatus.tooManyParts;
    link.outcome = Outcome.adjusted;
    link.renewed = link.released;
    link.isForced ||= entry.has(EntryFlag.forces);
    link.leftWords = 4 * link.released;
    copyWords(link.left, 0, link.held, 0, link.leftWords);
    this.writeAccounts();
    let status = this.changeLeft(entry.extensions.action);
    if (status === BookStatus.ok && this.parts.netsRefunds)
      status = yield* this.refunds.judgePart(this.record);
    if (status !== BookStatus.ok) return status;
    this.copyOwnLines();
    yield* this.finish();
    return BookStatus.ok;
  }

  /** Makes the draft release its target, which is an open hold. */
  *endHold(outcome: number): Work {
    const { entry, link } = this.draft;
    const held = link.target.moves;
    yield* this.loadHeld();
    link.sequence = 1;
    link.outcome = outcome;
    this.writeAccounts();
    if (entry.has(EntryFlag.hasLines)) {
      this.copyOwnLines();
    } else {
      this.writer.word(held.lines);
      for (let line = 0; line < held.lines; line += 1) {
        this.writer.word(this.pair(held.debit(line), held.credit(line)));
        this.writer.copy(link.held, 4 * line, 4);
      }
    }
    yield* this.finish();
  }

  private *reverse(isJudged: boolean): Work<number> {
    const { entry, link } = this.draft;
    const { index, loaded, netsRefunds } = this.parts;
    const { target, left } = link;
    if (target.has(EntryFlag.hold) || target.onlyAdjusts || target.moves.lines === 0)
      return BookStatus.notPosted;
    const last = yield* index.endOfChain(Chain.followers, link.row);
    const owner = netsRefunds ? yield* this.refunds.openTarget(this.record, last.length > 0) : null;
    if (owner === null) yield* this.loadLeft(last.row, left);
    if (owner?.isReversed ?? (last.row !== none && loaded.word(head.detail) === Outcome.reversed))
      return BookStatus.alreadyReversed;
    for (let line = 0; line < target.moves.lines; line += 1) {
      const order = u128Compare(left, 4 * line, target.memory.words, target.moves.amountAt(line));
      assert(order <= 0, "no more is left to reverse than a line has moved");
    }
    link.sequence = last.length + 1;
    link.leftWords = 4 * target.moves.lines;
    const hasLines = entry.has(EntryFlag.hasLines);
    if (link.sequence > (hasLines ? bookLimits.reversals : bookLimits.reversalsInAll))
      return BookStatus.tooManyReversals;
    this.writeAccounts();
    let status = hasLines && owner === null ? this.changeLeft(Action.none) : BookStatus.ok;
    if (status !== BookStatus.ok) return status;
    if (hasLines) this.copyOwnLines();
    else this.takeAll();
    yield* this.finish();
    const searches = netsRefunds && !entry.has(EntryFlag.copied) && !isJudged;
    if (searches && !hasLines && last.length > 0 && !(yield* this.refunds.takesAll()))
      return BookStatus.exceedsOriginal;
    if (owner !== null) status = yield* this.refunds.take(owner);
    if (status === BookStatus.ok && netsRefunds && !(yield* this.refunds.reversalFits(this.record)))
      return BookStatus.exceedsOriginal;
    const partly = left.subarray(0, link.leftWords).some((word) => word !== 0);
    link.outcome = partly ? Outcome.partlyReversed : Outcome.reversed;
    return status;
  }

  /** Copies what the reversal or part in this row has left of each line, and keeps it loaded. With `none`, all is left. */
  private *loadLeft(row: number, left: Uint32Array): Work {
    const { loaded, room } = this.parts;
    const { moves } = this.draft.link.target;
    if (row === none) {
      for (let line = 0; line < moves.lines; line += 1)
        u128Copy(left, 4 * line, moves.memory.words, moves.amountAt(line));
      return;
    }
    yield* loaded.load(row);
    assert(loaded.row(head.target) === this.draft.link.row, "a chain has one target");
    const end = loaded.word(head.words);
    room.spend(cellsFor(end));
    copyWords(left, 0, loaded.memory.words, end - 4 * moves.lines, 4 * moves.lines);
  }

  private takeAll(): void {
    const { writer } = this;
    const { target, left } = this.draft.link;
    const countAt = writer.at;
    let count = 0;
    writer.word(0);
    for (let line = 0; line < target.moves.lines; line += 1) {
      if (u128IsZero(left, 4 * line)) continue;
      writer.word(this.pair(target.moves.credit(line), target.moves.debit(line)));
      writer.copy(left, 4 * line, 4);
      left.fill(0, 4 * line, 4 * line + 4);
      count += 1;
    }
    writer.memory.words[countAt] = count;
  }

  /** Applies the entry's lines to what is left. Returns a `BookStatus`. @param action - `none` for a reversal. */
  private changeLeft(action: number): number {
    const { draft, amount } = this;
    const own = draft.entry.moves;
    const { moves } = draft.link.target;
    // The first line of each pair of accounts is the last of its list.
    const linesOf = new Map<number, number[]>();
    for (let line = moves.lines - 1; line >= 0; line -= 1) {
      const [debit, credit] = [moves.debit(line), moves.credit(line)];
      const pair = action === Action.none ? this.pair(credit, debit) : this.pair(debit, credit);
      if (!linesOf.has(pair)) linesOf.set(pair, []);
      linesOf.get(pair)!.push(line);
    }
    for (let line = 0; line < own.lines; line += 1) {
      const lines = linesOf.get(own.debit(line) | (own.credit(line) << 16));
      u128Copy(amount, 0, own.memory.words, own.amountAt(line));
      const adds = lines !== undefined && action === Action.increase;
      if (adds ? this.addTo(lines.at(-1)!) : lines !== undefined && this.takeFrom(lines)) continue;
      draft.refusedLine = line;
      draft.refusedPlace = own.debit(line);
      u128Copy(draft.refusedAmounts, 0, own.memory.words, own.amountAt(line));
      u128Subtract(draft.refusedAmounts, 4, draft.refusedAmounts, 0, amount, 0);
      if (adds) return BookStatus.overflow;
      return action === Action.none ? BookStatus.exceedsOriginal : BookStatus.exceedsHold;
    }
    return BookStatus.ok;
  }

  /** Adds `amount` to what is left of a line. Returns false if no line could capture the sum. */
  private addTo(line: number): boolean {
    const { left } = this.draft.link;
    u128Add(left, 4 * line, left, 4 * line, this.amount, 0);
    return left[4 * line + 3]! >>> (bookLimits.amountBits - 96) === 0;
  }

  /** Takes `amount` from what is left of these lines. Returns false if some of it remains. */
  private takeFrom(lines: number[]): boolean {
    const { amount } = this;
    const { left } = this.draft.link;
    for (; lines.length > 0; lines.pop()) {
      const at = 4 * lines.at(-1)!;
      if (u128Compare(amount, 0, left, at) <= 0) {
        u128Subtract(left, at, left, at, amount, 0);
        return true;
      }
      u128Subtract(amount, 0, amount, 0, left, at);
      left.fill(0, at, at + 4);
    }
    return false;
  }

  /** The first word of a line between two accounts of the target. */
  private pair(debit: number, credit: number): number {
    const { places } = this.draft.link;
    return places[debit]! | (places[credit]! << 16);
  }

  /** Begins the movements with the entry's own accounts, and adds those of the target's lines. */
  private writeAccounts(): void {
    const { draft } = this;
    const own = draft.entry.moves;
    const { moves } = draft.link.target;
    this.writer.open(this.resolved).copy(own.memory.words, own.at, own.linesAt - 1 - own.at);
    draft.link.places.fill(none, 0, moves.accounts);
    for (let line = 0; line < moves.lines; line += 1) {
      this.addAccount(moves.debit(line));
      this.addAccount(moves.credit(line));
    }
    this.resolved.words[0] = draft.count;
  }

  private addAccount(account: number): void {
    const { draft, key, writer } = this;
    const { places, target } = draft.link;
    if (places[account] !== none) return;
    const { moves, memory } = target;
    const book = this.record.word(head.book);
    const nameKey = this.parts.index.hash.of(book, Domain.name, memory, moves.nameAt(account));
    writeAccountKey(key, 0, nameKey, moves.currency(account));
    const { count } = draft;
    places[account] = draft.place(key, 0);
    if (places[account] !== count) return;
    writer.word(moves.currency(account));
    writer.copyText(memory.words, moves.nameAt(account));
  }

  private copyOwnLines(): void {
    const own = this.draft.entry.moves;
    this.writer.copy(own.memory.words, own.linesAt - 1, own.end - own.linesAt + 1);
  }

  private *finish(): Work {
    const { draft, writer } = this;
    assert(!writer.full, "the movements of two entries fit");
    draft.moves = draft.link.moves;
    draft.moves.read(this.reader.open(this.resolved, 0, writer.at));
    assert(this.reader.finished, "resolved movements are well formed");
    yield* this.parts.accounts.load(draft.accountKeys, draft.entry.moves.accounts, draft.count);
    const { firstPending, released } = draft.link;
    if (released === 0) return;
    this.parts.disk.state.pendingStatus.wantRange(firstPending, firstPending + released);
    yield* this.parts.disk.bring();
  }
}
