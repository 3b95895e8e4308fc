/**
 * Judges what many seeds have reached: those of a release must reach each situation so often that a change which
 * keeps them from it shows. What is too rare for that has a test of its own (rare.ts).
 */
import type { Counts } from "../trace.ts";
import { rare } from "./rare.ts";

/** The seeds of a release run reach everything so often, but for what is rare. */
export const reachedMin = 20;

/** Names that a text shows at most. */
const namesShown = 12;

/** Situations that came up less often than this, the rarest first; rare ones are left out. */
export function missed(coverage: Counts, min = reachedMin): [name: string, times: number][] {
  return Object.entries(coverage)
    .filter(([name, times]) => times < min && !isRare(name))
    .sort(([, a], [, b]) => a - b);
}

export function isRare(name: string): boolean {
  return Object.hasOwn(rare, name);
}

/** A line or two for people: what was never reached. */
export function coverageText(coverage: Counts): string {
  const all = Object.keys(coverage).length;
  if (all === 0) return "";
  const reached = Object.values(coverage).filter((times) => times > 0).length;
  const never = missed(coverage, 1).map(([name]) => name);
  const sum = `situations reached: ${reached} of ${all}\n`;
  if (never.length === 0) return sum;
  // Few seeds miss many: that says nothing.
  const names =
    never.length > namesShown ? `${never.length} (--json names them)` : never.join("; ");
  return `${sum}never, and not known to be rare: ${names}\n`;
}
