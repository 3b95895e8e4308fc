/** Counting and finding the bits of a 32-bit word. */

export function bitCount(word: number): number {
  const pairs = word - ((word >>> 1) & 0x5555_5555);
  const nibbles = (pairs & 0x3333_3333) + ((pairs >>> 2) & 0x3333_3333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
}

/** The position of the highest set bit; −1 for zero. */
export function highestBit(word: number): number {
  return 31 - Math.clz32(word);
}

/** The position of the lowest set bit; −1 for zero. */
export function lowestBit(word: number): number {
  return highestBit(word & -word);
}
