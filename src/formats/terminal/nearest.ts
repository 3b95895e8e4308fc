/** "Did you mean": the word of a list that is fewest edits away from what was typed. */
import { editDistance } from "../../core/edit-distance.ts";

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
