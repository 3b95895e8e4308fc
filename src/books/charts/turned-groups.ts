/**
 * Refuses a chart that would change the sign of a group. A group counts on the side of its name's type, or else on that of
 * its accounts, of which the ledger takes the first. So a rule that first gives the name a type must agree with that account.
 *
 * Accounts are read only if the chart allows some of the other side below a new rule, which is rare.
 */
import { type AccountType, sideOf } from "../../protocol/books/account-types.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { fixedPrefixOf, lineageOf, type Rules } from "../../protocol/books/rules.ts";
import { isUnder } from "../input.ts";
import { forEachAccount } from "../reads/totals.ts";
import type { ReadChannel } from "../transport/channel.ts";
import { allowsSome } from "./patterns.ts";

export async function checkGroupSides(
  channel: ReadChannel,
  before: Rules,
  after: Rules,
): Promise<void> {
  const old = before.chart.accounts;
  for (const [pattern, { type }] of Object.entries(after.chart.accounts)) {
    if (Object.hasOwn(old, pattern) || before.widerThan(pattern).length > 0) continue;
    if (!allowsSome(before.onSide(sideOf(type) === "debit" ? "credit" : "debit"), pattern))
      continue;
    const text = fixedPrefixOf(pattern);
    for (const currency of before.currencies.keys()) {
      const seen = new Set<string>();
      const visit = (account: string, first: AccountType): void => {
        for (const group of lineageOf(account)) {
          if (!isUnder(group, text) || seen.has(group) || before.of(group) !== null) continue;
          const rule = after.of(group);
          if (rule === null) continue;
          seen.add(group);
          if (sideOf(rule.type) === sideOf(first)) continue;
          const message = `${group} counts ${sideOf(first)}s as positive, and the type ${rule.type} would change that sign; put the new accounts below it`;
          throw new Refused("chart_conflict", message, { account: group });
        }
      };
      await forEachAccount(channel, { text, currency }, visit, () => seen.has(pattern));
    }
  }
}
