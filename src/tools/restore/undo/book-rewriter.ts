/**
 * The part of a rewrite (rewriter.ts) that concerns books. An item's time follows from the sizes of the items, so one
 * that must have no effect only gets a kind that does not exist. That holds for every item that had changed nothing.
 * A named entry becomes an undone one (protocol/books/undone.ts), padded to its size, and so does one that is dropped
 * (entry-judge.ts). Its key thus stays used, and no retry books it again. A list of entries stays or goes as a whole.
 *
 * A removed entry may have been the first use of a name. So a later entry may need more room, to open the account, and
 * later settings must name another version. It has also set the versions of its accounts. An entry that expected a
 * version becomes a copy, whose versions the ledger ignores: otherwise it would fail, and take the next one with it.
 *
 * An entry whose amounts the ledger has worked out becomes a copy too, with those amounts in its lines. A payout of "all"
 * has left the bank with its amount, so it books that again or fails. A copy keeps its marks, which its record lacks.
 *
 * A removed entry may have opened the first account of a branch, whose side a guard then had. From level 7 on, the guard
 * gets that side as a mark. For earlier ops, see lost-accounts.ts.
 */

import { BackupError } from "../../../backup/backup-error.ts";
import { readU64 } from "../../../backup/prepares.ts";
import { readSettings } from "../../../books/transport/channel.ts";
import { assert } from "../../../core/assert.ts";
import { levelOfItems } from "../../../core/format-level.ts";
import { recordConstants } from "../../../ledger/record-constants.ts";
import { type EntryView, entryDateWord, entryKeyWord } from "../../../protocol/books/entry.ts";
import {
  entryAt,
  isPadded,
  itemEnd,
  itemHeadWords,
  itemSpan,
  paddingShift,
  roomMax,
} from "../../../protocol/books/envelope.ts";
import {
  BookStatus,
  bookLimits,
  EntryFlag,
  ExpectFlag,
  ItemKind,
  linkFlags,
  recordHeadWords,
  recordLayout,
} from "../../../protocol/books/format.ts";
import { changeHead } from "../../../protocol/books/items.ts";
import { listBits, Mark } from "../../../protocol/books/marks.ts";
import { isBookRowAt } from "../../../protocol/books/plain-ids.ts";
import { remaindersShift } from "../../../protocol/books/remainders.ts";
import { writeUndone } from "../../../protocol/books/undone.ts";
import { allocateWords, textAt, type Words, WordWriter } from "../../../protocol/books/words.ts";
import { prepareLevel } from "../../../wire/upgrade.ts";
import { consultedBy } from "./consulted.ts";
import { EntryJudge } from "./entry-judge.ts";
import type { Findings } from "./findings.ts";
import { sidelessGuards, takesSides } from "./guards.ts";
import { entryId, entryText, type IdSet, readU128 } from "./id-set.ts";
import { type AddedEntry, LostAccounts } from "./lost-accounts.ts";
import { hadEffect, type Item, isEntry } from "./watched-books.ts";
import type { Ledgers } from "./watched-ledger.ts";

const { recordWords, userData64Word } = recordConstants;

const noKind = 0;
const empty = allocateWords(16 + bookLimits.keyBytes / 4);

/** Whether a rule has refused the entry. */
export const isRefusal = ({ kind, status }: Item): boolean =>
  isEntry(kind) && status >= BookStatus.keyReused;

export const keyOf = (prepare: Words, { at }: Item): string =>
  textAt(prepare, entryAt(prepare.words, at) + entryKeyWord);

export const settingsNameOf = (prepare: Words, { at }: Item): string =>
  textAt(prepare, at + itemHeadWords + changeHead.words);

/**
 * @param words - A prepare.
 * @param stored - The record of the entry in the item at words[at]. It differs only in worked-out amounts.
 */
