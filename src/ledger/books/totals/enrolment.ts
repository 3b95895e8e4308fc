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
import { bookAccountLayout } from "../book-accounts.ts";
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
    const end = Math.min(this.parts.accounts.table.count, members.count + countMax);
    while (members.count < end) {
      const count = Math.min(chunkRecords, end - members.count);
      yield* this.loadNames(members.count, count);
      for (let item = 0; item < count; item += 1) this.enrol(item);
    }
  }

  /** An account's key leads to the first settings of its name, which have the name and the book. */
  private *loadNames(first: number, count: number): Work {
    const { keys, rows } = this;
    const { accounts, index, loaded, disk } = this.parts;
    accounts.table.wantRange(first, first + count);
    yield* disk.bring();
    for (let item = 0; item < count; item += 1) {
      const words = accounts.words(first + item);
      const at = accounts.at(first + item);
      u128Copy(keys, item * keyWords, words, at);
      keys[item * keyWords]! -= words[at + field.currency]!;
    }
    yield* index.findAll(keys, count, rows);
    assert(!rows.subarray(0, count).includes(none), "each account's name has settings");
    assert((yield* loaded.loadAll(rows, count, nameCells)) === count, "the names fit");
  }

  private enrol(item: number): void {
    const { groups } = this;
    const { accounts, loaded, directory } = this.parts;
    const row = groups.members.append();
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
