/**
 * Finds the changes of a chart's `shared` that let entries pass which were refused before: a removed limit, and a new
 * pattern that turns guards round. A guard without `side` takes that of the pattern from then on.
 */
import { isDeepStrictEqual } from "node:util";
import { sideOf } from "../../protocol/books/account-types.ts";
import { isObject } from "../../protocol/books/chart.ts";
import { ItemKind } from "../../protocol/books/format.ts";
import { laterCurrencies, limitFields } from "../../protocol/books/inheritance.ts";
import { fixedPrefixOf, overlap, type Rules } from "../../protocol/books/rules.ts";
import type { SharedPattern } from "../../protocol/books/shared.ts";
import type { ReadChannel } from "../channel.ts";
import { visitPage } from "../totals.ts";
import type { Defined } from "../types.ts";
import type { Warning } from "../writes/dropped-limits.ts";

/** For one pattern: the names that are tried, and the currencies and accounts that are read. */
const [namesMax, currenciesMax, accountsMax] = [64, 8, 1024];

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

/** A guard without `side` has had that of its name's type, or else that of the branch's first account. */
async function turnsGuards(
  channel: ReadChannel,
  { text, parts, rule: { side } }: SharedPattern,
  before: Rules,
): Promise<boolean> {
  const names = namesOf(parts, Object.keys(before.inForce)).filter(
    (name) => before.hasBranch(name) && before.shared.sideOf(name) === null,
  );
  const isTurned = (name: string): boolean => {
    const type = before.of(name)?.type;
    return type === undefined ? !before.onSide(side).hasBranch(name) : sideOf(type) !== side;
  };
  if (names.some(isTurned)) return true;
  if (!names.some((name) => before.isMixed(name))) return false;
  const query = { kind: ItemKind.listTotals, text: fixedPrefixOf(text), limit: accountsMax };
  let isFound = false;
  for (const currency of before.currencies.slice(0, currenciesMax).keys()) {
    const seen = new Set<string>();
    visitPage(await channel.read({ ...query, currency }), query.text, (account, type) => {
      const above = account.split(":").slice(0, parts.length);
      const branch = above.join(":");
      if (above.length < parts.length || !overlap(above, parts) || seen.has(branch)) return;
      seen.add(branch);
      isFound ||= sideOf(type) !== side && before.isMixed(branch);
    });
  }
  return isFound;
}

export type SharedChanges = Pick<Defined, "sharedRemoved" | "guardsTurned">;

export async function sharedChanges(
  channel: ReadChannel,
  before: Rules,
  after: Rules,
): Promise<SharedChanges> {
  const gained = before.shared.gainedBy(after.chart.shared);
  const sharedRemoved: string[] = [];
  const guardsTurned: string[] = [];
  for (const pattern of after.shared.patterns) {
    if (losesLimit(pattern, before, after)) sharedRemoved.push(pattern.text);
    if (gained.includes(pattern.text) && (await turnsGuards(channel, pattern, before)))
      guardsTurned.push(pattern.text);
  }
  return {
    ...(sharedRemoved.length > 0 && { sharedRemoved }),
    ...(guardsTurned.length > 0 && { guardsTurned }),
  };
}

export function sharedWarnings(changes: SharedChanges, { chart }: Rules): Warning[] {
  const { sharedRemoved = [], guardsTurned = [] } = changes;
  return [
    ...sharedRemoved.map((pattern) => ({
      code: "PACIOLI_SHARED_LIMIT_REMOVED" as const,
      text: `null in shared removes a limit from the branches of ${pattern}; to keep it, give it an amount`,
      isNew: true,
    })),
    ...guardsTurned.map((pattern) => {
      const { side } = chart.shared![pattern]!;
      const old = side === "debit" ? "credit" : "debit";
      return {
        code: "PACIOLI_GUARD_SIDE_TURNED" as const,
        text: `${pattern} in shared makes a guard or upTo without side count ${side}s as positive on branches where it has counted ${old}s; to keep its meaning, give it side: "${old}"`,
        isNew: true,
      };
    }),
  ];
}
