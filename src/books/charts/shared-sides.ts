/** Refuses a new pattern in `shared` that would turn guards round: one without `side` takes that of the pattern from then on. */
import { sideOf } from "../../protocol/books/account-types.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { Rules } from "../../protocol/books/rules.ts";
import type { Side } from "../../protocol/books/values.ts";
import { anyNameOf, narrowed } from "./patterns.ts";

/** The names that are tried for one pattern. */
const namesMax = 1024;

/**
 * A side can never change, so it must be that of each name's own type, or else of some accounts of its branch. If the
 * stored chart has that branch, those accounts must be in it, because its guards have counted on their side so far.
 */
export function checkSharedSides(before: Rules | undefined, after: Rules): void {
  const turns = (pattern: string, side: Side): boolean => {
    const name = anyNameOf(pattern);
    if (!after.hasBranch(name) || before?.shared.sideOf(name)) return false;
    const rules = before?.hasBranch(name) ? before : after;
    const type = after.of(name)?.type;
    return type ? sideOf(type) !== side : !rules.onSide(side).hasBranch(name);
  };
  for (const { text, rule } of after.shared.patterns) {
    if (Object.hasOwn(before?.chart.shared ?? {}, text)) continue;
    const names = narrowed(text, Object.keys(after.inForce)).slice(0, namesMax);
    const turned = names.find((name) => turns(name, rule.side));
    if (turned === undefined) continue;
    const other = rule.side === "debit" ? "credit" : "debit";
    const advice = names.some((name) => turns(name, other))
      ? "give the branches of each side a pattern of their own"
      : `write side: "${other}", and state min and max on that side`;
    throw new Refused(
      "chart_conflict",
      `${turned} counts ${other}s as positive, so the side ${rule.side} of ${text} in shared would turn its guards round; ${advice}`,
    );
  }
}
