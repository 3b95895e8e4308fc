/** Finds a guard on a name that has no account, which is usually misspelt. */
import { ItemKind, QueryFlag } from "../../protocol/books/format.ts";
import type { Currency } from "../../protocol/books/texts.ts";
import { isUnder } from "../input.ts";
import type { Doubt } from "./doubts.ts";

export interface Bound {
  readonly name: string;
  readonly currency: Currency;
  readonly isExact: boolean;
  /** Its only bound is a `max` of zero. */
  readonly demandsNothing: boolean;
}

/** @param touched - The accounts of the entry's lines in that currency. */
export function doubtOfGuard(bound: Bound, touched: readonly string[]): Doubt | null {
  const { name, currency, isExact, demandsNothing } = bound;
  if (touched.some((account) => (isExact ? account === name : isUnder(account, name)))) return null;
  // "Only if Ada has no debts" is a sound condition before her first debt.
  const isLike = (account: string): boolean => isUnder(account.toLowerCase(), name.toLowerCase());
  if (demandsNothing && !touched.some(isLike)) return null;
  return {
    code: "PACIOLI_GUARD_ON_NOTHING",
    subject: `${name} ${currency.code} ${isExact}`,
    async look(channel) {
      const query = { text: name, currency: currency.number, flags: isExact ? QueryFlag.exact : 0 };
      const { count, more } = await channel.read({ kind: ItemKind.listTotals, ...query, limit: 1 });
      if (count > 0 || more) return null;
      const advice = isExact ? ", and omit exact to cover the accounts below it" : "";
      return `the guard on ${name} cannot apply to its entry, because no line touches that name, and it has no account in ${currency.code}; check its spelling and currency${advice}`;
    },
  };
}
