/**
 * Refuses a chart that would let money pass which its author has not decided to let pass.
 *
 * Invariant: each refusal concerns a difference from the stored chart, so that one can always be defined again.
 */
import { isDeepStrictEqual } from "node:util";
import { type Chart, isObject, type LimitPart, type Limits } from "../../protocol/books/chart.ts";
import {
  fitted,
  type LimitField,
  laterCurrencies,
  limitFields,
  limitUnits,
  statedIn,
} from "../../protocol/books/inheritance.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { lineageOf, overlap, type Rules } from "../../protocol/books/rules.ts";
import { amountIn } from "../../protocol/books/shared.ts";
import type { ChartPart } from "../types.ts";
import { anyNameOf, ruleAt } from "./patterns.ts";

type Section = "accounts" | "shared";

/** One limit of one pattern. */
interface Place {
  readonly section: Section;
  readonly pattern: string;
  readonly field: LimitField;
}

const nameOf = ({ section, pattern, field }: Place): string =>
  `the ${field} of ${pattern}${section === "shared" ? " in shared" : ""}`;

function statedAt(chart: ChartPart | Chart | undefined, place: Place): LimitPart | undefined {
  return ruleAt<Limits>(chart?.[place.section], place.pattern)?.[place.field];
}

/** The limits that may be in force at a place, the most exact first. */
function inForceAt(rules: Rules, { section, pattern, field }: Place): (LimitPart | undefined)[] {
  if (section === "accounts") return [rules.inForce[pattern]![field]];
  return rules.shared.matching(anyNameOf(pattern)).map(({ rule }) => rule[field]);
}

function amountOf(limits: (LimitPart | undefined)[], { section }: Place, code: string) {
  const read = section === "shared" ? amountIn : statedIn;
  return limits.map((limit) => read(limit, code)).find((amount) => amount !== undefined) ?? null;
}

const hasAmount = (limit: LimitPart | undefined): boolean =>
  isObject(limit) ? Object.values(limit).some((amount) => amount !== null) : limit != null;

/** Otherwise an old process that starts again would bring back its old limit. */
function checkUnchanged(place: Place, before: Rules, after: Rules): void {
  const [old, next] = [inForceAt(before, place), inForceAt(after, place)];
  if (isDeepStrictEqual(old, next) || !old.some(hasAmount)) return;
  const codes = [...old, ...next].some(isObject) ? before.currencies : [];
  for (const code of [...codes, laterCurrencies]) {
    const [from, to] = [amountOf(old, place, code), amountOf(next, place, code)];
    if (from === null || from === to) continue;
    const decimals = before.chart.currencies[code] ?? Number.NaN;
    const unitsOf = (amount: string) => limitUnits(fitted(amount, decimals, place.field));
    if (to !== null && unitsOf(from) === unitsOf(to)) continue;
    const currency = code === laterCurrencies ? "" : ` ${code}`;
    throw new Refused(
      "chart_conflict",
      `${nameOf(place)} is ${from}${currency} in the book; write that if your chart is outdated, or to ${to === null ? "remove" : "change"} it on purpose, give the chart revision: ${(before.chart.revision ?? 0) + 1}`,
    );
  }
}

/** The first currency about which the limit should say something, and does not. */
function undecidedCurrency(
  place: Place,
  before: Rules | undefined,
  after: Rules,
  part: ChartPart,
): string | undefined {
  const [old, next, given] = [before?.chart, after.chart, part].map((each) =>
    statedAt(each, place),
  );
  if (!hasAmount(next) || amountIn(given, laterCurrencies) === null) return undefined;
  const later = amountIn(next, laterCurrencies);
  const isNamed = (code: string): boolean => isObject(given) && Object.hasOwn(given, code);
  if (!hasAmount(old)) {
    const wider =
      place.section === "accounts" && after.chart.inherit ? after.widerThan(place.pattern) : [];
    const limits = [
      next,
      ...inForceAt(after, place),
      ...wider.map(({ text }) => statedAt(after.chart, { ...place, pattern: text })),
    ];
    const isOpen = (code: string) => limits.every((limit) => amountIn(limit, code) === undefined);
    if (!isOpen(laterCurrencies)) return undefined;
    return after.currencies.find((code) => isOpen(code) && !isNamed(code));
  }
  // Only zero means the same in every currency. An amount that this call changes was chosen with the new ones in view.
  const units = limitUnits(later);
  const isChosen = later !== undefined && units !== limitUnits(amountIn(old, laterCurrencies));
  if (later === null || units === 0n || isChosen) return undefined;
  return after.currencies.slice(before!.currencies.length).find((code) => !isNamed(code));
}

/** Returns a function that finds a rule for names below a name or pattern, to which its limit does not extend. */
function finderOfRuleBelow({
  accounts,
}: Chart): (pattern: string, field: LimitField) => string | undefined {
  const all = Object.keys(accounts).map((text) => text.split(":"));
  const wild = all.filter((parts) => parts.includes("*"));
  const below = new Map(
    Object.keys(accounts).flatMap((text) =>
      lineageOf(text)
        .slice(0, -1)
        .map((above) => [above, text]),
    ),
  );
  return (pattern, field) => {
    // A last `*` also stands for the names below, unless a rule for all of those has another limit.
    if (pattern.endsWith("*")) {
      const deeper = accounts[`${pattern}:*`]?.[field];
      const isReplaced =
        deeper !== undefined && !isDeepStrictEqual(deeper, accounts[pattern]![field]);
      return isReplaced ? `${pattern}:*` : undefined;
    }
    const parts = pattern.split(":");
    const isBelow = (other: string[]): boolean =>
      other.length > parts.length && overlap(other.slice(0, parts.length), parts);
    return below.get(pattern) ?? (parts.includes("*") ? all : wild).find(isBelow)?.join(":");
  };
}

/** @param part - What the caller gave, with its patterns in their stored spelling. */
export function checkLimits(before: Rules | undefined, after: Rules, part: ChartPart): void {
  const isRevised = (part.revision ?? 0) > (before?.chart.revision ?? 0);
  const belowNow = finderOfRuleBelow(after.chart);
  const belowBefore = before && finderOfRuleBelow(before.chart);
  /** The limit is new, or it gets its first pattern below. */
  const newlyUncovered = (place: Place): string | undefined => {
    const { pattern, field } = place;
    const below = hasAmount(statedAt(after.chart, place)) ? belowNow(pattern, field) : undefined;
    if (below === undefined || !hasAmount(statedAt(before?.chart, place))) return below;
    const isKnown = Object.hasOwn(before!.chart.accounts, below) || belowBefore!(pattern, field);
    return isKnown ? undefined : below;
  };
  for (const section of ["accounts", "shared"] as const) {
    for (const pattern of Object.keys(after.chart[section] ?? {})) {
      for (const field of limitFields) {
        const place = { section, pattern, field };
        if (!isRevised && Object.hasOwn(before?.chart[section] ?? {}, pattern))
          checkUnchanged(place, before!, after);
        const code = undecidedCurrency(place, before, after, part);
        if (code !== undefined)
          throw new Refused(
            "chart_conflict",
            `${nameOf(place)} needs an amount for ${code}; give it one, as in ${field}: { ${code}: "0" }, or null for no limit`,
          );
        if (section === "shared" || part.accounts?.[pattern]?.exact) continue;
        const below = newlyUncovered(place);
        if (below !== undefined)
          throw new Refused(
            "chart_conflict",
            `${nameOf(place)} would not cover ${below}; to limit their sum, move it to the chart's shared, or add exact: true to the rule of ${pattern} to limit that account alone`,
          );
      }
    }
  }
}
