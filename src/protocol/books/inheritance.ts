/**
 * A chart with `inherit` has two forms. Programs write and read the *stated* one. The ledger gets the one *in force*, in
 * which every rule spells out the limits that it inherits. So it needs no format level, and every release enforces them.
 *
 * Invariant: in each currency, a rule has the limit of the most exact rule that states one or `null`, among itself and
 * the patterns of its type that match all its names.
 */
import { type Chart, isObject, type LimitPart, limitPattern, type Rule } from "./chart.ts";
import { bookLimits } from "./format.ts";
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

/** @param lineage - A rule, and then those that it inherits from. */
function limitOf(lineage: readonly Rule[], field: LimitField, chart: Chart): LimitPart | undefined {
  const limits = lineage.map((rule) => rule[field]).filter((limit) => limit !== undefined);
  if (limits.length === 1 || !isObject(limits[0])) return limits[0];
  const amountIn = (code: string): string | null =>
    limits.map((limit) => statedIn(limit, code)).find((amount) => amount !== undefined) ?? null;
  const amounts = Object.entries(chart.currencies).map(([code, decimals]) => {
    const amount = amountIn(code);
    return [code, amount && fitted(amount, decimals, field)];
  });
  return Object.fromEntries([[laterCurrencies, amountIn(laterCurrencies)], ...amounts]);
}

/** @param chart - Stated, and without a fault. */
export function rulesInForce(chart: Chart): Chart["accounts"] {
  if (!chart.inherit) return chart.accounts;
  const rules = new Rules(chart);
  const inForce = ([pattern, own]: [string, Rule]): [string, Rule] => {
    const wider = rules.widerThan(pattern).map(({ rule }) => rule);
    const lineage = [own, ...wider.filter(({ type }) => type === own.type)];
    const [min, max] = limitFields.map((field) => limitOf(lineage, field, chart));
    return [pattern, withoutNulls({ type: own.type, min, max })];
  };
  return Object.fromEntries(Object.entries(chart.accounts).map(inForce));
}
