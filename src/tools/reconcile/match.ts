/**
 * Matches the rows of a statement with the entries of an account: by reference, then by amount and a nearby date.
 *
 * Invariants:
 * - Each item of the period ends in exactly one list, or is netted with its reversal. An item outside the period
 *   appears only as a partner of one inside.
 * - Both sides of a match have the same sum.
 * - No step compares every row with every entry, however many share an amount or a reference.
 */
import {
  type BookItem,
  byDay,
  excessOf,
  filtered,
  type Group,
  groupsBy,
  type Item,
  isWithin,
  type Span,
} from "./items.ts";
import { pairByDate } from "./pair-by-date.ts";

export interface Matching {
  readonly byReference: Group[];
  readonly byAmount: Group[];
  /** The same reference, but another amount. */
  readonly differing: Group[];
  readonly ambiguous: Group[];
  /** Without a partner. */
  readonly left: Group;
  /** Reversals that were netted with their originals. */
  readonly reversals: number;
}

/** Text, because a `Map` hashes only the low bits of a bigint. */
const amountKey = ({ units }: Item): string => String(units);
const withAmount = (item: Item, texts: readonly string[]): string[] =>
  texts.map((text) => `${item.units} ${text}`);

/**
 * The bank never saw a mistake that was reversed, so the reversal is netted with its original. But it does show a
 * payment and its refund. So a reversal stays if a row needs it: one of its amount nearby, with no entry to spare.
 */
function netReversals(all: Group, period: Span, days: number): [BookItem[], number] {
  const inside = all.entries.filter((entry) => isWithin(entry, period));
  const keys = new Set(inside.map(({ reverses }) => reverses));
  const originals = new Map(
    inside.filter(({ key }) => keys.has(key)).map((entry) => [entry.key, { ...entry }]),
  );
  if (originals.size === 0) return [all.entries, 0];
  const reversals = inside.filter(({ reverses = "" }) => originals.has(reverses));
  const spare = new Map(reversals.map((entry) => [amountKey(entry), 0]));
  const count = (item: Item, step: number): void => {
    const key = amountKey(item);
    if (spare.has(key) && isWithin(item, period)) spare.set(key, spare.get(key)! + step);
  };
  for (const entry of inside) count(entry, 1);
  for (const row of all.rows) count(row, -1);
  const shown = new Set(
    all.rows
      .filter((row) => spare.has(amountKey(row)))
      .flatMap((row) => [`${row.units}@${row.day}`, ...withAmount(row, row.references)]),
  );
  const isShown = (entry: BookItem): boolean => {
    for (let day = entry.day - days; day <= entry.day + days; day += 1)
      if (shown.has(`${entry.units}@${day}`)) return true;
    return withAmount(entry, entry.references).some((key) => shown.has(key));
  };
  const netted = new Set<string>();
  for (const canNet of [
    (entry: BookItem) => !isShown(entry),
    (entry: BookItem) => spare.get(amountKey(entry))! > 0,
  ]) {
    for (const reversal of reversals) {
      const { key, reverses = "" } = reversal;
      // The reversal of a netted reversal stands for the payment itself.
      if (netted.has(key) || netted.has(reverses) || !canNet(reversal)) continue;
      originals.get(reverses)!.units += (originals.get(key) ?? reversal).units;
      count(reversal, -1);
      netted.add(key);
    }
  }
  const entries = all.entries.map((entry) => originals.get(entry.key) ?? entry);
  return [entries.filter(({ key, units }) => units !== 0n && !netted.has(key)), netted.size];
}

/** One voucher may pay several suppliers, each of whom has a row. It matches only if all its lines do. */
function matchLines({ rows, entries }: Group, period: Span, days: number): Group[] {
  const wholes = new Map<string, Group>();
  const lines: BookItem[] = [];
  for (const entry of entries) {
    if (entry.parts === undefined) continue;
    wholes.set(entry.key, { rows: [], entries: [entry] });
    for (const units of entry.parts) lines.push({ ...entry, units });
  }
  for (const group of groupsBy({ rows, entries: lines }, (item) => [amountKey(item)])) {
    for (const pair of pairByDate(group, period, days).pairs)
      wholes.get(pair.entries[0]!.key)!.rows.push(pair.rows[0]!);
  }
  for (const whole of wholes.values()) whole.rows.sort(byDay);
  return [...wholes.values()].filter(
    (whole) => whole.rows.length === whole.entries[0]!.parts!.length && excessOf(whole) === 0n,
  );
}

/** @param days - How far apart the days of a match by amount may be. */
export function match(given: Group, period: Span, days: number): Matching {
  const [entries, reversals] = netReversals(given, period, days);
  const all = { rows: given.rows, entries };
  const taken = new Set<Item>();
  const isInside = (item: Item): boolean => isWithin(item, period);
  const free = (group: Group): Group => filtered(group, (item) => !taken.has(item));
  const take = (list: Group[], groups: readonly Group[]): void => {
    for (const group of groups) {
      for (const row of group.rows) taken.add(row);
      for (const entry of group.entries) taken.add(entry);
      if (group.rows.some(isInside) || group.entries.some(isInside)) list.push(group);
    }
  };
  const isPair = (group: Group): boolean => group.rows.length === 1 && group.entries.length === 1;

  const byReference: Group[] = [];
  const matchEqual = (ofRow: "references" | "mentions", ofEntry: typeof ofRow): void => {
    const groups = [
      ...groupsBy(
        free(all),
        (row) => withAmount(row, row[ofRow]),
        (entry) => withAmount(entry, entry[ofEntry]),
      ),
    ];
    // A unique reference outranks one that many payments share, and holds at any distance.
    for (const group of groups)
      if (isPair(group) && isPair(free(group))) take(byReference, [group]);
    for (const group of groups)
      if (!isPair(group)) take(byReference, pairByDate(free(group), period, days).pairs);
  };
  matchEqual("references", "references");
  matchEqual("references", "mentions");
  matchEqual("mentions", "references");

  // One payout for many entries, or a charge and its fee for one.
  const differing: Group[] = [];
  for (const whole of groupsBy(free(all), (item) => item.references)) {
    const group = free(whole);
    if (Math.min(group.rows.length, group.entries.length) !== 1) continue;
    if (excessOf(group) === 0n) take(byReference, [group]);
    else if (isPair(filtered(group, isInside)) && isPair(group)) take(differing, [group]);
  }

  const byAmount: Group[] = [];
  const ambiguous: Group[] = [];
  for (const group of groupsBy(free(all), (item) => [amountKey(item)])) {
    const paired = pairByDate(group, period, days);
    take(byAmount, paired.pairs);
    take(ambiguous, paired.ambiguous);
  }
  take(byAmount, matchLines(free(all), period, days));
  const left = filtered(free(all), isInside);
  return { byReference, byAmount, differing, ambiguous, left, reversals };
}
