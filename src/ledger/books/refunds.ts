/**
 * From level 9, refunds add up. A *bounce* reverses a refund, and so gives its amount back to the original. To reverse the
 * bounce takes it again, and so on:
 *
 *     order ◀─ refund ◀─ bounce ◀─ second refund ◀─ second bounce …
 *
 * A reversal *nets* if it stores a remainder for each entry that it changes (protocol/books/remainders.ts). It changes its
 * target. What a changed reversal loses or gains, its own target gains or loses. A first refund of an entry without items
 * need not net, because what it leaves is at the end of its record. Neither does a reversal from before level 9, nor its copy.
 *
 * A remainder also has the refunded sum of each item. What is left of each line would not suffice: a goodwill refund
 * lowers the first line, and that line's item can still be returned. Older bounces do not start to count at the raise,
 * because stored entries would then change their `state`, and an import would book other amounts for a reversal without
 * lines.
 *
 * Invariants:
 * - What is left of a pair is never below zero or above its amount, in any entry. So net refunds never exceed the original.
 * - Once an entry has remainders, in its record or as their owner, all later reversals of it net. So its newest remainder
 *   is its present state, and what a bounce has given back cannot be taken again unnoticed.
 * - No reversal that nets exceeds an item, not even a copy. So it passes again in a faithful copy of its book.
 * - A bounce that does not net has given nothing back. So its own reversals change no entry above the refund.
 */
import { assert } from "../../core/assert.ts";
import { u64WriteNumber, u128Copy } from "../../core/u128.ts";
import { EntryView } from "../../protocol/books/entry.ts";
import { Action, absent } from "../../protocol/books/extensions.ts";
import {
  BookStatus,
  bookLimits,
  cellWords,
  EntryFlag,
  Outcome,
  recordLayout,
} from "../../protocol/books/format.ts";
import { Mark } from "../../protocol/books/marks.ts";
import {
  outcomeOf,
  paddingOf,
  remainderHead,
  remainderLine,
  remainderLineAt,
  remaindersShift,
  unknownItem,
} from "../../protocol/books/remainders.ts";
import { textAt } from "../../protocol/books/words.ts";
import { none, type Work } from "./disk.ts";
import type { Draft } from "./draft.ts";
import { type Inherited, ItemOrigins, mayInherit } from "./item-origins.ts";
import { type Excess, type ItemLine, Items, itemLinesOf, mayHaveItems, turned } from "./items.ts";
import { Chain } from "./keys.ts";
import type { BookParts } from "./parts.ts";
import { cellsFor, type LoadedRecords } from "./records.ts";
import { Units } from "./units.ts";

const head = recordLayout.word;
/** In a refusal, minus one is left of a lost item. Any true amount would mislead. */
const lostItem = Units.at(new Uint32Array(4).fill(0xffff_ffff), 0);

/** The rules of level 9 may not have judged its original. */
const isOldCopy = (entry: EntryView): boolean =>
  entry.has(EntryFlag.copied) && (entry.marks & Mark.nets) === 0;

/** An entry that the reversal changes. */
export interface Owner {
  readonly row: number;
  readonly key: string;
  /** The row of the entry that it reverses, or `none`. */
  readonly target: number;
  /** It is a reversal that nets. */
  readonly nets: boolean;
  readonly items: Items;
  /** Its remainders so far. */
  count: number;
  isReversed: boolean;
  hasBounced: boolean;
}

export class Refunds {
  private readonly view = new EntryView();
  private readonly origins: ItemOrigins;
  /** What `load` has read for the entry. A small entry may follow thousands of large ones. */
  private readonly replayed = { lines: 0, cells: 0 };

  constructor(
    private readonly parts: BookParts,
    private readonly draft: Draft,
  ) {
    this.origins = new ItemOrigins(parts);
  }

