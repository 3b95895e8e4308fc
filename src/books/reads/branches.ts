/**
 * Finds where a chart has the accounts of some types, so that a report need not read the others.
 *
 * Invariant: each name that the chart gives one of the types lies in exactly one of the branches.
 */
import type { Chart } from "../../protocol/books/chart.ts";
import type { AccountType } from "../../protocol/books/format.ts";
import { fixedPrefixOf, lineageOf } from "../../protocol/books/rules.ts";
import { isUnder } from "../input.ts";

export interface Branch {
  readonly name: string;
  /** Without the names below it. */
  readonly exact: boolean;
}

/** @param under - Only this branch matters. The empty name is the whole book. */
export function branchesOf(chart: Chart, types: readonly AccountType[], under: string): Branch[] {
  const wanted: string[] = [];
  /** The names at or above a rule of another type, and those below which it has a `*`. */
  const mixed = new Set<string>();
  const starred = new Set<string>();
  for (const [pattern, { type }] of Object.entries(chart.accounts)) {
    const prefix = fixedPrefixOf(pattern);
    if (types.includes(type)) wanted.push(pattern);
    else for (const name of lineageOf(prefix)) mixed.add(name);
    if (!types.includes(type) && prefix !== pattern) starred.add(prefix);
  }
  const whole = new Set<string>();
  const single: string[] = [];
  for (const pattern of wanted) {
    const prefix = fixedPrefixOf(pattern);
    const lineage = lineageOf(prefix);
    // The highest name without other types below it covers many rules in one read.
    const isShared = ["", ...lineage].some((name) => starred.has(name));
    const pure = isShared ? undefined : lineage.find((name) => !mixed.has(name));
    if (pure === undefined && prefix === pattern) single.push(pattern);
    else whole.add(pure ?? prefix);
  }
  const isCovered = (names: string[]): boolean => ["", ...names].some((name) => whole.has(name));
  if (isCovered(lineageOf(under))) return [{ name: under, exact: false }];
  return [
    ...[...whole]
      .filter((name) => !isCovered(lineageOf(name).slice(0, -1)))
      .map((name) => ({ name, exact: false })),
    ...single.filter((name) => !isCovered(lineageOf(name))).map((name) => ({ name, exact: true })),
  ].filter(({ name }) => isUnder(name, under));
}
