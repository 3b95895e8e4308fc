/**
 * A *group* is the accounts of one book, currency and type that share a prefix of their names. The ledger maintains the
 * totals of each (docs/internals/books.md). Every account is a *member* of one group, and stays in it.
 *
 * Groups are numbered by their rows, in the order of their oldest accounts, and all of them are kept in memory. A member
 * has the row number of its book account.
 */
import { defineLayout } from "../../../core/layout.ts";
import { bookLimits } from "../../../protocol/books/format.ts";
import { defineWords } from "../../../protocol/books/items.ts";
import { allocateWords, textAt, WordWriter } from "../../../protocol/books/words.ts";
import { RowPlaces } from "../../indexes/row-places.ts";
import type { PagedTable } from "../../store.ts";
import type { Disk, Work } from "../disk.ts";

/** Of the ledger, and of one book. Both are part of the format. */
export const groupsMax = 2 ** 16;
const bookGroupsMax = 2 ** 14;

export const Reach = {
  /** The one account whose name is the prefix. */
  exact: 1,
  below: 2,
  /** The accounts of any kind for which the limits left no group. A book that has them is always scanned. */
  rest: 3,
} as const;

export interface GroupKey {
  readonly book: number;
  readonly currency: number;
  readonly type: number;
  readonly reach: number;
  readonly prefix: string;
}

export interface Group extends GroupKey {
  readonly number: number;
}

/** A row of the table of groups. The prefix follows as a text. */
const groupHead = defineWords({ book: 1, currency: 1, type: 1, reach: 1 });
const groupWords = 64;
const chunkGroups = 256;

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

const textOf = ({ book, currency, type, reach, prefix }: GroupKey): string =>
  `${book} ${currency} ${type} ${reach} ${prefix}`;

export class Groups {
  readonly all: Group[] = [];
  readonly members: PagedTable;
  private readonly byBook = new Map<number, Group[]>();
  private readonly byKey = new Map<string, Group>();
  private readonly places: RowPlaces;
  private readonly memory = allocateWords(chunkGroups * groupWords);

  constructor(private readonly disk: Disk) {
    this.members = disk.books.members;
    this.places = new RowPlaces(this.members.slabShift);
  }

  /** Whether every account has its group. */
  get isComplete(): boolean {
    return this.members.count === this.disk.books.accounts.count;
  }

  ofBook(book: number): readonly Group[] {
    return this.byBook.get(book) ?? [];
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

  /** The group with this key, which is added if it is new. */
  open(wanted: GroupKey): Group {
    const known = this.byKey.get(textOf(wanted));
    if (known !== undefined) return known;
    const { book } = wanted;
    // Each book can still get a group for the rest.
    const isFull =
      this.all.length >= groupsMax - bookLimits.books || this.ofBook(book).length >= bookGroupsMax;
    const key = isFull ? { book, currency: 0, type: 0, reach: Reach.rest, prefix: "" } : wanted;
    return this.byKey.get(textOf(key)) ?? this.append(key);
  }

  /** At a start. */
  *load(): Work {
    const { disk, memory } = this;
    const { groups } = disk.books;
    while (this.all.length < groups.count) {
      const count = yield* disk.fetchRun(groups, this.all.length, chunkGroups, memory.words);
      for (let index = 0; index < count; index += 1) this.adopt(index * groupWords);
    }
  }

  private append({ book, currency, type, reach, prefix }: GroupKey): Group {
    const { groups } = this.disk.books;
    const { words } = this.memory;
    words.fill(0, 0, groupWords).set([book, currency, type, reach]);
    new WordWriter().open(this.memory, groupHead.words).text(prefix);
    groups.append();
    groups.tailWords.set(words.subarray(0, groupWords), groups.tailAt);
    return this.adopt(0);
  }

  private adopt(at: number): Group {
    const { words } = this.memory;
    const group = {
      number: this.all.length,
      book: words[at + groupHead.book]!,
      currency: words[at + groupHead.currency]!,
      type: words[at + groupHead.type]!,
      reach: words[at + groupHead.reach]!,
      prefix: textAt(this.memory, at + groupHead.words),
    };
    this.all.push(group);
    this.byKey.set(textOf(group), group);
    if (!this.byBook.get(group.book)?.push(group)) this.byBook.set(group.book, [group]);
    return group;
  }
}
