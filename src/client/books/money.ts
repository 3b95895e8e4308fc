/** Amounts as exact text, as integers of a currency's smallest unit, and as words. Nothing here rounds unasked. */
import { bookLimits } from "../../protocol/books/format.ts";
import type { WordWriter } from "../../protocol/books/words.ts";
import { malformed } from "./input.ts";
import { Refused } from "./refused.ts";
import type { Money } from "./types.ts";

export interface Currency {
  readonly code: string;
  readonly decimals: number;
  /** Its position in the chart. */
  readonly number: number;
}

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

type Unit = Omit<Currency, "number">;

/** By currency: the text of each fraction with the code, such as ".50 USD". Results then share these strings. */
const endings = new WeakMap<Unit, string[]>();
const sharedDecimalsMax = 3;
const exactMax = BigInt(Number.MAX_SAFE_INTEGER);

export function moneyText(units: bigint, unit: Unit): Money {
  const { code, decimals } = unit;
  if (decimals === 0) return `${units} ${code}`;
  if (units < 0n) return `-${moneyText(-units, unit)}`;
  if (decimals > sharedDecimalsMax || units > exactMax) {
    const digits = String(units).padStart(decimals + 1, "0");
    return `${digits.slice(0, -decimals)}.${digits.slice(-decimals)} ${code}`;
  }
  let known = endings.get(unit);
  if (known === undefined) {
    known = new Array(10 ** decimals);
    endings.set(unit, known);
  }
  const value = Number(units);
  const fraction = value % known.length;
  known[fraction] ??= `.${String(fraction).padStart(decimals, "0")} ${code}`;
  return (value - fraction) / known.length + known[fraction];
}

/** The signed integer in the four words at words[at]. */
export function unitsAt(words: Uint32Array, at: number): bigint {
  if ((words[at + 1]! | words[at + 2]! | words[at + 3]!) === 0)
    return words[at] === 0 ? 0n : BigInt(words[at]!);
  return BigInt.asIntN(128, (wideAt(words, at + 2) << 64n) | wideAt(words, at));
}

export function wideAt(words: Uint32Array, at: number): bigint {
  return (BigInt(words[at + 1]!) << 32n) | BigInt(words[at]!);
}

const wide = new BigUint64Array(2);
const wideWords = new Uint32Array(wide.buffer);

export function writeInteger(writer: WordWriter, value: bigint, words: 2 | 4): void {
  wide[0] = value;
  wide[1] = value >> 64n;
  writer.copy(wideWords, 0, words);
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
