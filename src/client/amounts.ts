/**
 * Converts amounts to and from decimal text. The ledger counts whole units, as small as you need. The scale of a ledger
 * is the number of decimals of its unit: 2 for cents, 0 for yen, 8 for satoshis. The conversion uses only integers and
 * strings, so it never rounds.
 */
import { amount_max } from "./records.ts";

/** The largest useful scale: 2^128 has 39 digits. */
const scaleMax = 38;

/**
 * Parses decimal text: `parseAmount("12.5", 2)` is 1250n. Accepts digits with at most one decimal point between them,
 * and no thousands separators.
 *
 * @param scale - Decimals of the ledger's unit, 0 to 38.
 * @throws {RangeError} when the text is malformed, has more decimals than the unit, or exceeds the largest amount.
 * @throws {TypeError} when `text` is not a string: a number may already have been rounded.
 */
export function parseAmount(text: string, scale: number): bigint {
  checkScale(scale);
  if (typeof text !== "string") throw new TypeError("the amount to parse must be a string");
  const match = /^([0-9]{1,60})(?:\.([0-9]{1,60}))?$/.exec(text);
  if (match === null) {
    throw new RangeError(`an amount is written like 12.50, not '${text.slice(0, 80)}'`);
  }
  const decimals = (match[2] ?? "").replace(/0+$/, "");
  if (decimals.length > scale) {
    throw new RangeError(`'${text}' has more than ${scale} decimals`);
  }
  const amount = BigInt(match[1]! + decimals.padEnd(scale, "0"));
  if (amount > amount_max) throw new RangeError(`'${text}' is more than an amount can hold`);
  return amount;
}

/**
 * Formats an amount: `formatAmount(1250n, 2)` is "12.50". Negative values, such as balances, get a minus sign.
 *
 * @param scale - Decimals of the ledger's unit, 0 to 38.
 * @throws {RangeError | TypeError}
 */
export function formatAmount(amount: bigint, scale: number): string {
  checkScale(scale);
  if (typeof amount !== "bigint") throw new TypeError("an amount must be a BigInt");
  const digits = (amount < 0n ? -amount : amount).toString().padStart(scale + 1, "0");
  const sign = amount < 0n ? "-" : "";
  const whole = digits.slice(0, digits.length - scale);
  return scale === 0 ? sign + whole : `${sign}${whole}.${digits.slice(-scale)}`;
}

function checkScale(scale: number): void {
  if (!Number.isInteger(scale) || scale < 0 || scale > scaleMax) {
    throw new RangeError(`a scale is a whole number from 0 to ${scaleMax}, not ${scale}`);
  }
}
