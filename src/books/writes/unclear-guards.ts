/**
 * Refuses a guard that would not bind as its author means: one whose side would depend on the first account of its branch,
 * and one that misses a line's branch by letter case. The chart alone shows both. So a program hears of it with its first
 * such entry, and not only for the customer who opens their accounts in another order.
 */
import { Refused } from "../../protocol/books/refused.ts";
import type { Rules } from "../../protocol/books/rules.ts";
import { isUnder, none, sideNeeded } from "../input.ts";
import type { NullableEntry } from "../nullable.ts";
import type { EncodedEntry } from "./encode-entry.ts";

/** @param names - Of the accounts that the entry moves. */
export function misspeltGuard({ expect }: NullableEntry, names: readonly string[]): Refused | null {
  for (const { account } of expect ?? none) {
    const guard = account.normalize();
    if (names.some((name) => isUnder(name, guard))) continue;
    // Unlike lower case, upper case has one form of sigma.
    const meant = names.find((name) => isUnder(name.toUpperCase(), guard.toUpperCase()));
    if (meant === undefined) continue;
    const branch = meant.split(":", guard.split(":").length).join(":");
    const message = `the guard on ${guard} would not bind the line on ${meant}, because letter case counts; write ${branch}`;
    return new Refused("malformed", message, { account: guard });
  }
  return null;
}

/** The branches that a bound or an `upTo` limits without a side. */
function sideless(entry: NullableEntry, { guards, branchLines }: EncodedEntry): readonly string[] {
  if (guards.length + branchLines === 0) return none;
  const names = guards
    .filter(({ isBound, hasSide }) => isBound && !hasSide)
    .map(({ name }) => name);
  for (const { upTo, side } of branchLines === 0 ? none : entry.lines!)
    if (upTo != null && side == null) names.push(upTo.normalize());
  return names;
}

/** Whether a chart that may be outdated leaves no doubt. A name that it lacks may have both sides by now. */
export function hasClearGuards(rules: Rules, entry: NullableEntry, encoded: EncodedEntry): boolean {
  for (const name of sideless(entry, encoded))
    if (rules.of(name) === null && (rules.isMixed(name) || !rules.hasBelow(name))) return false;
  return misspeltGuard(entry, encoded.names) === null;
}

/** @param rules - Of the newest chart. */
export function refusalOfGuards(rules: Rules, entry: NullableEntry, encoded: EncodedEntry) {
  const mixed = sideless(entry, encoded).find((name) => rules.isMixed(name));
  return misspeltGuard(entry, encoded.names) ?? (mixed === undefined ? null : sideNeeded(mixed));
}
