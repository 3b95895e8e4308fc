/**
 * The values that the user data, codes and ledgers of one seed take: few, so that filters find something, and alike in
 * some of their words, so that a comparison which leaves out a word finds too much.
 */
import type { Prng } from "../../../src/core/prng.ts";

/** In no palette: only a few transfers have it. */
export const rareUserData128 = 0xabcn << 70n;

/** Numbered from 0, which is no condition in a filter, to `tags` − 1. */
export class Palette {
  readonly userData128: readonly bigint[];
  readonly userData64: readonly bigint[];
  readonly userData32: readonly number[];
  /** Numbered from 0; never 0. */
  readonly codes: readonly number[];
  readonly ledgers: readonly number[];
  /** Where amounts are near the ends of 128 bits: accounts there are soon full. */
  readonly vastLedger: number;

  constructor(random: Prng, tags: number, ledgers: number) {
    this.userData128 = values(random, tags, 4);
    this.userData64 = values(random, tags, 2);
    this.userData32 = values(random, tags, 1).map(Number);
    this.codes = upwards(random, tags, 0xffff);
    this.ledgers = upwards(random, ledgers, 0xffff_fffe);
    this.vastLedger = random.chance(0.5) ? 0xffff_ffff : this.ledgers.at(-1)! + 1;
  }
}

/** Different numbers of so many words of 32 bits, the first of them 0. */
function values(random: Prng, count: number, words: number): bigint[] {
  const bits = BigInt(32 * words);
  const max = (1n << bits) - 1n;
  const shift = BigInt(32 * random.below(words));
  const rest = [0n, max ^ (0xffff_ffffn << shift), 1n << (bits - 1n)][random.below(3)]!;
  const found = [0n];
  // They differ in one word alone, and may have 0 in all others.
  for (let index = 1; index < count; index += 1) found.push((BigInt(index) << shift) | rest);
  return found;
}

function upwards(random: Prng, count: number, max: number): number[] {
  const first = random.chance(0.5) ? 1 : max - count;
  return Array.from({ length: count }, (_, index) => first + index);
}
