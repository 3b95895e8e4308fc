/**
 * Finds the rule of a chart that applies to a name. Of several, the more exact one wins: a whole name before a pattern,
 * then the pattern whose first `*` comes later, then the longer one.
 *
 * Invariant: a name that has a type keeps it in every later chart. `conflict` refuses a chart that could change one.
 */
import type { FormatLevel } from "../../core/format-level.ts";
import { sideOf } from "./account-types.ts";
import type { Chart, Rule, StoredSettings } from "./chart.ts";
import { SharedRules } from "./shared.ts";
import type { Side } from "./values.ts";

interface Pattern {
  readonly text: string;
  readonly parts: readonly string[];
  /** Of two patterns that match a name, the one with the lower rank applies. */
  readonly rank: string;
  readonly rule: Rule;
}

function rankOf(parts: readonly string[]): string {
  return `${parts.map((part) => (part === "*" ? 1 : 0)).join("")}2`;
}

function patternOf([text, rule]: [string, Rule]): Pattern {
  const parts = text.split(":");
  return { text, parts, rule, rank: rankOf(parts) };
}

function ancestorsOf(name: string): string[] {
  const ancestors: string[] = [];
  for (let end = name.indexOf(":"); end >= 0; end = name.indexOf(":", end + 1))
    ancestors.push(name.slice(0, end));
  return ancestors;
}

/** From the first part of the name to all of it. The empty name has none. */
export function lineageOf(name: string): string[] {
  return name === "" ? [] : [...ancestorsOf(name), name];
}

/** The parts of a name or pattern before its first `*`. */
export function fixedPrefixOf(pattern: string): string {
  return pattern.replace(/:?\*.*/s, "");
}

/** Whether some name matches both. */
export function overlap(a: readonly string[], b: readonly string[]): boolean {
  if (a.length > b.length) return overlap(b, a);
  if (a.length < b.length && a.at(-1) !== "*") return false;
  return a.every((part, index) => part === b[index] || part === "*" || b[index] === "*");
}

/** Whether every name that matches `narrow` also matches `wide`. */
function covers(wide: readonly string[], narrow: readonly string[]): boolean {
  if (wide.length > narrow.length || !overlap(wide, narrow)) return false;
  return wide.every((part, index) => part === "*" || part === narrow[index]);
}

export class Rules {
  /** Entries name a currency by its position here. */
  readonly currencies: readonly string[];
  readonly shared: SharedRules;
  /** Looking a name up in an object would make V8 intern it. */
  private readonly byText: ReadonlyMap<string, Rule>;
  private readonly patterns: readonly Pattern[];
  /** The names above those of the chart. */
  private groups: ReadonlySet<string> | null = null;
  /** The names that the chart spells out: those at or above the fixed prefix of a rule. */
  private prefixes: ReadonlySet<string> | null = null;
  private readonly sides: Partial<Record<Side, Rules>> = {};

  /**
   * @param chart - It has passed `chartFault`.
   * @param inForce - Its rules with the limits that they inherit (inheritance.ts). The methods return these.
   */
  constructor(
    readonly chart: Chart,
    readonly inForce = chart.accounts,
  ) {
    this.currencies = Object.keys(chart.currencies);
    this.shared = new SharedRules(chart.shared);
    this.byText = new Map(Object.entries(inForce));
    this.patterns = [...this.byText]
      .filter(([text]) => text.includes("*"))
      .map(patternOf)
      .sort((a, b) => (a.rank < b.rank ? -1 : a.rank > b.rank ? 1 : 0));
  }

  of(name: string): Rule | null {
    const own = this.byText.get(name);
    if (own !== undefined) return own;
    const parts = name.split(":");
    return this.patterns.find((pattern) => overlap(pattern.parts, parts))?.rule ?? null;
  }

