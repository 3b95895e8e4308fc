/**
 * Merges the limits of a chart's rule.
 *
 * Invariant: a currency is without a limit only where the caller said so. A limit for all currencies that becomes a list
 * therefore stays in it as `"*"`, and currencies that are added later get it (protocol/books/chart-notes.ts).
 */
import { isObject, type Limit, limitPattern } from "../../protocol/books/chart.ts";
import { laterCurrencies } from "../../protocol/books/chart-notes.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { moneyText } from "../../protocol/books/texts.ts";

export interface Currencies {
  readonly decimals: Readonly<Record<string, number>>;
  isNew(code: string): boolean;
}

/** In the finest unit that a limit can have. Null if it is none. */
function unitsOf(limit: unknown): bigint | null {
  const [, sign, whole, fraction = ""] =
    (typeof limit === "string" && limitPattern.exec(limit)) || [];
  return whole === undefined
    ? null
    : BigInt(sign + whole + fraction.padEnd(bookLimits.decimals, "0"));
}

/** Like the ledger, it rounds a fraction of a unit to the stricter side. */
function fitted(limit: string, decimals: number, side: "min" | "max"): string {
  const units = unitsOf(limit);
  const hasMore = (limit.split(".")[1] ?? "").length > decimals;
  if (units === null || !hasMore || !Number.isInteger(decimals) || decimals < 0) return limit;
  const step = 10n ** BigInt(bookLimits.decimals - decimals);
  const rest = units % step;
  const stricter = side === "min" ? BigInt(rest > 0n) : -BigInt(rest < 0n);
  return moneyText(units / step + stricter, { code: "", decimals }).trimEnd();
}

/** A limit by currency changes only the currencies that it names. What has the wrong form passes through. */
export function mergedLimit(
  side: "min" | "max",
  known: Limit,
  given: Limit | undefined,
  currencies: Currencies,
): Limit {
  if (given === undefined ? !isObject(known) : !isObject(given))
    return given === undefined ? known : given;
  const part = (given ?? {}) as Record<string, string | null>;
  const isForAll = typeof known === "string";
  if (isForAll && Object.values(part).every((amount) => unitsOf(amount) === unitsOf(known)))
    return known;
  const before = isForAll ? {} : (known ?? {});
  const merged: typeof part = { ...(isForAll && { [laterCurrencies]: known }), ...before, ...part };
  const others = isForAll ? known : merged[laterCurrencies];
  for (const [code, decimals] of Object.entries(currencies.decimals)) {
    const hasHadIt = Object.hasOwn(before, laterCurrencies) && !currencies.isNew(code);
    if (typeof others === "string" && !hasHadIt && !Object.hasOwn(merged, code))
      merged[code] = fitted(others, decimals, side);
  }
  return Object.fromEntries(
    Object.entries(merged).filter(([, amount]) => amount !== null),
  ) as Limit;
}
