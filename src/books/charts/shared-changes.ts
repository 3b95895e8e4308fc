/**
 * Finds the changes of a chart's `shared` that let entries pass which were refused before. It lists a removed limit, and
 * refuses a new pattern that would turn guards round: one without `side` takes that of the pattern from then on.
 */
import { isDeepStrictEqual } from "node:util";
import { sideOf } from "../../protocol/books/account-types.ts";
import { isObject } from "../../protocol/books/chart.ts";
import { laterCurrencies, limitFields } from "../../protocol/books/inheritance.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { overlap, type Rules } from "../../protocol/books/rules.ts";
import type { SharedPattern } from "../../protocol/books/shared.ts";
import type { Side } from "../../protocol/books/values.ts";

/** The names that are tried for one pattern. */
const namesMax = 1024;

/** No chart can spell out this part, so it stands for any other. */
const anyPart = "\n";

/** A name of the pattern for each other pattern that treats some of its names differently. */
function namesOf(parts: readonly string[], others: readonly string[]): string[] {
  const fill = (other: readonly string[]): string =>
    parts
      .map((part, at) => (part === "*" ? (other[at] ?? "*") : part))
      .join(":")
      .replaceAll("*", anyPart);
  const met = others
    .map((other) => other.split(":").slice(0, parts.length))
    .filter((other) => overlap(other, parts));
  return [...new Set([parts, ...met].map(fill))].slice(0, namesMax);
}

function losesLimit({ text, parts, rule }: SharedPattern, before: Rules, after: Rules): boolean {
  if (isDeepStrictEqual(before.chart.shared?.[text], rule)) return false;
  const older = before.shared.matching(text).map((each) => each.text);
  return limitFields.some((field) => {
    const limit = rule[field];
    // Only a `null` removes a limit.
    if (limit !== null && !(isObject(limit) && Object.values(limit).includes(null))) return false;
    return namesOf(parts, older).some((name) =>
      [laterCurrencies, ...before.currencies].some(
        (code) =>
          before.shared.limitOf(name, field, code) !== null &&
          after.shared.limitOf(name, field, code) === null,
      ),
    );
  });
}

export function patternsThatLoseLimits(before: Rules, after: Rules): string[] {
  const losing = after.shared.patterns.filter((pattern) => losesLimit(pattern, before, after));
  return losing.map(({ text }) => text);
}

/**
 * A side can never change, so it must be that of each name's own type, or else of some accounts of its branch. If the
 * stored chart has that branch, those accounts must be in it, because its guards have counted on their side so far.
 */
export function checkSharedSides(before: Rules | undefined, after: Rules): void {
  const turns = (name: string, side: Side): boolean => {
    if (!after.hasBranch(name) || before?.shared.sideOf(name)) return false;
    const rules = before?.hasBranch(name) ? before : after;
    const type = after.of(name)?.type;
    return type ? sideOf(type) !== side : !rules.onSide(side).hasBranch(name);
  };
  for (const { text, parts, rule } of after.shared.patterns) {
    if (Object.hasOwn(before?.chart.shared ?? {}, text)) continue;
    const names = namesOf(parts, Object.keys(after.inForce));
    const turned = names.find((name) => turns(name, rule.side));
    if (turned === undefined) continue;
    const other = rule.side === "debit" ? "credit" : "debit";
    const advice = names.some((name) => turns(name, other))
      ? "give the branches of each side a pattern of their own"
      : `write side: "${other}", and state min and max on that side`;
    throw new Refused(
      "chart_conflict",
      `${turned.replaceAll(anyPart, "*")} counts ${other}s as positive, so the side ${rule.side} of ${text} in shared would turn its guards round; ${advice}`,
    );
  }
}
