/**
 * Works out the amounts of lines that depend on a balance (protocol/books/extensions.ts). Each line sees the accounts as
 * the lines before it have left them, and with the hold that the entry ends already released.
 *
 * Invariant: a line never gets more than it asked for, and never takes an account's available balance below its floor.
 * With a branch, the floor is also that of the branch. If `upTo` names a branch above the account, the account itself stops at
 * zero, or at the floor if that is lower.
 */
import { assert } from "../../core/assert.ts";
import { u128Compare, u128Copy, u128IsZero, u128Subtract } from "../../core/u128.ts";
import type { EntryView } from "../../protocol/books/entry.ts";
import { Ask, askLayout, SideCode, upToFlags } from "../../protocol/books/extensions.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { balanceWords } from "../../protocol/records.ts";
import { Figure, signedCompare, typeOfSide, writeFigures } from "./amounts.ts";
import type { Branch } from "./branch.ts";

const largest = Uint32Array.of(-1, -1, -1, 2 ** (bookLimits.amountBits - 96) - 1);

export class AskedAmounts {
  /** What the last line asked for and did not get. */
  private readonly rest = new Uint32Array(4);
  private readonly spare = new Uint32Array(4);
  private readonly figures = new Uint32Array(16);

  /** Writes the amount into the entry's line. @param totals - Of the entry's accounts. */
  workOut(entry: EntryView, line: number, totals: Uint32Array, branch: Branch | null): void {
    const { rest, spare } = this;
    const { extensions, moves } = entry;
    const { words } = entry.memory;
    const flags = extensions.askOf(line);
    const at = extensions.askAt(line);
    const amountAt = moves.amountAt(line);
    if ((flags & Ask.all) !== 0) rest.set(largest);
    else if ((flags & Ask.rest) === 0) u128Copy(rest, 0, words, at + askLayout.amount);
    u128Copy(words, amountAt, rest, 0);
    if ((flags & upToFlags) !== 0) {
      if (!this.findSpare(entry, line, totals, branch)) spare.fill(0);
      if (u128Compare(spare, 0, rest, 0) < 0) u128Copy(words, amountAt, spare, 0);
    }
    const borrow = u128Subtract(rest, 0, rest, 0, words, amountAt);
    assert(borrow === 0, "a line gets no more than it asked for");
  }

  /** After the line was applied to the totals. */
  assertFloor(entry: EntryView, line: number, totals: Uint32Array, branch: Branch | null): void {
    if ((entry.extensions.askOf(line) & upToFlags) === 0) return;
    if (u128IsZero(entry.memory.words, entry.moves.amountAt(line))) return;
    assert(this.findSpare(entry, line, totals, branch), "a line takes no account below its floor");
  }

  /** What the account of a line with `upTo` has available above its floor. Returns false if that is negative. */
  private findSpare(
    entry: EntryView,
    line: number,
    totals: Uint32Array,
    branch: Branch | null,
  ): boolean {
    const { spare, figures } = this;
    const { extensions, moves, memory } = entry;
    const debits = (extensions.askOf(line) & Ask.upToDebit) !== 0;
    const place = debits ? moves.debit(line) : moves.credit(line);
    // The rules check later that the line lowers the account.
    const type = typeOfSide[debits ? SideCode.credit : SideCode.debit]!;
    writeFigures(figures, type, totals, place * balanceWords);
    const floorAt = extensions.askAt(line) + askLayout.floor;
    const { available } = Figure;
    if (entry.takesFromBranch(line) > 0 && memory.words[floorAt + 3]! >>> 31 === 0)
      u128Copy(spare, 0, figures, available);
    else u128Subtract(spare, 0, figures, available, memory.words, floorAt);
    if (branch !== null) {
      branch.writeFigure(figures, available, available, !debits, totals);
      u128Subtract(figures, available, figures, available, memory.words, floorAt);
      if (signedCompare(figures, available, spare, 0) < 0) u128Copy(spare, 0, figures, available);
    }
    return spare[3]! >>> 31 === 0;
  }
}
