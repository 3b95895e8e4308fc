/** Reads amounts into integers of a currency's smallest unit, and divides them. Nothing here rounds unasked. */

import { bookLimits } from "../protocol/books/format.ts";
import { writeInteger } from "../protocol/books/integers.ts";
import { Refused } from "../protocol/books/refused.ts";
import { type Currency, moneyText } from "../protocol/books/texts.ts";
import type { Money } from "../protocol/books/values.ts";
import type { WordWriter } from "../protocol/books/words.ts";
import { malformed } from "./input.ts";

export interface Amount {
  readonly units: bigint;
  readonly currency: Currency;
}

const moneyPattern = /^(-?\d{1,40})(?:\.(\d{1,40}))? ([A-Za-z][\w.-]{0,23})$/;
const unitsEnd = 2n ** BigInt(bookLimits.amountBits);

function partsOf(what: string, money: unknown): RegExpExecArray {
  const match = typeof money === "string" ? moneyPattern.exec(money) : null;
  if (match === null) throw malformed(what, 'a string such as "12.50 USD"', money);
  return match;
}

export function amountOf(
  what: string,
  money: unknown,
  chart: { currency(code: string): Currency },
): Amount {
  const [, whole, fraction = "", code] = partsOf(what, money);
  const currency = chart.currency(code!);
  if (fraction.length > currency.decimals) {
    throw new Refused(
      "malformed",
      `${what} ${money} has more decimals than ${code}, which has ${currency.decimals}`,
    );
  }
  const units = BigInt(whole + fraction.padEnd(currency.decimals, "0"));
  if (units >= unitsEnd || -units >= unitsEnd) {
    throw new Refused("too_large", `${what} must be below ${moneyText(unitsEnd, currency)}`);
  }
  return { units, currency };
}

/** A `number` holds so many digits exactly. */
const exactDigitsMax = 15;

/**
 * The units of an everyday amount, without the cost of `amountOf`: not negative, exact as a `number`, and in the
 * currency that the caller expects. -1 for anything else, which may still be valid.
 */
export function smallUnitsOf(money: unknown, { code, decimals }: Currency): number {
  if (typeof money !== "string") return -1;
  const end = money.length - code.length - 1;
  if (end < 1 || money.charCodeAt(end) !== 0x20) return -1;
  for (let at = 0; at < code.length; at += 1)
    if (money.charCodeAt(end + 1 + at) !== code.charCodeAt(at)) return -1;
  let units = 0;
  let point = end;
  for (let at = 0; at < end; at += 1) {
    const digit = money.charCodeAt(at) - 0x30;
    if (digit >= 0 && digit <= 9) units = 10 * units + digit;
    else if (digit === 0x2e - 0x30 && point === end && at > 0 && at < end - 1) point = at;
    else return -1;
  }
  const written = point === end ? 0 : end - point - 1;
  if (written > decimals || point + decimals > exactDigitsMax) return -1;
  for (let place = written; place < decimals; place += 1) units *= 10;
  return units;
}

/** Four words. A `number` is from `smallUnitsOf`. */
export function writeUnits(writer: WordWriter, units: bigint | number): void {
  if (typeof units === "bigint") {
    writeInteger(writer, units, 4);
    return;
  }
  writer.wide(units);
  writer.zeros(2);
}

/**
 * Divides an amount in proportion to the weights, so that the parts add up to it exactly. Units that are left over go to
 * the largest remainders, and among equal ones to the first.
 * @param amount - The parts have as many decimals as it has: write `"10.00 USD"` to split into cents.
 */
export function split<W extends readonly number[] | []>(
  amount: Money,
  weights: W,
): { -readonly [K in keyof W]: Money } {
  const [, whole, fraction = "", code] = partsOf("the amount", amount);
  const sound =
    Array.isArray(weights) &&
    [...weights].every((weight) => Number.isFinite(weight) && weight >= 0);
  if (!sound || !weights.some((weight) => weight > 0)) {
    throw malformed("the weights", "numbers from 0 up, one of them above 0", weights);
  }
  const units = BigInt(whole + fraction);
  const sign = units < 0n ? -1n : 1n;
  const shares = wholeWeights(weights);
  const total = shares.reduce((sum, share) => sum + share);
  const parts = shares.map((share) => ({
    units: (sign * units * share) / total,
    rest: (sign * units * share) % total,
  }));
  const left = parts.reduce((rest, part) => rest - part.units, sign * units);
  const byRest = [...parts].sort((a, b) => Number(b.rest - a.rest));
  for (const part of byRest.slice(0, Number(left))) part.units += 1n;
  const currency = { code: code!, decimals: fraction.length };
  return parts.map((part) => moneyText(sign * part.units, currency)) as {
    -readonly [K in keyof W]: Money;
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
