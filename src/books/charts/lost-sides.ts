/**
 * Finds the branches that a new chart first allows accounts of both sides. A guard or `upTo` on one then needs a `side`,
 * and is refused without it (../writes/unclear-guards.ts), even if the branch never gets such an account.
 */
import { lineageOf, type Rules } from "../../protocol/books/rules.ts";
import { anyNameOf, narrowed } from "./patterns.ts";

/** Large charts could make millions of pairs. */
const [candidatesMax, listedMax] = [1024, 100];

const branchesAbove = (patterns: readonly string[]): string[] => [
  ...new Set(patterns.flatMap((pattern) => lineageOf(pattern).slice(0, -1))),
];

/** As names and patterns, in which each `*` is one part. */
export function branchesThatNeedSide(before: Rules, after: Rules): string[] {
  const old = before.chart.accounts;
  const added = Object.keys(after.chart.accounts).filter((text) => !Object.hasOwn(old, text));
  if (added.length === 0) return [];
  const oldBranches = branchesAbove(Object.keys(old));
  const found = new Set<string>();
  let candidates = 0;
  const add = (branch: string): void => {
    const name = anyNameOf(branch);
    candidates += 1;
    if (candidates > candidatesMax || !after.isMixed(name)) return;
    if (before.hasBranch(name) && !before.isMixed(name)) found.add(branch);
  };
  for (const branch of branchesAbove(added).slice(0, candidatesMax)) {
    add(branch);
    if (found.has(branch) || !branch.includes("*")) continue;
    // It may still mix with the rules of single names, as `sellers:*:owes` does with `sellers:ada:earnings`.
    for (const narrower of narrowed(branch, oldBranches).slice(1)) add(narrower);
  }
  return [...found].slice(0, listedMax);
}
