/**
 * Sums by day of an account's *late* postings: those dated before a day that the account already had. Postings in order
 * need nothing here, because their running totals answer for them (past-totals.ts). A group has such sums for all its
 * postings, in wider numbers (totals/rollups.ts).
 *
 * The sums form a binary trie over the bits of the day, which is never changed in place. Each late posting appends one
 * *node*, which describes the whole path to its day: the day's own sums, and for each bit the subtree that branches off
 * there, by its sums and its newest node. So every node is the root of the trie as it was then, and a sum as known at
 * any moment takes at most one read per bit.
 *
 *     kind   words   day   bits with a branch   debits   credits   then per branch, highest first: row, debits, credits
 */
import { bitCount } from "../../core/bits.ts";
import { copyWords } from "../../core/copy-words.ts";
import { u64ReadNumber, u128Add } from "../../core/u128.ts";
import { cellWords, dayBits, RecordKind } from "../../protocol/books/format.ts";
import { allocateWords, type Words, WordWriter } from "../../protocol/books/words.ts";
import type { AppendTable } from "../store.ts";
import { type Disk, none, type Work } from "./disk.ts";
import { appendCells, cellsFor } from "./records.ts";

/** Debits, then credits. */
export const sumWords = 8;
const lengthWord = 1;
const dayWord = 2;
const bitsWord = 3;
const ownWord = 4;
const nodeCellsFor = (words: number): number => cellsFor(ownWord + words + dayBits * (2 + words));
export const nodeCellsMax = nodeCellsFor(sumWords);

export function addSums(target: Uint32Array, to: number, source: Uint32Array, at: number): void {
  u128Add(target, to, target, to, source, at);
  u128Add(target, to + 4, target, to + 4, source, at + 4);
}

/** The size of a pair of sums, and how to add one to another. */
interface SumShape {
  readonly words: number;
  add(target: Uint32Array, to: number, source: Uint32Array, at: number): void;
}

export class DayTree {
  readonly nodeCellsMax: number;
  private readonly node: Words;
  /** The row whose whole node is in `node`, while only a part of it is stored. */
  private carried = none;
  private readonly writer = new WordWriter();
  /** The path that `walk` found. */
  private readonly own: Uint32Array;
  private readonly rows = new Float64Array(dayBits);
  private readonly sums: Uint32Array;
  private bits = 0;

  constructor(
    private readonly disk: Disk,
    private readonly table: AppendTable = disk.books.cells,
    private readonly shape: SumShape = { words: sumWords, add: addSums },
  ) {
    this.nodeCellsMax = nodeCellsFor(shape.words);
    this.node = allocateWords(this.nodeCellsMax * cellWords);
    this.own = new Uint32Array(shape.words);
    this.sums = new Uint32Array(dayBits * shape.words);
  }

  /** The sums of all days up to this one. They are valid until the next call. */
  *through(root: number, day: number): Work<Uint32Array> {
    const { shape } = this;
    yield* this.walk(root, day);
    for (let bit = 0; bit < dayBits; bit += 1) {
      if ((this.bits & day & (1 << bit)) !== 0)
        shape.add(this.own, 0, this.sums, bit * shape.words);
    }
    return this.own;
  }

  /**
   * Adds the sums at change[at] to a day. Returns the new root.
   * @param nextDay - The next call adds this other day to the new root, which is used for nothing else. The node is
   * then stored without the branches that the next one takes over.
   */
  *add(root: number, day: number, change: Uint32Array, at: number, nextDay = none): Work<number> {
    yield* this.walk(root, day);
    this.shape.add(this.own, 0, change, at);
    const kept = nextDay === none ? this.bits : this.bits & ((1 << forkOf(day, nextDay)) - 1);
    const row = appendCells(this.table, this.node.words, this.writeNode(day, kept));
    // The tree's next change needs this node, and a whole request would wait for its read.
    this.disk.books.keepNewest(this.table, row);
    if (nextDay === none) return row;
    this.writeNode(day, this.bits);
    this.carried = row;
    return row;
  }

  /** Returns its length. */
  private writeNode(day: number, bits: number): number {
    const { words } = this.shape;
    const writer = this.writer.open(this.node);
    writer.word(RecordKind.dayNode);
    writer.word(0);
    writer.word(day);
    writer.word(bits);
    writer.copy(this.own, 0, words);
    for (let bit = dayBits - 1; bit >= 0; bit -= 1) {
      if ((bits & (1 << bit)) === 0) continue;
      writer.wide(this.rows[bit]!);
      writer.copy(this.sums, bit * words, words);
    }
    return writer.at;
  }

  private *walk(root: number, day: number): Work {
    const { disk, table } = this;
    const { words } = this.node;
    this.bits = 0;
    this.own.fill(0);
    for (let row = root, top = dayBits; row !== none;) {
      if (row !== this.carried) {
        // What follows a node is not cached with it, so its length comes first.
        yield* disk.fetchRun(table, row, 1, words);
        const cells = cellsFor(words[lengthWord]!);
        if (cells > 1) yield* disk.fetchRun(table, row, cells, words);
      }
      this.carried = none;
      const fork = forkOf(words[dayWord]!, day);
      if (fork < 0) copyWords(this.own, 0, words, ownWord, this.shape.words);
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
    const { shape } = this;
    const { words } = this.node;
    let next = none;
    let at = ownWord + shape.words;
    for (let bit = dayBits - 1; bit >= 0; bit -= 1) {
      if ((words[bitsWord]! & (1 << bit)) === 0) continue;
      if (bit < fork) shape.add(this.sums, fork * shape.words, words, at + 2);
      else if (bit === fork) next = u64ReadNumber(words, at);
      else if (bit < top) this.setBranch(bit, u64ReadNumber(words, at), at + 2);
      at += 2 + shape.words;
    }
    return next;
  }

  private setBranch(bit: number, row: number, sumsAt: number): void {
    const { words } = this.shape;
    this.bits |= 1 << bit;
    this.rows[bit] = row;
    copyWords(this.sums, bit * words, this.node.words, sumsAt, words);
  }
}

/** The node that follows an account's node at words[at] on the path to a day, or `none`. */
export function nextOnPath(words: Uint32Array, at: number, day: number): number {
  const fork = forkOf(words[at + dayWord]!, day);
  const bits = words[at + bitsWord]!;
  if (fork < 0 || (bits & (1 << fork)) === 0) return none;
  const branch = bitCount(bits >>> (fork + 1));
  return u64ReadNumber(words, at + ownWord + sumWords + branch * (2 + sumWords));
}

/** The highest bit in which two days differ, or −1. */
function forkOf(day: number, other: number): number {
  return 31 - Math.clz32(day ^ other);
}
