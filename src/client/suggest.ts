/** Suggests the intended name: `timeout` for `timeOut`, `flags` for `flag`, `debit_account_id` for `debitAccountID`. */
import { editDistance } from "../core/edit-distance.ts";

/** A larger edit distance is not a typo. */
const distanceMax = 2;

/** @returns The name nearest to `written`, or undefined when none is near. */
export function nearestName(written: string, names: Iterable<string>): string | undefined {
  const wanted = plain(written);
  let nearest: string | undefined;
  // Allow less for short names, which are close to everything.
  let least = Math.min(distanceMax, Math.floor(wanted.length / 3)) + 1;
  for (const name of names) {
    const candidate = plain(name);
    if (Math.abs(candidate.length - wanted.length) >= least) continue;
    const distance = editDistance(wanted, candidate);
    if (distance >= least) continue;
    least = distance;
    nearest = name;
  }
  return nearest;
}

/** Removes case and punctuation. */
function plain(name: string): string {
  return name
    .slice(0, 64)
    .toLowerCase()
    .replace(/[^a-z0-9]/g, "");
}
