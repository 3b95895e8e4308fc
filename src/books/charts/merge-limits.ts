/**
 * Merges the limits of a chart's rule, a name's own limits, and shared limits.
 *
 * Invariant: a currency is without a limit only where the caller said so. A limit for all currencies that becomes a list
 * therefore stays in it as `"*"`, and currencies that are added later get it (protocol/books/chart-notes.ts).
 */
import { isObject, type Limit, type LimitPart } from "../../protocol/books/chart.ts";
import {
  fitted,
  type LimitField,
  laterCurrencies,
  limitUnits,
} from "../../protocol/books/inheritance.ts";
import { amountIn } from "../../protocol/books/shared.ts";

export interface Currencies {
  readonly decimals: Readonly<Record<string, number>>;
  /** Those that the stored chart lacks. */
  readonly added: readonly string[];
}

/**
 * A limit by currency changes only the currencies that it names. The result keeps each `null`, which stops inheritance.
 * What has the wrong form passes through.
 */
export function mergedLimit(
  field: LimitField,
  known: LimitPart | undefined,
  given: LimitPart | undefined,
  currencies: Currencies,
): LimitPart | undefined {
  if (given === undefined ? !isObject(known) : !isObject(given))
    return given === undefined ? known : given;
  const part = (given ?? {}) as Record<string, string | null>;
  const isForAll = typeof known === "string";
  if (isForAll && Object.values(part).every((amount) => limitUnits(amount) === limitUnits(known)))
    return known;
  const before = isObject(known) ? known : {};
  const forAll = (isForAll || known === null) && { [laterCurrencies]: known };
  const merged: typeof part = { ...forAll, ...before, ...part };
  const others = isForAll ? known : merged[laterCurrencies];
  if (typeof others === "string") {
    // The older currencies have had their turn, and one that lacks the amount was given `null`.
    const codes =
      typeof before[laterCurrencies] === "string"
        ? currencies.added
        : Object.keys(currencies.decimals);
    for (const code of codes) {
      if (!Object.hasOwn(merged, code))
        merged[code] = fitted(others, currencies.decimals[code]!, field);
    }
  }
  const isKnown = (code: string): boolean =>
    code === laterCurrencies || Object.hasOwn(currencies.decimals, code);
  return Object.fromEntries(
    Object.entries(merged).filter(([code, amount]) => amount !== null || isKnown(code)),
  );
}

/** Whether a currency that is added later would get an amount that was chosen for others. Only zero means the same in all. */
export const carriesOver = (limit: LimitPart | undefined): boolean =>
  (limitUnits(amountIn(limit, laterCurrencies)) ?? 0n) !== 0n;

/** Settings can store neither `null` nor `"*"` in a list. A currency that the result lacks has the chart's limit. */
export function mergedOwnLimit(
  field: LimitField,
  known: LimitPart | undefined,
  given: Record<string, string | null>,
  decimals: Currencies["decimals"],
): Limit {
  const isZero = (amount: unknown): amount is string => limitUnits(amount) === 0n;
  if (isZero(known) && Object.values(given).every(isZero)) return known;
  const kept = Object.entries(decimals).flatMap(([code, places]) => {
    const amount = Object.hasOwn(given, code) ? given[code] : amountIn(known, code);
    return amount == null ? [] : [[code, fitted(amount, places, field)]];
  });
  return kept.length === 0 ? null : Object.fromEntries(kept);
}

/** The ledger reads a shared limit as it is stated, so its `"*"` and its `null`s stay. */
export function mergedSharedLimit(
  known: LimitPart | undefined,
  given: LimitPart | undefined,
): LimitPart | undefined {
  if (given === undefined) return known;
  if (!isObject(given) || known === undefined) return given;
  if (typeof known === "string" && Object.values(given).every((amount) => amount === known))
    return known;
  return { ...(isObject(known) ? known : { [laterCurrencies]: known }), ...given };
}

/** As `mergedSharedLimit`, for `update`. A limit by currency ends what would carry over into later currencies. */
export function mergedOwnShared(
  field: LimitField,
  known: LimitPart | undefined,
  given: LimitPart | undefined,
  decimals: Currencies["decimals"],
): LimitPart | undefined {
  const isSpelt = isObject(given) && carriesOver(known);
  return mergedSharedLimit(isSpelt ? mergedOwnLimit(field, known, {}, decimals) : known, given);
}