  /** The draft's target, or null if the reversal does not net. It then sets `link.left` to what is left before it. */
  *openTarget(record: LoadedRecords, isFollowed: boolean): Work<Owner | null> {
    const { entry, link } = this.draft;
    const { target } = link;
    this.beginReplay();
    const isNew = !isOldCopy(entry);
    const mayBeSeveral = mayHaveItems(target) || mayInherit(target);
    const lines = mayBeSeveral ? yield* this.linesOf(record, target) : undefined;
    const nets =
      (isNew && target.has(EntryFlag.reverses)) ||
      (isNew && lines !== undefined && new Items(lines).areSeveral) ||
      (isFollowed && (yield* this.parts.index.inChain(Chain.remainders, link.row, 1)) !== none) ||
      record.word(head.detail) >>> remaindersShift > 0;
    if (!nets) return null;
    const owner = yield* this.open(link.row, record, target, lines);
    this.setLeft(owner.items.left().amounts);
    return owner;
  }

  /** For a draft with its final movements: sets `link.left` and `link.remainders`. Returns a `BookStatus`. */
  *take(target: Owner): Work<number> {
    const { draft, view } = this;
    const { entry, link, moves } = draft;
    const { loaded } = this.parts;
    const own = itemLinesOf(entry, moves);
    let changes = own;
    let linesLeft: number = bookLimits.changedLines;
    let passesOn = true;
    link.remainders.backTo(0);
    for (let owner = target, depth = 0; ; depth += 1) {
      const { items } = owner;
      linesLeft -= items.lines.length;
      if (depth === bookLimits.changedEntries || linesLeft < 0) return BookStatus.tooManyReversals;
      const before = items.left().amounts;
      const takes = depth % 2 === 0;
      const taken = turned(changes).filter(({ amount }) => takes && !amount.isNegative);
      items.count(turned(changes).filter(({ amount }) => !takes || amount.isNegative));
      const excess = items.take(taken);
      if (excess !== null) {
        const { back } = taken[excess.line]!;
        const line = depth === 0 ? excess.line : own.findIndex(({ pair }) => pair === back);
        assert(line >= 0, "only the accounts of its own lines change");
        // No line is to blame if its own target has enough left.
        this.refuse({ ...excess, line: depth === 0 ? line : none }, moves.debit(line));
        return BookStatus.exceedsOriginal;
      }
      owner.hasBounced ||= depth > 0 && items.areSeveral;
      const after = this.write(owner);
      if (depth === 0) this.setLeft(after);
      if (owner.target === none || !passesOn) return BookStatus.ok;
      passesOn = owner.nets;
      changes = items.lines
        .map((line, at) => ({ ...line, amount: after[at]!.minus(before[at]!) }))
        .filter(({ amount }) => !amount.isZero);
      yield* this.load(owner.target);
      owner = yield* this.open(owner.target, loaded, view);
    }
  }

  /**
   * For a reversal without lines, with its final movements: whether it really takes all. It does not if a bounce that gave
   * nothing back has something left. The refusal is then noted.
   */
  *takesAll(): Work<boolean> {
    // A list books its entries without this search, so the search must not count against what `take` may read.
    const { lines, cells } = this.replayed;
    this.beginReplay();
    const takesAll = yield* this.findsNoOldBounce();
    this.beginReplay(lines, cells);
    return takesAll;
  }

  private *findsNoOldBounce(): Work<boolean> {
    const { index, loaded, room } = this.parts;
    let searched = 0;
    for (let rows = [this.draft.link.row], depth = 1; rows.length > 0; depth += 1) {
      const next: number[] = [];
      for (const target of rows) {
        for (let sequence = 1; ; sequence += 1) {
          const row = yield* index.inChain(Chain.followers, target, sequence);
          if (row === none) break;
          if (searched === bookLimits.searchedReversals || this.hasReadTooMuch) return true;
          searched += 1;
          yield* loaded.load(row, 1);
          room.spend(1);
          if (loaded.word(head.detail) >>> remaindersShift > 0) continue;
          if (depth % 2 === 0 && (yield* this.refusesFor(row))) return false;
          next.push(row);
        }
      }
      rows = next;
    }
    return true;
  }

  /** Notes a refusal if the bounce in this row has something left. */
  private *refusesFor(bounce: number): Work<boolean> {
    const { draft } = this;
    const { target, places } = draft.link;
    yield* this.load(bounce);
    const { items } = yield* this.open(bounce, this.parts.loaded, this.view);
    const { amounts } = items.left();
    const first = amounts.findIndex((amount) => !amount.isZero);
    if (first < 0) return false;
    const { pair } = items.lines[first]!;
    const left = itemLinesOf(draft.entry, draft.moves).reduce(
      (sum, { back, amount }) => (back === pair ? sum.plus(amount) : sum),
      Units.zero,
    );
    const line = itemLinesOf(target).findIndex((each) => each.pair === pair);
    const excess = { line: none, amount: left.plus(amounts[first]!), left };
    this.refuse(excess, places[target.moves.credit(line)]!);
    return true;
  }