  /** A name that only groups accounts has no account of its own, so it has no settings that would bind one. */
  allowsSettings(name: string, settings: StoredSettings, level: FormatLevel): boolean {
    if (settings.shared !== undefined && this.shared.sideOf(name) === null) return false;
    if (this.of(name) !== null) return true;
    const allowed = ["frozenBelow", "shared", "branch"];
    if (level.coversBranches && settings.frozen === (settings.branch?.frozen ?? false))
      allowed.push("frozen");
    if (level.describesGroups) allowed.push("title", "tags");
    const fields = Object.keys(settings);
    // Nothing is left of a group's settings once its title is removed.
    if (fields.length === 0 && !level.describesGroups) return false;
    return fields.every((field) => allowed.includes(field)) && this.hasBelow(name);
  }

  /** Whether the name or one below it has a rule. */
  hasBranch(name: string): boolean {
    return this.of(name) !== null || this.hasBelow(name);
  }

  /** Whether a name below this one has a rule. */
  hasBelow(name: string): boolean {
    const below = [...name.split(":"), "*"];
    if (this.patterns.some(({ parts }) => overlap(parts, below))) return true;
    this.groups ??= new Set(Object.keys(this.chart.accounts).flatMap(ancestorsOf));
    return this.groups.has(name);
  }

  /** Only the rules whose type this side raises. */
  onSide(side: Side): Rules {
    const rules = () =>
      Object.entries(this.inForce).filter(([, { type }]) => sideOf(type) === side);
    this.sides[side] ??= new Rules({ ...this.chart, accounts: Object.fromEntries(rules()) });
    return this.sides[side];
  }

  hasBothSides(name: string): boolean {
    return this.onSide("debit").hasBranch(name) && this.onSide("credit").hasBranch(name);
  }

  /** Whether the side of the name depends on which of its accounts is used first. */
  isMixed(name: string): boolean {
    return this.of(name) === null && this.hasBothSides(name) && this.shared.sideOf(name) === null;
  }

  /** The longest beginning of the name that the chart spells out, and at least its first part. */
  prefixOf(name: string): string {
    this.prefixes ??= new Set(
      Object.keys(this.chart.accounts).map(fixedPrefixOf).flatMap(lineageOf),
    );
    let prefix = "";
    while (prefix !== name) {
      const end = name.indexOf(":", prefix.length + 1);
      const longer = end < 0 ? name : name.slice(0, end);
      if (prefix !== "" && !this.prefixes.has(longer)) break;
      prefix = longer;
    }
    return prefix;
  }

  /** Why `next` cannot replace this chart, or null. */
  conflict(next: Chart): string | null {
    const { currencies, accounts } = this.chart;
    const nextCurrencies = Object.keys(next.currencies);
    for (const [index, currency] of this.currencies.entries()) {
      if (
        nextCurrencies[index] !== currency ||
        next.currencies[currency] !== currencies[currency]
      ) {
        return `${currency} has ${currencies[currency]} decimals, which cannot change`;
      }
    }
    for (const [text, { type }] of Object.entries(accounts)) {
      if (Object.hasOwn(next.accounts, text) && next.accounts[text]!.type === type) continue;
      return `${text} has the type ${type}, which cannot change`;
    }
    for (const [text, { type }] of Object.entries(next.accounts)) {
      if (Object.hasOwn(accounts, text)) continue;
      const old = this.overriddenBy(text).find(({ rule }) => rule.type !== type);
      if (old === undefined) continue;
      return `${text} must have the type ${old.rule.type}, which ${old.text} has given to such names`;
    }
    return this.shared.conflict(next.shared);
  }

  /** The other patterns that match all names of this name or pattern, the most exact first. */
  widerThan(text: string): Pattern[] {
    const parts = text.split(":");
    return this.patterns.filter((wide) => wide.text !== text && covers(wide.parts, parts));
  }

  /** The patterns from which this name or pattern takes names, because it is more exact. */
  overriddenBy(text: string): Pattern[] {
    const parts = text.split(":");
    const rank = rankOf(parts);
    const found: Pattern[] = [];
    for (const old of this.patterns) {
      if (old.text === text || !overlap(old.parts, parts)) continue;
      if (old.rank > rank) found.push(old);
      // Later patterns apply to none of its names.
      if (covers(old.parts, parts)) break;
    }
    return found;
  }
}
