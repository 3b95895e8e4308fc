/**
 * A chart with `inherit` has two forms. Programs write and read the *stated* one. The ledger gets the one *in force*, in
 * which every rule spells out the limits that it inherits. So it needs no format level, and every release enforces them.
 *
 * Invariant: in each currency, a rule has the limit of the most exact rule that states one or `null`, among itself and
 * the patterns of its type that match all its names.
 */
import { type Chart, isObject, type LimitPart, limitPattern, type Rule } from "./chart.ts";
import { bookLimits } from "./format.ts";
import { Refused } from "./refused.ts";
import { Rules } from "./rules.ts";
import { moneyText } from "./texts.ts";

export const limitFields = ["min", "max"] as const;
export type LimitField = (typeof limitFields)[number];

/** In a limit by currency, the limit that a new currency gets. */
export const laterCurrencies = "*";

/** In the finest unit that a limit can have. Null if it is none. */
export function limitUnits(limit: unknown): bigint | null {
  const [, sign, whole, fraction = ""] =
    (typeof limit === "string" && limitPattern.exec(limit)) || [];
  return whole === undefined
    ? null
    : BigInt(sign + whole + fraction.padEnd(bookLimits.decimals, "0"));
}

/** Like the ledger, it rounds a fraction of a unit to the stricter side. */
export function fitted(limit: string, decimals: number, field: LimitField): string {
  const units = limitUnits(limit);
  const hasMore = (limit.split(".")[1] ?? "").length > decimals;
  if (units === null || !hasMore || !Number.isInteger(decimals) || decimals < 0) return limit;
  const step = 10n ** BigInt(bookLimits.decimals - decimals);
  const rest = units % step;
  const stricter = field === "min" ? BigInt(rest > 0n) : -BigInt(rest < 0n);
  return moneyText(units / step + stricter, { code: "", decimals }).trimEnd();
}

/** Undefined if the limit says nothing about the currency. A list with `"*"` names all that have a limit. */
export function statedIn(limit: LimitPart | undefined, code: string): string | null | undefined {
  if (!isObject(limit)) return limit;
  if (Object.hasOwn(limit, code)) return limit[code];
  return Object.hasOwn(limit, laterCurrencies) ? null : undefined;
}

/** What has the wrong form passes through. */
export function withoutNulls(given: Rule): Rule {
  const rule = { ...given };
  for (const field of limitFields) {
    const limit = rule[field];
    if (limit === null || limit === undefined) delete rule[field];
    else if (isObject(limit))
      rule[field] = Object.fromEntries(Object.entries(limit).filter(([, each]) => each !== null));
  }
  return rule;
}

/** `"A":"0"` is the shortest amount by currency in a chart's JSON. */
const amountsMax = Math.floor(bookLimits.chartBytes / 7);

/**
 * Counts the amounts by currency that a chart is going to store. A short chart can imply one for each rule and currency,
 * so its size must be refused before they are all written out.
 */
export class AmountCount {
  private count = 0;

  /** @throws {Refused} as soon as the chart cannot fit. */
  add(limit: LimitPart | undefined): void {
    if (!isObject(limit)) return;
    this.count += Object.values(limit).filter((amount) => amount !== null).length;
    if (this.count <= amountsMax) return;
    throw new Refused(
      "too_large",
      `a chart may have at most ${bookLimits.chartBytes} bytes, with each limit by currency written out for every currency and rule that gets it; use a pattern in place of many names`,
    );
  }
}

/** Returns a function that finds a rule in force. It visits all currencies only for a rule with an amount for all. */
function inheritor(chart: Chart): (pattern: string, own: Rule) => Rule {
  const rules = new Rules(chart);
  const positions = new Map(rules.currencies.map((code, position) => [code, position]));

  /** @param lineage - A rule, and then those that it inherits from. */
  const limitOf = (lineage: readonly Rule[], field: LimitField): LimitPart | undefined => {
    const limits = lineage.map((rule) => rule[field]).filter((limit) => limit !== undefined);
    if (limits.length === 1 || !isObject(limits[0])) return limits[0];
    const stated = new Map<string, string | null>();
    let others: string | null = null;
    for (const limit of limits) {
      if (!isObject(limit)) {
        others = limit;
        break;
      }
      for (const code of Object.keys(limit)) if (!stated.has(code)) stated.set(code, limit[code]!);
      if (stated.has(laterCurrencies)) break;
    }
    const amountIn = (code: string) => (stated.has(code) ? stated.get(code)! : others);
    const amounts = (others === null ? [...stated.keys()] : rules.currencies)
      .filter((code) => amountIn(code) !== null && code !== laterCurrencies)
      .sort((a, b) => positions.get(a)! - positions.get(b)!)
      .map((code) => [code, fitted(amountIn(code)!, chart.currencies[code]!, field)]);
    return Object.fromEntries([[laterCurrencies, amountIn(laterCurrencies)], ...amounts]);
  };

  return (pattern, own) => {
    const wider = rules.widerThan(pattern).map(({ rule }) => rule);
    const lineage = [own, ...wider.filter(({ type }) => type === own.type)];
    const [min, max] = limitFields.map((field) => limitOf(lineage, field));
    return withoutNulls({ type: own.type, min, max });
  };
}

/**
 * @param chart - Stated, and without a fault.
 * @throws {Refused} if the result could never be stored.
 */
export function rulesInForce(chart: Chart): Chart["accounts"] {
  if (!chart.inherit) return chart.accounts;
  const ruleOf = inheritor(chart);
  const amounts = new AmountCount();
  const inForce = ([pattern, own]: [string, Rule]): [string, Rule] => {
    const rule = ruleOf(pattern, own);
    for (const field of limitFields) amounts.add(rule[field]);
    return [pattern, rule];
  };
  return Object.fromEntries(Object.entries(chart.accounts).map(inForce));
}
