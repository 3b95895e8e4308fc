/** What `define` must know about the settings from `update`. No index has them, so it reads all names of the book. */
import { exactFields } from "../../protocol/books/branch-settings.ts";
import { isObject, type Settings } from "../../protocol/books/chart.ts";
import {
  type LimitField,
  laterCurrencies,
  limitFields,
  statedIn,
} from "../../protocol/books/inheritance.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { lineageOf, type Rules } from "../../protocol/books/rules.ts";
import { amountIn } from "../../protocol/books/shared.ts";
import { namesSource, pagesOf } from "../reads/lists.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { ChartPart, ExactSetting } from "../types.ts";
import { carriesOver } from "./merge-limits.ts";
import { ruleAt } from "./patterns.ts";

/**
 * Refuses a new currency that would get the plain amount of such a limit, because 50 dollars are not 50 yen. It also refuses
 * one in which a limited name would have no limit at all, unless the caller has said so in `part`.
 */
export async function checkOwnLimits(
  channel: ReadChannel,
  code: string,
  after: Rules,
  part: ChartPart,
): Promise<void> {
  const patterns = new Map(Object.entries(after.inForce).map(([text, rule]) => [rule, text]));
  const faultOf = (name: string, own: Settings, field: LimitField, isShared: boolean) => {
    const limit = isShared ? own.shared?.[field] : own[field];
    const amount = amountIn(limit, laterCurrencies);
    const spelt = `{ ${field}: { ${after.currencies[0]}: "${amount}" } }`;
    if (carriesOver(limit))
      return `${name} would also have its ${field} of ${amount} in ${code}; first update each such name with its limit by currency, as in ${isShared ? `{ shared: ${spelt} }` : spelt}, and give it an amount in ${code} afterwards`;
    if (!isObject(limit) || amount !== undefined) return null;
    const rule = after.of(name)!;
    const shared = after.shared.matching(name);
    const pattern = isShared ? `${shared[0]!.text} in shared` : patterns.get(rule)!;
    const isDecided = isShared
      ? shared.some((each) => amountIn(each.rule[field], code) !== undefined)
      : statedIn(rule[field], code) != null ||
        ruleAt(part.accounts, pattern)?.[field] !== undefined;
    return isDecided
      ? null
      : `${name} has its own ${field}, but would have none in ${code}; in this call, give ${pattern} a ${field} for that currency, or ${field}: null for no limit`;
  };
  const source = namesSource("", [], (account, own) => {
    for (const field of limitFields) {
      const fault = faultOf(account, own, field, false) ?? faultOf(account, own, field, true);
      if (fault !== null) return new Refused("chart_conflict", fault, { account });
    }
    return null;
  });
  for await (const refusal of pagesOf(channel, async () => source)) throw refusal;
}

/**
 * Finds the freezes and limits that bind only their own account, although accounts are below it. All from before format
 * level 9 are of that kind, so an upgrade begins with this list.
 */
export async function settingsThatMissBelow(channel: ReadChannel): Promise<ExactSetting[]> {
  const exact = namesSource("", [], (account, settings, rules) => {
    const fields = exactFields(settings).filter((one) => one !== "frozen" || !settings.frozenBelow);
    return fields.length > 0 && rules.hasBelow(account) ? { account, fields } : null;
  });
  const left = new Map<string, ExactSetting>();
  for await (const each of pagesOf(channel, async () => exact)) left.set(each.account, each);
  const found: ExactSetting[] = [];
  if (left.size === 0) return found;
  for await (const name of pagesOf(channel, async () => namesSource("", [], (each) => each))) {
    for (const above of lineageOf(name).slice(0, -1)) {
      if (left.has(above)) found.push(left.get(above)!);
      left.delete(above);
    }
  }
  return found;
}
