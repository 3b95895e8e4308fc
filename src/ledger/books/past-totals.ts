/**
 * An account's totals through a day, as they were known at a moment. The work does not grow with its postings.
 *
 * The account's last posting before the moment has its totals then. If no posting up to there is dated after the day,
 * they are the answer. Otherwise take the first such posting, which *opens* its day. All before it count, so its totals
 * less its own change do. Of those after it, only late ones can count, and day-tree.ts has their sums.
 */
import { copyWords } from "../../core/copy-words.ts";
import { u64ReadNumber, u128Copy, u128Subtract } from "../../core/u128.ts";
import { dayMax } from "../../protocol/books/format.ts";
import { recordConstants } from "../record-constants.ts";
import { heldTotal, Total } from "./amounts.ts";
import { bookAccountLayout } from "./book-accounts.ts";
import { addSums, sumWords } from "./day-tree.ts";
import { none, type Work } from "./disk.ts";
import { PostingList, postingTerm } from "./keys.ts";
import type { BookParts } from "./parts.ts";
import { postingLayout, postingWords } from "./postings.ts";
import { TermWalk } from "./term-walk.ts";

const field = bookAccountLayout.word;
const posting = postingLayout.word;

function subtractSums(target: Uint32Array, source: Uint32Array, at: number): void {
  u128Subtract(target, 0, target, 0, source, at);
  u128Subtract(target, 4, target, 4, source, at + 4);
}

export class PastTotals {
  /** The account as of the moment, in the form of its last posting. Only time, tree and totals are set. */
  readonly last = new Uint32Array(postingWords);
  private readonly opener = new Uint32Array(postingWords);
  private readonly sums = new Uint32Array(sumWords);
  private readonly asRecorded: TermWalk;
  private readonly openers: TermWalk;

  constructor(private readonly parts: BookParts) {
    const { disk } = parts;
    this.asRecorded = new TermWalk(disk, disk.books.postingTerms);
    this.openers = new TermWalk(disk, disk.books.postingTerms);
  }

  /** Fills `last` from the account, which is in memory. Returns false if it has postings from row `end` on. */
  takePresent(account: number, end: number): boolean {
    const { accounts, disk } = this.parts;
    const { last } = this;
    if (accounts.wide(account, field.posting) > end) return false;
    const words = accounts.words(account);
    const at = accounts.at(account);
    const plain = accounts.wide(account, field.plainRow);
    const totals = disk.state.accountWords(plain);
    const totalsAt = disk.state.accountAt(plain) + recordConstants.accountBalancesWord;
    copyWords(last, posting.time, words, at + field.version, 2);
    copyWords(last, posting.tree, words, at + field.tree, 2);
    u128Copy(last, posting.held, totals, totalsAt + heldTotal(words[at + field.type]!));
    u128Copy(last, posting.debits, totals, totalsAt + Total.debits);
    u128Copy(last, posting.credits, totals, totalsAt + Total.credits);
    return true;
  }

  /** Fills `last` for an account that has postings from row `end` on. Returns false if it has no earlier one. */
  *takePast(account: number, end: number): Work<boolean> {
    const { disk } = this.parts;
    const { asRecorded, last } = this;
    yield* asRecorded.seek(postingTerm(PostingList.asRecorded, account), 0, end);
    yield* disk.fetchRun(disk.books.postings, asRecorded.row, 1, last);
    const previous = u64ReadNumber(last, posting.previous) - 1;
    if (previous === none) return false;
    yield* disk.fetchRun(disk.books.postings, previous, 1, last);
    return true;
  }

  /** After `last` was filled: debits and credits through a day before `dayMax`. Valid until the next call. */
  *through(account: number, end: number, day: number): Work<Uint32Array> {
    const { disk, tree } = this.parts;
    const { openers, opener, last, sums } = this;
    const found = yield* openers.seek(postingTerm(PostingList.dayOpeners, account), day + 1, 0);
    if (!found || openers.row >= end) {
      copyWords(sums, 0, last, posting.debits, sumWords);
      return sums;
    }
    yield* disk.fetchRun(disk.books.postings, openers.row, 1, opener);
    copyWords(sums, 0, opener, posting.debits, sumWords);
    subtractSums(sums, opener, posting.debit);
    const before = u64ReadNumber(opener, posting.tree) - 1;
    const after = u64ReadNumber(last, posting.tree) - 1;
    if (after === before) return sums;
    subtractSums(sums, yield* tree.through(before, dayMax), 0);
    addSums(sums, 0, yield* tree.through(after, day), 0);
    return sums;
  }
}
