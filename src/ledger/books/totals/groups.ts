/**
 * A *group* is the accounts of one book, currency and type that share a prefix of their names. The ledger maintains the
 * totals of each (docs/internals/books.md). Every account is a *member* of one group, and stays in it.
 *
 * Groups are numbered by their rows, in the order of their oldest accounts, and all of them are kept in memory. A member
 * has the row number of its book account.
 */
import { defineLayout } from "../../../core/layout.ts";
import { allocateWords, WordWriter } from "../../../protocol/books/words.ts";
import { RowPlaces } from "../../indexes/row-places.ts";
import type { PagedTable } from "../../store.ts";
import { type Disk, none, type Work } from "../disk.ts";
import { BookGroups, type Group, type GroupKey, groupHead } from "./book-groups.ts";

/** Part of the format. The level has the limit for all books together. */
const bookGroupsMax = 2 ** 14;

export const Reach = {
  /** The one account whose name is the prefix. */
  exact: 1,
  below: 2,
  /** The accounts of any kind for which the limits left no group. A book that has them is always scanned. */
  rest: 3,
} as const;

const groupWords = 64;
/** Rows that a start reads at a time. */
const chunkGroups = 8192;
/** Groups that stay unpacked for the next reads. */
const unpackedMax = 2 ** 16;

export const memberLayout = defineLayout("Member", 64, [
  /** As of the last rollup. */
  ["held", 16],
  /** What its group's total counts for it: see posting-span.ts. */
  ["incoming", 16],
  ["plainRow", 8],
  ["group", 4],
  ["reserved", 20],
]);
const memberWords = memberLayout.size / 4;

export class Groups {
  readonly members: PagedTable;
  private readonly byBook = new Map<number, BookGroups>();
  /** By book, oldest first. Only speed depends on it. */
  private readonly unpacked = new Map<number, readonly Group[]>();
  private unpackedCount = 0;
  private readonly places: RowPlaces;
  private readonly row = allocateWords(groupWords);
  private readonly writer = new WordWriter();

  constructor(private readonly disk: Disk) {
    this.members = disk.books.members;
    this.places = new RowPlaces(this.members.slabShift);
  }

  /** Whether every account has its group. */
  get isComplete(): boolean {
    return this.members.count === this.disk.books.accounts.count;
  }

  ofBook(book: number): readonly Group[] {
    let groups = this.unpacked.get(book);
    if (groups !== undefined) return groups;
    groups = this.packed(book).unpack();
    this.unpacked.set(book, groups);
    this.unpackedCount += groups.length;
    while (this.unpackedCount > unpackedMax) this.forget(this.unpacked.keys().next().value!);
    return groups;
  }

  /** By number. It takes much memory, so it is only for tools. */
  unpackAll(): Group[] {
    const all = [...this.byBook.values()].flatMap((groups) => groups.unpack());
    return all.sort((a, b) => a.number - b.number);
  }

  memberWords(account: number): Uint32Array {
    return this.members.slabWords[this.places.slab(account)]!;
  }

  memberAt(account: number): number {
    return this.places.index(account) * memberWords;
  }

  /** The number of the group of a member that is in memory. */
  numberOf(account: number): number {
    return this.memberWords(account)[this.memberAt(account) + memberLayout.word.group]!;
  }

  /** The number of the group with this key, which is added if it is new. */
  open(wanted: GroupKey): number {
    const { book } = wanted;
    const ofBook = this.packed(book);
    const known = ofBook.find(this.rowOf(wanted));
    if (known !== none) return known;
    const { groupsMax, booksMax } = this.disk.store.settings.level;
    // Each book can still get a group for the rest.
    if (this.disk.books.groups.count < groupsMax - booksMax && ofBook.count < bookGroupsMax)
      return this.append(wanted);
    const key = { book, currency: 0, type: 0, reach: Reach.rest, prefix: "" };
    const rest = ofBook.find(this.rowOf(key));
    return rest === none ? this.append(key) : rest;
  }

  /** At a start. */
  *load(): Work {
    const { groups } = this.disk.books;
    const rows = new Uint32Array(Math.min(chunkGroups, groups.count) * groupWords);
    for (let number = 0; number < groups.count;) {
      const end = number + (yield* this.disk.fetchRun(groups, number, chunkGroups, rows));
      for (let at = 0; number < end; number += 1, at += groupWords)
        this.packed(rows[at + groupHead.book]!).add(number, rows, at);
    }
  }

  private packed(book: number): BookGroups {
    if (!this.byBook.has(book)) this.byBook.set(book, new BookGroups(book));
    return this.byBook.get(book)!;
  }

  private forget(book: number): void {
    this.unpackedCount -= this.unpacked.get(book)?.length ?? 0;
    this.unpacked.delete(book);
  }

  /** Valid until the next call. */
  private rowOf({ book, currency, type, reach, prefix }: GroupKey): Uint32Array {
    const words = this.row.words.fill(0);
    words[groupHead.book] = book;
    words[groupHead.currency] = currency;
    words[groupHead.type] = type;
    words[groupHead.reach] = reach;
    this.writer.open(this.row, groupHead.words).text(prefix);
    return words;
  }

  private append(key: GroupKey): number {
    const { groups } = this.disk.books;
    const number = groups.count;
    const row = this.rowOf(key);
    groups.append();
    groups.tailWords.set(row, groups.tailAt);
    this.packed(key.book).add(number, row, 0);
    this.forget(key.book);
    return number;
  }
}
