/**
 * A limit lets an entry pass that leaves an account no worse off, so a hold can be captured to any account. A hold that
 * was forced past a limit must not become an overdraft for anybody to spend in that way. It is *forced* if it or one of
 * its parts has `force`.
 *
 * Invariant: where the entry that ends a forced hold does more with an account than post what was held, the account's
 * limits judge the entry as if the hold had been released before.
 */
import { u128Add, u128Compare, u128Copy, u128Subtract } from "../../core/u128.ts";
import { EntryFlag } from "../../protocol/books/format.ts";
import { balanceWords, TransferFlag } from "../../protocol/records.ts";
import { Total } from "./amounts.ts";
import type { Draft } from "./draft.ts";
import { moveSide } from "./plain-rows.ts";

/** The places of the accounts of those lines that the hold does not cover. It uses `link.left` as scratch memory. */
export function divertedPlaces({ entry, moves, link }: Draft): Set<number> {
  const { places, target, held, left } = link;
  const sumAt = new Map<number, number>();
  for (let line = 0; line < link.released && !entry.has(EntryFlag.hold); line += 1) {
    const pair = places[target.moves.debit(line)]! | (places[target.moves.credit(line)]! << 16);
    const at = sumAt.get(pair) ?? 4 * line;
    if (sumAt.has(pair)) u128Add(left, at, left, at, held, 4 * line);
    else u128Copy(left, at, held, at);
    sumAt.set(pair, at);
  }
  const { words } = moves.memory;
  const diverted = new Set<number>();
  for (let line = 0; line < moves.lines; line += 1) {
    const at = sumAt.get(moves.debit(line) | (moves.credit(line) << 16));
    if (at !== undefined && u128Compare(words, moves.amountAt(line), left, at) <= 0)
      u128Subtract(left, at, left, at, words, moves.amountAt(line));
    else diverted.add(moves.debit(line)).add(moves.credit(line));
  }
  return diverted;
}

/** For an applied draft that ends a forced hold: the totals that its limits compare with, in place of `draft.before`. */
export function beforeDiverting(draft: Draft): Uint32Array {
  const diverted = divertedPlaces(draft);
  return afterReleasing(draft, (place) => diverted.has(place));
}

/** The totals before the entry, but with the hold that it ends taken from some of the accounts. */
export function afterReleasing(draft: Draft, isReleased: (place: number) => boolean): Uint32Array {
  const totals = draft.before.slice(0, draft.count * balanceWords);
  const { places, target, held, released } = draft.link;
  const release = (account: number, side: number, line: number): void => {
    const at = places[account]! * balanceWords + side;
    if (isReleased(places[account]!))
      moveSide(totals, at, TransferFlag.voidPendingTransfer, held, 4 * line);
  };
  for (let line = 0; line < released; line += 1) {
    release(target.moves.debit(line), Total.debitsHeld, line);
    release(target.moves.credit(line), Total.creditsHeld, line);
  }
  return totals;
}
