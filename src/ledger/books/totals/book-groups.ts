/**
 * The groups of one book, packed outside the heap. As objects with their keys, the million groups of a ledger would take
 * hundreds of megabytes there, and seconds at each start.
 *
 * Each group is kept as its row of the table without the padding, and with its number in place of the book's.
 */
import { copyWords } from "../../../core/copy-words.ts";
import { defineWords } from "../../../protocol/books/items.ts";
import { allocateWords, noWords, textAt, textWords } from "../../../protocol/books/words.ts";
import { none } from "../disk.ts";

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
export const groupHead = defineWords({ book: 1, currency: 1, type: 1, reach: 1 });
const numberWord = groupHead.book;

const lengthOf = (row: Uint32Array, at: number): number =>
  groupHead.words + textWords(row, at + groupHead.words);

/** It has 30 bits, so that an array stores it as an integer. */
function hashOf(row: Uint32Array, at: number, length: number): number {
  let hash = 0;
  for (let word = groupHead.currency; word < length; word += 1)
    hash = Math.imul(hash ^ (hash >>> 15) ^ row[at + word]!, 0x9e37_79b1);
  return hash >>> 2;
}

export class BookGroups {
  private memory = noWords;
  private end = 0;
  /** For each group. Scanning the hashes of even a full book takes only microseconds. */
  private readonly starts: number[] = [];
  private readonly hashes: number[] = [];

  constructor(private readonly book: number) {}

  get count(): number {
    return this.starts.length;
  }

  /** The number of the group with this row, or `none`. */
  find(row: Uint32Array): number {
    const { hashes } = this;
    const { words } = this.memory;
    const length = lengthOf(row, 0);
    const hash = hashOf(row, 0, length);
    for (let index = hashes.indexOf(hash); index >= 0; index = hashes.indexOf(hash, index + 1)) {
      const at = this.starts[index]!;
      let word = groupHead.currency;
      while (word < length && words[at + word] === row[word]) word += 1;
      if (word === length) return words[at + numberWord]!;
    }
    return none;
  }

  add(number: number, rows: Uint32Array, at: number): void {
    const length = lengthOf(rows, at);
    const { words } = this.memory;
    if (this.end + length > words.length) {
      this.memory = allocateWords(2 * (this.end + length));
      this.memory.words.set(words);
    }
    copyWords(this.memory.words, this.end, rows, at, length);
    this.memory.words[this.end + numberWord] = number;
    this.starts.push(this.end);
    this.hashes.push(hashOf(rows, at, length));
    this.end += length;
  }

  /** In the order of their numbers. */
  unpack(): Group[] {
    const { memory, book } = this;
    const { words } = memory;
    return this.starts.map((at) => ({
      number: words[at + numberWord]!,
      book,
      currency: words[at + groupHead.currency]!,
      type: words[at + groupHead.type]!,
      reach: words[at + groupHead.reach]!,
      prefix: textAt(memory, at + groupHead.words),
    }));
  }
}
