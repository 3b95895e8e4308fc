/**
 * Judges the sums of a draft by their limits (docs/protocol/books.md §10). As for an account, a bound refuses only an entry
 * that ends beyond it, and worse than before. Two things differ, because the entry may move several accounts of a branch:
 *
 * - `force` names accounts. The entry passes a bound if it would without their changes. Otherwise a new shared limit would
 *   stop the chargebacks that a program forces today.
 * - A forced hold, or one within the branch, may take the sum beyond its bound without having been judged as money that
 *   leaves. An entry that diverts it is compared with the sum after releasing all of that hold. Releasing it only for the
 *   diverted accounts, as their own limits do, would let the money out through another account of the branch.
 */
import { u128Add, u128Copy, u128Subtract } from "../../../core/u128.ts";
import { Past, SideCode } from "../../../protocol/books/extensions.ts";
import { BookStatus } from "../../../protocol/books/format.ts";
import { balanceWords } from "../../../protocol/records.ts";
import { Figure, signedCompare, typeOfSide, writeFigures } from "../amounts.ts";
import type { Book } from "../directory.ts";
import { none } from "../disk.ts";
import type { Draft } from "../draft.ts";
import { afterReleasing, divertedPlaces } from "../forced-holds.ts";
import { type DraftSums, placeOfMember, sumSlots } from "./draft-sums.ts";
import { applyChartLimits, growsByDebits, sumRow, writeBounded } from "./sums.ts";

const zero = new Uint32Array(4);

/** Of a draft that ends a hold: the sums from which it diverts that hold, and its accounts' totals without the hold. */
interface Diversion {
  readonly sums: ReadonlySet<number>;
  readonly released: Uint32Array;
}

function diversionOf(draft: Draft, sums: DraftSums): Diversion {
  const { places, target, released, isForced } = draft.link;
  const sumsOf = (place: number): number[] =>
    Array.from({ length: sumSlots }, (_, slot) => sums.inSlot(place, slot));
  const withLine = new Set<number>();
  for (let line = 0; line < released; line += 1) {
    const credit = places[target.moves.credit(line)]!;
    for (const sum of sumsOf(places[target.moves.debit(line)]!))
      if (sums.has(sum, credit)) withLine.add(sum);
  }
  const diverted = [...divertedPlaces(draft)].flatMap(sumsOf);
  return {
    sums: new Set(diverted.filter((sum) => isForced || withLine.has(sum))),
    released: afterReleasing(draft, () => true),
  };
}

export class SharedLimits {
  /** The bounded figure after the entry, and the same without the changes of forced accounts. */
  private readonly figure = new Uint32Array(4);
  private readonly unforcedFigure = new Uint32Array(4);
  private readonly change = new Uint32Array(4);
  private readonly forcedChange = new Uint32Array(4);
  private readonly before = new Uint32Array(16);
  private readonly after = new Uint32Array(16);
  /** Worked out only when a sum ends beyond a bound. */
  private diversion: Diversion | null = null;

  constructor(private readonly draft: Draft) {}

  /** Returns a `BookStatus`. */
  check(book: Book, sums: DraftSums): number {
    const { words } = sums.copies;
    this.diversion = null;
    for (let sum = 0, at = 0; sum < sums.count; sum += 1, at += sumRow.words) {
      // The keys of two names differ by exactly the distance of two currencies.
      if (
        words[at + sumRow.currency] !== this.draft.moves.currency(placeOfMember(sums.first[sum]!))
      )
        return BookStatus.malformed;
      if (words[at + sumRow.chartVersion] !== book.chartVersion)
        applyChartLimits(words, at, book, sums.nameOf(sum));
      if (this.breaks(sums, sum, true)) return this.refuse(sums, sum, true);
      if (this.breaks(sums, sum, false)) return this.refuse(sums, sum, false);
    }
    return BookStatus.ok;
  }

  private breaks(sums: DraftSums, sum: number, isMin: boolean): boolean {
    const { figure, unforcedFigure, change, forcedChange } = this;
    const { words } = sums.copies;
    const boundAt = sum * sumRow.words + (isMin ? sumRow.min : sumRow.max);
    const beyond = isMin ? -1 : 1;
    writeBounded(figure, words, sum * sumRow.words, isMin);
    if (beyond * signedCompare(figure, 0, words, boundAt) <= 0) return false;
    this.addUpChanges(sums, sum, isMin);
    u128Subtract(unforcedFigure, 0, figure, 0, forcedChange, 0);
    return (
      beyond * signedCompare(change, 0, zero, 0) > 0 &&
      beyond * signedCompare(change, 0, forcedChange, 0) > 0 &&
      beyond * signedCompare(unforcedFigure, 0, words, boundAt) > 0
    );
  }

  /** How the entry changes the bounded figure, and how much of that the forced accounts do. */
  private addUpChanges(sums: DraftSums, sum: number, isMin: boolean): void {
    const { draft, before, after, change, forcedChange } = this;
    const earlier = this.earlierTotals(sums, sum);
    const byDebit = growsByDebits(sums.copies.words, sum * sumRow.words);
    const type = typeOfSide[byDebit ? SideCode.debit : SideCode.credit]!;
    const figure = isMin ? Figure.available : Figure.highest;
    change.fill(0);
    forcedChange.fill(0);
    for (let member = sums.first[sum]!; member !== none; member = sums.next[member]!) {
      const place = placeOfMember(member);
      writeFigures(before, type, earlier, place * balanceWords);
      writeFigures(after, type, draft.after, place * balanceWords);
      u128Subtract(after, figure, after, figure, before, figure);
      u128Add(change, 0, change, 0, after, figure);
      if (draft.forces(place, Past.limits))
        u128Add(forcedChange, 0, forcedChange, 0, after, figure);
    }
  }

  /** The totals that the entry must not make worse. */
  private earlierTotals(sums: DraftSums, sum: number): Uint32Array {
    const { draft } = this;
    if (draft.link.released === 0 || draft.link.renewed > 0) return draft.before;
    this.diversion ??= diversionOf(draft, sums);
    return this.diversion.sums.has(sum) ? this.diversion.released : draft.before;
  }

  /** Blames the first line that moves the branch towards the bound. */
  private refuse(sums: DraftSums, sum: number, isMin: boolean): number {
    const { draft } = this;
    const { moves, refusedAmounts } = draft;
    const { words } = sums.copies;
    const at = sum * sumRow.words;
    const debits = growsByDebits(words, at) !== isMin;
    u128Copy(refusedAmounts, 0, this.figure, 0);
    u128Copy(refusedAmounts, 4, words, at + (isMin ? sumRow.min : sumRow.max));
    draft.refusedPlace = placeOfMember(sums.first[sum]!);
    draft.refusedBranch = sums.nameOf(sum);
    for (let line = 0; line < moves.lines && draft.refusedLine === none; line += 1) {
      const hasDebit = sums.has(sum, moves.debit(line));
      if (hasDebit === debits && hasDebit !== sums.has(sum, moves.credit(line)))
        draft.refusedLine = line;
    }
    return isMin ? BookStatus.belowMinimum : BookStatus.aboveMaximum;
  }
}
