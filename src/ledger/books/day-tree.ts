/**
 * Sums by day of an account's *late* postings: those dated before a day that the account already had. Postings in order
 * need nothing here, because their running totals answer for them (past-totals.ts).
 *
 * The sums form a binary trie over the bits of the day, which is never changed in place. Each late posting appends one
 * *node*, which describes the whole path to its day: the day's own sums, and for each bit the subtree that branches off
 * there, by its sums and its newest node. So every node is the root of the trie as it was then, and a sum as known at
 * any moment takes at most one read per bit.
 *
 *     kind   words   day   bits with a branch   debits   credits   then per branch, highest first: row, debits, credits
 */
import { copyWords } from "../../core/copy-words.ts";
import { u64ReadNumber, u128Add } from "../../core/u128.ts";
import { cellWords, dayBits, RecordKind } from "../../protocol/books/format.ts";
import { allocateWords, WordWriter } from "../../protocol/books/words.ts";
import { type Disk, none, type Work } from "./disk.ts";
import { appendCells, cellsFor } from "./records.ts";

/** Debits, then credits. */
export const sumWords = 8;
const dayWord = 2;
const bitsWord = 3;
const ownWord = 4;
const branchWords = 2 + sumWords;
export const nodeCellsMax = cellsFor(ownWord + sumWords + dayBits * branchWords);

export function addSums(target: Uint32Array, to: number, source: Uint32Array, at: number): void {
  u128Add(target, to, target, to, source, at);
  u128Add(target, to + 4, target, to + 4, source, at + 4);
}

export class DayTree {
  private readonly node = allocateWords(nodeCellsMax * cellWords);
  private readonly writer = new WordWriter();
  /** The path that `walk` found. */
  private readonly own = new Uint32Array(sumWords);
  private readonly rows = new Float64Array(dayBits);
  private readonly sums = new Uint32Array(dayBits * sumWords);
  private bits = 0;

  constructor(private readonly disk: Disk) {}

  /** The sums of all days up to this one. They are valid until the next call. */
  *through(root: number, day: number): Work<Uint32Array> {
    yield* this.walk(root, day);
    for (let bit = 0; bit < dayBits; bit += 1) {
      if ((this.bits & day & (1 << bit)) !== 0) addSums(this.own, 0, this.sums, bit * sumWords);
    }
    return this.own;
  }

  /** Adds the sums at change[at] to a day. Returns the new root. */
  *add(root: number, day: number, change: Uint32Array, at: number): Work<number> {
    yield* this.walk(root, day);
    addSums(this.own, 0, change, at);
    const writer = this.writer.open(this.node);
    writer.word(RecordKind.dayNode);
    writer.word(0);
    writer.word(day);
    writer.word(this.bits);
    writer.copy(this.own, 0, sumWords);
    for (let bit = dayBits - 1; bit >= 0; bit -= 1) {
      if ((this.bits & (1 << bit)) === 0) continue;
      writer.wide(this.rows[bit]!);
      writer.copy(this.sums, bit * sumWords, sumWords);
    }
    return appendCells(this.disk.books.cells, this.node.words, writer.at);
  }

  private *walk(root: number, day: number): Work {
    const { disk } = this;
    const { words } = this.node;
    this.bits = 0;
    this.own.fill(0);
    for (let row = root, top = dayBits; row !== none; ) {
      yield* disk.fetchRun(disk.books.cells, row, nodeCellsMax, words);
      // The highest bit in which the days differ, or −1.
      const fork = 31 - Math.clz32(words[dayWord]! ^ day);
      if (fork < 0) copyWords(this.own, 0, words, ownWord, sumWords);
      else this.setBranch(fork, row, ownWord);
      row = this.takeBranches(top, fork);
      top = fork;
    }
  }

  /**
   * Above the fork, the node's branches are the path's too. Those below it belong to the branch that the node itself
   * becomes. Those from `top` on are outdated. Returns the node in which the path goes on.
   */
  private takeBranches(top: number, fork: number): number {
    const { words } = this.node;
    let next = none;
    let at = ownWord + sumWords;
    for (let bit = dayBits - 1; bit >= 0; bit -= 1) {
      if ((words[bitsWord]! & (1 << bit)) === 0) continue;
      if (bit < fork) addSums(this.sums, fork * sumWords, words, at + 2);
      else if (bit === fork) next = u64ReadNumber(words, at);
      else if (bit < top) this.setBranch(bit, u64ReadNumber(words, at), at + 2);
      at += branchWords;
    }
    return next;
  }

  private setBranch(bit: number, row: number, sumsAt: number): void {
    this.bits |= 1 << bit;
    this.rows[bit] = row;
    copyWords(this.sums, bit * sumWords, this.node.words, sumsAt, sumWords);
  }
}
