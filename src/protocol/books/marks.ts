/**
 * *Marks* say how the ledger is to judge an entry, from format level 6 on. They are bits in the entry's content that a
 * lower level refuses as malformed, so no ledger books an entry without the check that its sender has asked for.
 *
 * Marks are no part of the entry: the ledger clears them in the record, and ignores them when it compares a retry. So
 * retries match across a raise, and earlier releases read every record.
 */
import { ExpectFlag } from "./format.ts";

/** In an entry's flags. */
export const Mark = {
  /** The lines stop at the floors of the branches that the extension `lineBranches` names. */
  onBranches: 128,
  /** Only for a copy: its expectations were judged where it was first booked, and are not judged again. */
  unguarded: 256,
  /** From level 7, with `onBranches`: a line's branch counts on the side that the extension `sides` gives that line. */
  onSides: 512,
  /**
   * From level 9, only for the copy of a reversal or of a part. The reversal gets remainders (remainders.ts), as its original
   * had. The part cannot exceed an item of its hold.
   */
  nets: 1024,
} as const;

/** In an expectation's flags. */
export const sideMarks = ExpectFlag.debit | ExpectFlag.credit;
export const expectMarks = ExpectFlag.branch | sideMarks | ExpectFlag.guessed;

/**
 * The upper half of the flags says that the entry belongs to a *list*, which is booked whole or not at all. The records
 * that the entry appends have the same bits in `recordLayout.postings`. The functions below read either word.
 */
export const listBits = 0xffff_0000;

/** @param position - From 0. */
export function listMark(position: number, size: number): number {
  return ((size << 24) | (position << 16)) >>> 0;
}

export const listPosition = (word: number): number => (word >>> 16) & 0xff;

/** 0 outside a list. */
export const listSize = (word: number): number => word >>> 24;