function makeCopy(words: Uint32Array, at: number, stored: EntryView, day: number): void {
  if (consultedBy(stored).length === 0) return;
  const first = entryAt(words, at);
  assert(stored.end - stored.at === itemEnd(words, at) - first, "a record has its item's content");
  words.set(stored.memory.words.subarray(stored.at + 1, stored.expectationsAt), first + 1);
  words[first]! |= EntryFlag.copied;
  const detail = stored.memory.words[stored.at - recordHeadWords + recordLayout.word.detail]!;
  const isNewPart = stored.extensions.isPart && !stored.has(EntryFlag.copied);
  const fitsItems = isNewPart && prepareLevel(words, 0) >= levelOfItems.number;
  if (detail >>> remaindersShift > 0 || fitsItems) words[first]! |= Mark.nets;
  // A lock may have moved a release to a later day, and moves no copy.
  if (stored.date !== 0) words[first + entryDateWord] = day;
}

/** Leaves only the date and the key of the entry in the item at words[at]. */
function makeUndone(words: Uint32Array, at: number): void {
  const from = entryAt(words, at);
  const writer = new WordWriter().open(empty);
  writeUndone(writer, words[from + entryDateWord]!, words, from + entryKeyWord);
  const first = at + itemHeadWords;
  const end = itemEnd(words, at);
  // The other entries of its list leave it too.
  words[from]! &= ~listBits;
  // An entry that has only a key and a date has no room for the mark, and nothing to undo.
  if (writer.at > end - from) return;
  const padding = end - first - writer.at;
  // Earlier padding stays, because it may have a poster.
  if (!isPadded(words[at]!)) words[at] = ItemKind.paddedEntry;
  // The item's span depends on these flags. Without padding they are lost: see `keepsSpans`.
  words[first] = (words[first]! & linkFlags) | (padding << paddingShift);
  words
    .fill(0, Math.max(from, first + 1), end)
    .set(empty.words.subarray(0, writer.at), first + padding);
}

/** By time: the named entries of an op, and the others of their lists. */
export type RemovedEntries = ReadonlyMap<bigint, "removed" | "removed_with_list">;

export class BookRewriter {
  /** The `entryId`s so far. */
  readonly removed = new Set<string>();
  /** Those in the last op. */
  readonly removedTimes = new Map<bigint, "removed" | "removed_with_list">();
  /** By the word at which an emptied item of the op begins: the entries that must precede it. */
  readonly openers = new Map<number, readonly AddedEntry[]>();
  private readonly lost: LostAccounts;
  /** Null unless the rewrite keeps refusals. */
  private readonly judge: EntryJudge | null;

  /** @param prepare - Holds a copy of the op that `before` has just executed. */
  constructor(
    private readonly ledgers: Ledgers,
    private readonly ids: IdSet,
    private readonly prepare: Words,
    private readonly findings: Findings,
    private readonly keepsRefusals: boolean,
  ) {
    const { before, after } = ledgers;
    this.lost = new LostAccounts(before.books, after.books, findings);
    this.judge = keepsRefusals
      ? new EntryJudge(before.books, after.books, findings, this.removedTimes, this.lost)
      : null;
  }

  /** Notes the named entries for `adjust`. Returns how many of the ids and keys the op has. */
  async findNamed(): Promise<number> {
    const { before } = this.ledgers;
    const { items, records, expiries } = before.books;
    this.removedTimes.clear();
    if (records.size === 0) return 0;
    const times = new Set<bigint>();
    const lines = await before.created();
    const named: { id: bigint; time: bigint }[] = [];
    for (let at = 0; at < lines.length; at += recordWords) {
      if (!isBookRowAt(lines, at) || !this.ids.has(lines, at)) continue;
      named.push({ id: readU128(lines, at), time: readU64(lines, at + userData64Word) });
    }
    for (const { id, time } of named) {
      if (expiries.has(time)) await this.checkExpiry(id, time);
      times.add(time);
    }
    let found = named.length;
    for (const item of items) {
      if (!records.has(item.time)) continue;
      if (this.ids.entries.has(this.idOf(item))) found += 1;
      else if (!times.has(item.time)) continue;
      for (const each of this.removedTimes.has(item.time) ? [] : before.books.listOf(item)) {
        this.removed.add(this.idOf(each));
        this.removedTimes.set(each.time, "removed_with_list");
      }
      this.removedTimes.set(item.time, "removed");
    }
    return found;
  }

