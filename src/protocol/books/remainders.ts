/**
 * From level 9, a reversal may store a *remainder* for each entry whose amounts it changes: its target, the entry that the
 * target had reversed, and so on (docs/protocol/books.md §5).
 *
 *     record:     head  content  poster  movements  zeros up to a cell  remainder…  what is left of the target's lines
 *     remainder:  remainderHead  remainderLine…  the owner's key  zeros up to a cell
 *
 * Invariant: a remainder begins on a cell, and has its length where a record has it. So it has a unique key of its own, and
 * is loaded like a record.
 */
import { bookLimits, cellWords, recordLayout } from "./format.ts";
import { unitsAt } from "./integers.ts";
import { defineWords } from "./items.ts";
import { textAt, type Words } from "./words.ts";

const head = recordLayout.word;

export const remainderHead = defineWords({
  /** An `Outcome`. It is `none` if the entry has all of its amounts again. */
  outcome: 1,
  length: 1,
  /** The row of the entry, and the number of this remainder among its own, from 1. */
  owner: 2,
  sequence: 1,
  lines: 1,
  /** 1 if the entry has items and has ever been changed by a bounce. Its followers then no longer add up to what they took. */
  hasBounced: 1,
});

export const remainderLine = defineWords({
  /** It may have `unknownItem`. */
  left: 4,
  /** At the first line of an item: what the lines with its memo have taken. */
  named: 4,
  currency: 1,
});

/** Of one record. */
export const remaindersWordsMax =
  bookLimits.changedLines * remainderLine.words +
  bookLimits.changedEntries * (remainderHead.words + bookLimits.keyBytes / 4 + cellWords);

/** In the top word of what is left: the reversals do not say how much of it belongs to the line's memo. */
export const unknownItem = 0x8000_0000;

/** What is left, without that bit. */
export const leftAt = (words: Uint32Array, at: number): bigint =>
  BigInt.asUintN(bookLimits.amountBits, unitsAt(words, at));

/** A reversal's `detail` has the number of its remainders from this bit on, and its `Outcome` below. */
export const remaindersShift = 16;

export const outcomeOf = (detail: number): number => detail & (2 ** remaindersShift - 1);

/** The zeros that fill so many words up to whole cells. */
export const paddingOf = (words: number): number => -words & (cellWords - 1);

export const remainderLineAt = (at: number, line: number): number =>
  at + remainderHead.words + line * remainderLine.words;

export const ownerKeyAt = (memory: Words, at: number): string =>
  textAt(memory, remainderLineAt(at, memory.words[at + remainderHead.lines]!));

/** Where each remainder of the entry's record at words[at] begins. @param movesEnd - Of its booked movements. */
export function remaindersAt(words: Uint32Array, at: number, movesEnd: number): number[] {
  const found: number[] = [];
  const count = words[at + head.detail]! >>> remaindersShift;
  const end = at + words[at + head.words]!;
  // A client reads a reply, and so must not trust the numbers.
  for (let next = movesEnd + paddingOf(movesEnd - at); found.length < count && next < end;) {
    found.push(next);
    next += words[next + remainderHead.length]!;
  }
  return found;
}
