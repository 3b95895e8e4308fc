/**
 * Finds the patterns whose names lack a limit that a wider pattern has.
 *
 * Invariant: a pattern newly lacks a limit only if it says `null`. One that lacked it before is never refused.
 */
import { isObject, type LimitPart, limitIn } from "../../protocol/books/chart.ts";
import { laterCurrencies, limitFields, statedIn } from "../../protocol/books/inheritance.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { fixedPrefixOf, type Rules } from "../../protocol/books/rules.ts";
import { namesSource, pagesOf } from "../reads/lists.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { ChartPart, Unlimited } from "../types.ts";

/** The names that a dry run shows for one pattern. */
const namesShownMax = 100;

/** The currencies in which `wide` has a limit, and `narrow` none. */
function lacking(narrow: LimitPart | undefined, wide: LimitPart | undefined, rules: Rules) {
  if (!wide || typeof narrow === "string") return [];
  const codes = isObject(wide) ? Object.keys(wide) : rules.currencies;
  return codes.filter((code) => code !== laterCurrencies && limitIn(narrow, code) === null);
}

function unlimitedIn(rules: Rules): Unlimited[] {
  const found: Unlimited[] = [];
  for (const [pattern, rule] of Object.entries(rules.inForce)) {
    for (const wider of rules.overriddenBy(pattern)) {
      if (wider.rule.type !== rule.type) continue;
      for (const field of limitFields) {
        if (lacking(rule[field], wider.rule[field], rules).length > 0)
          found.push({ pattern, field, wider: wider.text });
      }
    }
  }
  return found;
}

/**
 * Returns the patterns that newly lack a limit, and in a dry run also the stored ones that have never said `null`.
 * @throws {Refused} if a new one does not say `null`.
 */
export function droppedLimits(
  before: Rules | undefined,
  rules: Rules,
  part: ChartPart,
  dryRun: boolean,
): Unlimited[] {
  const old = new Set(before && unlimitedIn(before).map((each) => JSON.stringify(each)));
  return unlimitedIn(rules).filter((each) => {
    const { pattern, field, wider } = each;
    // Only a chart with `inherit` keeps a `null`.
    const limits = [part.accounts?.[pattern]?.[field], rules.chart.accounts[pattern]![field]];
    const codes = lacking(rules.inForce[pattern]![field], rules.inForce[wider]![field], rules);
    const lost = codes.find((code) => limits.every((limit) => statedIn(limit, code) !== null));
    if (old.has(JSON.stringify(each))) return dryRun && lost !== undefined;
    if (lost === undefined) return true;
    const currency = isObject(rules.inForce[pattern]![field]) ? ` in ${lost}` : "";
    throw new Refused(
      "chart_conflict",
      `${pattern} would not get the ${field} of ${wider}${currency}; give it its own ${field}, or null for no limit`,
    );
  });
}

/** Adds the names in use that each pattern applies to, unless they have that limit themselves. */
export async function addNames(
  channel: ReadChannel,
  all: Unlimited[],
  rules: Rules,
): Promise<void> {
  for (const unlimited of all) {
    const { pattern, field, wider } = unlimited;
    const source = namesSource(fixedPrefixOf(pattern), [], (name, own) => {
      if (rules.of(name) !== rules.inForce[pattern]) return null;
      return lacking(own[field], rules.inForce[wider]![field], rules).length > 0 ? name : null;
    });
    const list = pagesOf(channel, async () => source);
    unlimited.names = (await list.page({ limit: namesShownMax })).items;
  }
}
