/** Copies words between ranges that do not overlap. `set` needs a `subarray`, which allocates, so rows do without. */

/** From this length on, `set` is several times as fast. */
const longWords = 256;

/** Copies 16 words. Unrolled, because a loop this short takes twice as long. */
export function copy16(target: Uint32Array, to: number, source: Uint32Array, at: number): void {
  target[to] = source[at]!;
  target[to + 1] = source[at + 1]!;
  target[to + 2] = source[at + 2]!;
  target[to + 3] = source[at + 3]!;
  target[to + 4] = source[at + 4]!;
  target[to + 5] = source[at + 5]!;
  target[to + 6] = source[at + 6]!;
  target[to + 7] = source[at + 7]!;
  target[to + 8] = source[at + 8]!;
  target[to + 9] = source[at + 9]!;
  target[to + 10] = source[at + 10]!;
  target[to + 11] = source[at + 11]!;
  target[to + 12] = source[at + 12]!;
  target[to + 13] = source[at + 13]!;
  target[to + 14] = source[at + 14]!;
  target[to + 15] = source[at + 15]!;
}

export function copyWords(
  target: Uint32Array,
  to: number,
  source: Uint32Array,
  at: number,
  words: number,
): void {
  let word = 0;
  for (; word + 16 <= words; word += 16) copy16(target, to + word, source, at + word);
  for (; word < words; word += 1) target[to + word] = source[at + word]!;
}

/** The same for a range that may have many rows. */
export function copyMany(
  target: Uint32Array,
  to: number,
  source: Uint32Array,
  at: number,
  words: number,
): void {
  if (words < longWords) copyWords(target, to, source, at, words);
  else target.set(source.subarray(at, at + words), to);
}
