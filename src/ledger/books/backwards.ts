/**
 * Finds a bound that lets an entry pass only because its branch counts on the wrong side. A branch without a stated side
 * or a type of its own counts on the side of its first account. If a seller's fee came before his first sale, that is
 * the debit side. Each payout then raises the figure, and a minimum refuses the small ones and pays the large ones.
 *
 * The ledger cannot know which side was meant. So the other side judges the entry too, if the entry moves towards a bound
 * there. That alone would also refuse every top-up of a wallet under a minimum of zero. So an entry keeps the verdict of
 * the first side if all of these hold:
 * - It does not move the other side's accounts towards the bound.
 * - The bound held before the entry, so a smaller amount would pass too.
 * - It is a top-up, which credits the branch under a minimum. Or the name has both bounds, so that one of them binds.
 *
 * Invariant: this only adds refusals, and none for a name whose accounts can have only one side.
 */
import { expectWords } from "../../protocol/books/entry.ts";
import { ExpectFlag, expectLayout } from "../../protocol/books/format.ts";
import { textAt } from "../../protocol/books/words.ts";
import { Figure, signedCompare } from "./amounts.ts";
import type { Branch } from "./branch.ts";
import type { Book } from "./directory.ts";
import type { Draft } from "./draft.ts";

const expect = expectLayout.word;

export class Backwards {
  /** After `passes`: what the other side would have. */
  readonly figure = new Uint32Array(4);
  private readonly before = new Uint32Array(4);

  constructor(private readonly draft: Draft) {}

  /** For the minimum or maximum of the expectation at this word, which holds on the side of its branch. */
  passes(book: Book, at: number, branch: Branch, isMin: boolean): boolean {
    const { draft, figure, before } = this;
    const { words } = draft.entry.memory;
    const byDebit = branch.growsByDebit(draft.uses);
    const boundAt = at + (isMin ? expect.min : expect.max);
    const bounded = isMin ? Figure.available : Figure.highest;
    const beyond = isMin ? -1 : 1;
    // On the other side, debits (1) or credits (-1) move the branch towards the bound.
    const towards = byDebit ? -beyond : beyond;
    if (branch.movement(draft.before, draft.after) !== towards) return false;
    branch.writeFigure(figure, 0, bounded, !byDebit, draft.after);
    if (Math.sign(signedCompare(figure, 0, words, boundAt)) !== beyond) return false;
    // A release, or a capture of less than was held, only takes back a move that was judged.
    branch.writeFigure(before, 0, bounded, !byDebit, draft.before);
    if (Math.sign(signedCompare(figure, 0, before, 0)) !== beyond) return false;

    branch.writeFigure(before, 0, bounded, byDebit, draft.before);
    const keepsVerdict =
      branch.movement(draft.before, draft.after, !byDebit) !== towards &&
      Math.sign(signedCompare(before, 0, words, boundAt)) !== beyond &&
      ((isMin && !byDebit) || this.hasBothBounds(words[at + expect.account]!));
    if (keepsVerdict) return false;
    const { moves } = draft;
    return book.rules.isMixed(textAt(moves.memory, moves.nameAt(words[at + expect.account]!)));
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
