/**
 * Exact arithmetic on amounts as text. It needs no chart: an amount has the decimals that it is written with.
 * Nothing here rounds unasked, and every result is an amount that these functions take again.
 */

import { currencyPattern } from "../protocol/books/chart.ts";
import { usualDecimals } from "../protocol/books/iso-4217.ts";
import { Refused } from "../protocol/books/refused.ts";
import { moneyText } from "../protocol/books/texts.ts";
import type { Money } from "../protocol/books/values.ts";
import { malformed, tooLarge } from "./input.ts";
import { partsOf } from "./money.ts";

/** An amount in this currency, such as `MoneyIn<"USD">`. Any string if the compiler does not know the currency. */
export type MoneyIn<Code extends string> = string extends Code ? Money : `${string} ${Code}`;

/** An amount in the currency of `M`. */
type MoneyLike<M> = M extends `${string} ${infer Code}` ? MoneyIn<Code> : Money;

interface Exact {
  readonly units: bigint;
  readonly decimals: number;
  readonly code: string;
}

/** On each side of the point, as `partsOf` reads them. */
const digitsMax = 40;

const powerOfTen = (exponent: number): bigint => 10n ** BigInt(exponent);

function exactOf(amount: unknown): Exact {
  const [, whole, fraction = "", code] = partsOf("the amount", amount);
  return { units: BigInt(whole + fraction), decimals: fraction.length, code: code! };
}

function textOf(exact: Exact): Money {
  const end = powerOfTen(digitsMax + exact.decimals);
  if (exact.units >= end || exact.units <= -end)
    throw tooLarge("an amount", digitsMax, "digits before the point");
  return moneyText(exact.units, exact);
}

function sum(a: Exact, b: Exact): Exact {
  if (a.code !== b.code)
    throw new Refused(
      "malformed",
      `the amounts must have one currency, got ${a.code} and ${b.code}`,
    );
  const decimals = Math.max(a.decimals, b.decimals);
  const scaled = (each: Exact): bigint => each.units * powerOfTen(decimals - each.decimals);
  return { units: scaled(a) + scaled(b), decimals, code: a.code };
}

function difference(amount: Money, less: Money): Exact {
  const [a, b] = [exactOf(amount), exactOf(less)];
  return sum(a, { ...b, units: -b.units });
}

function checkDecimals(decimals: number): void {
  if (!Number.isInteger(decimals) || decimals < 0 || decimals > digitsMax)
    throw malformed("decimals", `a whole number from 0 to ${digitsMax}`, decimals);
}

/**
 * The exact sum, with the most decimals of the amounts. To sum a list that may be empty, begin with `"0 USD"`.
 * @throws {Refused} if the currencies differ, or there is no amount.
 */
export function add<M extends Money[]>(...amounts: M): MoneyLike<M[0]> {
  if (amounts.length === 0)
    throw new Refused("malformed", 'add needs an amount; begin with one such as "0 USD"');
  return textOf(amounts.map(exactOf).reduce(sum)) as MoneyLike<M[0]>;
}

/**
 * The exact difference, with the most decimals of the two. It may be negative.
 * @throws {Refused} if the currencies differ.
 */
export function subtract<M extends Money>(amount: M, less: Money): MoneyLike<M> {
  return textOf(difference(amount, less)) as MoneyLike<M>;
}

/**
 * -1 if `a` is less than `b`, 1 if it is more, and 0 if they are equal, as `"1.5 USD"` and `"1.50 USD"` are.
 * @throws {Refused} if the currencies differ.
 */
export function compare(a: Money, b: Money): -1 | 0 | 1 {
  const { units } = difference(a, b);
  return units === 0n ? 0 : units < 0n ? -1 : 1;
}

/**
 * `fromUnits(1250n, "USD", 2)` is `"12.50 USD"`.
 * @param units - A `number` must be a safe integer.
 * @param decimals - 0 to 40.
 */
export function fromUnits<Code extends string>(
  units: bigint | number,
  currency: Code,
  decimals: number,
): MoneyIn<Code> {
  if (typeof units !== "bigint" && !Number.isSafeInteger(units))
    throw malformed("the units", "a bigint, or a whole number below 2^53", units);
  if (typeof currency !== "string" || !currencyPattern.test(currency))
    throw malformed("the currency", 'a code such as "USD"', currency);
  checkDecimals(decimals);
  return textOf({ units: BigInt(units), decimals, code: currency }) as MoneyIn<Code>;
}

/**
 * `toUnits("12.50 USD", 2)` is `1250n`.
 * @param decimals - 0 to 40.
 * @throws {Refused} if it would have to round.
 */
export function toUnits(amount: Money, decimals: number): bigint {
  const exact = exactOf(amount);
  checkDecimals(decimals);
  const scaled = exact.units * powerOfTen(decimals);
  const divisor = powerOfTen(exact.decimals);
  if (scaled % divisor !== 0n)
    throw new Refused("malformed", `${amount} would have to be rounded to ${decimals} decimals`);
  return scaled / divisor;
}

/**
 * Divides an amount in proportion to the weights, so that the parts add up to it exactly. Units that are left over go to
 * the largest remainders, and among equal ones to the first.
 * @param decimals - Of the parts. By default the currency's in ISO 4217, or the amount's if it has more.
 * @throws {Refused} if it would have to round a currency such as `"1.5 BTC"`, whose decimals it cannot know.
 */
export function split<W extends readonly number[] | [], M extends Money = Money>(
  amount: M,
  weights: W,
  decimals?: number,
): { -readonly [K in keyof W]: MoneyLike<M> } {
  const { code, decimals: written } = exactOf(amount);
  const usual = usualDecimals(code, written);
  const exact = {
    code,
    decimals: decimals === undefined ? Math.max(written, usual ?? 0) : decimals,
  };
  const sound =
    Array.isArray(weights) &&
    [...weights].every((weight) => Number.isFinite(weight) && weight >= 0);
  if (!sound || !weights.some((weight) => weight > 0)) {
    throw malformed("the weights", "numbers from 0 up, one of them above 0", weights);
  }
  const units = toUnits(amount, exact.decimals);
  const sign = units < 0n ? -1n : 1n;
  const shares = wholeWeights(weights);
  const total = shares.reduce((all, share) => all + share);
  const parts = shares.map((share) => ({
    units: (sign * units * share) / total,
    rest: (sign * units * share) % total,
  }));
  const left = parts.reduce((rest, part) => rest - part.units, sign * units);
  if (left > 0n && (decimals ?? usual) === undefined) {
    const advice = "give those of your chart, as in split(amount, weights, 2)";
    throw new Refused("malformed", `ISO 4217 has no decimals for ${code}; ${advice}`);
  }
  const byRest = [...parts].sort((a, b) => Number(b.rest - a.rest));
  for (const part of byRest.slice(0, Number(left))) part.units += 1n;
  return parts.map((part) => moneyText(sign * part.units, exact)) as {
    -readonly [K in keyof W]: MoneyLike<M>;
  };
}

/** Integers in the same proportion as the weights' decimal forms, so that 0.1 and 0.3 are exactly 1 and 3. */
function wholeWeights(weights: readonly number[]): bigint[] {
  const forms = weights.map((weight) => {
    const [digits, exponent] = weight.toExponential().replace(".", "").split("e");
    return { digits: BigInt(digits!), exponent: Number(exponent) - digits!.length };
  });
  const least = forms.reduce((min, { exponent }) => Math.min(min, exponent), 0);
  return forms.map(({ digits, exponent }) => digits * 10n ** BigInt(exponent - least));
}
