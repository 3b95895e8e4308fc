/** "Did you mean": the word of a list that is fewest edits away from what was typed. */

/** The same for all ways to write a name: `debit_account_id`, `debitAccountId`, `Debit-Account-ID`. */
function folded(name: string): string {
  return name.toLowerCase().replace(/[-_]/g, "");
}

/** The name in `names` that equals `typed`, ignoring case, hyphens and underscores. */
export function sameName(typed: string, names: readonly string[]): string | undefined {
  if (names.includes(typed)) return typed;
  const key = folded(typed);
  return names.find((name) => folded(name) === key);
}

/** The nearest of `words`, or undefined when none is near enough to be meant. */
export function nearest(written: string, words: readonly string[]): string | undefined {
  const same = sameName(written, words);
  if (same !== undefined) return same;
  const typed = written.toLowerCase();
  let best: string | undefined;
  let bestDistance = Number.POSITIVE_INFINITY;
  for (const word of words) {
    // A word typed in part ("dev" for "development") is nearer than its length says.
    const distance = typed.length >= 3 && word.startsWith(typed) ? 1 : editDistance(typed, word);
    if (distance < bestDistance) {
      best = word;
      bestDistance = distance;
    }
  }
  const tolerance = Math.max(1, Math.floor(typed.length / 3));
  return bestDistance <= tolerance ? best : undefined;
}

/** Insertions, deletions, replacements and swaps of neighbours that turn `a` into `b`. */
export function editDistance(a: string, b: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 1; i <= a.length; i += 1) {
    const row = [i];
    for (let j = 1; j <= b.length; j += 1) {
      const same = a[i - 1] === b[j - 1];
      let cost = Math.min(last[j]! + 1, row[j - 1]! + 1, last[j - 1]! + (same ? 0 : 1));
      const swapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      if (swapped) cost = Math.min(cost, beforeLast[j - 2]! + 1);
      row.push(cost);
    }
    beforeLast = last;
    last = row;
  }
  return last[b.length]!;
}
