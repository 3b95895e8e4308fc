/**
 * Searches sorted entries from a walk's last position, with doubling steps and then a binary search. Moving to the next
 * entry costs one comparison. A longer move costs the logarithm of its length.
 */

/** Compares the entry at words[at] with the one at entry[0]: −1, 0 or 1. */
export function compareTo(
  words: Uint32Array,
  at: number,
  entry: Uint32Array,
  entryWords: number,
): number {
  for (let word = entryWords - 1; word >= 0; word -= 1) {
    const own = words[at + word]!;
    const other = entry[word]!;
    if (own !== other) return own < other ? -1 : 1;
  }
  return 0;
}

/**
 * Of `count` sorted entries from words[at] on, the index of the first that is not below `entry`;
 * `count` if all are. Those before index `from` are known to be.
 */
export function firstNotBelow(
  words: Uint32Array,
  at: number,
  count: number,
  from: number,
  entry: Uint32Array,
  entryWords: number,
): number {
  let low = from;
  let high = count;
  for (let step = 1; low + step <= count; step *= 2) {
    if (compareTo(words, at + (low + step - 1) * entryWords, entry, entryWords) >= 0) {
      high = low + step - 1;
      break;
    }
    low += step;
  }
  return bisect(words, at, low, high, entry, entryWords);
}

/** As `firstNotBelow` among the entries from `first` up to `end`, for an entry that may be anywhere. */
export function bisect(
  words: Uint32Array,
  at: number,
  first: number,
  end: number,
  entry: Uint32Array,
  entryWords: number,
): number {
  let low = first;
  let high = end;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareTo(words, at + middle * entryWords, entry, entryWords) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * The index of the last entry that is not above `entry`; −1 if all are. Those behind index `from`
 * are known to be.
 */
export function lastNotAbove(
  words: Uint32Array,
  at: number,
  from: number,
  entry: Uint32Array,
  entryWords: number,
): number {
  let low = -1;
  let high = from;
  for (let step = 1; high - step >= -1; step *= 2) {
    if (compareTo(words, at + (high - step + 1) * entryWords, entry, entryWords) <= 0) {
      low = high - step + 1;
      break;
    }
    high -= step;
  }
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (compareTo(words, at + middle * entryWords, entry, entryWords) <= 0) low = middle;
    else high = middle - 1;
  }
  return low;
}
