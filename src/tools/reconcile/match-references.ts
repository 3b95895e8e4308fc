/**
 * Matches rows and entries that share a reference, the best evidence first.
 *
 * Invariants: a match has equal sums and no conflict. Several items are added up only if references select exactly
 * them. No subset is ever tried, because among enough amounts some always fit.
 */
import {
  amountKey,
  byDay,
  excessOf,
  filtered,
  type Group,
  groupsBy,
  type Item,
  isPair,
  withAmount,
} from "./items.ts";
import { fullKey, hasConflict, isReference, isSpecific, shortKey } from "./mentions.ts";
import { pairByDate } from "./pair-by-date.ts";
import type { Pool } from "./pool.ts";

type Keys = (item: Item) => readonly string[];

const exact: Keys = ({ references }) => references;
const spelledOut: Keys = ({ mentions }) => mentions.filter(isReference).map(fullKey);
const named: Keys = (item) => [...exact(item), ...item.mentions.filter(isReference).map(shortKey)];
/** All that can link an item with another. */
export const specific: Keys = (item) => [
  ...exact(item),
  ...item.mentions.filter(isSpecific).map(shortKey),
];
const words: Keys = ({ mentions }) => mentions.filter((each) => !isReference(each)).map(shortKey);

function withEqualAmounts(group: Group): Group {
  const [ofRows, ofEntries] = [group.rows, group.entries].map(
    (items: readonly Item[]) => new Set(items.map(amountKey)),
  );
  return filtered(group, (item) => ofRows!.has(amountKey(item)) && ofEntries!.has(amountKey(item)));
}

/** One row and one entry. Two mere words never link them: that would be no better than the amount alone. */
function matchEqual(pool: Pool, matches: Group[]): void {
  const candidates = withEqualAmounts(pool.free());
  // A pair comes up again for each reference that it shares.
  const refused = new Map<Item, Item>();
  const take = (pair: Group): void => {
    const [row, entry] = [pair.rows[0]!, pair.entries[0]!];
    if (refused.get(row) === entry || hasConflict(pair)) refused.set(row, entry);
    else pool.take(matches, pair);
  };
  for (const [ofRow, ofEntry] of [
    [exact, exact],
    [spelledOut, spelledOut],
    [named, named],
    [named, words],
    [words, named],
  ] as const) {
    const groups = groupsBy(
      pool.free(candidates),
      (row) => withAmount(row, ofRow(row)),
      (entry) => withAmount(entry, ofEntry(entry)),
    );
    // A unique reference outranks one that many payments share, and holds at any distance.
    for (const group of groups) if (isPair(group) && isPair(pool.free(group))) take(group);
    for (const group of groups) {
      if (isPair(group)) continue;
      for (const pair of pairByDate(pool.free(group), pool.period, pool.days).pairs) take(pair);
    }
  }
}

/** For each item that is alone on its side of some groups: it, and all that those have on the other side. */
function* unions(groups: Iterable<Group>, side: keyof Group, other: keyof Group): Generator<Group> {
  const partners = new Map<Item, Set<Item>>();
  for (const group of groups) {
    const [item, second] = group[side];
    if (second !== undefined) continue;
    const found = partners.get(item!) ?? new Set();
    for (const partner of group[other]) found.add(partner);
    partners.set(item!, found);
  }
  for (const [item, found] of partners)
    if (found.size > 1)
      yield { rows: [], entries: [], [side]: [item], [other]: [...found].sort(byDay) };
}

/** One item and several: a payout of many orders, a charge and its fee, or a transfer that names three invoices. */
function matchSums(pool: Pool, matches: Group[]): void {
  const take = (whole: Group, sizeMin = 3): void => {
    const group = pool.free(whole);
    const { rows, entries } = group;
    if (Math.min(rows.length, entries.length) !== 1 || rows.length + entries.length < sizeMin)
      return;
    if (excessOf(group) === 0n && !hasConflict(group, isPair(group))) pool.take(matches, group);
  };
  // This includes the last pair of a reference that several payments had.
  for (const group of groupsBy(pool.free(), exact)) take(group, 2);
  const groups = groupsBy(pool.free(), specific);
  for (const group of groups) take(group);
  for (const group of unions(groups, "rows", "entries")) take(group);
  for (const group of unions(groups, "entries", "rows")) take(group);
}

export function matchReferences(pool: Pool): Group[] {
  const matches: Group[] = [];
  matchEqual(pool, matches);
  matchSums(pool, matches);
  return matches;
}