  /** Whether no line of a reversal names a lost item (item-origins.ts). Otherwise it has noted the refusal. */
  *reversalFits(record: LoadedRecords): Work<boolean> {
    const { entry, link } = this.draft;
    if (entry.extensions.lineMemosAt === absent || !mayInherit(link.target)) return true;
    return !this.refusesLost(yield* this.origins.find(record, link.target));
  }

  private refusesLost({ isLost }: Inherited): boolean {
    const { entry } = this.draft;
    if (entry.has(EntryFlag.copied)) return false;
    const own = itemLinesOf(entry);
    const line = own.findIndex(({ memo }) => isLost(memo));
    if (line >= 0)
      this.refuse({ line, amount: own[line]!.amount, left: lostItem }, entry.moves.debit(line));
    return line >= 0;
  }

  /** Refuses a part that takes more of an item than the hold has left of it. Returns a `BookStatus`. */
  *judgePart(record: LoadedRecords): Work<number> {
    const { draft, view } = this;
    const { entry, link } = draft;
    const { action, lineMemosAt } = entry.extensions;
    if (isOldCopy(entry) || action === Action.increase) return BookStatus.ok;
    if (lineMemosAt === absent) return BookStatus.ok;
    if (!mayHaveItems(link.target) && !mayInherit(link.target)) return BookStatus.ok;
    const inherited = yield* this.origins.find(record, link.target);
    if (this.refusesLost(inherited)) return BookStatus.exceedsHold;
    const items = new Items(inherited.lines);
    if (!items.areSeveral) return BookStatus.ok;
    this.beginReplay();
    for (let sequence = 1; sequence < link.sequence; sequence += 1) {
      yield* this.load(yield* this.parts.index.inChain(Chain.parts, link.row, sequence));
      // The original of a copy may be older than this limit.
      if (this.hasReadTooMuch)
        return entry.has(EntryFlag.copied) ? BookStatus.ok : BookStatus.tooManyParts;
      if (view.extensions.action === Action.increase) items.raise(itemLinesOf(view));
      else items.count(itemLinesOf(view));
    }
    const excess = items.take(itemLinesOf(entry));
    if (excess === null) return BookStatus.ok;
    this.refuse(excess, entry.moves.debit(excess.line));
    return BookStatus.exceedsHold;
  }

  private beginReplay(lines = 0, cells = 0): void {
    this.replayed.lines = lines;
    this.replayed.cells = cells;
  }

  private get hasReadTooMuch(): boolean {
    const { lines, cells } = this.replayed;
    return lines > bookLimits.replayedLines || 4 * cellWords * cells > bookLimits.replayedBytes;
  }

  /** Into `parts.loaded` and the view. */
  private *load(row: number): Work {
    const { loaded, room } = this.parts;
    yield* loaded.load(row);
    assert(this.view.openRecord(loaded.memory, 0), "a stored entry was checked");
    const cells = cellsFor(loaded.word(head.words));
    room.spend(cells);
    this.replayed.cells += cells;
    this.replayed.lines += this.view.moves.lines;
  }

  /** With the memos that it inherits, which a reversal never does. It may replace `parts.loaded`. */
  private *linesOf(record: LoadedRecords, entry: EntryView): Work<readonly ItemLine[]> {
    if (entry.has(EntryFlag.reverses)) return itemLinesOf(entry);
    return (yield* this.origins.find(record, entry)).lines;
  }

