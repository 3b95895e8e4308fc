/**
 * Sums of many accounts. An account's total stays below 2^125 and a ledger has fewer than 2^36 accounts, so a *wide* sum
 * of six words cannot overflow.
 *
 * Amounts are first added word by word into *lanes* of floats, without any carry. That is exact for 2^20 amounts.
 */
import { wordRange } from "../../../core/u128.ts";

export const wideWords = 6;

/** Adds the signed amount in the four words at source[at]. */
export function addAmount(lanes: Float64Array, to: number, source: Uint32Array, at: number): void {
  lanes[to]! += source[at]!;
  lanes[to + 1]! += source[at + 1]!;
  lanes[to + 2]! += source[at + 2]!;
  lanes[to + 3]! += source[at + 3]! | 0;
}

/** Adds `count` wide sums in a row. */
export function addWide(
  lanes: Float64Array,
  to: number,
  source: Uint32Array,
  at: number,
  count: number,
): void {
  for (let word = 0; word < count * wideWords; word += 1) lanes[to + word]! += source[at + word]!;
}

/** Adds `count` sums in a row, of lanes or wide ones, to as many wide sums. */
export function carryInto(
  target: Uint32Array,
  to: number,
  source: Float64Array | Uint32Array,
  at: number,
  count: number,
): void {
  for (let word = 0, carry = 0; word < count * wideWords; word += 1) {
    const sum = target[to + word]! + source[at + word]! + (word % wideWords === 0 ? 0 : carry);
    target[to + word] = sum;
    carry = Math.floor(sum / wordRange);
  }
}

/** Whether the wide sum at words[at] is also a signed amount of four words. */
export function isNarrow(words: Uint32Array, at: number): boolean {
  return ((words[at + 3]! >>> 31) | words[at + 4]! | words[at + 5]!) === 0;
}
