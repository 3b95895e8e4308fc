/**
 * What is asserted before and after an entry moves money. native/ledger/book_entries.cc does the same for the kernel.
 *
 * An account holds exactly the lines of its open holds. No entry can afford to add those up, so each step that keeps it
 * true is asserted: only books change their accounts, a line is released only while it is pending and held
 * (plain-rows.ts), and the totals change by exactly the entry's lines (here).
 *
 * A committed op that fails an assertion stops every replica, and does so again at each start. So an assertion must
 * follow from checks that all releases make, and must not assume that two names have different keys. That is why a draft
 * is examined only after the rules, which compare each account's currency, and why nothing here compares ledgers.
 *
 * No request can break the assertions of books, for these reasons:
 *
 * - Each currency's debits equal its credits, because the rules compare a line's currency with both accounts' rows.
 * - Totals stay below 2^125, because the rules refuse more, even with `force`, and an expiry only subtracts.
 * - The accounts stay closed, because only the end of a closing transfer reopens one, and a closed account gets none.
 * - A released line is pending, because a hold ends once, and a part replaces all its pending transfers. Those have no
 *   timeout, and plain clients cannot post or void them.
 * - What is left to reverse stays within a line's amount, because each change that takes is checked, and a bounce gives
 *   back only what its refund has taken.
 * - An accepted list is accepted again, because both passes see the same state, and the first reserves its rows.
 */
import { assert } from "../../core/assert.ts";
import { u64ReadNumber, u128Equal } from "../../core/u128.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { balanceWords } from "../../protocol/records.ts";
import type { LedgerState } from "../ledger-state.ts";
import { recordConstants } from "../record-constants.ts";
import { overflows, Total } from "./amounts.ts";
import { bookAccountLayout, bookAccountWords } from "./book-accounts.ts";
import type { Draft } from "./draft.ts";

const field = bookAccountLayout.word;
const { accountBalancesWord } = recordConstants;
/** Of one side's totals: what it holds, and what it has posted. */
const sideWords = Total.creditsHeld;

/** Clears four words. A large result is rounded, but 0 is exact: every step on the way to it is small. */
function takeNet(nets: Float64Array, at: number): number {
  let net = 0;
  for (let word = at + 3; word >= at; word -= 1) {
    net = net * 2 ** 32 + nets[word]!;
    nets[word] = 0;
  }
  return net;
}

export class Invariants {
  /** By currency: the entry's debits less its credits, word by word and without carries. All zero between two entries. */
  private readonly nets = new Float64Array(bookLimits.currencies * sideWords);

  constructor(
    private readonly draft: Draft,
    private readonly state: LedgerState,
  ) {}

  /** Before the draft's record and transfers are written. */
  assertBalanced(): void {
    const { draft, nets } = this;
    const { before, after, count } = draft;
    for (let place = 0; place < count; place += 1) {
      const at = place * balanceWords;
      const netAt = draft.field(place, field.currency) * sideWords;
      assert(!overflows(after, at), "totals stay below 2^125");
      for (let word = 0; word < sideWords; word += 1) {
        const debit = at + word;
        const credit = debit + sideWords;
        if (after[debit] === before[debit] && after[credit] === before[credit]) continue;
        nets[netAt + word]! += after[debit]! - before[debit]! - (after[credit]! - before[credit]!);
      }
    }
    for (let place = 0, checked = -1; place < count; place += 1) {
      const netAt = draft.field(place, field.currency) * sideWords;
      if (netAt === checked) continue;
      checked = netAt;
      assert(
        takeNet(nets, netAt + Total.debitsHeld) === 0,
        "each currency holds equal debits and credits",
      );
      assert(
        takeNet(nets, netAt + Total.debits) === 0,
        "each currency posts equal debits and credits",
      );
    }
  }

  /** After the transfers have changed the plain accounts. The rules, the reply and the postings use the draft's totals. */
  assertBooked(): void {
    const { draft, state } = this;
    const { after, accounts } = draft;
    for (let place = 0; place < draft.count; place += 1) {
      if (draft.uses[place] === 0) continue;
      const row = u64ReadNumber(accounts, place * bookAccountWords + field.plainRow);
      const words = state.accountWords(row);
      const at = state.accountAt(row) + accountBalancesWord;
      const from = place * balanceWords;
      const same =
        u128Equal(words, at, after, from) &&
        u128Equal(words, at + 4, after, from + 4) &&
        u128Equal(words, at + 8, after, from + 8) &&
        u128Equal(words, at + 12, after, from + 12);
      assert(same, "an account has the totals that the rules have judged");
    }
  }
}