  private idOf(item: Item): string {
    return entryId(item.book, keyOf(this.prepare, item));
  }

  private async checkExpiry(id: bigint, time: bigint): Promise<void> {
    const hold = await this.ledgers.before.books.holdOf(time);
    if (this.removed.has(entryId(hold.book, hold.key))) return;
    throw new BackupError(
      `transfer ${id} is the expiry of ${entryText(hold)}, and goes away only with it; name that hold too, or neither.`,
    );
  }

  /** For every op from the first removal on. */
  async adjust(logged: Words): Promise<void> {
    const { keepsRefusals, findings } = this;
    const { books, batches } = this.ledgers.before;
    const { words } = this.prepare;
    this.openers.clear();
    for (const item of books.items) {
      const { at, time } = item;
      if (!hadEffect(item)) {
        if (keepsRefusals || !isRefusal(item)) words[at] = noKind;
      } else if (this.removedTimes.has(time) || (keepsRefusals && findings.dropped.has(time))) {
        makeUndone(words, at);
        const openers = await this.lost.openersFor(item);
        if (openers.length > 0) this.openers.set(at, openers);
      } else if (isEntry(item.kind)) {
        makeCopy(words, at, books.open(time), books.dayOf(time));
        if (takesSides(logged)) await this.markSides(logged, item);
      }
    }
    let spare = roomMax - books.tableRows;
    for (const { count } of batches) spare -= count;
    for (const at of books.rooms) spare -= words[at]!;
    for (const at of books.rooms) words[at]! += Math.max(0, Math.floor(spare / books.rooms.length));
  }

  private async markSides(logged: Words, item: Item): Promise<void> {
    for (const { flagsAt, name, currency } of sidelessGuards(logged, item)) {
      const side = await (await this.ledgers.before.books.sidesAt(item)).of(name, currency);
      if (side !== undefined) this.prepare.words[flagsAt]! |= ExpectFlag[side] | ExpectFlag.guessed;
    }
  }

  /** Otherwise the op must be divided, or the items before a shorter one would get other times. */
  keepsSpans({ words }: Words): boolean {
    const { items } = this.ledgers.before.books;
    return items.every(({ at }) => itemSpan(words, at) === itemSpan(this.prepare.words, at));
  }

  /** Before each part of an op. @param itemsMax - Of that part. */
  async beforePart(logged: Words, itemsMax: number): Promise<void> {
    await this.renumberSettings(logged);
    for (const { at } of (await this.judge?.lookAhead(itemsMax)) ?? [])
      makeUndone(this.prepare.words, at);
  }

  /** @param first - The index of the part's first item. */
  async afterPart(logged: Words, first: number): Promise<void> {
    await this.judge?.judge(logged, first);
  }

  /** For the items that `after` has yet to execute. */
  private async renumberSettings(logged: Words): Promise<void> {
    if (this.removed.size === 0) return;
    const { before, after } = this.ledgers;
    const { words } = this.prepare;
    const next = new Map<string, number>();
    for (const item of before.books.items.slice(after.books.items.length)) {
      const versionAt = item.at + itemHeadWords + changeHead.version;
      if (words[item.at] !== ItemKind.settings) continue;
      const name = settingsNameOf(this.prepare, item);
      const id = entryId(item.book, name);
      // A name that had no record has none now.
      if (logged.words[versionAt] !== 0)
        words[versionAt] =
          next.get(id) ?? (await readSettings(after.books.channel(item.book), name)).version;
      next.set(id, words[versionAt]! + 1);
    }
  }
}
