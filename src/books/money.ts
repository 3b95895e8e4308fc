/** Reads amounts into integers of a currency's smallest unit. Nothing here rounds. */

import { isObject, type Limits } from "../protocol/books/chart.ts";
import { bookLimits } from "../protocol/books/format.ts";
import { writeInteger } from "../protocol/books/integers.ts";
import { Refused } from "../protocol/books/refused.ts";
import { type Currency, moneyText } from "../protocol/books/texts.ts";
import type { WordWriter } from "../protocol/books/words.ts";
import { malformed } from "./input.ts";

export interface Amount {
  readonly units: bigint;
  readonly currency: Currency;
}

const moneyPattern = /^(-?\d{1,40})(?:\.(\d{1,40}))? ([A-Za-z][\w.-]{0,23})$/;
const unitsEnd = 2n ** BigInt(bookLimits.amountBits);

/** The whole part with its sign, the decimals if there are any, and the currency, from index 1 on. */
export function partsOf(what: string, money: unknown): RegExpExecArray {
  const match = typeof money === "string" ? moneyPattern.exec(money) : null;
  if (match !== null) return match;
  const isLong = typeof money === "string" && /\d{41}/.test(money);
  const digits = isLong ? ", with at most 40 digits on each side of the point" : "";
  throw malformed(what, `a string such as "12.50 USD"${digits}`, money);
}

/** A database's column may have more decimals than the currency. */
function withoutSpareZeros(fraction: string, decimals: number): string {
  if (fraction.length <= decimals) return fraction;
  return fraction.slice(0, decimals) + fraction.slice(decimals).replace(/0+$/, "");
}

/**
 * Limits are stored as they were written, so a limit by currency loses only the zeros that would get it refused. Whatever
 * has the wrong form stays, for a check to refuse.
 */
export function trimLimits(limits: Limits | undefined, decimals: Record<string, unknown>): void {
  for (const limit of [limits?.min, limits?.max]) {
    if (!isObject(limit)) continue;
    for (const [code, amount] of Object.entries(limit)) {
      const parts = typeof amount === "string" && /^(-?\d{1,40})\.(\d{1,40})$/.exec(amount);
      if (!parts || typeof decimals[code] !== "number") continue;
      const fraction = withoutSpareZeros(parts[2]!, decimals[code]);
      limit[code] = `${parts[1]}${fraction && "."}${fraction}`;
    }
  }
}

export function amountOf(
  what: string,
  money: unknown,
  chart: { currency(code: string): Currency },
): Amount {
  const [, whole, written = "", code] = partsOf(what, money);
  const currency = chart.currency(code!);
  const fraction = withoutSpareZeros(written, currency.decimals);
  if (fraction.length > currency.decimals) {
    throw new Refused(
      "malformed",
      `${what} ${money} has more decimals than ${code}, which has ${currency.decimals}; round it, or if it comes from split, write split(amount, weights, ${currency.decimals})`,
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
