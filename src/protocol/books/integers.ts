/** Amounts and times between words and `bigint`, for clients. The ledger computes on the words themselves. */
import type { WordWriter } from "./words.ts";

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

/** Four words, which the next call overwrites. */
export function wordsOf(value: bigint): Uint32Array {
  wide[0] = value;
  wide[1] = value >> 64n;
  return wideWords;
}

export function writeInteger(writer: WordWriter, value: bigint, words: 2 | 4): void {
  writer.copy(wordsOf(value), 0, words);
}
