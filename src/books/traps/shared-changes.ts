/**
 * Finds the changes of a chart's `shared` that let entries pass which were refused before: a removed limit, and a new
 * pattern that turns guards round. A guard without `side` takes that of the pattern from then on.
 */
import { isDeepStrictEqual } from "node:util";
import { sideOf } from "../../protocol/books/account-types.ts";
import { isObject } from "../../protocol/books/chart.ts";
import { laterCurrencies, limitFields } from "../../protocol/books/inheritance.ts";
import { overlap, type Rules } from "../../protocol/books/rules.ts";
import type { SharedPattern } from "../../protocol/books/shared.ts";
import type { Defined } from "../types.ts";
import type { Notice } from "../warnings.ts";

/** The names that are tried for one pattern. */
const namesMax = 64;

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

/**
 * A guard without `side` has had that of its name's type, or else that of the branch's first account. So any branch with both
 * sides may be turned. New accounts count too, because the opposite of their side is more often a mistake than meant.
 */
function turnsGuards(
  { parts, rule: { side } }: SharedPattern,
  before: Rules | undefined,
  after: Rules,
): boolean {
  return namesOf(parts, Object.keys(after.inForce)).some((name) => {
    if (!after.hasBranch(name) || before?.shared.sideOf(name)) return false;
    const type = after.of(name)?.type;
    if (type !== undefined) return sideOf(type) !== side;
    const other = side === "debit" ? "credit" : "debit";
    return !after.onSide(side).hasBranch(name) || before?.onSide(other).hasBranch(name) === true;
  });
}

export type SharedChanges = Pick<Defined, "sharedRemoved" | "guardsTurned">;

export function sharedChanges(
  before: Rules | undefined,
  after: Rules,
  gained: readonly string[],
): SharedChanges {
  const sharedRemoved: string[] = [];
  const guardsTurned: string[] = [];
  for (const pattern of after.shared.patterns) {
    if (before !== undefined && losesLimit(pattern, before, after))
      sharedRemoved.push(pattern.text);
    if (gained.includes(pattern.text) && turnsGuards(pattern, before, after))
      guardsTurned.push(pattern.text);
  }
  return {
    ...(sharedRemoved.length > 0 && { sharedRemoved }),
    ...(guardsTurned.length > 0 && { guardsTurned }),
  };
}

export function sharedWarnings({ guardsTurned = [] }: SharedChanges, { chart }: Rules): Notice[] {
  return guardsTurned.map((pattern) => {
    const { side } = chart.shared![pattern]!;
    const old = side === "debit" ? "credit" : "debit";
    return {
      code: "PACIOLI_GUARD_SIDE_TURNED",
      text: `${pattern} in shared counts ${side}s as positive on branches whose balance may count ${old}s, so check the signs of its min and max; a guard or upTo without side does the same from now on, and to keep its meaning, give it side: "${old}"`,
    };
  });
}
