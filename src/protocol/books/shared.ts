/**
 * Limits that the accounts of a branch share, from format level 8 (docs/protocol/books.md §10). Each pattern in a chart's
 * `shared` declares a *sum* for every branch that it matches. A `*` is exactly one part, so a pattern has one *depth*.
 *
 *     declared, and `counting` ── the older accounts have joined ──▶ in force
 *
 * Invariants:
 * - A pattern stays in every later chart, with its side. Patterns that match one name have the same side.
 * - Only a pattern that is in force has limits, and only a new chart puts it in force.
 */
import type { Chart, LimitPart, SharedLimits, SharedRule } from "./chart.ts";
import type { Side } from "./values.ts";

type Shared = NonNullable<Chart["shared"]>;

export interface SharedPattern {
  readonly text: string;
  readonly parts: readonly string[];
  readonly rule: SharedRule;
}

const meet = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length &&
  a.every((part, index) => part === b[index] || part === "*" || b[index] === "*");

/** Of two patterns that match a name, the one whose first `*` comes later has the lower rank. */
const rankOf = ({ parts }: SharedPattern): number =>
  parts.reduce((rank, part) => 2 * rank + (part === "*" ? 1 : 0), 0);

/** Undefined if the limit says nothing about the currency. `"*"` is for all that it does not name. */
export function amountIn(limit: LimitPart | undefined, code: string): string | null | undefined {
  if (typeof limit !== "object" || limit === null) return limit;
  return Object.hasOwn(limit, code) ? limit[code] : limit["*"];
}

export class SharedRules {
  /** The most exact first. */
  readonly patterns: readonly SharedPattern[];
  /** The deepest first. */
  readonly depths: readonly number[];

  /** @param shared - Each of its rules has the right form. */
  constructor(readonly shared: Shared = {}) {
    this.patterns = Object.entries(shared)
      .map(([text, rule]) => ({ text, parts: text.split(":"), rule }))
      .sort((a, b) => rankOf(a) - rankOf(b));
    const depths = new Set(this.patterns.map(({ parts }) => parts.length));
    this.depths = [...depths].sort((a, b) => b - a);
  }

  get isEmpty(): boolean {
    return this.patterns.length === 0;
  }

  get counting(): SharedPattern[] {
    return this.patterns.filter(({ rule }) => rule.counting === true);
  }

  /** The patterns that match this name, or some name of this pattern. The most exact comes first. */
  matching(branch: string): SharedPattern[] {
    if (this.isEmpty) return [];
    const parts = branch.split(":");
    return this.patterns.filter((pattern) => meet(pattern.parts, parts));
  }

  /** The depths of the branches at and above an account that have a sum, in force or not. The deepest comes first. */
  depthsOf(account: string): number[] {
    const parts = account.split(":");
    return this.depths.filter((depth) => {
      const branch = parts.slice(0, depth);
      return branch.length === depth && this.patterns.some((each) => meet(each.parts, branch));
    });
  }

  /** Null unless the branch has a sum that is in force. */
  sideOf(branch: string): Side | null {
    return this.matching(branch).find(({ rule }) => rule.counting !== true)?.rule.side ?? null;
  }

  /** The limit in force: the branch's own, or else that of the most exact pattern that states one or `null`. */
  limitOf(branch: string, field: "min" | "max", code: string, own?: SharedLimits): string | null {
    const limits = this.matching(branch).map(({ rule }) => amountIn(rule[field], code));
    return amountIn(own?.[field], code) ?? limits.find((limit) => limit !== undefined) ?? null;
  }

  /** Why these patterns cannot be in one chart, or null. */
  get clash(): string | null {
    for (const { text, parts, rule } of this.patterns) {
      const other = this.patterns.find(
        (each) => each.rule.side !== rule.side && meet(each.parts, parts),
      );
      if (other !== undefined)
        return `${text} and ${other.text} in shared match the same names, so they need the same side`;
    }
    return null;
  }

  /** Why `next` cannot replace these patterns, or null. */
  conflict(next: Shared = {}): string | null {
    for (const { text, rule } of this.patterns) {
      const after = Object.hasOwn(next, text) ? next[text] : undefined;
      if (after === undefined)
        return `${text} cannot leave shared; to remove one of its limits, give it null`;
      if (after.side !== rule.side)
        return `${text} in shared has the side ${rule.side}, which cannot change`;
      if (after.counting === true && rule.counting !== true)
        return `${text} in shared is in force, which cannot change`;
    }
    return null;
  }

  /** The patterns that `next` puts in force. */
  gainedBy(next: Shared = {}): string[] {
    const isInForce = (shared: Shared, text: string): boolean =>
      Object.hasOwn(shared, text) && shared[text]!.counting !== true;
    return Object.keys(next).filter(
      (text) => isInForce(next, text) && !isInForce(this.shared, text),
    );
  }
}

/** Adds fields to the JSON of a chart or of settings that lack them. */
export function withFields(json: string, added: object): string {
  const fields = json.trimEnd().slice(0, -1).trimEnd();
  return `${fields}${fields.endsWith("{") ? "" : ","}${JSON.stringify(added).slice(1)}`;
}
