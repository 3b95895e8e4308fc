/**
 * The accounts that a name or pattern stands for in a sum. A `*` is any one part. Like a name, a pattern includes the
 * names below those that it matches, so a `*` at its end means what it does in a chart.
 */
import { isNameText, nameRules } from "../../protocol/books/chart.ts";
import { type AccountType, bookLimits } from "../../protocol/books/format.ts";
import { fixedPrefixOf, overlap, type Rules } from "../../protocol/books/rules.ts";
import type { Side } from "../../protocol/books/values.ts";
import { isUnder, malformed, nameOf, textOf, unknownAccount } from "../input.ts";
import type { ReadChannel } from "../transport/channel.ts";
import { checkBranch, leadingType, ruleOf, sides } from "./totals.ts";

export interface Selection {
  /** The ledger lists the accounts at and below this name. Empty for the whole book. */
  readonly prefix: string;
  /** It is the one account `prefix`. */
  readonly isSingle: boolean;
  /** So many parts of a name decide whether it is selected. */
  readonly depth: number;
  has(name: string): boolean;
  /** A misspelt name or pattern must not pass for one without a balance. */
  check(channel: ReadChannel): Promise<unknown>;
  /**
   * Where the chart allows accounts of both sides: the side in `shared`, or null if neither that nor a type gives one.
   * Otherwise undefined, and `type` decides.
   */
  side(rules: Rules): Side | null | undefined;
  /** The type on whose side the sum counts. @param first - That of its oldest account. */
  type(channel: ReadChannel, first: AccountType | undefined): AccountType | undefined;
}

/** @param exact - Without the names below. */
export function selectionOf(what: string, given: unknown, exact = false): Selection {
  if (typeof given !== "string" || !given.includes("*"))
    return selectName(nameOf(what, given), exact);
  const pattern = textOf(what, given, bookLimits.nameBytes);
  if (!isNameText(pattern.replace(/(?<=^|:)\*(?=:|$)/g, "x")))
    throw malformed(what, `a name of ${nameRules}; a whole part may be "*"`, given);
  return selectPattern(pattern, exact);
}

/** @param name - Checked, or empty for the whole book. */
export function selectName(name: string, exact: boolean): Selection {
  return {
    prefix: name,
    isSingle: exact,
    depth: 1,
    has: (other) => (exact ? other === name : isUnder(other, name)),
    check: (channel) => (exact ? ruleOf : checkBranch)(channel, name),
    side(rules) {
      const shared = exact ? null : rules.shared.sideOf(name);
      if (shared === null && rules.of(name) !== null) return undefined;
      return rules.hasBothSides(name) ? shared : undefined;
    },
    type: (channel, first) => leadingType(channel, name, first),
  };
}

function selectPattern(pattern: string, exact: boolean): Selection {
  const parts = pattern.split(":");
  const isAllowed = ({ inForce }: Rules): boolean =>
    Object.keys(inForce).some((text) => {
      const rule = text.split(":");
      return rule.length > parts.length
        ? !exact && overlap(rule, [...parts, "*"])
        : overlap(rule, parts);
    });
  const ownType = (rules: Rules): AccountType | undefined =>
    (Object.hasOwn(rules.inForce, pattern)
      ? rules.inForce[pattern]
      : rules.widerThan(pattern)[0]?.rule
    )?.type;
  return {
    prefix: fixedPrefixOf(pattern),
    isSingle: false,
    depth: parts.length + (exact ? 1 : 0),
    has(name) {
      const own = name.split(":");
      const isDeep = exact ? own.length === parts.length : own.length >= parts.length;
      return isDeep && parts.every((part, index) => part === "*" || part === own[index]);
    },
    async check(channel) {
      if (channel.chart !== null && isAllowed(channel.chart.rules)) return;
      if (!isAllowed((await channel.readChart()).rules)) throw unknownAccount(pattern);
    },
    side(rules) {
      // No chart can spell out this part, so it stands for any other.
      const shared = exact ? null : rules.shared.sideOf(pattern.replaceAll("*", "\n"));
      if (shared === null && ownType(rules) !== undefined) return undefined;
      return sides.every((side) => isAllowed(rules.onSide(side))) ? shared : undefined;
    },
    type: ({ chart }, first) => ownType(chart!.rules) ?? first,
  };
}
