/**
 * Finds the limits of one entry that cover less than they seem to: an `upTo` that leaves out the accounts below its name,
 * and a guard on a name that has no account, which is usually misspelt.
 */
import { sideOf } from "../../protocol/books/account-types.ts";
import { ItemKind, QueryFlag } from "../../protocol/books/format.ts";
import { unitsAt } from "../../protocol/books/integers.ts";
import { accountTotals } from "../../protocol/books/items.ts";
import type { Currency } from "../../protocol/books/texts.ts";
import { isUnder } from "../input.ts";
import { netAt, visitPage } from "../reads/totals.ts";
import { type ReadChannel, readSettings } from "../transport/channel.ts";
import type { Doubt } from "./doubts.ts";

const accountsReadMax = 64;

/** Whether a shared limit stops a line that lowers the name's own account, as a guard on the name would. */
async function protectsSum(channel: ReadChannel, name: string, code: string): Promise<boolean> {
  const { rules } = channel.chart!;
  const side = rules.shared.sideOf(name);
  if (side === null) return false;
  const field = side === sideOf(rules.of(name)!.type) ? "min" : "max";
  const { shared } = (await readSettings(channel, name)).settings;
  return rules.shared.limitOf(name, field, code, shared ?? undefined) !== null;
}

/** @param named - The accounts of the entry's lines. It has not forgotten those. */
export function doubtOfUpTo(name: string, currency: Currency, named: readonly string[]): Doubt {
  return {
    code: "PACIOLI_UP_TO_ON_PARENT",
    subject: `${name} ${currency.code}`,
    async look(channel) {
      if (!channel.chart!.rules.hasBelow(name)) return null;
      const query = { text: name, currency: currency.number, limit: accountsReadMax };
      const page = await channel.read({ kind: ItemKind.listTotals, ...query });
      let omitted: string | undefined;
      visitPage(page, name, (account, _type, words, at) => {
        const isEmpty =
          netAt(words, at + accountTotals.through) === 0n &&
          unitsAt(words, at + accountTotals.held) === 0n;
        if (!isEmpty && !named.includes(account)) omitted ??= account;
      });
      if (omitted === undefined || (await protectsSum(channel, name, currency.code))) return null;
      return `upTo ${name} counts only that account, and leaves out those below it such as ${omitted}; to protect their sum, add a guard with a min on ${name}, or give that guard exact: true to mean the account alone`;
    },
  };
}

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
