/**
 * The accounts that a name or pattern stands for in a sum. A `*` is any one part. Like a name, a pattern includes the
 * names below those that it matches, so a `*` at its end means what it does in a chart.
 */
import { sideOf } from "../../protocol/books/account-types.ts";
import { isNameText, nameRules } from "../../protocol/books/chart.ts";
import { type AccountType, bookLimits } from "../../protocol/books/format.ts";
import { fixedPrefixOf, type Rules } from "../../protocol/books/rules.ts";
import type { Side } from "../../protocol/books/values.ts";
import { allowsSome, anyNameOf, ruleAt } from "../charts/patterns.ts";
import { isUnder, malformed, nameOf, sideNeeded, textOf, unknownAccount } from "../input.ts";
import type { ReadChannel } from "../transport/channel.ts";
import { checkAccount, checkBranch, sides } from "./totals.ts";

export interface Selection {
  readonly text: string;
  /** The ledger lists the accounts at and below this name. Empty for the whole book. */
  readonly prefix: string;
  /** It is the one account `prefix`. */
  readonly isSingle: boolean;
  /** So many parts of a name decide whether it is selected. */
  readonly depth: number;
  has(name: string): boolean;
  /** A misspelt name or pattern must not pass for one without a balance. */
  check(channel: ReadChannel): Promise<unknown>;
  /** The side that the chart's `shared` gives its branches. */
  sharedSide(rules: Rules): Side | null;
  ownType(rules: Rules): AccountType | undefined;
  hasBothSides(rules: Rules): boolean;
}

/**
 * The side of a sum whose caller has stated none. Where the chart allows both, it is that in `shared`, or else that of the
 * name's own type. It is undefined for a group without accounts.
 * @param any - The type of one of its accounts. @throws {Refused} if only the order of their opening could decide.
 */
export function sideOfSum(selection: Selection, rules: Rules, any?: AccountType): Side | undefined {
  const [shared, own] = [selection.sharedSide(rules), selection.ownType(rules)];
  if ((shared !== null || own === undefined) && selection.hasBothSides(rules)) {
    if (shared === null) throw sideNeeded(selection.text);
    return shared;
  }
  const type = own ?? any;
  return type && sideOf(type);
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
    text: name,
    prefix: name,
    isSingle: exact,
    depth: 1,
    has: (other) => (exact ? other === name : isUnder(other, name)),
    check: (channel) => (exact ? checkAccount : checkBranch)(channel, name),
    sharedSide: (rules) => (exact ? null : rules.shared.sideOf(name)),
    ownType: (rules) => rules.of(name)?.type,
    hasBothSides: (rules) => rules.hasBothSides(name),
  };
}

function selectPattern(pattern: string, exact: boolean): Selection {
  const parts = pattern.split(":");
  const isAllowed = (rules: Rules): boolean => allowsSome(rules, pattern, !exact);
  return {
    text: pattern,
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
    sharedSide: (rules) => (exact ? null : rules.shared.sideOf(anyNameOf(pattern))),
    ownType: (rules) => (ruleAt(rules.inForce, pattern) ?? rules.widerThan(pattern)[0]?.rule)?.type,
    hasBothSides: (rules) => sides.every((side) => isAllowed(rules.onSide(side))),
  };
}
