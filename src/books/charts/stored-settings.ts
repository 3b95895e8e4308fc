/** What `define` must know about the settings from `update`. No index has them, so it reads all names of the book. */
import { exactFields } from "../../protocol/books/branch-settings.ts";
import { laterCurrencies, limitFields } from "../../protocol/books/inheritance.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { lineageOf } from "../../protocol/books/rules.ts";
import { amountIn } from "../../protocol/books/shared.ts";
import { namesSource, pagesOf } from "../reads/lists.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { ExactSetting } from "../types.ts";
import { carriesOver } from "./merge-limits.ts";

/** Refuses a new currency that would get the plain amount of such a limit, because 50 dollars are not 50 yen. */
export async function checkOwnLimits(channel: ReadChannel, code: string): Promise<void> {
  const source = namesSource("", [], (account, own, { currencies }) => {
    const field = limitFields.find(
      (one) => carriesOver(own[one]) || carriesOver(own.shared?.[one]),
    );
    if (field === undefined) return null;
    const isShared = !carriesOver(own[field]);
    const amount = amountIn(isShared ? own.shared![field] : own[field], laterCurrencies);
    const limit = `{ ${field}: { ${currencies[0]}: "${amount}" } }`;
    const message = `${account} would also have its ${field} of ${amount} in ${code}; first update each such name with its limit by currency, as in ${isShared ? `{ shared: ${limit} }` : limit}, and give it an amount in ${code} afterwards`;
    return new Refused("chart_conflict", message, { account });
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
