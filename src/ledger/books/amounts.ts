/**
 * Balances in an account's natural direction, as 128-bit integers in two's complement. Each of an account's four totals
 * stays below 2^125 and each limit below 2^123, so nothing here overflows.
 */
import { assert } from "../../core/assert.ts";
import { u128Add, u128Compare, u128Subtract } from "../../core/u128.ts";
import { limitPattern } from "../../protocol/books/chart.ts";
import { accountTypes, growsByDebit } from "../../protocol/books/format.ts";

/** Words within an account's four totals. */
export const Total = { debitsHeld: 0, debits: 4, creditsHeld: 8, credits: 12 } as const;

/** Words within a figure set: see `writeFigures`. */
export const Figure = { posted: 0, held: 4, available: 8, highest: 12 } as const;

/** By `SideCode`: a type that the side raises, or 0. */
export const typeOfSide = Uint8Array.of(
  0,
  accountTypes.indexOf("asset") + 1,
  accountTypes.indexOf("liability") + 1,
);

export function signedCompare(a: Uint32Array, aAt: number, b: Uint32Array, bAt: number): number {
  const aNegative = a[aAt + 3]! >>> 31;
  const bNegative = b[bAt + 3]! >>> 31;
  return aNegative === bNegative ? u128Compare(a, aAt, b, bAt) : bNegative - aNegative;
}

export function overflows(totals: Uint32Array, at: number): boolean {
  return (totals[at + 3]! | totals[at + 7]! | totals[at + 11]! | totals[at + 15]!) >>> 29 !== 0;
}

/** Where the totals have what holds may still take from an account of this type. */
export function heldTotal(type: number): number {
  return growsByDebit(type) ? Total.creditsHeld : Total.debitsHeld;
}

/** The same for what they may still add. */
export function incomingTotal(type: number): number {
  return Total.creditsHeld - heldTotal(type);
}

/** `available` counts the holds that would lower the balance, and `highest` those that would raise it. */
export function writeFigures(
  into: Uint32Array,
  type: number,
  totals: Uint32Array,
  at: number,
): void {
  const down = at + heldTotal(type);
  const up = at + incomingTotal(type);
  u128Subtract(into, Figure.posted, totals, up + 4, totals, down + 4);
  for (let word = 0; word < 4; word += 1) into[Figure.held + word] = totals[down + word]!;
  u128Subtract(into, Figure.available, into, Figure.posted, totals, down);
  u128Add(into, Figure.highest, into, Figure.posted, totals, up);
}

/** The sum of a branch is cut to ±2^126, which is beyond any single account and any limit. This is its upper word. */
const topMax = 2 ** 30;

/** @param top - The upper word of the amount at words[at], with its sign and all that exceeds 32 bits. */
export function cutSum(words: Uint32Array, at: number, top: number): void {
  if (top >= -topMax && top < topMax) return;
  words.fill(0, at, at + 3);
  words[at + 3] = Math.sign(top) * topMax;
}

const zero = new Uint32Array(4);
const one = Uint32Array.of(1, 0, 0, 0);

/** Writes a limit in a currency's smallest units. A fraction of a unit rounds to the stricter side. */
export function writeLimit(
  target: Uint32Array,
  at: number,
  limit: string | null,
  decimals: number,
  isMin: boolean,
): void {
  target.fill(0, at, at + 4);
  if (limit === "0") return;
  if (limit === null) {
    target[at + 3] = isMin ? 0x8000_0000 : 0x7fff_ffff;
    return;
  }
  const match = limitPattern.exec(limit);
  assert(match !== null, "the limit was checked");
  const [, sign, whole, fraction = ""] = match;
  for (const digit of whole + fraction.slice(0, decimals).padEnd(decimals, "0")) {
    let carry = Number(digit);
    for (let word = at; word < at + 4; word += 1) {
      const product = 10 * target[word]! + carry;
      target[word] = product;
      carry = Math.floor(product / 2 ** 32);
    }
  }
  const inexact = /[1-9]/.test(fraction.slice(decimals));
  if (inexact && isMin === (sign === "")) u128Add(target, at, target, at, one, 0);
  if (sign === "-") u128Subtract(target, at, zero, 0, target, at);
}
