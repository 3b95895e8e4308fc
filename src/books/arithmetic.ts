/**
 * Exact arithmetic on amounts as text. It needs no chart: an amount has the decimals that it is written with.
 * Nothing here rounds unasked, and every result is an amount that these functions take again.
 */

import { currencyPattern } from "../protocol/books/chart.ts";
import { usualDecimals } from "../protocol/books/iso-4217.ts";
import { Refused } from "../protocol/books/refused.ts";
import { moneyText } from "../protocol/books/texts.ts";
import type { Money } from "../protocol/books/values.ts";
import { checkFields, malformed, tooLarge } from "./input.ts";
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

function checkCurrency(currency: string): void {
  if (typeof currency !== "string" || !currencyPattern.test(currency))
    throw malformed("the currency", 'a code such as "USD"', currency);
}

/** The decimals of a result. Only if they are known to be the currency's may it be rounded to them. */
function decimalsOf(code: string, written: number, given: number | undefined) {
  const usual = usualDecimals(code, written);
  const decimals = given === undefined ? Math.max(written, usual ?? 0) : given;
  checkDecimals(decimals);
  return { code, decimals, areKnown: (given ?? usual) !== undefined };
}

function unknownDecimals(code: string, example: string): Refused {
  const advice = `give those of your chart, as in ${example}`;
  return new Refused("malformed", `ISO 4217 has no decimals for ${code}; ${advice}`);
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
  checkCurrency(currency);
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
 * `"up"` is away from zero and `"down"` towards it, whereas `"ceiling"` never lowers a result and `"floor"` never raises
 * it. The others take the nearest amount, and say where an exact half goes.
 */
export type Rounding = "half-even" | "half-up" | "half-down" | "up" | "down" | "ceiling" | "floor";

export interface MultiplyOptions<Code extends string = string> {
  /** Required, because a contract or a law decides it. */
  rounding: Rounding;
  /** The result's currency, if the rate is an exchange rate. */
  currency?: Code | undefined;
  /**
   * The result's decimals, 0 to 40. Default: those of its currency in ISO 4217. An amount with more keeps them, unless
   * it is converted.
   */
  decimals?: number | undefined;
}

/** A result that lies between two units. */
interface Inexact {
  /** Positive if it is nearer to the unit that is further from zero, and zero at an exact half. */
  readonly beyondHalf: bigint;
  /** Of the unit that is nearer to zero. */
  readonly isOdd: boolean;
  readonly isNegative: boolean;
}

const roundsAway: Record<Rounding, (result: Inexact) => boolean> = {
  "half-even": ({ beyondHalf, isOdd }) => beyondHalf > 0n || (beyondHalf === 0n && isOdd),
  "half-up": ({ beyondHalf }) => beyondHalf >= 0n,
  "half-down": ({ beyondHalf }) => beyondHalf > 0n,
  up: () => true,
  down: () => false,
  ceiling: ({ isNegative }) => !isNegative,
  floor: ({ isNegative }) => isNegative,
};

const ratePattern = /^(-?\d{1,40})(?:\.(\d{1,40}))?(?:\/(\d{1,40})(?:\.(\d{1,40}))?)?$/;

/** The divisor is positive. */
function fractionOf(rate: unknown): [factor: bigint, divisor: bigint] {
  const match = typeof rate === "string" ? ratePattern.exec(rate) : null;
  if (match === null) {
    const expected = `a string such as "0.19" or "0.05/365", with at most ${digitsMax} digits on each side of a point`;
    throw malformed("the rate", expected, rate);
  }
  const [, whole, fraction = "", lowerWhole = "1", lowerFraction = ""] = match;
  const divisor = BigInt(lowerWhole + lowerFraction) * powerOfTen(fraction.length);
  if (divisor === 0n) throw malformed("the rate", "a fraction whose divisor is not zero", rate);
  return [BigInt(whole + fraction) * powerOfTen(lowerFraction.length), divisor];
}

/**
 * The exact product, rounded once: `multiply("49.99 USD", "0.19", { rounding: "half-up" })` is `"9.50 USD"`.
 * @param rate - A decimal such as `"0.19"`, or a fraction such as `"0.05/365"`. It may be negative.
 * @throws {Refused} if it would have to round a currency such as `"1.5 BTC"`, whose decimals it cannot know.
 */
export function multiply<M extends Money, Code extends string = never>(
  amount: M,
  rate: string,
  options: MultiplyOptions<Code>,
): [Code] extends [never] ? MoneyLike<M> : MoneyIn<Code> {
  const given = exactOf(amount);
  const [factor, lower] = fractionOf(rate);
  if (options === undefined)
    throw new Refused(
      "malformed",
      'multiply needs a rounding; add { rounding: "half-even" } or another',
    );
  checkFields("the third argument", options, ["rounding", "currency", "decimals"]);
  const { rounding, currency = given.code, decimals } = options;
  if (typeof rounding !== "string" || !Object.hasOwn(roundsAway, rounding)) {
    const names = Object.keys(roundsAway).map((name) => `"${name}"`);
    throw malformed("rounding", `one of ${names.join(", ")}`, rounding);
  }
  checkCurrency(currency);
  // The cents of a dollar say nothing about the decimals of a yen.
  const result = decimalsOf(currency, currency === given.code ? given.decimals : 0, decimals);
  const product = given.units * factor * powerOfTen(result.decimals);
  const divisor = lower * powerOfTen(given.decimals);
  const sign = product < 0n ? -1n : 1n;
  const [size, rest] = [(sign * product) / divisor, (sign * product) % divisor];
  if (rest > 0n && !result.areKnown)
    throw unknownDecimals(currency, `{ rounding: "${rounding}", decimals: 2 }`);
  const isAway =
    rest > 0n &&
    roundsAway[rounding]({
      beyondHalf: 2n * rest - divisor,
      isOdd: size % 2n === 1n,
      isNegative: sign < 0n,
    });
  return textOf({ ...result, units: sign * (isAway ? size + 1n : size) }) as ReturnType<
    typeof multiply<M, Code>
  >;
}

/**
 * Divides an amount in proportion to the weights, so that the parts add up to it exactly. Leftover cents go to the
 * parts that rounding has cut most, and in a tie to the first.
 * @param decimals - The decimals of the parts. By default the currency's in ISO 4217, or the amount's if it has more.
 * @throws {Refused} if it would have to round a currency such as `"1.5 BTC"`, whose decimals it cannot know.
 */
export function split<W extends readonly number[] | [], M extends Money = Money>(
  amount: M,
  weights: W,
  decimals?: number,
): { -readonly [K in keyof W]: MoneyLike<M> } {
  const { code, decimals: written } = exactOf(amount);
  const exact = decimalsOf(code, written, decimals);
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
  if (left > 0n && !exact.areKnown) throw unknownDecimals(code, "split(amount, weights, 2)");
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
