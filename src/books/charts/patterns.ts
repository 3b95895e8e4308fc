/** Questions about the patterns of a chart, where `Rules` answers those about names. */
import { overlap, type Rules } from "../../protocol/books/rules.ts";

/** A name that only this pattern and wider ones match. No chart can spell out a line feed, so it stands for any part. */
export const anyNameOf = (pattern: string): string => pattern.replaceAll("*", "\n");

/** Whether a rule allows names of this pattern, or with `orBelow` names below those. */
export function allowsSome({ inForce }: Rules, pattern: string, orBelow = true): boolean {
  const parts = pattern.split(":");
  return Object.keys(inForce).some((text) => {
    const rule = text.split(":");
    return rule.length > parts.length
      ? orBelow && overlap(rule, [...parts, "*"])
      : overlap(rule, parts);
  });
}

/** A pattern may be called `constructor`. */
export const ruleAt = <T>(rules: Record<string, T> | undefined, pattern: string): T | undefined =>
  rules !== undefined && Object.hasOwn(rules, pattern) ? rules[pattern] : undefined;

/** The pattern, and a narrower one for each of the others that treats some of its names differently. */
export function narrowed(pattern: string, others: readonly string[]): string[] {
  const parts = pattern.split(":");
  const fill = (other: readonly string[]): string =>
    parts.map((part, at) => (part === "*" ? (other[at] ?? "*") : part)).join(":");
  const met = others
    .map((other) => other.split(":").slice(0, parts.length))
    .filter((other) => overlap(other, parts));
  return [...new Set([parts, ...met].map(fill))];
}
