/**
 * Makes accounts members of groups, in the order of their rows. An account's prefix is the longest one that the chart
 * spells out at that time, and at least the first part of its name.
 *
 * Invariant: if the oldest account under a name is in a group under that name, so are all others. That holds because a
 * chart only gains prefixes. So a change of the chart moves no account.
 */
import { assert } from "../../../core/assert.ts";
import { u64WriteNumber, u128Copy } from "../../../core/u128.ts";
import { bookLimits, recordHeadWords, recordLayout } from "../../../protocol/books/format.ts";
import { textAt } from "../../../protocol/books/words.ts";
import { bookAccountLayout, isAccountKey } from "../book-accounts.ts";
import { none, type Work } from "../disk.ts";
import { keyWords } from "../keys.ts";
import type { BookParts } from "../parts.ts";
import { cellsFor, chunkRecords } from "../records.ts";
import { type Groups, memberLayout, Reach } from "./groups.ts";

const field = bookAccountLayout.word;
const member = memberLayout.word;
const nameCells = cellsFor(recordHeadWords + 1 + bookLimits.nameBytes / 4);

export class Enrolment {
  private readonly keys = new Uint32Array(chunkRecords * keyWords);
  private readonly rows = new Float64Array(chunkRecords);

  constructor(
    private readonly parts: BookParts,
    private readonly groups: Groups,
  ) {}

  /** Enrols the next accounts, at most so many. */
  *run(countMax: number): Work {
    const { members } = this.groups;
    const { accounts, parents } = this.parts;
    const rows = accounts.table.count;
    const last = Math.min(rows, members.count + countMax);
    while (members.count < last) {
      const end = Math.min(last, members.count + chunkRecords);
      yield* this.loadNames(members.count, end);
      if (parents.areKept && parents.next === members.count) yield* parents.add(end);
      for (let item = 0; members.count < end;) {
        const row = members.append();
        // Any other row has a member too, which nothing reads.
        if (!isAccountKey(accounts.words(row), accounts.at(row))) continue;
        this.enrol(row, item);
        item += 1;
      }
    }
    this.passParentRows(rows);
  }

  /** Adds the parent rows that `run` has left: those of accounts from before the raise, or beyond a request's room. */
  *catchUpParents(countMax: number): Work {
    const { accounts, parents } = this.parts;
    const rows = accounts.table.count;
    const last = Math.min(this.groups.members.count, parents.next + countMax);
    for (let end = parents.next; parents.areKept && parents.next === end && end < last;) {
      end = Math.min(last, end + chunkRecords);
      yield* this.loadNames(parents.next, end);
      yield* parents.add(end);
    }
    this.passParentRows(rows);
  }

  /** The rows from `first` on were just added by `parents`, so neither pass has anything to do for them. */
  private passParentRows(first: number): void {
    const { members } = this.groups;
    const { accounts, parents } = this.parts;
    if (members.count === first) members.appendZeros(accounts.table.count - first);
    parents.passOwnRows(first);
  }

  /** An account's key leads to the first settings of its name, which have the name and the book. */
  private *loadNames(first: number, end: number): Work {
    const { keys, rows } = this;
    const { accounts, index, loaded, disk } = this.parts;
    accounts.table.wantRange(first, end);
    yield* disk.bring();
    let count = 0;
    for (let row = first; row < end; row += 1) {
      const words = accounts.words(row);
      const at = accounts.at(row);
      if (!isAccountKey(words, at)) continue;
      u128Copy(keys, count * keyWords, words, at);
      keys[count * keyWords]! -= words[at + field.currency]!;
      count += 1;
    }
    yield* index.findAll(keys, count, rows);
    assert(!rows.subarray(0, count).includes(none), "each account's name has settings");
    assert((yield* loaded.loadAll(rows, count, nameCells)) === count, "the names fit");
  }

  private enrol(row: number, item: number): void {
    const { groups } = this;
    const { accounts, loaded, directory } = this.parts;
    const book = loaded.word(recordLayout.word.book, item);
    const name = textAt(loaded.memory, loaded.at[item]! + recordHeadWords);
    const prefix = directory.numbered(book).rules.prefixOf(name);
    const number = groups.open({
      book,
      currency: accounts.words(row)[accounts.at(row) + field.currency]!,
      type: accounts.words(row)[accounts.at(row) + field.type]!,
      reach: prefix === name ? Reach.exact : Reach.below,
      prefix,
    });
    const words = groups.memberWords(row);
    const at = groups.memberAt(row);
    words[at + member.group] = number;
    u64WriteNumber(words, at + member.plainRow, accounts.wide(row, field.plainRow));
  }
}
