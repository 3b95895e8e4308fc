/**
 * Matches the rows of a statement with the entries of an account: as the user has paired them, then by reference, then
 * by amount and a nearby date.
 *
 * Invariants:
 * - Each item of the period ends in exactly one list, or is netted with its reversal. An item outside the period
 *   is in a match only as a partner of one inside.
 * - Both sides of a match have the same sum.
 * - Only the user matches references that conflict, or a reversal with a row that names another payment.
 * - No step compares every row with every entry, however many share an amount or a reference.
 */
import {
  amountKey,
  type BookItem,
  byDay,
  excessOf,
  filtered,
  type Group,
  groupsBy,
  type Item,
  isPair,
  type Span,
} from "./items.ts";
import { matchReferences } from "./match-references.ts";
import { hasConflict, seriesOf } from "./mentions.ts";
import { netReversals } from "./net-reversals.ts";
import { Originals } from "./originals.ts";
import { pairByDate, pairInOrder } from "./pair-by-date.ts";
import { Pool } from "./pool.ts";

export interface Matching {
  readonly byHand: Group[];
  readonly byReference: Group[];
  readonly byAmount: Group[];
  /** The same reference, but another amount. */
  readonly differing: Group[];
  /** The same amount, but references that conflict. */
  readonly conflicting: Group[];
  readonly ambiguous: Group[];
  /** Without a partner. */
  readonly left: Group;
  /** Outside the period, and not needed as a partner. */
  readonly around: Group;
  /** Reversals that were netted with their originals. */
  readonly reversals: number;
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

/**
 * Matches by reference again, with each reversal known by its original's references too. Its own come first, because a
 * refund is not in the payout of its order.
 */
function matchInherited(pool: Pool, originals: Originals): Group[] {
  const free = pool.free();
  const real = new Map<Item, BookItem>();
  const reversed = new Set(free.entries.map(({ reverses }) => reverses));
  // An original that is on another statement would spoil the sum of its reversal and a charge.
  const entries = free.entries
    .filter((entry) => pool.isInside(entry) || !reversed.has(entry.key))
    .map((entry) => {
      const inherited = originals.inheritedBy(entry);
      if (inherited.length === 0) return entry;
      const heir = { ...entry, references: [...entry.references, ...inherited] };
      real.set(heir, entry);
      return heir;
    });
  const matches: Group[] = [];
  if (real.size === 0) return matches;
  for (const group of matchReferences(new Pool({ ...free, entries }, pool.period, pool.days))) {
    if (group.entries.some((entry) => real.has(entry)))
      pool.take(matches, {
        ...group,
        entries: group.entries.map((each) => real.get(each) ?? each),
      });
  }
  return matches;
}

/** Makes findings of the matches in which the wrong payment was reversed. */
export function withoutContradicted<
  Some extends Pick<Matching, "byReference" | "byAmount" | "conflicting">,
>(matching: Some, originals: Originals): Some {
  const { byReference, byAmount, conflicting } = matching;
  const wrong = new Set(
    [...byReference, ...byAmount].filter((group) => originals.contradict(group)),
  );
  return {
    ...matching,
    byReference: byReference.filter((group) => !wrong.has(group)),
    byAmount: byAmount.filter((group) => !wrong.has(group)),
    conflicting: [...conflicting, ...wrong],
  };
}

function takeDiffering(pool: Pool): Group[] {
  const differing: Group[] = [];
  for (const whole of groupsBy(pool.free(), (item) => item.references)) {
    const group = pool.free(whole);
    if (isPair(group) && isPair(filtered(group, pool.isInside)) && excessOf(group) !== 0n)
      pool.take(differing, group);
  }
  return differing;
}

/** Before the amounts are paired, so that two cheques cannot each hide behind an equal payment without a number. */
function takeConflicting(pool: Pool, originals: Originals): Group[] {
  const conflicting: Group[] = [];
  for (const sameAmount of groupsBy(filtered(pool.free(), pool.isInside), (item) => [
    amountKey(item),
  ])) {
    for (const group of groupsBy(sameAmount, (item) => item.mentions.flatMap(seriesOf))) {
      for (const [row, entry] of pairInOrder(pool.free(group), pool.days)) {
        const pair = { rows: [row], entries: [entry] };
        if (hasConflict(pair)) pool.take(conflicting, pair);
      }
    }
    const { rows, entries } = pool.free(sameAmount);
    const reversals = entries.filter(({ reverses }) => reverses !== undefined);
    let next = 0;
    for (const row of rows) {
      while (next < reversals.length && reversals[next]!.day < row.day - pool.days) next += 1;
      const reversal = reversals[next];
      if (reversal === undefined) break;
      const pair = { rows: [row], entries: [reversal] };
      if (reversal.day > row.day + pool.days || !originals.contradict(pair)) continue;
      pool.take(conflicting, pair);
      next += 1;
    }
  }
  return conflicting;
}

function matchAll(pool: Pool, originals: Originals, paired: readonly Group[] = []) {
  const { period, days } = pool;
  const byHand: Group[] = [];
  for (const group of paired) pool.take(byHand, group);
  const byReference = [...matchReferences(pool), ...matchInherited(pool, originals)];
  const differing = takeDiffering(pool);
  const conflicting = takeConflicting(pool, originals);

  const byAmount: Group[] = [];
  const ambiguous: Group[] = [];
  const take = (groups: readonly Group[]): void => {
    for (const group of groups) if (!hasConflict(group)) pool.take(byAmount, group);
  };
  for (const group of groupsBy(pool.free(), (item) => [amountKey(item)])) {
    const paired = pairByDate(group, period, days);
    take(paired.pairs);
    for (const rivals of paired.ambiguous) pool.take(ambiguous, rivals);
  }
  take(matchLines(pool.free(), period, days));
  const matching = {
    byHand,
    byReference,
    byAmount,
    differing,
    conflicting,
    ambiguous,
    left: filtered(pool.free(), pool.isInside),
    around: filtered(pool.free(), (item) => !pool.isInside(item)),
  };
  return withoutContradicted(matching, originals);
}

/**
 * The netted reversals that open rows need: one is in a row with a charge or other returns, or a row names its original
 * as it was booked. Only what stays open is tried, so a mistake and its reversal never displace the right entry.
 */
function neededReversals(
  given: Group,
  netted: ReadonlySet<string>,
  matches: readonly Group[],
  matchOpen: (open: Group) => ReturnType<typeof matchAll>,
): Set<string> {
  const keysOf = ({ entries }: Group): string[] => entries.map(({ key }) => key);
  const matchedRows = new Set(matches.flatMap(({ rows }) => rows));
  const matched = new Set(matches.flatMap(keysOf));
  const rows = given.rows.filter((row) => !matchedRows.has(row));
  if (rows.length === 0) return new Set();
  const entries = given.entries.filter(
    ({ key, reverses = "" }) => !matched.has(key) && !(netted.has(key) && matched.has(reverses)),
  );
  const { byReference, byAmount, conflicting } = matchOpen({ rows, entries });
  const groupOf = new Map(
    [...byReference, ...byAmount, ...conflicting].flatMap((group) =>
      keysOf(group).map((key) => [key, group] as const),
    ),
  );
  const named = new Set(byReference.flatMap(keysOf));
  const needed = entries.filter(
    ({ key, reverses = "" }) =>
      netted.has(key) &&
      (groupOf.has(key) || named.has(reverses)) &&
      groupOf.get(key) !== groupOf.get(reverses),
  );
  return new Set(needed.map(({ key }) => key));
}

/**
 * @param days - How far apart the days of a match by amount may be.
 * @param pairByHand - Gets the items after reversals were netted, as the user saw them.
 */
export function match(
  given: Group,
  period: Span,
  days: number,
  pairByHand?: (all: Group) => Group[],
  originals = new Originals(period),
): Matching {
  const run = (all: Group, paired?: Group[]) =>
    matchAll(new Pool(all, period, days), originals, paired);
  let [entries, netted] = netReversals(given, period, days);
  if (netted.size > 0) {
    // The user's matches have no part in this, or they would change the entries that they were chosen from.
    const first = run({ ...given, entries });
    const kept = neededReversals(given, netted, [...first.byReference, ...first.byAmount], run);
    if (kept.size > 0) [entries, netted] = netReversals(given, period, days, kept);
    else if (pairByHand === undefined) return { ...first, reversals: netted.size };
  }
  const all = { ...given, entries };
  return { ...run(all, pairByHand?.(all)), reversals: netted.size };
}