  /** Finds the present state of a loaded entry. */
  private *open(
    row: number,
    record: LoadedRecords,
    entry: EntryView,
    lines?: readonly ItemLine[],
  ): Work<Owner> {
    const { index, loaded, room } = this.parts;
    const { words } = loaded.memory;
    const owner: Owner = {
      row,
      key: textAt(entry.memory, entry.keyAt),
      target: entry.has(EntryFlag.reverses) ? record.row(head.target) : none,
      nets: record.word(head.detail) >>> remaindersShift > 0,
      // This comes last, because it may replace the record.
      items: new Items(lines ?? (yield* this.linesOf(record, entry))),
      count: 0,
      isReversed: false,
      hasBounced: false,
    };
    const { items } = owner;
    const newest = yield* index.endOfChain(Chain.remainders, row);
    if (newest.row === none) {
      yield* this.countFollowers(owner);
      return owner;
    }
    yield* loaded.load(newest.row);
    assert(loaded.row(remainderHead.owner) === row, "a chain has one owner");
    room.spend(cellsFor(loaded.word(remainderHead.length)));
    for (let line = 0; line < items.lines.length; line += 1) {
      const at = remainderLineAt(0, line);
      const left = Units.at(words, at + remainderLine.left, unknownItem);
      items.restore(line, left, Units.at(words, at + remainderLine.named));
    }
    owner.count = newest.length;
    owner.isReversed = loaded.word(remainderHead.outcome) === Outcome.reversed;
    owner.hasBounced = loaded.word(remainderHead.hasBounced) !== 0;
    return owner;
  }

  /**
   * For an entry without a remainder. Its last reversal knows the pairs, but only all of them know the items. If they are too
   * large to read, they count as if they had named none, so that the entry can still be reversed.
   */
  private *countFollowers(owner: Owner): Work {
    const { index, loaded } = this.parts;
    const { row, items } = owner;
    const last = yield* index.endOfChain(Chain.followers, row);
    if (last.row === none) return;
    const taken: ItemLine[][] = [];
    while (items.areSeveral && taken.length < last.length && !this.hasReadTooMuch) {
      yield* this.load(yield* index.inChain(Chain.followers, row, taken.length + 1));
      taken.push(turned(itemLinesOf(this.view)));
    }
    if (taken.length === last.length) {
      for (const lines of taken) items.count(lines);
    } else {
      yield* this.load(last.row);
      const leftAt = loaded.word(head.words) - 4 * items.lines.length;
      for (let line = 0; line < items.lines.length; line += 1)
        items.restore(line, Units.at(loaded.memory.words, leftAt + 4 * line), Units.zero);
    }
    owner.isReversed = outcomeOf(loaded.word(head.detail)) === Outcome.reversed;
  }

  /** Adds the owner's remainder to the draft. Returns what is left of its lines. */
  private write({ row, key, items, count, hasBounced }: Owner): Units[] {
    const { link } = this.draft;
    const { remainders: writer } = link;
    const { words } = writer.memory;
    const { amounts, unknown } = items.left();
    const at = writer.reserve(remainderHead.words);
    let outcome: number = Outcome.partlyReversed;
    if (amounts.every((left) => left.isZero)) outcome = Outcome.reversed;
    else if (amounts.every((left, line) => !items.lines[line]!.amount.exceeds(left)))
      outcome = Outcome.none;
    writer.set(at + remainderHead.outcome, outcome);
    u64WriteNumber(words, at + remainderHead.owner, row);
    writer.set(at + remainderHead.sequence, count + 1);
    writer.set(at + remainderHead.lines, amounts.length);
    writer.set(at + remainderHead.hasBounced, hasBounced ? 1 : 0);
    for (const [line, left] of amounts.entries()) {
      writer.copy(left.words, 0, 4);
      if (unknown.has(line)) words[writer.at - 1]! |= unknownItem;
      writer.copy(items.named(line).words, 0, 4);
      writer.word(items.lines[line]!.currency);
    }
    writer.text(key);
    writer.zeros(paddingOf(writer.at));
    writer.set(at + remainderHead.length, writer.at - at);
    assert(!writer.full, "the remainders of one reversal fit");
    link.owners.push(row);
    return amounts;
  }

  private setLeft(amounts: readonly Units[]): void {
    for (const [line, amount] of amounts.entries())
      u128Copy(this.draft.link.left, 4 * line, amount.words, 0);
  }

  private refuse({ line, amount, left }: Excess, place: number): void {
    const { draft } = this;
    draft.refusedLine = line;
    draft.refusedPlace = place;
    u128Copy(draft.refusedAmounts, 0, amount.words, 0);
    u128Copy(draft.refusedAmounts, 4, left.words, 0);
  }
}
