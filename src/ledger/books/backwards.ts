/**
 * Finds a bound that lets an entry pass only because its branch counts on the wrong side. A branch without a stated side
 * or a type of its own counts on the side of its first account. If a seller's fee came before his first sale, that is
 * the debit side. Each payout then raises the figure, and a minimum refuses the small ones and pays the large ones.
 *
 * The ledger cannot know which side was meant. So the other side judges the entry too, if its lines move towards a bound
 * there. That alone would refuse entries that programs rely on. So an entry keeps the verdict of the first side if its
 * lines do not move the other side's accounts towards the bound, and one of these holds:
 * - It is a top-up: it credits the branch under a minimum.
 * - The name has both bounds, so that the other one binds. This bound held before, so a smaller amount would pass too.
 *
 * The refusal has no status of its own, because earlier libraries would take a new one for a broken reply.
 *
 * Invariant: this only adds refusals, and none for a name whose accounts can have only one side.
 */
import { expectWords } from "../../protocol/books/entry.ts";
import { Action } from "../../protocol/books/extensions.ts";
import { ExpectFlag, expectLayout } from "../../protocol/books/format.ts";
import { sideMarks } from "../../protocol/books/marks.ts";
import { textAt } from "../../protocol/books/words.ts";
import { Figure, signedCompare } from "./amounts.ts";
import type { Branch } from "./branch.ts";
import type { Book } from "./directory.ts";
import type { Draft } from "./draft.ts";

const expect = expectLayout.word;

export class Backwards {
  /** After `passes`: what the other side would have. */
  readonly figure = new Uint32Array(4);

  constructor(private readonly draft: Draft) {}

  /** For the minimum or maximum of the expectation at this word, which holds on the side of its branch. */
  passes(book: Book, at: number, branch: Branch, isMin: boolean): boolean {
    const { draft } = this;
    const { entry, moves } = draft;
    const { words } = entry.memory;
    const flags = words[at + expect.flags]!;
    const isStated = (flags & sideMarks) !== 0 && (flags & ExpectFlag.guessed) === 0;
    // The lines of a partial release take back a move, and those of a capture make one.
    if (isStated || entry.extensions.action === Action.releasePart) return false;
    const byDebit = branch.growsByDebit(draft.uses);
    // On the other side, debits (1) or credits (-1) move the branch towards the bound.
    const towards = byDebit === isMin ? 1 : -1;
    if (branch.direction(moves) !== towards) return false;
    const place = words[at + expect.account]!;
    if (branch.direction(moves, !byDebit) !== towards) {
      if (isMin && !byDebit) return false;
      if (this.hasBothBounds(place) && this.holds(at, isMin, branch, byDebit, draft.before))
        return false;
    }
    if (this.holds(at, isMin, branch, !byDebit, draft.after)) return false;
    return book.rules.isMixed(textAt(moves.memory, moves.nameAt(place)));
  }

  /** Leaves the bounded amount in `figure`. */
  private holds(
    at: number,
    isMin: boolean,
    branch: Branch,
    byDebit: boolean,
    totals: Uint32Array,
  ): boolean {
    const { figure } = this;
    const { words } = this.draft.entry.memory;
    branch.writeFigure(figure, 0, isMin ? Figure.available : Figure.highest, byDebit, totals);
    const order = signedCompare(figure, 0, words, at + (isMin ? expect.min : expect.max));
    return isMin ? order >= 0 : order <= 0;
  }

  /** In one expectation or in two. */
  private hasBothBounds(place: number): boolean {
    const { memory, expectationsAt, expectationsEnd } = this.draft.entry;
    const both = ExpectFlag.min | ExpectFlag.max;
    let flags = 0;
    for (let at = expectationsAt; at < expectationsEnd; at += expectWords)
      if (memory.words[at + expect.account] === place) flags |= memory.words[at + expect.flags]!;
    return (flags & both) === both;
  }
}
