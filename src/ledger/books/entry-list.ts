/**
 * A *list*: entries that are booked all or none (protocol/books/marks.ts). Nothing is ever rolled back, so post-entries.ts
 * takes a list's items twice. It first judges each on the accounts as the earlier ones would leave them
 * (planned-accounts.ts), and books them only if all have passed.
 *
 *     closed ─ open ─▶ judging ─┬─ all are accepted ─▶ booking ─────────────────────────────┬─▶ closed
 *                               └─ one is not ─▶ refused: the rest is only compared by key ─┘
 *
 * Keeping the judged drafts would save the second pass, but each takes about a megabyte.
 *
 * Invariants:
 * - The reply has a result for every item of a list, or for none.
 * - Judging has reserved all rows and words of the reply that booking needs. Work counts only while judging.
 * - An accepted entry is accepted again. Entries depend on each other only through accounts, because no two have the same
 *   key or target or change the same entry, and a target was booked before the list. The search for a branch stops before
 *   the list's own records.
 */
import { assert } from "../../core/assert.ts";
import { type Envelope, entryAt, itemEnd, itemSpan } from "../../protocol/books/envelope.ts";
import { BookStatus, bookLimits, ItemKind } from "../../protocol/books/format.ts";
import { listBits, listMark, listSize } from "../../protocol/books/marks.ts";
import type { Draft, Link } from "./draft.ts";
import type { BookParts } from "./parts.ts";
import { KeyPlaces } from "./places.ts";
import { again } from "./room.ts";

/** An item of the request, and what the items before it have taken. */
export class ItemPosition {
  item = 0;
  at = 0;
  /** The nanoseconds of this item and all later ones. */
  back = 0;
  /** Among the keys and the accounts that were looked up for the request. */
  key = 0;
  account = 0;

  begin({ itemsAt, span }: Envelope): void {
    this.item = 0;
    this.at = itemsAt;
    this.back = span;
    this.key = 0;
    this.account = 0;
  }

  /** The caller counts the keys and accounts. */
  pass(words: Uint32Array): void {
    this.item += 1;
    this.back -= itemSpan(words, this.at);
    this.at = itemEnd(words, this.at);
  }
}

export const Phase = { closed: 0, judging: 1, refused: 2, booking: 3 } as const;

/** The list's bits in the flags of the item at words[at], which may be malformed. */
function markAt(words: Uint32Array, at: number): number {
  const flagsAt = entryAt(words, at);
  if (words[at] === ItemKind.dryRun || flagsAt >= itemEnd(words, at)) return 0;
  return (words[flagsAt]! & listBits) >>> 0;
}

export class EntryList {
  /** The item after its last. */
  end = 0;
  private phase: number = Phase.closed;
  private readonly first = new ItemPosition();
  private replyAt = 0;
  private workLeft = 0;
  /** Its client must send all of it again, with a newer chart. */
  private isOutdated = false;
  private readonly keys = new KeyPlaces(bookLimits.listEntries);
  private readonly targets = new KeyPlaces(bookLimits.listEntries);
  /** The rows of the entries that its reversals change. */
  private readonly changed = new Set<number>();

  constructor(
    private readonly parts: BookParts,
    private readonly draft: Draft,
    private readonly next: ItemPosition,
  ) {}

  get isOpen(): boolean {
    return this.phase !== Phase.closed;
  }

  get isJudging(): boolean {
    return this.phase === Phase.judging;
  }

  get isRefused(): boolean {
    return this.phase === Phase.refused;
  }

  get isBooking(): boolean {
    return this.phase === Phase.booking;
  }

  /** No request could offer more room to the list, or outside a list to the next result. */
  get hasWholeRoom(): boolean {
    const { room, reply } = this.parts;
    return room.isWhole && (this.isOpen ? this.first.item : reply.results) === 0;
  }

  /** Returns true if the next items are a whole list. */
  open(): boolean {
    const { envelope, reply, disk } = this.parts;
    const { words } = envelope.memory;
    const { next } = this;
    const size = listSize(markAt(words, next.at));
    if (size < 2 || size > bookLimits.listEntries || next.item + size > envelope.items)
      return false;
    for (let position = 0, at = next.at; position < size; position += 1, at = itemEnd(words, at))
      if (markAt(words, at) !== listMark(position, size)) return false;
    this.phase = Phase.judging;
    this.draft.planned.begin(disk.books.cells.count, false);
    this.end = next.item + size;
    this.replyAt = reply.at;
    this.isOutdated = false;
    Object.assign(this.first, next);
    this.keys.clear(size);
    this.targets.clear(size);
    this.changed.clear();
    return true;
  }

  /** Returns false if an earlier entry of the list has this key, or with `isTarget` links to it. */
  claim(key: Uint32Array, at: number, isTarget: boolean): boolean {
    const taken = isTarget ? this.targets : this.keys;
    const { count } = taken;
    return this.isBooking || taken.place(key, at) === count;
  }

  /** Whether an earlier entry of the list changes what is left of the entry in this row. */
  changes(row: number): boolean {
    return this.isJudging && this.changed.has(row);
  }

  /** Returns false if that is so for an entry that this link changes. */
  claimChanges({ row, owners }: Link): boolean {
    if (!this.isJudging) return true;
    if (owners.some((owner) => this.changed.has(owner))) return false;
    for (const each of [row, ...owners]) this.changed.add(each);
    return true;
  }

  /**
   * Before the result of the item that was just judged is written. If it is the first that is not `ok`, it turns the
   * results before it into refusals. Returns the status to answer with.
   */
  verdict(status: number): number {
    if (this.isBooking) assert(status === BookStatus.ok, "an accepted entry is accepted again");
    if (this.isJudging && status !== BookStatus.ok) {
      this.isOutdated = status === BookStatus.outdated;
      this.refuseBefore(this.next.item - 1);
    }
    return this.isOutdated ? BookStatus.outdated : status;
  }

  /** After the result was written, and in the phase `booking` after the entry was. */
  pass(): void {
    const { room, disk } = this.parts;
    const { next, draft } = this;
    if (next.item < this.end) return;
    if (this.isJudging) {
      this.rewind(Phase.booking);
      draft.planned.begin(disk.books.cells.count, true);
      Object.assign(next, this.first);
      this.workLeft = room.workLeft;
      return;
    }
    if (this.isBooking) room.spend(room.workLeft - this.workLeft);
    draft.planned.clear();
    this.phase = Phase.closed;
  }

  /** The request ends at this item, and so before its list. With `again`, the client sends the list once more. */
  stop(item: number, status: typeof again | typeof BookStatus.tooLarge): void {
    assert(!this.isBooking, "a list that was accepted has room");
    if (!this.isOpen) return;
    if (status !== again) {
      this.refuseBefore(item);
      this.answer(status, item + 1);
      this.answer(BookStatus.otherRefused, this.end);
      this.phase = Phase.closed;
    } else {
      this.rewind(Phase.closed);
    }
  }

  private refuseBefore(item: number): void {
    this.rewind(Phase.refused);
    this.answer(BookStatus.otherRefused, item);
  }

  /** Gives the items before `end` a result without content. They take no more words than those that they replace. */
  private answer(status: number, end: number): void {
    const { reply } = this.parts;
    while (reply.results < end) {
      reply.beginResult();
      assert(reply.endResult(status), "the refusal of a list fits");
    }
  }

  private rewind(phase: number): void {
    this.phase = phase;
    this.draft.planned.clear();
    this.parts.room.release();
    this.parts.reply.rewind(this.first.item, this.replyAt);
  }
}
